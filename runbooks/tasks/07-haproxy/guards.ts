import { MANAGED } from '../../../lib/resources/files.ts'
import { compare, type Drift, type ResourcesOf } from '../../../lib/steps/ensure.ts'
import { type Host, onAll, reachable } from '../../../lib/steps/host.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { isRevocable } from '../../etcd/health/unowned-certificates.ts'
import * as paths from '../../etcd/inventory/paths.ts'
import type { Safety } from '../../etcd/launcher/runbook.ts'
import { wouldMoveEndpoint } from '../../etcd/network/old-endpoints.ts'
import { otherProxies, otherVirtualIps } from '../../etcd/network/other-services.ts'
import { wouldBreakHaproxy } from '../../etcd/service/pending-endpoints.ts'
import { portWithoutFirewall, wouldEndOtherServices, wouldInstallHaproxy } from './checks.ts'
import { keepalivedSettings } from './keepalived.ts'
import { formerLoadBalancers } from './revoke.ts'

export const guardsFor = (haproxySettings: ResourcesOf): Safety<never> => ({
  guardWhenIncluded: run => [
    wouldMoveEndpoint(run),
    wouldInstallHaproxy(run),
    wouldEndOtherServices(run, sharedServiceChecks(haproxySettings).driftOfSharedServices),
  ],
  guardWhenRunDirectly: run => [wouldBreakHaproxy(run), portWithoutFirewall(run)],
  issuesOrRevokesCertificates: async run => (await formerLoadBalancers(run)).some(isRevocable),
})

export function sharedServiceChecks(haproxySettings: ResourcesOf) {
  /** The changes to a HAProxy or keepalived that is unmanaged, or that serves more than etcd. For checks at the start of a run. */
  async function driftOfSharedServices(host: Host): Promise<Drift> {
    const [haproxy, keepalived] = await Promise.all([
      host.text(paths.haproxyConfig),
      host.cluster.virtualAddress && host.text(paths.keepalivedConfig),
    ])
    const sharesHaproxy = haproxy && (!haproxy.includes(MANAGED) || otherProxies(haproxy).length > 0)
    const resources = [
      ...(sharesHaproxy ? await haproxySettings(host) : []),
      ...(otherVirtualIps(keepalived).length ? await keepalivedSettings(host) : []),
    ]
    return { host, changes: await compare(host, resources) }
  }

  /** Asks before the members change. Afterwards, HAProxy may need its new file to serve them. */
  async function confirmLostServices({ loadBalancers, losses }: Run) {
    await losses.confirm(await onAll(reachable(loadBalancers), driftOfSharedServices))
  }
  return { driftOfSharedServices, confirmLostServices }
}
