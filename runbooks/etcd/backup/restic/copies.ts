import { failed, type Problem, toProblem } from '../../../../lib/errors/problem.ts'
import type { Cluster } from '../../../../lib/steps/host.ts'
import type { Run } from '../../../../lib/steps/run.ts'
import { dataTimeout } from '../../inventory/data-timeout.ts'
import { type Backup, CHOOSE_BACKUP, LIST_BACKUPS, localBackups, memberBackups } from '../catalog.ts'
import { receiveBackup } from '../fetch.ts'
import { goodBackups, type Manifest } from '../manifest.ts'
import { restic, resticSnapshots } from './repository.ts'

/** A backup in the repository that a member has read back. */
type Copy = { resticId: string; manifest: Manifest }
/** `unverified` is the short ID of the newest upload, if it was not read back or its manifest is invalid. */
type Listing = { copies: Copy[]; unverified?: string; problem?: Problem }

/** The manifest is in a tag, as base64, so one request lists all copies. */
const copiesIn = (cluster: Cluster, { id, tags }: { id: string; tags: string[] }): Copy[] =>
  tags
    .flatMap(tag => goodBackups(cluster, String(Buffer.from(tag.replace('manifest=', ''), 'base64'))))
    .map(manifest => ({ resticId: id, manifest }))

const list = async (cluster: Cluster): Promise<Listing> => {
  const { elsewhere } = cluster.backup
  try {
    const found = elsewhere ? await resticSnapshots(cluster, elsewhere, 'verified', 'unverified') : []
    const unverified = found[0] && !copiesIn(cluster, found[0]).length ? found[0].id.slice(0, 8) : undefined
    return { copies: found.flatMap(one => copiesIn(cluster, one)), unverified }
  } catch (error) {
    return { copies: [], problem: toProblem(error) }
  }
}

declare module '../../inventory/run-state.ts' {
  interface RunState {
    /** The answer of `copiesElsewhere`. */
    resticListing?: Promise<Listing>
  }
}

/** The copies in `backup.elsewhere`, read once in a run. It never throws, so other backups stay usable. */
export const copiesElsewhere = (cluster: Cluster): Promise<Listing> =>
  (cluster.runState.resticListing ??= list(cluster))

/** The backups on the members, then those on this machine, then the copies in restic, which can take 30 s. */
export const allBackups = async (cluster: Cluster, withCopies = true): Promise<Backup[]> => [
  ...(await memberBackups(cluster)),
  ...localBackups(cluster).map(manifest => ({ manifest })),
  ...(withCopies ? (await copiesElsewhere(cluster)).copies : []),
]

/** The step that downloads a copy to `backup.fetchTo`, and verifies it. Other backups need no step. */
export const fetchFromRepository = async (
  run: Run,
  { resticId, manifest }: Partial<Copy>,
  { inDryRun = false } = {},
): Promise<void> => {
  if (!resticId || !manifest) return
  const { cluster, emit } = run
  const words = ['dump', '--no-lock', resticId, `/${manifest.file}`]
  const send = (stdout: (bytes: Buffer) => void) =>
    restic(cluster.backup.elsewhere!, words, { ...dataTimeout(cluster), stdout }).catch(error => {
      const { details } = toProblem(error)
      throw failed(`Cannot fetch ${manifest.file} from the restic repository`, {
        ...details,
        next: [details.next, 'Or choose another backup:', LIST_BACKUPS],
      })
    })
  const source = { name: 'restic', place: 'in the repository', ifDamaged: CHOOSE_BACKUP, send }
  await run.changeLocally(
    'Fetch the backup from the restic repository',
    () => receiveBackup(cluster, manifest, emit, source),
    { ...dataTimeout(cluster), temporary: inDryRun },
  )
}
