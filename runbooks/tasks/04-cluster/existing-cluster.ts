import { notice } from '../../../lib/errors/problem.ts'
import type { Resource, ResourcesOf } from '../../../lib/steps/ensure.ts'
import { type Host, hostsWhere } from '../../../lib/steps/host.ts'
import type { Loss } from '../../../lib/steps/losses.ts'
import type { Run } from '../../../lib/steps/run.ts'
import type { Script } from '../../../lib/steps/script.ts'
import { awaitsTakeover, harmfulSettings, uncheckableFile } from '../../etcd/cluster/harmful-settings.ts'
import { lostSettingsFile } from '../../etcd/cluster/lost-settings.ts'
import { inspect, inspectMember, inspectMembers, type Member, serving } from '../../etcd/cluster/state.ts'
import { dataTimeout } from '../../etcd/inventory/data-timeout.ts'
import { changesAddresses, mayEnd } from '../../etcd/inventory/protections.ts'
import { correctSettings } from '../../etcd/service/correct-settings.ts'
import { lostPeerNetwork, protectionsInSettings } from '../../etcd/service/kept-settings.ts'
import { updatePeerUrls } from '../../etcd/service/peer-urls.ts'
import { checkMembers, checkSettings } from './checks.ts'
import { checkBeforeRestarts } from './guards.ts'
import { installDiscoveryCertificates, onlyWhileStopped } from './settings.ts'
import {
  announceDependentUnits,
  haveData,
  ifStartFails,
  isRunning,
  prepareStart,
  stoppedMembers,
} from './start.ts'

// The checks and rare branches for a cluster that has data.

/** Also corrects a harmful edit, such as a forgotten force-new-cluster. */
export async function checkHosts(run: Run<'plaintext' | 'new-cluster'>) {
  await checkMembers(run)
  if (run.options.own.has('new-cluster'))
    await run.report(notice('The cluster already exists, so --new-cluster has no effect'))
  await checkSettings(run)
  await installDiscoveryCertificates(run)
  await correctSettings(run, run.members)
  await mayEnd(run, await lossesOn(run, lostPeerNetwork), changesAddresses(run))
}

const lossesOn = async ({ members }: Run, lossesOf: (member: Member) => Loss[]) =>
  (await inspectMembers(members)).map(host => ({ host, losses: lossesOf(host) }))

/** The members that ran before the starts. `repaired` had no usable settings, and must restart to verify their new settings. */
type Before = { wasRunning: Host[]; repaired: Host[] }

/** Writes the settings that take effect without a restart, or that a running member lacks. */
export async function writeSettings(run: Run, settings: ResourcesOf): Promise<Before> {
  const wasRunning = await hostsWhere(run.members, isRunning)
  await run.ensure(
    'Write the settings of stopped members',
    await stoppedMembers(run),
    onlyWhileStopped(settings),
  )
  const repaired = await rewriteUnusableSettings(run, wasRunning, settings)
  await updatePeerUrls(run)
  return { wasRunning, repaired }
}

/** etcdctl needs the settings of a running member, and no rollback may bring these files back. */
async function rewriteUnusableSettings({ ensure }: Run, running: Host[], settings: ResourcesOf) {
  const affected = await hostsWhere(running, async host => {
    const member = await inspectMember(host)
    return (await lostSettingsFile(member)) ?? (uncheckableFile(member) && !(await awaitsTakeover(member)))
  })
  const files: ResourcesOf = async host => (await settings(host)).map(withoutRestart)
  await ensure('Replace the unusable settings of running members', affected, files)
  return affected
}

/** Leaves out a change that is only a restart. */
const withoutRestart =
  (resource: Resource): Resource =>
  async host => {
    const change = await resource(host)
    return change?.script && change
  }

/** A member can keep its old settings in this run, so those are checked too. @throws Problem exit 5 */
export async function membersToStart(run: Run, start: Script): Promise<Member[]> {
  const stopped = await stoppedMembers(run)
  if (stopped.length) await run.check('Check the settings of stopped members', stopped.map(harmfulSettings))
  await announceDependentUnits(run, stopped)
  await loadDatabasesAfterOutage(run, stopped, start)
  return stopped
}

/** If no member serves, each first loads its database. Otherwise the fastest member would time out on the slowest. */
async function loadDatabasesAfterOutage({ cluster, change }: Run, stopped: Member[], start: Script) {
  if (stopped.length < 2 || !haveData(stopped) || serving(await inspect(cluster)).length) return
  const load = (member: Member) => member.change({ ...dataTimeout(cluster), ...ifStartFails(member) })`
    ${prepareStart(member)}
    ${start}
    until_answering etcd.service ${cluster.etcd.metricsPort}`
  await change('Load the databases', stopped, load, dataTimeout(cluster))
}

/** `mustRestart` restart even without a change. @throws Problem exit 5 */
export async function membersToUpdate(
  run: Run<'restart'>,
  settings: ResourcesOf,
  { wasRunning, repaired }: Before,
) {
  const running = await hostsWhere(
    run.members,
    async member => wasRunning.includes(member) || isRunning(member),
  )
  const mustRestart = run.options.own.has('restart') ? wasRunning : repaired
  await mayEnd(run, await lossesOn(run, protectionsInSettings))
  await checkBeforeRestarts(run, running, settings, mustRestart)
  return { running, mustRestart }
}
