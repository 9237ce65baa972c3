import { type Host, hostsWhere, onAll, reachable } from '../../../lib/steps/host.ts'
import { sh } from '../../../lib/steps/script.ts'
import { linesAfter } from '../../../lib/util/text.ts'
import { clientUrl } from '../cluster/member-list.ts'
import { type ClusterState, serving } from '../cluster/state.ts'
import { url } from '../inventory/formats.ts'
import { hasHaproxy } from './haproxy.ts'
import { configuredVirtualIp, holdsVirtualIp } from './virtual-ip.ts'

// Reads a key as a client does. A member acts as that client, because it has a certificate.

/** For each URL, the error of a linearizable read from this member. Undefined if the read worked. */
export const readErrors = async (member: Host, urls: string[]): Promise<(string | undefined)[]> => {
  const output = await member.output(sh`read_through ${urls}`)
  const errors = urls.map(url => linesAfter(output, `${url} `)[0])
  return errors.map(error => (error?.endsWith('deadline exceeded') ? 'timed out' : error?.slice(0, 300)))
}

/** A member on the machine of a load balancer would bypass its firewall. At least avoid the holders of the virtual IP. */
const chooseClients = (state: ClusterState, holders: Host[]) => {
  const members = serving(state)
  for (const avoided of [state.loadBalancers, holders]) {
    const machines = avoided.map(host => host.machine)
    const elsewhere = members.filter(member => !machines.includes(member.machine))
    if (elsewhere.length) return elsewhere
  }
  return members
}

type Endpoint = { address: string; name?: string; error?: string }

/**
 * The load balancers and the virtual IP, which has no `name`. Each has an `error` if no member gets through.
 * A member that cannot read its own keys either does not count, because the load balancers are then not the cause.
 */
export const readAsClient = async (state: ClusterState): Promise<Endpoint[]> => {
  const { loadBalancers, virtualAddress, haproxy } = state
  const setUp = await hostsWhere(loadBalancers, host => host.unreachable || hasHaproxy(host))
  const offering = await hostsWhere(setUp, host => host.unreachable || configuredVirtualIp(host))
  const endpoints: Endpoint[] = [...setUp, ...(virtualAddress && offering.length ? [virtualAddress] : [])]
  const urls = endpoints.map(({ address }) => url('http', address, haproxy.port))
  const holders = await hostsWhere(reachable(offering), holdsVirtualIp)
  const clients = chooseClients(state, holders)
  if (!clients[0] || !urls.length || !(await readErrors(clients[0], urls)).some(Boolean)) return endpoints

  const answers = await onAll(clients, client => readErrors(client, [...urls, clientUrl(client)]))
  const valid = answers.filter(errors => !errors.at(-1))
  const errorAt = (at: number) => (valid.every(errors => errors[at]) ? valid[0]?.[at] : undefined)
  return endpoints.map(({ name, address }, at) => ({ name, address, error: errorAt(at) }))
}
