import { existsSync } from 'node:fs'
import type { OptionSpec, Options } from '../../../lib/cli/options.ts'
import { listOption, runbookCommand, usage } from '../../../lib/errors/problem.ts'
import { isPath } from '../../../lib/steps/answers.ts'
import type { Host } from '../../../lib/steps/host.ts'
import type { Definition, Run } from '../../../lib/steps/run.ts'
import { names } from '../../../lib/util/text.ts'
import { isBackupName } from '../../etcd/backup/manifest.ts'
import { requireSameCluster, type Snapshot, snapshotAt } from '../../etcd/backup/snapshot.ts'
import { includedHosts } from '../../etcd/inventory/without.ts'

/** The names of the options of 09-restore. */
export type Own =
  | 'snapshot'
  | 'keys'
  | 'all-keys'
  | 'only-deleted'
  | 'revision'
  | 'database'
  | 'rehearse'
  | 'from-survivor'
  | 'keep'
  | 'without'
  | 'set-up'
  | 'plaintext'
  | 'give-up'
  | 'foreign'
  | 'again'
  | 'clients-updated'

/** A run of 09-restore, with its options. */
export type RestoreRun = Run<Own>

/** The members that --without does not name. They are all reachable. */
export const includedMembers = ({ cluster, options }: RestoreRun): Host[] =>
  includedHosts(cluster.members, options)

/** The prefixes of --keys, without those that another one includes. --all-keys is the empty prefix. */
export const prefixesOf = ({ own }: Options<Own>): string[] => {
  const all = own.has('all-keys') ? [''] : [...new Set(own.all('keys'))]
  return all.filter(prefix => !all.some(other => other !== prefix && prefix.startsWith(other)))
}

/** Whether the run has --keys or --all-keys. */
export const restoresKeys = (options: Options<Own>): boolean => prefixesOf(options).length > 0

/** The member and the file that --database names. @throws Problem exit 2 */
export const namedDatabase = <One extends { name: string }>(members: One[], { own }: Options<Own>) => {
  const value = own.get('database')
  if (value === undefined) return
  const member = members.find(({ name }) => value.startsWith(`${name}:`))
  const database = value.slice(value.indexOf(':') + 1)
  if (member && isPath(database)) return { member, database }
  throw usage(`--database ${value} does not name a member and an absolute path`, {
    next: `use the form ${members[0]!.name}:/DIRECTORY/member/snap/db`,
  })
}

/** The hosts that must be reachable. A list and --keys work with any member. */
export const neededHosts = (run: RestoreRun): Host[] => {
  const named = namedDatabase(run.cluster.members, run.options)
  if (named) return [named.member]
  return run.options.own.get('snapshot') === 'list' || restoresKeys(run.options) ? [] : includedMembers(run)
}

/** Whether a snapshot runs at most as a scratch etcd, so that no member stops. */
export const usesScratchEtcd = (options: Options<Own>): boolean =>
  restoresKeys(options) || options.own.has('rehearse')

/** The value of --snapshot. With --keys and --rehearse, the default is `latest`. */
export const snapshotName = (options: Options<Own>): string | undefined =>
  options.own.get('snapshot') ?? (usesScratchEtcd(options) ? 'latest' : undefined)

/** Whether --snapshot is `latest`. */
export const wantsLatest = (options: Options<Own>): boolean => snapshotName(options) === 'latest'

/** The value of --snapshot, if it is a path on this machine. */
export const snapshotPath = ({ own }: Options<Own>): string | undefined => {
  const value = own.get('snapshot')
  if (value === undefined || value === 'latest' || value === 'list') return
  return (isBackupName(value) || /^[0-9a-f]{8,64}$/.test(value)) && !existsSync(value) ? undefined : value
}

/** 09-restore with these words, --foreign if the snapshot needs it, and this run's choice of keys, --rehearse, --set-up, --plaintext, --clients-updated and --without. */
export const restoreCommand = ({ cluster, options }: RestoreRun, words: string[] = [], snapshot?: Snapshot) =>
  runbookCommand(
    '09-restore',
    options.own.all('keys').map(prefix => (prefix.startsWith('-') ? `--keys=${prefix}` : ['--keys', prefix])),
    (['all-keys', 'only-deleted', 'rehearse'] as const).map(flag => options.own.has(flag) && `--${flag}`),
    words,
    snapshot && snapshot.manifest?.cluster !== cluster.name && '--foreign',
    (['set-up', 'plaintext', 'clients-updated'] as const).map(flag => options.own.has(flag) && `--${flag}`),
    listOption('--without', options.own.list('without')),
  )

const KEYS: Own[] = ['keys', 'all-keys']
const NOT_WITH_KEYS: Own[] = [
  'rehearse',
  'give-up',
  'from-survivor',
  'set-up',
  'without',
  'again',
  'clients-updated',
]

/** The options that fit together. */
export const COMBINATIONS: Pick<OptionSpec, 'excludes' | 'requires'> = {
  excludes: {
    'snapshot list': [...KEYS, 'rehearse', 'without', 'set-up', 'foreign', 'again', 'adopt', 'confirm'],
    'give-up': ['snapshot', 'from-survivor', 'revision', 'set-up'],
    snapshot: ['from-survivor', 'revision'],
    database: ['snapshot', 'revision'],
    keys: ['all-keys', ...NOT_WITH_KEYS],
    'all-keys': NOT_WITH_KEYS,
    rehearse: ['give-up', 'from-survivor', 'set-up', 'again'],
    plaintext: ['snapshot list', ...KEYS, 'give-up'],
    'clients-updated': ['snapshot list', 'rehearse', 'give-up'],
  },
  requires: {
    keep: ['from-survivor'],
    database: KEYS,
    revision: KEYS,
    'only-deleted': KEYS,
    foreign: ['snapshot'],
    again: ['snapshot'],
  },
}

/** Also verifies a snapshot file. @throws Problem exit 2 */
export const validateOptions: NonNullable<Definition<Own>['prepare']> = (cluster, options, prompts) => {
  const revision = options.own.get('revision')
  if (revision && !/^(list|[1-9]\d{0,14})$/.test(revision))
    throw usage(`--revision ${revision} is not a revision`, { next: 'use a number from --revision list' })

  namedDatabase(cluster.members, options)
  const included = includedHosts(cluster.members, options)
  const unknown = options.own.list('keep').find(name => !included.some(member => member.name === name))
  if (unknown !== undefined)
    throw usage(`--keep ${unknown} is not a member of this restore`, {
      next: `use one of ${names(included)}`,
    })
  if (snapshotName(options) && 2 * included.length <= cluster.members.length)
    throw usage(`Without ${options.own.list('without').join(', ')} there would be no majority`, {
      because: 'those members could keep serving clients as a second cluster',
      next: 'if they are lost for good, use --from-survivor, or first set up new machines with their names',
    })

  const path = snapshotPath(options)
  if (path !== undefined) requireSameCluster(snapshotAt(path), cluster, options.own.has('foreign'))
  const restores = options.own.has('from-survivor') || (options.own.get('snapshot') ?? 'list') !== 'list'
  if (restores && !options.dryRun && !usesScratchEtcd(options))
    prompts.canType('a restore discards writes, and --yes does not confirm that')
}
