import { dirname } from 'node:path'
import { file, HEADER } from '../../../lib/resources/files.ts'
import { gather } from '../../../lib/steps/facts.ts'
import { type Cluster, type Host, onAll, reachable } from '../../../lib/steps/host.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { hostsOf } from '../inventory/cluster.ts'
import { certificateRecord } from '../inventory/paths.ts'
import { CA_KINDS, type CaKind, isExternalCa, isProvided } from './ca.ts'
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
  writeLocalRecord,
} from './local-record.ts'
import { wantedCas } from './trusted-cas.ts'

// A lost machine cannot be asked for its certificates, and a copy of the PKI directory may be old. So every member
// records the certificates of all hosts and clients, and the retired CAs. A load balancer records only its own.

/** The record that one host has. */
export const recordOn = async (host: Host) => parseRecord(await host.text(certificateRecord[host.role]))

/** Serial numbers of all certificates that this machine has or had. Empty for an unreachable host. */
export const serialsOf = async (host: Host): Promise<string[]> => {
  if (host.unreachable) return []
  // A renewal leaves the previous pair on disk.
  const { current, previous, record } = await gather({
    current: installedCertificates(host),
    previous: host.output(`cat ${dirname(certificateRecord[host.role])}/.*-*/tls.crt`),
    record: recordOn(host),
  })
  const onDisk = [...Object.values(current), ...splitPem(previous ?? '')]
    .flatMap(pem => inspectCertificate(pem ?? '') ?? [])
    .filter(({ isCa }) => !isCa)
  return [...onDisk, ...record.filter(({ isLocal }) => isLocal)].map(({ serial }) => serial)
}

const entriesOf = async (host: Host): Promise<Recorded[]> =>
  (await serialsOf(host)).map(serial => hostEntry(host, serial))

/**
 * The records of all members and of the PKI directory, without CAs, and the certificates on the hosts and on `leaving`.
 * Clients and retirements come only from the PKI directory, so a member cannot forge them.
 */
export const readSerialRecord = async (cluster: Cluster, leaving: Host[] = []): Promise<Recorded[]> => {
  const [recorded, found] = await Promise.all([
    onAll(reachable(cluster.members), recordOn),
    onAll([...hostsOf(cluster), ...leaving], entriesOf),
  ])
  const ofHosts = recorded.flat().filter(({ kind, isRetired }) => kind !== 'client' && !isRetired)
  return mergeRecords([...ofHosts, ...found.flat(), ...localRecord(cluster)]).filter(
    ({ kind }) => kind !== 'ca',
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

/**
 * The step that writes the record to the hosts. It first updates the record in the PKI directory.
 * `planned`: entries that a dry run has not written there.
 */
export const recordCertificateSerials = async (
  { cluster, hosts, options, ensure }: Run,
  { leaving = [] as Host[], planned = [] as Recorded[] } = {},
) => {
  const cas = retiredCas(cluster)
  const all = mergeRecords([...(await readSerialRecord(cluster, leaving)), ...planned])
  const shared = all.filter(({ kind }) => kind !== 'member')
  // A staging copy can share this directory. So only the members' own record confirms a member's certificate.
  const signed = localRecord(cluster).filter(({ kind }) => kind === 'member')
  if (!options.dryRun) writeLocalRecord(cluster, [...shared, ...signed, ...currentCas(cluster), ...cas])

  await ensure('Record the serial numbers on every host', reachable(hosts), async host => {
    const path = certificateRecord[host.role]
    const [own, directory] = await Promise.all([serialsOf(host), host.file(dirname(path))])
    const entries = [...all, ...cas]
      .map(one => ({ ...one, isLocal: own.includes(one.serial) }))
      .filter(({ isLocal }) => isLocal || host.role === 'member')
    // A dry run has not created the directory.
    return directory || (options.dryRun && !leaving.length)
      ? [file(path, `${HEADER}\n${formatRecord(entries)}`, { secret: true })]
      : []
  })
}

/** etcd compares serial numbers without the issuer. A shorter number could also belong to a client of another CA. */
const UNIQUE_DIGITS = 14

/**
 * Recorded certificates of this kind that no host and no client has now. `mayReturn` names machines that keep theirs.
 * An unconfirmed certificate counts once its machine is gone, so a killed renewal causes no revocation.
 */
export const unusedCertificates = async (cluster: Cluster, kind: Recorded['kind'], mayReturn: string[]) => {
  // A load balancer cannot save a member's certificate from revocation. Only pki.from can give it the same certificate.
  const users = kind === 'member' && !isProvided(cluster, 'client') ? cluster.members : hostsOf(cluster)
  const [all, inUse] = await Promise.all([readSerialRecord(cluster), onAll(users, serialsOf)])
  const reserved = all.filter(one => one.kind === 'client' || mayReturn.includes(one.name))
  const kept = [...inUse.flat(), ...reserved.map(({ serial }) => serial)]
  const unused = all.filter(
    one => one.kind === kind && !kept.includes(one.serial) && one.serial.length >= UNIQUE_DIGITS,
  )
  const isGone = (name: string) =>
    unused.some(one => one.name === name && !one.isUnconfirmed) ||
    (kind === 'load-balancer' && !cluster.loadBalancers.some(host => host.name === name))
  return unused.filter(({ name }) => isGone(name))
}
