import { failed, runbookCommand, stopIf } from '../../../lib/errors/problem.ts'
import type { Host } from '../../../lib/steps/host.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { waitFor } from '../../../lib/steps/wait.ts'
import { names } from '../../../lib/util/text.ts'
import {
  type Hash,
  ofSameRevisions,
  parseHash,
  recordHash,
  revisionToHash,
} from '../../etcd/cluster/data-comparison.ts'
import { notCompared } from '../../etcd/cluster/histories.ts'
import { type ClusterState, inspect, inspectMember } from '../../etcd/cluster/state.ts'
import { notServing } from '../../etcd/cluster/writes.ts'
import { differentData } from '../../etcd/health/data-choice.ts'
import { commandTimeoutFlag, dataTimeout } from '../../etcd/inventory/data-timeout.ts'
import { requireGuards } from '../../etcd/launcher/exceptions.ts'
import { GUARD_NAMES } from '../../etcd/launcher/guards.ts'
import { endDrains, whileDrained } from '../../etcd/network/drain.ts'
import { leaderLast, transferLeadership, untilHealthy } from '../../etcd/service/restart.ts'
import { neededByClients } from './pause.ts'

const SAME_DATA = 'Check that all members have the same data'

/** A large database has no hash between a restart and the next compaction. It then needs new hashes. */
export async function requireSameData(run: Run<'compare'>, state: ClusterState) {
  if (run.options.own.has('compare') || (await notCompared(state))) await compareData(run)
  else await run.check(SAME_DATA, differentData(state))
}

/** Hashes the same revision on each member, while the other members serve its clients. */
export async function compareData(run: Run) {
  const { cluster, options, agree, change, check } = run
  // The exception for a NOSPACE alarm only frees space.
  await requireGuards(run, GUARD_NAMES)
  const members = leaderLast((await inspect(cluster)).members)
  await stopIf(members.map(notServing))
  await agree(`Clients of load balancers reconnect. Hash the keys of ${names(members)}, one at a time?`)

  const rev = revisionToHash(members, Math.min(...members.map(({ status }) => status!.revision)))
  const slow = dataTimeout(cluster)
  const hashes: Hash[] = []
  const hashKeys = async (host: Host) => {
    const isNeeded = async () => neededByClients(run, await inspectMember(host), `Not hashing ${host.name}`)
    await stopIf(waitFor(cluster, isNeeded))
    await whileDrained(run, host, { disconnect: true }, async () => {
      await transferLeadership(host)
      const flag = commandTimeoutFlag(cluster)
      const reply = await host.change(slow)`etcdctl endpoint hashkv -w json --rev ${rev} ${flag}`
      const hash = parseHash(reply.stdout, rev)
      hashes.push(hash)
      await host.change(slow)`
        ${await recordHash(host, hash)}
        ${untilHealthy(await inspectMember(host))}`
    })
  }
  await endDrains(run)
  for (const member of members) await change(`Hash the keys of ${member.name}`, [member], hashKeys, slow)
  if (!options.dryRun) await check(SAME_DATA, differentHashes(members, ofSameRevisions(hashes)))
}

function differentHashes(members: Host[], hashes?: string[]) {
  const state = 'all members still serve clients'
  if (!hashes)
    return failed('Cannot compare the hashes', {
      because:
        'the members did not report hashes of the same revisions. A compaction between two hashes can cause this',
      state,
      next: 'run the same command again',
    })
  if (new Set(hashes).size > 1)
    return failed('The members have different data', {
      output: members.map(({ name }, at) => `${name}: hash ${hashes[at]}`).join('\n'),
      state,
      next: ['do not restart a member. To see your choices:', runbookCommand('status')],
    })
}
