import { type Host, onAll } from '../../../lib/steps/host.ts'
import { sh } from '../../../lib/steps/script.ts'
import { linesAfter } from '../../../lib/util/text.ts'
import { type ClusterState, serving } from '../cluster/state.ts'
import { url } from '../inventory/formats.ts'
import { configuredPort } from './haproxy.ts'
import { configuredVirtualIp } from './virtual-ip.ts'

// Reads a key as a client does. A member acts as that client, because it has a certificate.

type Endpoint = { address: string; port: number; name?: string; error?: string }

/** For each endpoint, the error of a linearizable read from this member. Undefined if the read worked. */
export const readErrors = async (member: Host, endpoints: Endpoint[]): Promise<(string | undefined)[]> => {
  const urls = endpoints.map(({ address, port }) => url('http', address, port))
  const output = await member.output(sh`read_through ${urls}`)
  return urls.map(url => (output === undefined ? 'the read did not run' : linesAfter(output, `${url} `)[0]))
}

/**
 * The load balancers and the virtual IP, which has no `name`. Each has an `error` if no member gets through.
 * Empty if the members cannot read their own keys either, because the load balancers are then not the cause.
 */
export const readAsClient = async (state: ClusterState): Promise<Endpoint[]> => {
  const { loadBalancers, virtualAddress, haproxy, etcd } = state
  const ports = await onAll(loadBalancers, host => (host.unreachable ? haproxy.port : configuredPort(host)))
  const endpoints = loadBalancers.flatMap<Endpoint>(({ name, address }, at) =>
    ports[at] ? { name, address, port: ports[at] } : [],
  )
  // A member on the machine of a load balancer would bypass its firewall.
  const apart = serving(state).filter(one => loadBalancers.every(({ machine }) => machine !== one.machine))
  const clients = apart.length ? apart : serving(state)
  if (!clients[0] || !endpoints[0]) return []
  const isOffered = async (host: Host) =>
    host.unreachable || (await configuredVirtualIp(host)) === virtualAddress?.address
  if (virtualAddress && (await onAll(loadBalancers, isOffered)).some(Boolean))
    endpoints.push({ address: virtualAddress.address, port: endpoints[0].port })

  if (!(await readErrors(clients[0], endpoints)).some(Boolean)) return endpoints
  const withOwn = (one: Host) =>
    readErrors(one, [...endpoints, { address: one.address, port: etcd.clientPort }])
  const valid = (await onAll(clients, withOwn)).filter(errors => !errors.at(-1))
  const errorAt = (at: number) => (valid.every(errors => errors[at]) ? valid[0]![at] : undefined)
  return valid.length ? endpoints.map((one, at) => ({ ...one, error: errorAt(at) })) : []
}
