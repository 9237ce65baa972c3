import { type Advice, zx } from '../../../lib/errors/advice.ts'
import { failed, NO_CHANGE, notice, refused, stopIf, warning } from '../../../lib/errors/problem.ts'
import { gather } from '../../../lib/steps/facts.ts'
import { sh } from '../../../lib/steps/script.ts'
import { recheck } from '../../../lib/steps/wait.ts'
import { bytes, count, linesOf } from '../../../lib/util/text.ts'
import { LIST_BACKUPS, type Source, utcMinute } from '../../etcd/backup/catalog.ts'
import { newestFirst } from '../../etcd/backup/manifest.ts'
import { allBackups } from '../../etcd/backup/restic/copies.ts'
import { tooLittleSpace } from '../../etcd/cluster/disk-space.ts'
import { clientUrl } from '../../etcd/cluster/member-list.ts'
import { currentQuota, fitsQuota, largestDatabase, raiseQuota } from '../../etcd/cluster/quota.ts'
import { type ClusterState, inspect, serving } from '../../etcd/cluster/state.ts'
import { refusesWrites } from '../../etcd/cluster/writes.ts'
import {
  removeScratchEtcd,
  type ScratchEtcd,
  scratchWork,
  startScratchEtcd,
} from '../../etcd/service/scratch-etcd.ts'
import { findSnapshot, noSnapshot } from './choose-snapshot.ts'
import { type RestoreRun, restoreCommand, snapshotPath } from './options.ts'
import { slow } from './staging.ts'

/** etcd's defaults for max-txn-ops and max-request-bytes. */
const MAX_OPERATIONS = 128
const MAX_REQUEST = 1.5 * 1024 ** 2
/** Bytes that the database needs for a key, besides its name and its value. */
const KEY_OVERHEAD = 64

/** What happens to a key, by what has happened to it since the backup. */
const ACTIONS = { deleted: 'restore', changed: 'overwrite', new: 'keep', leased: 'skip' }

/** --keys: writes the backup's keys under a prefix to the running cluster. It deletes no key, and stops no member. */
export async function restoreKeys(run: RestoreRun, prefix: string) {
  const { cluster, check, report } = run
  await check('Check that the cluster accepts writes', cannotWrite(await inspect(cluster)))
  const snapshot = await findSnapshot(run)
  await check(
    'Choose the snapshot',
    snapshot ? notice(`the backup is ${describe(snapshot)}`) : noSnapshot(run),
  )
  if (!snapshot) return

  const scratch = await startScratchEtcd(run, snapshot)
  const difference = await compareKeys(run, scratch, prefix, snapshot)
  const { deleted, changed, leased, unchanged } = difference
  const next = await earlierBackup(run, snapshot)
  await check(
    'Check that the backup has keys under the prefix',
    [deleted, changed, leased, unchanged].every(({ total }) => !total) &&
      failed(`The backup has no keys under ${prefix}`, {
        because: 'the prefix is wrong, or the keys did not exist when the backup was saved',
        state: NO_CHANGE,
        next,
      }),
  )

  await showDifference(run, difference)
  if (!deleted.total) await report(warning('The backup has no deleted key to restore', { next }))
  if (deleted.total || changed.total) await writeKeys(run, scratch, prefix, difference, snapshot)
  await removeScratchEtcd(run, scratch)
}

async function compareKeys(
  { cluster, options, change }: RestoreRun,
  scratch: ScratchEtcd,
  prefix: string,
  { size }: Source,
) {
  const { host, directory } = scratch
  const { url, operations, requestBytes } = await endpointFor(scratch)
  // etcd holds a whole page in memory, and each value can have 1.5 MiB. So a page has about 200 MB at most.
  const pageSize = Math.max(size, await largestDatabase(await inspect(cluster))) < 200e6 ? 2048 : 128
  await change(
    'Compare the backup with the cluster',
    [host],
    () => host.change(scratchWork(cluster))`
      compare_keys ${directory} ${url} ${keyRange(prefix)} ${pageSize} ${operations} ${Math.min(requestBytes, MAX_REQUEST)}`,
    scratchWork(cluster),
  )
  const limit = options.verbose ? 10_000 : 10
  return gather({
    deleted: listKeys(scratch, 'deleted', limit),
    changed: listKeys(scratch, 'changed', limit),
    new: listKeys(scratch, 'new', limit),
    leased: listKeys(scratch, 'leased', limit),
    unchanged: listKeys(scratch, 'unchanged', 0),
    size: host.text(`${directory}/bytes`).then(Number),
  })
}
type Difference = Awaited<ReturnType<typeof compareKeys>>

async function showDifference({ options, table, report }: RestoreRun, difference: Difference) {
  const states = Object.keys(ACTIONS) as (keyof typeof ACTIONS)[]
  const hint = options.verbose ? '' : ': add --verbose'
  const rows = states.flatMap(state => {
    const { total, keys } = difference[state]
    const more = total > keys.length ? [`and ${total - keys.length} more${hint}`] : []
    return [...keys, ...more].map(key => [state, ACTIONS[state], key])
  })
  const totals = [...states, 'unchanged' as const].map(state => `${difference[state].total} ${state}`)
  if (rows.length) table({ columns: ['STATE', 'ACTION', 'KEY'], rows })
  await report(
    notice(`since the backup: ${totals.join(', ')}`),
    difference.leased.total > 0 &&
      warning('Keys with a lease, such as locks, are skipped. Their clients must write them again'),
  )
}

async function writeKeys(
  run: RestoreRun,
  scratch: ScratchEtcd,
  prefix: string,
  { deleted, changed, size }: Difference,
  snapshot: Source,
) {
  const { cluster, options, check, change, agree, agreeByName } = run
  const { host, directory } = scratch
  const total = deleted.total + changed.total
  const tooLarge = async () => noRoom(await inspect(cluster), size + total * KEY_OVERHEAD)
  await check('Check that the keys fit the quota and the disks', tooLarge())

  const effect = changed.total
    ? `${count(changed.total, 'changed key')} will lose the current value`
    : 'No key is overwritten'
  const ask = changed.total || options.confirmCluster ? agreeByName : agree
  await ask(`${effect}. Restore ${count(total, 'key')} under ${prefix}?`)

  // After the next scheduled backup, `latest` lacks the keys that are still missing.
  const name = snapshotPath(options) ?? snapshot.manifest!.file
  const again = restoreCommand(run, ['--snapshot', name], snapshot)
  const onFailure = { state: 'some keys may be restored', next: ['restore the other keys:', again] }
  await change(
    `Restore ${count(total, 'key')}`,
    [host],
    async () => {
      await recheck(cluster, tooLarge)
      const { url } = await endpointFor(scratch)
      await host.change({
        ...slow(cluster),
        ...onFailure,
      })`for_each_batch ${directory} etcdctl --endpoints=${url} txn`
    },
    slow(cluster),
  )
  if (!options.dryRun) await check('Check that all keys were written', unwrittenKeys(scratch, total, again))
}

const describe = ({ manifest, path }: Source) =>
  manifest ? `${manifest.file}, saved ${utcMinute(manifest.at)}` : path

/** The start and the end of a prefix's range, as Go string literals. UTF-8 has no byte 0xff, so the last byte can grow. */
export function keyRange(prefix: string): string[] {
  const start = Buffer.from(prefix)
  const end = Buffer.from(start.with(-1, start.at(-1)! + 1))
  return [start, end].map(key => `"${key.toString('hex').replace(/../g, '\\x$&')}"`)
}

/** A serving member with its limits. The member that has the backup may be stopped. */
async function endpointFor({ host }: ScratchEtcd) {
  const state = await inspect(host.cluster)
  await stopIf(cannotWrite(state))
  const member = serving(state).find(({ name }) => name === host.name) ?? serving(state)[0]!
  return {
    url: clientUrl(member),
    operations: Number(member.settings?.['max-txn-ops'] ?? MAX_OPERATIONS),
    requestBytes: Number(member.settings?.['max-request-bytes'] ?? MAX_REQUEST),
  }
}

async function listKeys({ host, directory }: ScratchEtcd, list: string, limit = 10) {
  const [total, ...keys] = linesOf(
    await host.output(sh`list_keys ${directory}/${list} ${limit} || read_failed wc`),
  )
  return { total: Number(total), keys }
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

function cannotWrite(state: ClusterState) {
  if (serving(state).length) return refusesWrites(state)
  return refused('No member is serving, and --keys writes to a running cluster', { next: zx('status') })
}

function noRoom(state: ClusterState, size: number) {
  const members = serving(state)
  // New keys fill free pages first, but the quota applies to the whole file.
  const afterwards = Math.max(0, ...members.flatMap(({ status }) => [status!.size, status!.used + size]))
  const quota = Math.min(...members.map(currentQuota))
  if (fitsQuota(afterwards, quota)) return members.map(member => tooLittleSpace(member, size, 'the restore'))
  return refused(
    `The keys are too large for the quota: the database would use ${bytes(afterwards)} of ${bytes(quota)}`,
    {
      because: 'one member at its quota stops all writes (NOSPACE)',
      next: [`${raiseQuota(afterwards)}, and apply it:`, zx('all'), 'then restore the keys'],
    },
  )
}

async function unwrittenKeys(scratch: ScratchEtcd, planned: number, again: Advice) {
  const [conflicts, oversized] = await Promise.all([
    listKeys(scratch, 'conflicts'),
    listKeys(scratch, 'oversized'),
  ])
  const state = `restored ${planned - conflicts.total - oversized.total} of ${count(planned, 'key')}`
  if (conflicts.total)
    return failed(`Skipped ${count(conflicts.total, 'key')} that clients changed after the comparison`, {
      output: conflicts.keys.join('\n'),
      state,
      next: ['to overwrite those changes too, stop the clients and run:', again],
    })
  if (!oversized.total) return
  const { requestBytes } = await endpointFor(scratch)
  return failed(`Skipped ${count(oversized.total, 'key')} above the request limit`, {
    output: oversized.keys.join('\n'),
    because:
      'a transaction is slightly larger than the original write. Before etcd 3.6, etcdctl also sends at most 2 MiB',
    state,
    next: [
      `set max-request-bytes: ${requestBytes + 65536} or more under etcd.config, and apply it:`,
      zx('all'),
      'then restore the other keys:',
      again,
    ],
  })
}
