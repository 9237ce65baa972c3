import { entryOf, listed, serving, strangersIn } from '../etcd/member.ts'
import type { Host, LiveCluster } from '../hosts/host.ts'
import { hostsOf } from '../inventory/cluster.ts'
import { isProvided, KINDS } from '../pki/authority.ts'
import { type Recorded, recorded, serialsOf } from '../pki/machine-record.ts'
import { revokedOnMembers } from '../pki/revocation.ts'
import { notice, type Problem, warning } from '../show/problem.ts'
import { listed as inWords } from '../show/text.ts'

// Machines that left the cluster or were replaced, and the certificates that they still have.

/** etcd compares serial numbers without the issuer. A shorter number could also belong to a client of another CA. */
const UNIQUE_DIGITS = 14

/** Certificates that only former machines have. A machine counts as replaced once its successor serves. */
export const formerCertificates = (cluster: LiveCluster): Recorded[] => {
  const inUse = hostsOf(cluster).flatMap(serialsOf)
  const all = recorded(cluster)
  const [list] = listed(cluster)
  if (!list) return []
  const verified = serving(cluster)
    .filter(host => entryOf(host))
    .map(({ name }) => name)
  const unverified = [...list.members, ...cluster.members]
    .map(({ name }) => name)
    .filter(name => !verified.includes(name))
  const kept = [...inUse, ...all.filter(({ name }) => unverified.includes(name)).map(({ serial }) => serial)]
  return all.filter(({ serial }) => !kept.includes(serial) && serial.length >= UNIQUE_DIGITS)
}

/** Members that an interrupted run removed. Revocation is the last step, so their hosts may not be retired yet. */
export const halfRetired = (cluster: LiveCluster): Recorded[] => {
  const revoked = revokedOnMembers(cluster)
  const due = formerCertificates(cluster).filter(
    ({ name, address, serial }) =>
      !revoked.includes(serial) &&
      !cluster.members.some(host => host.name === name || host.address === address),
  )
  return [...new Map(due.map(one => [one.name, one])).values()]
}

/** The host at a former member's address has only unknown certificates: it now belongs to another cluster. */
export const isReused = (host: Host): boolean => {
  const found = serialsOf(host)
  const known = recorded(host.cluster).filter(({ name }) => name === host.name)
  return known.length > 0 && !known.some(({ serial }) => found.includes(serial))
}

/** The unlisted hosts that are still members. */
export const stillMembers = (others: Host[]): Host[] =>
  others.filter(host => strangersIn(host.cluster).some(({ name }) => name === host.name))

/** Announces the revocation, and warns about certificates that it cannot cover. */
export const revocationNotes = (cluster: LiveCluster, others: Host[]): Problem[] => {
  const known = recorded(cluster, stillMembers(others)).map(({ name }) => name)
  const replaced = cluster.members.filter(
    host => !host.lost && !serialsOf(host).length && entryOf(host)?.name,
  )
  const going = [...strangersIn(cluster), ...replaced].flatMap(({ name }) => name || [])
  if (!going.length || !known.length) return []
  const notes = going.map(name =>
    known.includes(name)
      ? notice(`The certificates of the old ${name} will be revoked. All clients then reconnect once.`)
      : warning(
          `The certificates of the old ${name} were never recorded. They stay valid until the CAs are replaced.`,
          {
            next: 'zx runbooks/12-rotate-certificates.ts --ca   # after this run',
          },
        ),
  )
  if (KINDS.some(kind => isProvided(cluster, kind)))
    notes.push(
      warning(
        `Certificates of ${inWords(going)} from pki.from stay valid if another host uses them or their serial number is short.`,
        {
          next: 'follow "Machines that leave" in docs/certificates.md',
        },
      ),
    )
  if (cluster.etcd.config['peer-crl-file'])
    notes.push(
      warning(
        `The peer certificates of ${inWords(going)} stay valid, because etcd.config sets its own peer-crl-file.`,
        {
          next: 'add them to that file on every member',
        },
      ),
    )
  return notes
}
