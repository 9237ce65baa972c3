import { runbookCommand, stopIf } from '../../../lib/errors/problem.ts'
import { clearFailedStart } from '../../../lib/resources/systemd.ts'
import type { Host } from '../../../lib/steps/host.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { recheck, waitFor } from '../../../lib/steps/wait.ts'
import { type Marker, markerOf, timestampFor, writeMarker } from '../../etcd/cluster/marker.ts'
import { listEntry } from '../../etcd/cluster/member-list.ts'
import { etcdctlAt, inspect, inspectMember, leader } from '../../etcd/cluster/state.ts'
import { REPLACING } from '../../etcd/cluster/unfinished-operation.ts'
import { dataTimeout } from '../../etcd/inventory/data-timeout.ts'
import { dataDirectory, UNIT } from '../../etcd/inventory/paths.ts'
import { undrain } from '../../etcd/network/drain.ts'
import { correctSettings } from '../../etcd/service/correct-settings.ts'
import { removeEntry } from '../../etcd/service/remove-entry.ts'
import { disableMember, enableMember, stopMember } from '../../etcd/service/replace-data.ts'
import { untilHealthy, untilReady } from '../../etcd/service/restart.ts'
import { setAside } from '../../etcd/service/set-aside.ts'
import { couldNotJoin } from './admission.ts'
import {
  cannotJoin,
  confirmJoins,
  joiningMembers,
  joiningSettings,
  joiningUrl,
  joinProgress,
  notInCluster,
  promotionOf,
  replacedEntries,
  servingPeers,
} from './joining.ts'

// The commands of a join, for new, replaced and moved members.

/** Seconds to stop etcd. */
const timeout = 120

/** One member at a time, because etcd allows only one learner. Each join resumes where an interrupted run has left it. */
export async function addMembers(run: Run, agreed: Host[]) {
  const { cluster, options } = run
  // Another member may have lost its data since the first question.
  for (const host of await confirmJoins(run, agreed)) {
    await run.check(`Check that ${host.name} can join`, cannotJoin(host))
    const member = await inspectMember(host)
    // Only a dry run continues after a failed check.
    if (!servingPeers(member).length) return
    if (!joinProgress(member).emptied) {
      const timestamp = markerOf(member)?.timestamp ?? timestampFor(options)
      const again = cluster.runState.oldClusterUrl ? '16-move.ts' : '11-members.ts'
      const marker: Marker = { format: 1, again, stage: 'stopping', timestamp }
      await emptyDataDirectory(run, host, marker, () => recheck(cluster, () => cannotJoin(host)))
    }
    await joinCluster(run, host)
    await finishJoin(run, host)
  }
}

/** Makes an empty member a voting member. */
export async function joinCluster(run: Run, host: Host) {
  // systemd retries a failed start. So a learner may have joined between the reads of its disk and of the member list.
  const entry = listEntry(await inspectMember(host))
  if (entry?.isLearner && entry.name) run.cluster.facts.clear()
  if (!run.options.dryRun) await stopIf(waitFor(run.cluster, () => cannotJoin(host)))
  const member = await inspectMember(host)
  // etcd adds a member only if the asked peer is connected to all voters. The firewall of a leaving member blocks new peers.
  const peer = servingPeers(member).find(({ status }) => status?.isLeader) ?? servingPeers(member)[0]!
  const done = joinProgress(member)

  if (!done.added) await addLearner(run, host, peer)
  // With other settings, an empty member would bootstrap a new cluster.
  if (!done.joined) await run.ensure(`Write the join settings of ${host.name}`, [host], joiningSettings)
  else if (!done.started) await correctSettings(run, [host])
  if (!done.started) await startLearner(run, host)
  if (!done.promoted) await promoteLearner(run, host, peer)
}

export async function emptyDataDirectory(
  run: Run,
  host: Host,
  marker: Marker,
  beforeStop: () => Promise<void>,
) {
  const data = dataDirectory(run.cluster, host)
  const aside = await setAside(run, [host], { timestamp: marker.timestamp })

  const empty = async () => {
    await beforeStop()
    await host.change({ timeout })`
      ${disableMember(host, marker)}
      ${stopMember(host)}
      ${aside.rename(host)}
      make_directory ${data} 0700 etcd etcd
      ${writeMarker(host, { ...marker, stage: 'exchanged' })}`
  }
  await run.change(`Stop etcd on ${host.name} and rename any old data`, [host], empty, { timeout })
}

/** A learner does not count towards quorum, so a failed join cannot cost the quorum. */
async function addLearner({ cluster, members, change }: Run, host: Host, peer: Host) {
  const { name } = host
  const url = joiningUrl(await inspectMember(host))
  const etcdctl = etcdctlAt(cluster.runState.oldClusterUrl)
  const onFailure = {
    state: `${name} is stopped and has not joined. etcd adds a member only while all voting members are connected`,
    next: ['fix the cause, then run this again. To see whether a member is down:', runbookCommand('status')],
  }

  const add = async () => {
    const entries = await replacedEntries(host, members)
    const obstacle = async () => couldNotJoin(await inspectMember(host), await joiningMembers(members))
    if (entries.length && !cluster.isPlan()) await stopIf(waitFor(cluster, obstacle))
    for (const entry of entries)
      await removeEntry(peer, entry, { planned: await joiningMembers(members), onFailure })
    await peer.change(onFailure)`
      retry_unless 'Peer URLs already exists' ${etcdctl} member add ${name} --peer-urls=${url} --learner
      until_ok ${`the member at ${url} is a new learner`} is_new_learner ${url} ${cluster.runState.oldClusterUrl ? etcdctl : []}`
  }
  await change(`Add ${name} as a learner`, [peer], add)
}

async function startLearner({ cluster, change }: Run, host: Host) {
  // The leader sends either its database, which arrives in a temporary file, or its log.
  const growth = {
    total: leader(await inspect(cluster))?.status?.size,
    files: { 'catch up': `${dataDirectory(cluster, host)}/member/snap/*` },
  }
  const start = async () => host.change({ ...dataTimeout(cluster), growth })`
    ${clearFailedStart(UNIT)}
    systemctl start etcd.service --no-block
    ${untilReady(await inspectMember(host))}`
  await change(`Start ${host.name}`, [host], start, dataTimeout(cluster))
}

/** etcd refuses the promotion until the learner has caught up with the leader. */
async function promoteLearner({ cluster, change }: Run, host: Host, peer: Host) {
  const promote = async () => {
    await stopIf(waitFor(cluster, () => notInCluster(host)))
    const { id, voters } = cluster.isPlan()
      ? { id: '<ID of the learner>', voters: '<voters>' }
      : await promotionOf(host)
    // Quorum may depend on the new vote, so a reboot must start this member from now on.
    await host.change`
      systemctl enable etcd.service --no-reload
      flush_links`
    await peer.change(dataTimeout(cluster))`
      retry_unless 'can only promote a learner member$' at_leader ${voters} etcdctl member promote ${id}`
  }
  await change(`Promote ${host.name} when it has all keys`, [peer], promote, dataTimeout(cluster))
}

export async function finishJoin(run: Run, host: Host) {
  const { cluster, change } = run
  const enable = async () => {
    await stopIf(waitFor(cluster, () => notInCluster(host)))
    if (markerOf(await inspectMember(host))?.again === REPLACING) await undrain(run, host)
    await host.change({ timeout })`
      ${untilHealthy(await inspectMember(host))}
      ${enableMember(host)}`
  }
  await change(`Resume the backups on ${host.name}`, [host], enable, { timeout })
}
