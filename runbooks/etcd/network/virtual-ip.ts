import { failed, type Problem, refused, warning } from '../../../lib/errors/problem.ts'
import { MANAGED } from '../../../lib/resources/files.ts'
import { addressesOf, interfaceWith } from '../../../lib/resources/network.ts'
import { onHost, showLog } from '../../../lib/ssh/arguments.ts'
import { validAddresses } from '../../../lib/steps/answers.ts'
import { type Cluster, type Host, hostsWhere, onAll, reachable } from '../../../lib/steps/host.ts'
import { sh } from '../../../lib/steps/script.ts'
import { command } from '../../../lib/util/quote.ts'
import { listed } from '../../../lib/util/text.ts'
import { inspect, serving } from '../cluster/state.ts'
import { keepalivedConfig, keepalivedUnit } from '../inventory/paths.ts'

/** The virtual IP in the host's keepalived.conf. Undefined unless that file is managed. */
export const configuredVirtualIp = async (host: Host): Promise<string | undefined> =>
  managedVirtualIp(await host.text(keepalivedConfig))

/** The same for the text of the file. An instance above etcd's instance was added by hand. */
export const managedVirtualIp = (text = ''): string | undefined =>
  text.includes(MANAGED)
    ? /^ *([0-9a-f.:]+)\/\d+ dev /m.exec(text.split('vrrp_instance etcd {').at(-1)!)?.[1]
    : undefined

/** Whether keepalived runs, managed or not. */
export const runsKeepalived = async (host: Host): Promise<boolean> =>
  (await host.unit(keepalivedUnit)).ActiveState === 'active'

/** Whether the configured virtual IP is on this host now. */
export const holdsVirtualIp = async (host: Host): Promise<boolean> => {
  const [virtualIp, addresses] = await Promise.all([configuredVirtualIp(host), addressesOf(host)])
  return addresses.some(({ address }) => address === virtualIp)
}

/** Standby hosts come first, so a bad change fails before it reaches clients. */
export const standbyFirst = async (hosts: Host[]): Promise<Host[]> => {
  const holders = await hostsWhere(hosts, holdsVirtualIp)
  return [...hosts.filter(host => !holders.includes(host)), ...holders]
}

/** Several load balancers hold the virtual IP, or none does. The cluster must have a `virtualAddress`. */
export const virtualIpNotOnOneHost = async (cluster: Cluster): Promise<Problem | undefined> => {
  const { loadBalancers } = cluster
  const { address } = cluster.virtualAddress!
  const holders = await hostsWhere(reachable(loadBalancers), holdsVirtualIp)
  const advice = {
    state: 'keepalived is configured, and continues to try',
    next: showLog(holders[0] ?? loadBalancers[0]!, 'keepalived'),
  }
  if (holders.length > 1)
    return failed(`${listed(holders.map(({ name }) => name))} hold ${address} at the same time`, {
      because: 'client connections can break',
      ...advice,
      next: ['check that IP protocol 112 (VRRP) passes between them, and read the log:', advice.next],
    })
  if (holders.length || loadBalancers.some(host => host.unreachable)) return
  const isConfigured = (await onAll(loadBalancers, configuredVirtualIp)).includes(address)
  if (!isConfigured || !serving(await inspect(cluster)).length) return
  return failed(`No load balancer holds ${address}, so clients cannot connect to it`, {
    because: 'a load balancer gets the virtual IP only while its HAProxy sees a member up',
    ...advice,
  })
}

/** The virtual IP is a static address of this load balancer, or belongs to another machine. */
export const virtualIpInUse = async (host: Host, virtualIp: string): Promise<Problem | undefined> => {
  const { haproxy, loadBalancers } = host.cluster
  const possibleHolders = await hostsWhere(
    loadBalancers,
    async other => other.unreachable || (await configuredVirtualIp(other)) || runsKeepalived(other),
  )
  if (possibleHolders.includes(host)) return
  if (await interfaceWith(host, virtualIp))
    return refused(`${host.name} has ${virtualIp} as a static address`, {
      because: 'keepalived could give the same address to a second load balancer',
      next: [
        `remove it from the network configuration of ${host.name}. To find its interface:`,
        onHost(host, `ip addr show to ${virtualIp}`),
      ],
    })
  if (possibleHolders.length) return

  // Connecting fills the neighbor cache. After a timeout, a stale entry may belong to a former owner of the address.
  const neighbor = await host.output(`timeout 1 bash -c ': </dev/tcp/${virtualIp}/${haproxy.port}'
case $? in 124) state=REACHABLE ;; *) state= ;; esac
ip -o neigh show to ${virtualIp} | grep "$state" | grep -o 'lladdr [^ ]*' || [ $? = 1 ]`)
  if (!neighbor) return
  return refused(`${virtualIp} already belongs to another machine`, {
    host: `${host.name} (${host.address})`,
    command: `ip neigh show to ${virtualIp}`,
    output: neighbor,
    next: 'choose another virtualAddress, or remove the address from that machine',
  })
}

/** A peer in keepalived.conf is no longer in the inventory, but its HAProxy still runs. This host chose the address, so no advice has it. */
export const formerPeer = async (host: Host): Promise<Problem | undefined> => {
  const { loadBalancers, haproxy } = host.cluster
  const [, peers] = /^ *unicast_peer \{([^}]{0,2000})/m.exec((await host.text(keepalivedConfig)) ?? '') ?? []
  const current = [...loadBalancers, ...(await onAll(reachable(loadBalancers), addressesOf)).flat()]
  const former = validAddresses(peers?.match(/\S+/g)).filter(
    peer => !current.some(one => one.address === peer),
  )
  const targets = former.map(peer => `${peer}/${haproxy.port}`)
  if (!targets.length || !/ open$/m.test(await host.output(sh`probe_ports ${targets}`))) return
  return warning('A former load balancer still runs, and may also take the virtual IP', {
    next: [
      'after this run, log in as root to the machine that you removed from the inventory, and run:',
      command`systemctl disable --now keepalived haproxy`,
    ],
  })
}
