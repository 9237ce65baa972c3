import { noFile } from '../../../lib/resources/files.ts'
import type { Resource, ResourcesOf } from '../../../lib/steps/ensure.ts'
import type { Host } from '../../../lib/steps/host.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { quotaTooSmall } from '../../etcd/cluster/quota.ts'
import { inspectMember, type Member, tlsPhaseFor } from '../../etcd/cluster/state.ts'
import type { TlsPhase } from '../../etcd/config/etcd-yaml.ts'
import { STYLES } from '../../etcd/config/styles.ts'
import { packagedEtcd } from '../../etcd/install/packages.ts'
import type { EtcdStyle } from '../../etcd/inventory/cluster.ts'
import { discoveryCertificates } from '../../etcd/service/discovery.ts'
import { etcdService } from '../../etcd/service/restart.ts'
import { keepsSettings } from './guards.ts'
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

/** A member that has crashed during this run counts as running, so that it also restarts with the new settings. */
export const safeRestartPlan = (run: Run) => ({
  ...etcdService(run, { refuseIf: quotaTooSmall }),
  isRunning: async () => true,
})

export const installDiscoveryCertificates = ({ cluster, members, ensure }: Run) =>
  cluster.etcd.discoveryTls &&
  ensure('Install the certificates for the discovery service', members, discoveryCertificates)
