import { validAddresses } from '../../../../lib/steps/answers.ts'
import { allNodes, type ClusterSpec, type HostSpec, hostsOf, ipAddressesOf } from '../../inventory/cluster.ts'
import { isInNetwork } from '../../inventory/formats.ts'

/** An address or a network, with a label for the rule's comment. */
type Source = { address: string; label: string }

/** Traffic that a machine must accept. VRRP has no `port`. Without `from`, every source is allowed. */
export type OpenPort = {
  purpose: 'peers' | 'clients' | 'metrics' | 'HAProxy' | 'VRRP' | 'ssh'
  address?: string
  port?: number
  from?: Source[]
}

const listedSources = (addresses: string[]): Source[] =>
  addresses.map(address => ({ address, label: 'listed' }))

const sourcesOf = (hosts: HostSpec[]): Source[] => {
  const all = hosts.flatMap(host => ipAddressesOf(host).map(address => ({ address, label: host.name })))
  return [...new Map(all.map(source => [source.address, source])).values()]
}

/** The ports of etcd, HAProxy and keepalived on one machine, and the other hosts that may connect to them. */
export const openPorts = (cluster: ClusterSpec, machine: string): OpenPort[] => {
  const { etcd, haproxy, firewall, monitoring, virtualAddress } = cluster
  const isOther = (host: HostSpec) => host.machine !== machine
  const peers = sourcesOf(cluster.members.filter(isOther))
  const routers = virtualAddress ? sourcesOf(cluster.loadBalancers.filter(isOther)) : []
  const clients = firewall.clients && [
    ...sourcesOf([...allNodes(cluster), ...hostsOf(cluster)].filter(isOther)),
    ...(virtualAddress ? [{ address: virtualAddress.address, label: 'virtual IP' }] : []),
    ...listedSources(firewall.clients),
  ]
  const scrapers = listedSources(monitoring.from)
  const metrics = (address: string, port: number) => ({
    purpose: 'metrics' as const,
    address,
    port,
    from: scrapers,
  })
  const ofMember = ({ address, peerAddress }: HostSpec): OpenPort[] => [
    { purpose: 'peers', address: peerAddress, port: etcd.peerPort, from: peers },
    { purpose: 'clients', address, port: etcd.clientPort, from: clients },
    metrics(address, etcd.metricsPort),
  ]
  const ofLoadBalancer = ({ address }: HostSpec): OpenPort[] => [
    { purpose: 'HAProxy', address, port: haproxy.port, from: clients },
    ...(scrapers.length && haproxy.statsPort ? [metrics(address, haproxy.statsPort)] : []),
    ...(routers.length ? [{ purpose: 'VRRP' as const, from: routers }] : []),
  ]
  return hostsOf(cluster)
    .filter(host => !isOther(host))
    .flatMap(host => (host.role === 'member' ? ofMember(host) : ofLoadBalancer(host)))
}

/** Prints SSH_CONNECTION (ssh(1)) and sshd's ports. sudo drops the variable, so this searches the parent processes. */
export const PRINT_SSH = `pid=$$
while [ "$pid" -gt 1 ]; do
  found=$(tr '\\0' '\\n' <"/proc/$pid/environ" | sed -n 's/^SSH_CONNECTION=/connection /p')
  [ -z "$found" ] || break
  pid=$(sed 's/.*) . \\([0-9]*\\) .*/\\1/' "/proc/$pid/stat")
done
printf '%s\\n' "$found"
sshd -T 2>/dev/null | grep '^port ' || :`

/** The ssh ports in the output of PRINT_SSH. The source of this run is allowed, even if `firewall.ssh` does not list it. */
export const sshPorts = ({ firewall }: ClusterSpec, output = '', defaultPort = 22): OpenPort[] => {
  const [source] = validAddresses(output.match(/(?<=^connection )[^\s%]+/gm))
  const found = [...output.matchAll(/^(?:connection .*|port) (\d+)$/gm)].map(([, port]) => Number(port))
  const ports = found.length ? [...new Set(found)].sort((a, b) => a - b) : [defaultPort]
  const from = listedSources(firewall.ssh)
  if (source && !firewall.ssh.some(network => isInNetwork(source, network)))
    from.unshift({ address: source, label: 'connection in use' })
  return ports.map(port => ({ purpose: 'ssh', port, from: firewall.ssh.length ? from : undefined }))
}
