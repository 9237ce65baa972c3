import { notice, refused, runbookCommand, stopIf, warning } from '../../../lib/errors/problem.ts'
import { sh } from '../../../lib/steps/script.ts'
import { count, linesOf } from '../../../lib/util/text.ts'
import { valuesThatFit } from '../../etcd/cluster/large-reads.ts'
import { clientUrl } from '../../etcd/cluster/member-list.ts'
import { fullDatabase, raiseQuota } from '../../etcd/cluster/quota.ts'
import { type ClusterState, inspect, serving } from '../../etcd/cluster/state.ts'
import { freeSpace, raisedAlarms } from '../../etcd/cluster/writes.ts'
import { etcdctlOn } from '../../etcd/install/etcdctl-wrapper.ts'
import {
  createWorkspace,
  removeWorkspace,
  scratchWork,
  type Workspace,
} from '../../etcd/service/scratch-etcd.ts'
import { prefixesOf, type RestoreRun, restoreCommand } from './options.ts'

// The history is the revisions that etcd has not compacted. See history.sh.

/** For each 1,000 revisions that a watch sends, the member loads all later revisions, and delays its writes. */
const MAX_REVISIONS = 50_000
const MAX_BYTES = 100e6
/** So many revisions are below MAX_BYTES, even with values of 1.5 MiB. */
const MIN_REVISIONS = 60

/** The revisions that can be restored, and the `first` one whose events are read. `used` is in bytes. */
export function historyOf(members: Record<'compacted' | 'revision' | 'used', number>[], most = Infinity) {
  const highest = (field: keyof (typeof members)[0]) => Math.max(1, ...members.map(one => one[field] || 0))
  const [oldest, current] = [highest('compacted'), highest('revision')]
  // etcd does not report the size of its history. So assume that it fills the database evenly.
  const affordable = Math.floor(((current - oldest) * MAX_BYTES) / highest('used'))
  const revisions = Math.min(most, MAX_REVISIONS, Math.max(MIN_REVISIONS, affordable))
  return { oldest, current, first: Math.max(oldest, current - revisions) + 1 }
}

const statuses = (state: ClusterState) => serving(state).map(({ status }) => status!)

/** The history can be read during an alarm, but not without quorum. */
export const noMemberServes = (state: ClusterState) =>
  !serving(state).length &&
  refused('No member is serving, and --keys needs a running cluster', { next: runbookCommand('status') })

/** The usual advice for a NOSPACE alarm would discard the history. `etcdctl alarm disarm` would also disarm CORRUPT. */
export async function onlyFull(state: ClusterState, revision: number) {
  const alarms = await raisedAlarms(state).catch(() => [])
  if (!alarms.length || !alarms.every(alarm => alarm.includes('NOSPACE'))) return
  const full = fullDatabase(state)
  return refused(`Cluster ${state.name} is over its space quota, and refuses writes`, {
    because: 'etcd raised the alarm NOSPACE. 14-maintenance ends it, but discards all old revisions',
    next: [
      full && [
        `${raiseQuota(full.size)}, and apply it. That run advises 14-maintenance. Do not run it yet:`,
        runbookCommand('04-cluster'),
      ],
      'disarm the alarm, then run the same command again:',
      etcdctlOn(serving(state)[0]!, 'alarm', 'disarm'),
      !revision && ['or, if the backup has all the keys that you need, first run:', freeSpace(state)],
    ],
  })
}

/** The advice that leads to the keys in the history. */
export const searchHistory = (run: RestoreRun) => [
  'look for the keys in the history of the cluster:',
  restoreCommand(run, ['--revision', 'list']),
]

/** The revision is compacted, or in the future. */
export function missingRevision(run: RestoreRun, state: ClusterState, revision: number) {
  const { oldest, current } = historyOf(statuses(state))
  if (oldest <= revision && revision <= current) return
  return refused(`Revision ${revision} ${revision > current ? 'does not exist yet' : 'was compacted'}`, {
    because: `the oldest revision is ${oldest}, and the current revision is ${current}`,
    next: [searchHistory(run), 'or restore them from the latest backup:', restoreCommand(run)],
  })
}

/** --revision list: shows the largest deletions and overwrites, each with the last revision before it. */
export async function listHistory(run: RestoreRun) {
  const { cluster, options, check, report, table, suggest } = run
  await check('Check that a member is serving', noMemberServes(await inspect(cluster)))
  const workspace = await createWorkspace(run)
  const { oldest, current } = await readHistory(run, workspace)
  const rows: string[][] = []
  for (const [list, change] of Object.entries({ deletions: 'deleted', overwrites: 'overwritten' })) {
    const { total, keys: lines } = await listKeys(workspace, list, options.verbose ? 10_000 : 10)
    for (const line of lines) {
      const [keys = '', revision, ...example] = line.split(' ')
      rows.push([String(Number(revision) - 1), change, keys, example.join(' ')])
    }
    if (total > lines.length) rows.push(['', change, '', andMore(run, total - lines.length)])
  }
  await removeWorkspace(run, workspace)

  await report(notice(`the history has revisions ${oldest} to ${current}, until the next compaction`))
  if (!rows.length)
    return report(
      warning('No deleted or overwritten key was found in the history', {
        next: ['check the prefix, or compare the keys with the latest backup:', restoreCommand(run)],
      }),
    )
  table({ columns: ['REVISION BEFORE', 'CHANGE', 'KEYS', 'EXAMPLE'], rows })
  suggest([
    'A row can join unrelated changes, and shows only one key. A longer prefix separates them. Restore from a row:',
    restoreCommand(run, ['--revision', rows.length === 1 ? rows[0]![0]! : 'REVISION']),
  ])
}

/**
 * After a comparison with a backup or a `revision`: the `problem` if that source lacks the last value of deleted keys.
 * `next` leads to these values. `before` is the revision before the deletion, if the history has only one.
 */
export async function onlyInHistory(run: RestoreRun, workspace: Workspace, revision?: number) {
  const source = revision ? `Revision ${revision}` : 'The backup'
  const caveat =
    !!revision &&
    'If the later writes were a part of the accident, ignore this. Otherwise restore these keys from the row of their deletion.'
  // The keys can be restored without the history.
  const { error } = await readHistory(run, workspace, { nothrow: true, revision })
  if (error !== undefined)
    return {
      problem: warning(`${source} may lack keys that the history has`, {
        because: error,
        next: [caveat, searchHistory(run)],
      }),
    }
  const { total, keys } = await listKeys(workspace, 'only-in-history', 1)
  if (!total) return {}
  const before = revision ? undefined : await beforeOnlyDeletion(workspace)
  const next = before
    ? [
        'restore the keys from the revision before their deletion:',
        restoreCommand(run, ['--revision', String(before)]),
      ]
    : searchHistory(run)
  const lacks = `${source} lacks the last value of ${count(total, 'deleted key')}, such as ${keys[0]}`
  const problem = warning(`${lacks}. The history has it, but the next compaction can remove it`, {
    next: [caveat, next],
  })
  return { problem, next, before }
}

/** With several deletions, only the operator knows which one was the accident. */
async function beforeOnlyDeletion(workspace: Workspace) {
  const { total, keys: lines } = await listKeys(workspace, 'deletions', 1)
  return total === 1 ? Number(lines[0]?.split(' ')[1]) - 1 : undefined
}

async function readHistory(
  run: RestoreRun,
  { host, directory }: Workspace,
  { nothrow = false, revision = 0 } = {},
) {
  const { cluster, options, change, report } = run
  const state = await inspect(cluster)
  await stopIf(noMemberServes(state))
  // A delay on a follower does not stop the other members.
  const member = serving(state).find(({ status }) => !status!.isLeader) ?? serving(state)[0]!
  // etcd holds up to four copies in one half of the memory. read_history limits etcdctl to the other half.
  const { oldest, first, current } = historyOf(statuses(state), await valuesThatFit(serving(state), 8))
  const compareOldest = restoreCommand(run, ['--revision', String(oldest), '--dry-run'])
  const next = !revision && ['compare the keys with the oldest revision:', compareOldest]
  let error: string | undefined
  await change(
    'Read the history of the cluster',
    [host],
    async () => {
      const { exitCode, stderr } = await host.change({ ...scratchWork(cluster), nothrow, next })`
        read_history ${directory} ${clientUrl(member)} ${first} ${current} ${prefixesOf(options).map(literalStart)}`
      if (exitCode) error = linesOf(stderr).at(-1) ?? ''
    },
    scratchWork(cluster),
  )
  if (first > (revision || oldest) + 1)
    await report(warning(`The history is large, so changes before revision ${first} were not read`, { next }))
  return { oldest, current, error }
}

const ESCAPES: Record<string, string> = { 7: 'a', 8: 'b', 9: 't', 10: 'n', 11: 'v', 12: 'f', 13: 'r' }

/** How each key under this prefix begins when etcdctl prints it with Go's strconv.Quote. */
export const literalStart = (prefix: string): string =>
  `"${prefix.replace(/["\\]/g, '\\$&').replace(/[^ \p{L}\p{M}\p{N}\p{P}\p{S}]/gu, character => {
    const code = character.codePointAt(0)!
    const [letter, digits] = code < 0x80 ? ['x', 2] : code < 0x10000 ? ['u', 4] : ['U', 8]
    return `\\${ESCAPES[code] ?? letter + code.toString(16).padStart(digits, '0')}`
  })}`

/** The length of a list in the workspace, and its first lines. */
export async function listKeys({ host, directory }: Workspace, list: string, limit = 10) {
  const [total, ...keys] = linesOf(await host.output(sh`list_keys ${directory}/${list} ${limit}`))
  return { total: Number(total), keys }
}

/** The last row of a shortened list. */
export const andMore = ({ options }: RestoreRun, hidden: number) =>
  `and ${hidden} more${options.verbose ? '' : ': add --verbose'}`
