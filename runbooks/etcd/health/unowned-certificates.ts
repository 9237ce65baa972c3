import { gather } from '../../../lib/steps/facts.ts'
import { except, type Host, onAll, reachable } from '../../../lib/steps/host.ts'
import { attempt } from '../../../lib/util/functions.ts'
import { clientNames } from '../clients/access.ts'
import { listEntry } from '../cluster/member-list.ts'
import { type ClusterState, serving } from '../cluster/state.ts'
import { hostsOf } from '../inventory/cluster.ts'
import { CA_KINDS, hasProvidedCertificates } from '../pki/ca.ts'
import { inspectCertificate } from '../pki/certificate.ts'
import { earlierCertificates } from '../pki/earlier-certificates.ts'
import { installedCertificates } from '../pki/host-certificates.ts'
import { clientCertificates, localRecord, mergeRecords, REVOKED, type Recorded } from '../pki/local-record.ts'
import { usedPairs } from '../pki/provided.ts'
import { readCrls } from '../pki/revocation.ts'
import { readSerialRecord, recordOn, serialsOf } from '../pki/serial-record.ts'

// A certificate belongs to a client, or to the machine that got it. A new machine with the same name does not inherit it.
// The record has no dates and no issuers. So only a revocation proves that a certificate no longer works.

export type UnownedCertificate = Recorded & {
  /** The CRL of a reachable member lacks it. */
  isAccepted: boolean
  /** Where the inventory still uses the same certificate, such as `certificates/admin.pem`. */
  usedAs?: string
  /** Its owner stays, but the operator has revoked a later certificate of that owner. */
  isEarlier?: boolean
}

/** What a run is about to change, for its plan. */
export type Planned = {
  /** Members whose machines it removes or replaces. */
  gone?: { name: string }[]
  /** Hosts outside the inventory whose certificates it records first. */
  leaving?: Host[]
  /** Serial numbers that it retires. */
  retired?: string[]
}

/** etcd compares serial numbers without the issuer. A shorter number could also belong to a client of another CA. */
const UNIQUE_DIGITS = 14

/** Whether a revocation cannot cut off anything that the inventory lists. */
export const isRevocable = ({ kind, serial, isRetired, usedAs }: UnownedCertificate): boolean =>
  !usedAs && (isRetired || kind === 'client' || serial.length >= UNIQUE_DIGITS)

/** The hosts that cannot show their certificates now. A member counts as replaced once its successor serves. */
const mayReturn = (state: ClusterState, gone: { name: string }[]): string[] => {
  const settled = [...serving(state).filter(member => listEntry(member)), ...gone]
  return [
    ...except([...(state.lists[0]?.members ?? []), ...state.members], settled),
    ...state.loadBalancers.filter(host => host.unreachable),
  ].map(({ name }) => name)
}

/**
 * The recorded certificates whose owner the inventory no longer has, and those that the operator has revoked, with their predecessors.
 * It also works with an old or missing PKI directory, from the records of the members.
 * @throws Problem exit 5 if the members have recorded too many certificates
 */
export const unownedCertificates = async (
  state: ClusterState,
  { gone = [], leaving = [], retired = [] }: Planned = {},
): Promise<UnownedCertificate[]> => {
  const { record, onMembers, crls, machines } = await gather({
    record: readSerialRecord(state, leaving),
    onMembers: onAll(reachable(state.members), recordOn),
    crls: readCrls(state),
    machines: onAll(hostsOf(state), host =>
      gather({ host, had: serialsOf(host), installed: installedCertificates(host) }),
    ),
  })
  const away = mayReturn(state, gone)
  const isProvided = CA_KINDS.some(kind => hasProvidedCertificates(state, kind))

  const clients = new Set(clientNames(state))
  const hasOwner = ({ kind, name, serial }: Recorded): boolean => {
    if (kind === 'client') return clients.has(name)
    if (away.includes(name) || (kind === 'member' && !state.lists.length)) return true
    // A load balancer keeps its certificate when it gets another name.
    const mayBeRenamed = kind === 'load-balancer' && !isProvided
    return machines.some(
      ({ host, had }) =>
        (host.name === name || (mayBeRenamed && host.role === 'loadBalancer')) && had.includes(serial),
    )
  }

  const files = Map.groupBy(
    usedPairs(state).map(({ file }) => file),
    ({ certificates }) => certificates[0]?.serialNumber,
  )
  // An unreachable host cannot show which of its certificates it uses.
  const unseen = hostsOf(state).flatMap(({ name, unreachable }) => (unreachable ? name : []))
  const earlier = new Set(
    (crls.length ? earlierCertificates(state, record, new Set(crls.flat())) : []).filter(
      ({ kind, name }) => kind === 'client' || !unseen.includes(name),
    ),
  )
  const current = Map.groupBy(
    record.filter(
      one => !one.isRetired && !earlier.has(one) && (one.kind === 'client' || away.includes(one.name)),
    ),
    ({ serial }) => serial,
  )
  const useOf = ({ kind, serial }: Recorded): string | undefined => {
    const copies = files.get(serial)
    if (copies) return [...new Set(copies.map(({ shown }) => shown))].join(', ')
    for (const { host, installed } of machines) {
      // The run replaces a pair that it retires.
      if (retired.includes(serial) && gone.some(({ name }) => name === host.name)) continue
      // A host cannot save a certificate with more rights than its own. Only pki.from can give it such a certificate.
      if (!isProvided && (kind === 'client' || (kind === 'member' && host.role !== kind))) continue
      const use = Object.keys(installed).find(
        use => inspectCertificate(installed[use] ?? '')?.serial === serial,
      )
      if (use) return `the ${use} certificate of ${host.name}`
    }
    const other = current.get(serial)?.find(one => one.kind === 'client' || kind !== 'client')
    return other && hasOwner(other) ? `a certificate of ${other.name}` : undefined
  }

  const known = new Set(record.map(({ serial }) => serial))
  const unknownHere = onMembers.flat().filter(({ kind, serial }) => kind === 'client' && !known.has(serial))
  const signedByHand = (attempt(() => clientCertificates(state, REVOKED)) ?? [])
    .filter(({ serial }) => !known.has(serial))
    .map(({ path, serial }): Recorded => ({ kind: 'client', name: path, serial, isRetired: true }))
  const refusedBy = crls.map(serials => new Set(serials))
  const unowned = [...record, ...mergeRecords(unknownHere), ...signedByHand]
    .filter(one => one.isRetired || retired.includes(one.serial) || earlier.has(one) || !hasOwner(one))
    .map(one => ({
      ...one,
      isEarlier: earlier.has(one) && !retired.includes(one.serial) && hasOwner(one),
      isAccepted: crls.length ? refusedBy.some(crl => !crl.has(one.serial)) : !one.isRetired,
      usedAs: useOf(one),
    }))
    // Without pki.from, hosts share no certificate. So the record has only another name for the same machine.
    .filter(({ usedAs, isRetired, isEarlier }) => (isProvided && !isEarlier) || isRetired || !usedAs)

  // A certificate that was never seen on a host counts once its machine is gone. So a killed renewal causes no revocation.
  const seen = new Set(
    attempt(() => localRecord(state))?.flatMap(one => (one.isUnconfirmed ? [] : one.serial)),
  )
  const wasInstalled = (one: Recorded) => !one.isUnconfirmed || seen.has(one.serial)
  const replaced = unowned.filter(one => wasInstalled(one) && one.isAccepted && !one.usedAs)
  const remaining = except(hostsOf(state), replaced).map(({ name }) => name)
  return unowned.filter(one => one.isRetired || wasInstalled(one) || !remaining.includes(one.name))
}
