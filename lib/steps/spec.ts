import { didYouMean } from '../errors/did-you-mean.ts'
import { usage } from '../errors/problem.ts'
import type { Machine } from '../ssh/target.ts'

/** The project adds its own types here. `tsc -p lib` checks lib without them. */
// biome-ignore lint/suspicious/noEmptyInterface: the project extends it
export interface Inventory {}
type Group = { name: string; members: Machine[]; loadBalancers: Machine[]; inventory: { directory: string } }
export type HostSpec = Inventory extends { host: infer Own } ? Own : Machine
export type ClusterSpec = Inventory extends { cluster: infer Own } ? Own : Group
/** A cluster in one run, with the state that the project keeps for that run. */
export type RunSpec = Inventory extends { run: infer Own } ? Own : Group
/** What the project's runbooks declare about their purpose. */
export type Traits = Inventory extends { traits: infer Own } ? Own : object

/** Every host of a cluster, members first, in inventory order. */
export const hostsOf = <Host extends HostSpec>(cluster: {
  members: Host[]
  loadBalancers: Host[]
}): Host[] => [...cluster.members, ...cluster.loadBalancers]

/** The hosts that --limit selects, in inventory order. @throws Problem exit 2 for an unknown name */
export const limitHosts = (cluster: ClusterSpec, names: readonly string[]): HostSpec[] => {
  const hosts = hostsOf(cluster)
  const known = hosts.map(host => host.name)
  const unknown = names.find(name => !known.includes(name))
  if (unknown !== undefined)
    throw usage(
      `--limit \`${unknown}\` is not a host of cluster ${cluster.name}${didYouMean(unknown, known, 'it has')}`,
    )
  return hosts.filter(host => names.includes(host.name))
}
