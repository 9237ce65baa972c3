import { noFile } from '../../../lib/resources/files.ts'
import { compare, type Resource, type ResourcesOf, scriptOf } from '../../../lib/steps/ensure.ts'
import { type Host, hostsWhere } from '../../../lib/steps/host.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { uncheckableFile } from '../../etcd/cluster/harmful-settings.ts'
import { lostSettingsFile } from '../../etcd/cluster/lost-settings.ts'
import { quotaTooSmall } from '../../etcd/cluster/quota.ts'
import { inspectMember, inspectMembers, type Member, tlsPhaseFor } from '../../etcd/cluster/state.ts'
import type { TlsPhase } from '../../etcd/config/etcd-yaml.ts'
import { STYLES } from '../../etcd/config/styles.ts'
import { packagedEtcd } from '../../etcd/install/packages.ts'
import type { EtcdStyle } from '../../etcd/inventory/cluster.ts'
import { etcdService } from '../../etcd/service/restart.ts'
import { checkBeforeRestarts, keepsSettings } from './guards.ts'
import { isRunning } from './start.ts'

// When a member gets its settings.

type Files = (member: Member, phase: TlsPhase) => Resource[]

/** These files in a member's current TLS phase, after etcd's packages. Both take effect at its restart. */
export function settingsOf(files: Files, plaintext = false) {
  return async (host: Host) => {
    const member = await inspectMember(host)
    const packages = member.cluster.install.from === 'package' ? packagedEtcd(member) : []
    return [...packages, ...files(member, tlsPhaseFor(member, plaintext))]
  }
}

/** Applies --plaintext. A member whose new port or minor version needs another runbook gets no settings. */
export function settingsOfThisRun(run: Run<'plaintext'>, files: Files): ResourcesOf {
  return async host => {
    const kept = await keepsSettings(run, await inspectMember(host))
    await run.report(kept)
    return kept ? [] : settingsOf(files, run.options.own.has('plaintext'))(host)
  }
}

/** systemd can start a member at any time. Its new settings then need a restart. */
export const onlyWhileStopped = (settings: ResourcesOf) => async (host: Host) =>
  (await isRunning(host)) ? [] : settings(host)

export const removalOfOtherStyles = (style: EtcdStyle) =>
  (['file', 'env'] as const).flatMap(other => (other === style ? [] : noFile(STYLES[other].path)))

/** etcdctl and a rollback need the settings of a running member. Returns the members that must restart to verify them. */
export async function rewriteUnusableSettings({ ensure }: Run, running: Host[], settings: ResourcesOf) {
  const members = await inspectMembers(running)
  const affected = await hostsWhere(running, async host => {
    const member = members[running.indexOf(host)]!
    return (await lostSettingsFile(member)) ?? uncheckableFile(member)
  })
  await ensure('Write the deleted settings of running members', affected, settings)
  return affected
}

/** A member that has crashed during this run counts as running, so that it also restarts with the new settings. */
export const safeRestartPlan = (run: Run) => ({
  ...etcdService(run, { refuseIf: quotaTooSmall }),
  isRunning: async () => true,
})

/** Members restart only if they were started by an interrupted run, and the inventory has changed since then. */
export async function removeBootstrapToken(run: Run, settings: ResourcesOf) {
  const { cluster, members, options, change, rolling } = run
  const title = 'Remove the bootstrap token from the settings'
  const changesOn = async (host: Host) => compare(host, await settings(host))

  // A dry run has written no token, so it finds no difference to the earlier step.
  await change(title, options.dryRun ? members : [], async member => {
    const resource = `file ${STYLES[cluster.etcd.style].path}`
    await member.change`${scriptOf((await changesOn(member)).filter(one => one.resource === resource))}`
  })

  const running = await hostsWhere(members, isRunning)
  await checkBeforeRestarts(run, running, settings, [])
  const [outdated] = await hostsWhere(running, async host =>
    (await changesOn(host)).some(one => one.restarts),
  )
  await rolling(outdated ? 'Apply the changed settings' : title, running, settings, safeRestartPlan(run))
}
