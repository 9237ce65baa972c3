import type { ClusterSpec } from '../../../lib/inventory/cluster.ts'
import { cluster, member } from '../cluster-spec.ts'

export const balancer = (name: string, address: string) => ({
  ...member(name, address),
  role: 'loadBalancer' as const,
})

/** Three members and two balancers with this firewall. */
export const guarded = (
  firewall: Partial<ClusterSpec['firewall']> = {},
  rest: Partial<ClusterSpec> = {},
): ClusterSpec => ({
  ...cluster(),
  loadBalancers: [balancer('lb1', '10.0.0.21'), balancer('lb2', '10.0.0.22')],
  firewall: { tool: 'nftables', ssh: [], ...firewall },
  ...rest,
})
