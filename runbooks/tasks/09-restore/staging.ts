import type { Advice } from '../../../lib/errors/problem.ts'
import { INTEGER, parseJson } from '../../../lib/steps/answers.ts'
import type { Host } from '../../../lib/steps/host.ts'
import { NEW_CLUSTER, type NewCluster } from '../../etcd/cluster/marker.ts'
import { dataTimeout } from '../../etcd/inventory/data-timeout.ts'
import { dataDirectory, restoreStaging } from '../../etcd/inventory/paths.ts'
import { dataPaths } from '../../etcd/service/replace-data.ts'

/** Options for the steps of a restore that do not take longer with more data. */
export const QUICK = { timeout: 120 }

/** The directory in which a member prepares a restore. It is next to the data directory, so a rename moves the data in. */
export const staging = (host: Host): string => restoreStaging(host.cluster, host)

/** The member's copy of a snapshot. It gets this name only when it is complete. */
export const snapshotCopy = (host: Host, { sha256 }: { sha256: string }): string =>
  `${staging(host)}/${sha256}.db`

/** The restored directory that replaces one of `dataPaths`. */
export const stagedPath = (host: Host, path: string): string =>
  path === dataDirectory(host.cluster, host) ? `${staging(host)}/data` : `${path}.restore`

/** The restored data directory, then the restored write-ahead log if it has its own directory. */
export const stagedPaths = (host: Host): string[] =>
  dataPaths(host)
    .map(path => stagedPath(host, path))
    .reverse()

/** What was last restored in the staging directory: for which cluster, and the snapshot's revision. */
export const preparedOn = async (host: Host) => {
  const [prepared, status] = await Promise.all(
    ['prepared', 'status'].map(name => host.text(`${staging(host)}/${name}`)),
  )
  const newCluster = parseJson<NewCluster>(prepared, NEW_CLUSTER)
  const revision = parseJson<{ revision: number }>(status, { revision: INTEGER })?.revision
  return newCluster && { newCluster, revision }
}

/**
 * Handles the error of a command that has read the member's copy. It hashes the copy, and deletes a damaged copy.
 * @throws Problem exit 1 with the advice `next` if the copy was damaged, or else the same error
 */
export const suspectCopy =
  (host: Host, { sha256 }: { sha256: string }, next: Advice) =>
  async (error: unknown): Promise<never> => {
    await host.change({
      ...dataTimeout(host.cluster),
      state: 'no data was replaced',
      next,
    })`discard_if_damaged ${staging(host)} ${sha256}`
    throw error
  }
