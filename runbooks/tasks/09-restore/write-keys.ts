import { type Advice, runbookCommand } from '../../../lib/errors/advice.ts'
import { failed, refused, stopIf } from '../../../lib/errors/problem.ts'
import { recheck } from '../../../lib/steps/wait.ts'
import { bytes, count, linesOf } from '../../../lib/util/text.ts'
import { tooLittleSpace } from '../../etcd/cluster/disk-space.ts'
import { MAX_REQUEST } from '../../etcd/cluster/large-reads.ts'
import { clientUrl } from '../../etcd/cluster/member-list.ts'
import { currentQuota, fitsQuota, raiseQuota } from '../../etcd/cluster/quota.ts'
import { type ClusterState, inspect, serving } from '../../etcd/cluster/state.ts'
import { refusesWrites } from '../../etcd/cluster/writes.ts'
import { dataTimeout } from '../../etcd/inventory/data-timeout.ts'
import { supports } from '../../etcd/inventory/releases.ts'
import type { Workspace } from '../../etcd/service/scratch-etcd.ts'
import { listKeys, noMemberServes } from './history.ts'
import { prefixesOf, type RestoreRun } from './options.ts'

/** etcd's default for max-txn-ops. */
const MAX_OPERATIONS = 128
/** Bytes that the database needs for a key, besides its name and its value. */
const KEY_OVERHEAD = 64

/** Bytes that etcdctl sends at most before 3.6 (defaultMaxCallSendMsgSize in clientv3). */
const MAX_SENT = 2 * 1024 ** 2

export const under = ([first, ...others]: string[]) =>
  first ? ` under ${others.length ? `${others.length + 1} prefixes` : first}` : ''

export async function writeKeys(
  run: RestoreRun,
  scratch: Workspace,
  again: Advice,
  { deleted, changed, size }: { deleted: { total: number }; changed: { total: number }; size: number },
) {
  const { cluster, options, check, change, agree, agreeByName } = run
  const { host, directory } = scratch
  const overwritten = options.own.has('only-deleted') ? 0 : changed.total
  const total = deleted.total + overwritten
  if (!total) return
  const tooLarge = async () => noRoom(await inspect(cluster), size + total * KEY_OVERHEAD)
  await check('Check that the keys fit the quota and the disks', tooLarge())

  const effect = overwritten
    ? `${count(overwritten, 'changed key')} will lose the current value`
    : 'No key is overwritten'
  const ask = overwritten || options.confirmCluster ? agreeByName : agree
  await ask(`${effect}. Restore ${count(total, 'key')}${under(prefixesOf(options))}?`)

  const onFailure = { state: 'some keys may be restored', next: ['restore the other keys:', again] }
  await change(
    `Restore ${count(total, 'key')}`,
    [host],
    async () => {
      await recheck(cluster, tooLarge)
      const { url } = await endpointFor(scratch)
      await host.change({
        ...dataTimeout(cluster),
        ...onFailure,
      })`for_each_batch ${directory} etcdctl --endpoints=${url} txn`
    },
    dataTimeout(cluster),
  )
  if (!options.dryRun) await check('Check that all keys were written', unwrittenKeys(scratch, total, again))
}

/** A serving member with its limits. The member that has the backup may be stopped. */
export async function endpointFor({ host }: Workspace) {
  const state = await inspect(host.cluster)
  await stopIf(cannotWrite(state))
  const member = serving(state).find(({ name }) => name === host.name) ?? serving(state)[0]!
  return {
    member,
    url: clientUrl(member),
    operations: Number(member.settings?.['max-txn-ops'] ?? MAX_OPERATIONS),
    requestBytes: Number(member.settings?.['max-request-bytes'] ?? MAX_REQUEST),
  }
}

export const cannotWrite = (state: ClusterState) => noMemberServes(state) || refusesWrites(state)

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
      next: [`${raiseQuota(afterwards)}, and apply it:`, runbookCommand('all'), 'then restore the keys'],
    },
  )
}

async function unwrittenKeys(scratch: Workspace, planned: number, again: Advice) {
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
  const { host, directory } = scratch
  const { requestBytes } = await endpointFor(scratch)
  const sizes = linesOf(await host.text(`${directory}/request-bytes`)).map(Number)
  const needed = Math.max(requestBytes, ...sizes)
  const canSend = Math.max(...sizes) < MAX_SENT || supports(host.cluster.etcd.version, 'largeRequests')
  return failed(`Skipped ${count(oversized.total, 'key')} above the request limit`, {
    output: oversized.keys.join('\n'),
    because:
      'a transaction has the value, and the name of the key twice. Before etcd 3.6, etcdctl sends at most 2 MiB',
    state,
    next: canSend
      ? [
          `set max-request-bytes: ${needed + 65536} or more under etcd.config, and apply it:`,
          runbookCommand('all'),
          'then restore the other keys:',
          again,
        ]
      : 'their clients must write these keys again. Only etcd 3.6 or later can restore all of them',
  })
}
