import { existsSync } from 'node:fs'
import { isBackupName } from '../backup/manifest.ts'
import { requireSameCluster, type Snapshot, snapshotAt } from '../backup/snapshot.ts'
import type { Options } from '../cli/options.ts'
import type { Host } from '../core/host.ts'
import type { Definition, Run } from '../core/run.ts'
import { usage } from '../errors/problem.ts'
import { commandLine } from '../util/quote.ts'
import { names } from '../util/text.ts'

/** The names in --without. */
export const leftOut = ({ own }: Options): string[] =>
  (own.get('without') ?? '').split(',').flatMap(name => name.trim() || [])

/** The members that --without does not name. They are all reachable. */
export const includedMembers = ({ cluster, options }: Run): Host[] =>
  cluster.members.filter(({ name }) => !leftOut(options).includes(name))

/** Whether --snapshot is `latest`. */
export const wantsLatest = ({ own }: Options): boolean => own.get('snapshot') === 'latest'

/** The value of --snapshot, if it is a path on this machine. */
export const snapshotPath = ({ own }: Options): string | undefined => {
  const value = own.get('snapshot')
  if (value === undefined || value === 'latest' || value === 'list') return
  return isBackupName(value) && !existsSync(value) ? undefined : value
}

/** `09-restore.ts WORDS…` for advice. It adds --foreign if the snapshot needs it, and this run's --without. */
export const restoreCommand = (
  { cluster, options }: Run,
  words: string[] = [],
  snapshot?: Snapshot,
): string =>
  commandLine([
    '09-restore.ts',
    ...words,
    ...(snapshot && snapshot.manifest?.cluster !== cluster.name ? ['--foreign'] : []),
    ...(leftOut(options).length ? ['--without', leftOut(options).join()] : []),
  ])

/** Also verifies a snapshot file. @throws Problem exit 2 */
export const validateOptions: NonNullable<Definition['prepare']> = (cluster, options, prompts) => {
  const modes = ['give-up', 'snapshot', 'from-survivor'].filter(name => options.own.has(name))
  if (modes.length > 1)
    throw usage(`--${modes[0]} cannot be combined with --${modes[1]}`, {
      next: 'zx runbooks/09-restore.ts --help',
    })

  const without = leftOut(options)
  const unknown = without.find(name => !cluster.members.some(member => member.name === name))
  if (unknown)
    throw usage(`--without ${unknown}: there is no such member`, {
      next: `use one of ${names(cluster.members)}`,
    })
  if (options.own.has('snapshot') && 2 * without.length >= cluster.members.length)
    throw usage(`Without ${without.join(', ')} there would be no majority`, {
      because: 'those members could keep serving clients as a second cluster',
      next: 'if they are lost for good, use --from-survivor, or first set up new machines with their names',
    })

  const path = snapshotPath(options)
  if (path !== undefined) requireSameCluster(snapshotAt(path), cluster, options.own.has('foreign'))
  const restores = options.own.has('from-survivor') || (options.own.get('snapshot') ?? 'list') !== 'list'
  if (restores && !options.dryRun)
    prompts.canType('a restore discards writes, and --yes does not confirm that')
}
