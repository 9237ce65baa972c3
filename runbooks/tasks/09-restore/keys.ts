import type { Advice } from '../../../lib/errors/advice.ts'
import { failed, NO_CHANGE, notice, Problem, warning } from '../../../lib/errors/problem.ts'
import { gather } from '../../../lib/steps/facts.ts'
import type { Host } from '../../../lib/steps/host.ts'
import { count } from '../../../lib/util/text.ts'
import { describeOrigin, LIST_BACKUPS, type Source, utcMinute } from '../../etcd/backup/catalog.ts'
import { newestFirst } from '../../etcd/backup/manifest.ts'
import { allBackups } from '../../etcd/backup/restic/copies.ts'
import { PROGRAMS } from '../../etcd/clients/programs/index.ts'
import { keysPerPage, MAX_REQUEST, slowCount } from '../../etcd/cluster/large-reads.ts'
import { type ClusterState, inspect } from '../../etcd/cluster/state.ts'
import {
  createWorkspace,
  removeScratchEtcd,
  removeWorkspace,
  scratchWork,
  startScratchEtcd,
  type Workspace,
} from '../../etcd/service/scratch-etcd.ts'
import { findSnapshot, noSnapshot } from './choose-snapshot.ts'
import {
  andMore,
  listKeys,
  literalStart,
  missingRevision,
  onlyFull,
  onlyInHistory,
  searchHistory,
} from './history.ts'
import { namedDatabase, prefixesOf, type RestoreRun, restoreCommand, snapshotPath } from './options.ts'
import { cannotWrite, endpointFor, under, writeKeys } from './write-keys.ts'

/** Where the keys come from. `again` restores the same keys, and `next` leads to other sources. */
type Origin = { name: string; revision?: number; size: number; again: Advice; next: Advice }

/** What happens to a key, by what has happened to it since the backup or the revision. */
const actionsOf = ({ options }: RestoreRun) => ({
  deleted: 'restore',
  changed: options.own.has('only-deleted') ? 'keep' : 'overwrite',
  new: 'keep',
  leased: 'skip',
  patroni: 'skip',
})

/** --keys: writes keys of a backup or a revision to the running cluster. It deletes no key, and stops no member. */
export async function restoreKeys(run: RestoreRun) {
  const { cluster, options, check } = run
  const state = await inspect(cluster)
  const revision = Number(options.own.get('revision'))
  await check(
    'Check that the cluster accepts writes',
    (await onlyFull(state, revision)) ?? cannotWrite(state),
    prefixesOf(options).includes('/') &&
      notice('--keys / leaves out keys that do not begin with /. --all-keys includes them'),
  )
  const named = namedDatabase(cluster.members, options)
  if (named) return fromDatabase(run, named.member, named.database)
  await (revision ? fromRevision(run, state, revision) : fromBackup(run))
}

async function fromDatabase(run: RestoreRun, member: Host, database: string) {
  const size = (await member.file(database))?.size
  const next = ['if keys are missing, try the renamed data of another member, or a backup:', LIST_BACKUPS]
  if (size === undefined)
    throw failed(`There is no database ${database} on ${member.name}`, { state: NO_CHANGE, next })
  const again = restoreCommand(run, ['--database', `${member.name}:${database}`])
  const scratch = await startScratchEtcd(run, { member, database, size }, next)
  await restoreDifference(run, scratch, { name: 'the renamed data', size, again, next })
  await removeScratchEtcd(run, scratch)
}

async function fromRevision(run: RestoreRun, state: ClusterState, revision: number) {
  await run.check('Check that the revision exists', missingRevision(run, state, revision))
  const again = restoreCommand(run, ['--revision', String(revision)])
  const origin = { name: `revision ${revision}`, revision, size: 0, again, next: searchHistory(run) }
  const workspace = await createWorkspace(run)
  await restoreDifference(run, workspace, origin)
  await removeWorkspace(run, workspace)
}

async function fromBackup(run: RestoreRun) {
  const snapshot = await findSnapshot(run)
  await run.check(
    'Choose the snapshot',
    snapshot
      ? notice(`the backup is ${describe(snapshot)}`)
      : [
          noSnapshot(run),
          warning('Recent keys can be restored without a backup', { next: searchHistory(run) }),
        ],
  )
  if (!snapshot) return

  // After the next scheduled backup, `latest` lacks the keys that are still missing.
  const again = restoreCommand(
    run,
    ['--snapshot', snapshotPath(run.options) ?? snapshot.manifest!.file],
    snapshot,
  )
  const origin = { name: 'the backup', size: snapshot.size, again, next: await earlierBackup(run, snapshot) }
  const scratch = await startScratchEtcd(run, snapshot)
  const revision = await restoreDifference(run, scratch, origin)
  await removeScratchEtcd(run, scratch)
  if (!revision) return
  await run.report(
    notice(`the backup has none of the keys. Revision ${revision} is the last before their deletion`),
  )
  await fromRevision(run, await inspect(run.cluster), revision)
}

/** Returns the revision to use instead, if only the history has the keys and the operator has named no source. */
async function restoreDifference(run: RestoreRun, scratch: Workspace, origin: Origin) {
  const difference = await compareKeys(run, scratch, origin)
  const history = await onlyInHistory(run, scratch, origin.revision)
  const { name } = origin
  const next = history.next ?? origin.next
  const { deleted, changed, leased, patroni, unchanged, empty } = difference
  const hasNoKeys = [deleted, changed, leased, patroni, unchanged].every(({ total }) => !total)
  const { own } = run.options
  if (hasNoKeys && history.before && !own.has('snapshot') && !own.has('database')) return history.before

  await run.report(history.problem)
  // Runs print this command for each renamed directory, also for an empty database.
  if (hasNoKeys && own.has('database') && own.has('all-keys')) {
    await run.report(notice(`${name} has no keys, so there is nothing to restore`))
    return
  }
  const prefixes = prefixesOf(run.options)
  const unused = prefixes.filter((_, at) => empty.keys.includes(String(at)))
  await run.check(
    `Check that ${name} has the keys`,
    hasNoKeys
      ? failed(`There are no keys${under(prefixes)} in ${name}`, {
          because: history.next
            ? 'the keys did not exist at that time, but the history has them'
            : difference.new.total
              ? `the keys did not exist at that time. The cluster has ${count(difference.new.total, 'key')} there now`
              : 'the prefix is wrong, or the keys did not exist at that time',
          state: NO_CHANGE,
          next,
        })
      : unused.map(prefix => warning(`There are no keys under ${prefix} in ${name}`)),
  )

  await showDifference(run, origin, difference)
  if (!deleted.total) await run.report(warning(`There is no deleted key to restore in ${name}`, { next }))
  await writeKeys(run, scratch, origin.again, difference)
}

async function compareKeys(run: RestoreRun, scratch: Workspace, { name, revision, size }: Origin) {
  const { cluster, options, change, report } = run
  const { host, directory } = scratch
  const { member, url, operations, requestBytes } = await endpointFor(scratch)
  await report(slowCount(member))
  const pageSize = await keysPerPage(await inspect(cluster), size)
  const limits = [pageSize, operations, Math.min(requestBytes, MAX_REQUEST)]
  const ranges = prefixesOf(options).map(prefix => [...keyRange(prefix), literalStart(prefix).slice(1)])
  await change(
    `Compare ${name} with the cluster`,
    [host],
    () =>
      host.change(scratchWork(cluster))`
      compare_keys ${directory} ${url} ${revision ?? 'backup'} ${limits} ${actionsOf(run).changed} ${PROGRAMS.flatMap(({ restore }) => restore?.skippedKeys ?? []).join(' ')} ${ranges}`.catch(
        explainLongKeys,
      ),
    scratchWork(cluster),
  )
  const limit = options.verbose ? 10_000 : 10
  return gather({
    deleted: listKeys(scratch, 'deleted', limit),
    changed: listKeys(scratch, 'changed', limit),
    new: listKeys(scratch, 'new', limit),
    leased: listKeys(scratch, 'leased', limit),
    patroni: listKeys(scratch, 'patroni', limit),
    unchanged: listKeys(scratch, 'unchanged', 0),
    empty: listKeys(scratch, 'empty', ranges.length),
    size: host.text(`${directory}/bytes`).then(Number),
  })
}
type Difference = Awaited<ReturnType<typeof compareKeys>>

/** The request for a page has the two keys at its ends. */
function explainLongKeys(error: unknown): never {
  if (!(error instanceof Problem) || !error.details.output?.includes('larger than max')) throw error
  const { host, output, state } = error.details
  throw failed('Some keys are too long for the comparison', {
    host,
    output,
    because: 'the names of two keys together exceed the request limit',
    state,
    next: 'run this again with longer prefixes in --keys, which leave out the key above',
  })
}

async function showDifference(run: RestoreRun, { name }: Origin, difference: Difference) {
  const actions = actionsOf(run)
  const states = (Object.keys(actions) as (keyof typeof actions)[]).filter(
    state => state !== 'patroni' || difference.patroni.total,
  )
  const rows = states.flatMap(state => {
    const { total, keys } = difference[state]
    const more = total > keys.length ? [andMore(run, total - keys.length)] : []
    return [...keys, ...more].map(key => [state, actions[state], key])
  })
  const totals = [...states, 'unchanged' as const].map(state => `${difference[state].total} ${state}`)
  if (rows.length) run.table({ columns: ['STATE', 'ACTION', 'KEY'], rows })
  await run.report(
    notice(`since ${name}: ${totals.join(', ')}`),
    difference.leased.total > 0 &&
      warning('Keys with a lease, such as locks, are skipped. Their clients must write them again'),
    difference.patroni.total > 0 &&
      warning("Patroni's replication state is skipped. A running primary writes it again", {
        because: 'with old values, a lagging replica can become the primary and lose rows',
        next: 'if these keys were deleted and the primary is down, stop Patroni on the replicas. Start the last primary first: see “Restore under Patroni” in docs/patroni.md',
      }),
  )
}

const describe = ({ manifest, path }: Source) =>
  manifest ? `${manifest.file}, ${describeOrigin(manifest)}` : path

/** The start and the end of a prefix's range, as Go string literals. UTF-8 has no byte 0xff, so the last byte can grow. */
export function keyRange(prefix: string): string[] {
  // For etcd, the end NUL means no end. It has another spelling here, so that the range does not look empty.
  if (!prefix) return ['"\\x00"', '"\\000"']
  const start = Buffer.from(prefix)
  const end = Buffer.from(start.with(-1, start.at(-1)! + 1))
  return [start, end].map(key => `"${key.toString('hex').replace(/../g, '\\x$&')}"`)
}

/** Advice that names the newest earlier backup with other content. */
async function earlierBackup(run: RestoreRun, { member, manifest, modified }: Source) {
  // A silent repository must not delay a restore from a member.
  const earlier = (await allBackups(run.cluster, !member))
    .map(backup => backup.manifest)
    .filter(({ keys }) => keys !== 0)
    .toSorted(newestFirst)
    .find(({ clusterId, revision, at }) =>
      clusterId === manifest?.clusterId
        ? revision < manifest.revision
        : new Date(at) < new Date(manifest?.at ?? modified),
    )
  if (!earlier) return ['if keys are missing, look for another backup:', LIST_BACKUPS]
  return [
    `if keys are missing, try the earlier backup of ${utcMinute(earlier.at)}:`,
    restoreCommand(run, ['--snapshot', earlier.file]),
  ]
}
