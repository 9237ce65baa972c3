import { basename } from 'node:path'
import { attempt } from '../../../lib/util/functions.ts'
import type { ClusterSpec } from '../inventory/cluster.ts'
import { clientCertificates, type Recorded } from './local-record.ts'

// A renewal leaves the previous certificate valid, and its owner may still use it. So a revocation also covers that one.

/**
 * The entries of `record` that are not revoked, although a later certificate of their owner is. `inCrls` are serial numbers.
 * The record has no dates. So an entry without a file counts only until the revocation reaches a member: after that, it can be a successor.
 */
export const earlierCertificates = (
  cluster: Pick<ClusterSpec, 'pki'>,
  record: Recorded[],
  inCrls: Set<string>,
): Recorded[] => {
  const files = attempt(() => clientCertificates(cluster)) ?? []
  const issued = new Map(files.map(({ serial, notBefore }) => [serial, notBefore]))
  const copied = new Set(files.flatMap(({ serial, isRevoked }) => (isRevoked ? serial : [])))
  // Replaced folders sort by their time, and before the current folder. That order also holds for pki.from, and within one second.
  const folders = files.filter(({ path }) => path.startsWith('access/'))
  const positions = new Map(
    folders.map(({ path, serial }, at) => [`${basename(path, '.crt')} ${serial}`, at]),
  )

  const isBefore = (one: Recorded, revoked: Recorded): boolean => {
    if (one.kind !== 'client' || !issued.has(one.serial)) return !inCrls.has(revoked.serial)
    const [own, other] = [one, revoked].map(({ name, serial }) => positions.get(`${name} ${serial}`))
    if (own !== undefined && other !== undefined) return own < other
    return issued.get(one.serial)! < issued.get(revoked.serial)!
  }

  const ownerOf = ({ kind, name }: Recorded) => `${kind} ${name}`
  const revocations = Map.groupBy(
    record.filter(
      one => copied.has(one.serial) || (one.kind === 'client' && one.isRetired && issued.has(one.serial)),
    ),
    ownerOf,
  )
  return record.filter(
    one =>
      !one.isRetired &&
      !copied.has(one.serial) &&
      revocations.get(ownerOf(one))?.some(revoked => isBefore(one, revoked)),
  )
}
