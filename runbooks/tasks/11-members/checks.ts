import { type Host, onAll } from '../../../lib/steps/host.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { strandedClients } from '../../etcd/clients/endpoints.ts'
import { followNewEndpoints } from '../../etcd/clients/nodes/ready.ts'
import { tooLittleSpace, WAL_FILES } from '../../etcd/cluster/disk-space.ts'
import { unlistedVoters } from '../../etcd/cluster/liveness.ts'
import { inventoryQuota, largestDatabase, overQuota } from '../../etcd/cluster/quota.ts'
import { inspect, type Member, serving } from '../../etcd/cluster/state.ts'
import { freeSpace, isFull } from '../../etcd/cluster/writes.ts'
import { MIN_FREE } from '../../etcd/health/preflight/disks.ts'
import { harmOfStop } from '../../etcd/service/stop-harm.ts'
import { checkEndpointLists } from './endpoint-lists.ts'
import { joiningMembers, joinProgress, replayedBytes } from './joining.ts'
import { unseenClients } from './leaving.ts'

/** A new member starts with the inventory's quota. Raising it therefore also helps while a member is lost. */
export async function checkCapacity({ cluster, members, check }: Run, replaced?: Member[]) {
  const joining = replaced ?? (await joiningMembers(members)).filter(member => !joinProgress(member).joined)
  if (!joining.length) return
  const state = await inspect(cluster)
  const database = await largestDatabase(state)
  const log = Math.max(0, ...(await onAll(serving(state), replayedBytes)))
  const size = Math.max(database, log)
  // 00-preflight would refuse less than its minimum afterwards.
  const spaceFor = ({ hasData }: Member) => Math.max(size + log, hasData ? 0 : MIN_FREE.data - WAL_FILES)
  const tooLarge =
    log > database
      ? 'A new member replays all earlier writes, and could reach the quota'
      : 'The database is too full to add a member'
  const full = overQuota(tooLarge, size, inventoryQuota(cluster))
  if (full && (await isFull(state)))
    full.details.next = [
      'first bring the writes back:',
      freeSpace(state),
      'If this refusal stays:',
      full.details.next,
    ]
  await check(
    'Check the quota and the disks of new members',
    full,
    joining.map(member => tooLittleSpace(member, spaceFor(member), 'a new member')),
  )
}

/** No client loses its last endpoint with the `leaving` hosts, and their stop harms no client. `isDelivered`: the nodes have their new endpoints. */
export async function checkClients(run: Run<'clients-updated'>, leaving: Host[], isDelivered = false) {
  const { cluster, options, check, checkRealRun } = run
  const isUpdated = options.own.has('clients-updated')
  const state = await inspect(cluster)
  const isEdited = isDelivered && !options.dryRun
  const lists = isUpdated ? undefined : await checkEndpointLists(cluster, leaving, isEdited)
  const exempt = async () => [...(lists?.safe ?? []), ...(await followNewEndpoints(cluster, isEdited))]
  await check(
    'Check that every client keeps an endpoint',
    lists?.refusal ?? strandedClients(cluster, leaving, isUpdated, exempt, lists?.known),
    !isUpdated && leaving.map(host => unseenClients(state, host)),
  )
  // Also after a move: the old etcd exits at its removal.
  const unlisted = await unlistedVoters(state)
  if (unlisted.length)
    await checkRealRun(
      'Check that clients tolerate a removal',
      harmOfStop(run, leaving, { purpose: 'removal', unlisted }),
    )
}
