import { dirname } from 'node:path'
import { refused } from '../../../lib/errors/problem.ts'
import { file, HEADER } from '../../../lib/resources/files.ts'
import { onHost } from '../../../lib/ssh/arguments.ts'
import { gather } from '../../../lib/steps/facts.ts'
import { type Cluster, type Host, onAll, reachable } from '../../../lib/steps/host.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { attempt } from '../../../lib/util/functions.ts'
import { hostsOf } from '../inventory/cluster.ts'
import { certificateRecord, certificateRecordOn } from '../inventory/paths.ts'
import { CA_KINDS, type CaKind, isExternalCa } from './ca.ts'
import { inspectCertificate, splitPem } from './certificate.ts'
import { installedCertificates } from './host-certificates.ts'
import {
  asRetired,
  caEntry,
  formatRecord,
  hostEntry,
  localRecord,
  mergeRecords,
  parseRecord,
  type Recorded,
  recordFile,
  writeLocalRecord,
} from './local-record.ts'
import { saveRevocations } from './revocation.ts'
import { wantedCas } from './trusted-cas.ts'

// A lost machine cannot be asked for its certificates, and a copy of the PKI directory may be old. So every member
// records the certificates of all hosts and clients, and the retired CAs. A load balancer records only its own.

/** Entries of a record that the PKI directory may lack. Five members that renew every month need 100 years for them. */
const MAX_ENTRIES = 20_000

/** The limit for a record with so many entries. Only a long record needs the PKI directory. */
const limitFor = (cluster: Cluster, entries: number): number =>
  MAX_ENTRIES + (entries > MAX_ENTRIES ? (attempt(() => recordFile(cluster).length) ?? 0) : 0)

/** The record that one host has. A record that is too long is cut after its first surplus entry. */
export const recordOn = async (host: Host) => {
  const text = (await host.text(certificateRecordOn(host))) ?? ''
  const limit = limitFor(host.cluster, text.split('\n', MAX_ENTRIES + 2).length)
  return parseRecord(text.split('\n', limit + 2).join('\n'))
}

/** A renewal leaves the previous version of each of the three pairs on disk. */
const MAX_PREVIOUS = 20

const serialsOnDisk = async (host: Host): Promise<string[]> => {
  if (host.unreachable) return []
  const { current, previous } = await gather({
    current: installedCertificates(host),
    previous: host.output(`ignore_missing cat ${dirname(certificateRecordOn(host))}/.*-*/tls.crt`),
  })
  return [...Object.values(current), ...splitPem(previous).slice(0, MAX_PREVIOUS)]
    .flatMap(pem => inspectCertificate(pem ?? '') ?? [])
    .flatMap(({ isCa, serial }) => (!isCa && /^([\dA-F]{2}){1,32}$/.test(serial) ? serial : []))
}

/** Serial numbers of all certificates that this machine has or had, by its own account. Empty for an unreachable host. */
export const serialsOf = async (host: Host): Promise<string[]> => {
  if (host.unreachable) return []
  const [onDisk, record] = await Promise.all([serialsOnDisk(host), recordOn(host)])
  return [...onDisk, ...record.flatMap(({ isLocal, serial }) => (isLocal ? serial : []))]
}

const entriesOf = async (host: Host): Promise<Recorded[]> =>
  (await serialsOnDisk(host)).map(serial => hostEntry(host, serial))

const tooLong = (host: Host) =>
  refused(`The record of certificates on ${host.name} is too long`, {
    because: `the members have recorded over ${MAX_ENTRIES} certificates more than pki/. A compromised member can forge entries`,
    next: [
      'remove the forged lines, or shut that machine down. To read the record:',
      onHost(host, `less ${certificateRecord.member}`),
    ],
  })

/**
 * The records of all members and of the PKI directory, without CAs and passwords, and the certificates on the hosts and on `leaving`.
 * Clients and retirements come only from the PKI directory, so a member cannot forge them.
 * @throws Problem exit 5 if the members have recorded too many certificates
 */
export const readSerialRecord = async (cluster: Cluster, leaving: Host[] = []): Promise<Recorded[]> => {
  const members = reachable(cluster.members)
  const [recorded, found] = await Promise.all([
    onAll(members, recordOn),
    onAll([...hostsOf(cluster), ...leaving], entriesOf),
  ])
  const sizes = recorded.map(({ length }) => length)
  const { length } = mergeRecords(recorded.flat())
  if (length > limitFor(cluster, length)) throw tooLong(members[sizes.indexOf(Math.max(...sizes))]!)
  const ofHosts = recorded
    .flat()
    .map(one => (one.kind === 'member' ? { ...one, isRetired: false } : one))
    .filter(({ kind, isRetired }) => kind !== 'client' && !isRetired)
  // A staging copy can share the PKI directory. So only the members' own record confirms a member's certificate.
  const local = (attempt(() => localRecord(cluster)) ?? []).map(one =>
    one.kind === 'member' ? { ...one, isUnconfirmed: true } : one,
  )
  return mergeRecords([...ofHosts, ...found.flat(), ...local]).filter(
    ({ kind }) => kind !== 'ca' && kind !== 'password',
  )
}

/** The CAs that the inventory and the PKI directory have now. */
export const currentCas = (cluster: Cluster): Recorded[] =>
  CA_KINDS.flatMap(kind => splitPem(wantedCas(cluster, kind)).map(pem => caEntry(kind, pem)))

/** The CAs that this directory has retired. An external CA is retired when the inventory no longer has it. */
export const retiredCas = (cluster: Cluster): Recorded[] => {
  const current = currentCas(cluster)
  return localRecord(cluster)
    .filter(
      ({ kind, name, isRetired }) => kind === 'ca' && (isRetired || isExternalCa(cluster, name as CaKind)),
    )
    .filter(ca => !current.some(({ name, serial }) => name === ca.name && serial === ca.serial))
    .map(asRetired)
}

/** The step that writes the record to the hosts. It first updates the record in the PKI directory. */
export const recordCertificateSerials = async (run: Run, { leaving = [] as Host[] } = {}) => {
  const { cluster, hosts, options, ensure } = run
  const others = [...retiredCas(cluster), ...recordFile(cluster).filter(({ kind }) => kind === 'password')]
  const all = await readSerialRecord(cluster, leaving)
  const shared = all.filter(({ kind }) => kind !== 'member')
  // If all machines are lost, only this directory knows which certificates they had.
  const installed = new Set(
    all.flatMap(({ name, serial, isUnconfirmed }) => (isUnconfirmed ? [] : `${name} ${serial}`)),
  )
  const signed = localRecord(cluster)
    .filter(({ kind }) => kind === 'member')
    .map(one => (installed.has(`${one.name} ${one.serial}`) ? { ...one, isUnconfirmed: false } : one))
  // Without the lock, this run changes no host. The next run can copy what the hosts have.
  if (cluster.store.isWritable())
    writeLocalRecord(cluster, [...shared, ...signed, ...currentCas(cluster), ...others])
  await saveRevocations(run)

  await ensure('Record the serial numbers on every host', reachable(hosts), async host => {
    const path = certificateRecordOn(host)
    const [own, directory, before] = await Promise.all([
      serialsOf(host),
      host.file(dirname(path)),
      host.text(path),
    ])
    const ownSerials = new Set(own)
    const entries = [...all, ...others]
      .map(one => ({ ...one, isLocal: ownSerials.has(one.serial) }))
      .filter(({ isLocal }) => isLocal || host.role === 'member')
    // A host's unknown lines cannot be checked, so they reach no other host.
    const text = `${HEADER}\n${formatRecord(entries, before?.replace(HEADER, ''))}`
    // A dry run has not created the directory.
    return directory || (options.dryRun && !leaving.length) ? [file(path, text, { hideDiff: true })] : []
  })
}
