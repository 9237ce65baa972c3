import { firstFailure, stopIf, warning } from '../../../lib/errors/problem.ts'
import type { Resource } from '../../../lib/steps/ensure.ts'
import { type Host, hostsWhere } from '../../../lib/steps/host.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { sh } from '../../../lib/steps/script.ts'
import { dataWithoutSettings } from '../../etcd/cluster/data-without-settings.ts'
import { dataAndWalPaths, stickyParents } from '../../etcd/cluster/directories.ts'
import { inspect, inspectMember, inspectMembers } from '../../etcd/cluster/state.ts'
import { lostData } from '../../etcd/health/recovery.ts'

export async function checkForOtherData({ members, check }: Run) {
  const problems = (await inspectMembers(members)).map(dataWithoutSettings)
  await check('Check for data of another cluster', firstFailure(problems))
}

/** Passes after a loss of data, because a restore needs the data directories. */
export async function checkSharedParents({ cluster, members }: Run) {
  const problem = await firstFailure(members.map(stickyParents))
  if (problem && !(await lostData(await inspect(cluster)))) await stopIf(problem)
}

/** Only a warning, because a restore needs the data directories. The advice leaves out this runbook. */
export async function warnOfLostData({ cluster, report, suggest }: Run) {
  const state = await inspect(cluster)
  const loss = await lostData(state, state.members, '03-datadir')
  if (!loss) return
  const { next } = loss.details
  await report(warning(`${loss.message}. Members without usable data will not start.`, { next }))
  suggest(next)
}

/** On a rebuilt machine, the etcd user can have other IDs than its data. */
export async function giveOldDataToEtcd({ members, ensure }: Run) {
  const rebuilt = await hostsWhere(members, ownedData)
  await ensure('Give the old data to the etcd user', rebuilt, () => [ownedData])
}

/** chown follows no link, and changes each directory after its files. */
async function ownedData(host: Host) {
  const { hasData, hasWal, isActive } = await inspectMember(host)
  const paths = dataAndWalPaths(host)
  const found = await Promise.all(paths.map(host.file))
  const isOwned = found.every(one => !one || (one.owner === 'etcd' && one.group === 'etcd'))
  if (!hasData || !hasWal || isActive || isOwned) return
  return { resource: 'data', how: 'owner etcd:etcd', script: sh`chown -hR etcd:etcd ${paths}` }
}

/** Keeps an unmanaged file, instead of refusing the run. */
export const unlessOperatorsOwn = (resource: Resource) => async (host: Host) => {
  const change = await resource(host)
  return change?.refusalWithoutAdopt ? undefined : change
}
