import { type MemberLoad, snapshotRate } from './members.ts'
import type { Owner } from './owners.ts'
import { addTraffic, type Connection, hasRole, keyOf, type MachineSample, type Traffic } from './sample.ts'

// Adds up the connections of each client, and finds the client that explains a load.

/** `client` is the name in the inventory. The traffic is per second. */
export type ClientLoad = Traffic & {
  client?: string
  addresses: string[]
  unit?: string
  connections: number
}

/** Their connections repeat those of a client, or belong to the cluster. */
const OWN_UNITS = ['etcd.service', 'haproxy.service', 'etcd-backup.service']

const isLoopback = (address: string) => /^127\.|^::1$/.test(address)

/** The connection that has carried about the bytes of the member's snapshots. */
function snapshotConnection(connections: Connection[], member?: MemberLoad) {
  const size = member ? snapshotRate(member) * member.seconds : 0
  const distance = ({ sent }: Connection) => Math.abs(sent - size)
  return connections.filter(one => distance(one) < size / 2).sort((a, b) => distance(a) - distance(b))[0]
}

/** The connections of clients to the members and the load balancers, each with the machine that has accepted it. */
export const clientConnections = (samples: MachineSample[], members: MemberLoad[]) =>
  samples.flatMap(({ host, connections }) => {
    const { peerPort } = host.cluster.etcd
    const own = connections.filter(({ local, peer }) => ![local.port, peer.port].includes(peerPort))
    const member = members.find(one => one.host.machine === host.machine)
    const backup = snapshotConnection(own, member)
    return own.filter(one => one !== backup).map(connection => ({ host, ...connection }))
  })

type Accepted = ReturnType<typeof clientConnections>[number]

/**
 * Returns a function that finds the owner of a connection. A closed connection has none. But if all other short
 * connections from its address belong to one unit, so does this one.
 */
function ownerFinder(connections: Accepted[], owners: Owner[]) {
  const place = (machine: string, address: string) => (isLoopback(address) ? machine : address)
  const placeOf = ({ host, peer }: Accepted) => place(host.machine, peer.address)
  const lasting = new Set(
    connections.filter(one => !one.isClosed).map(one => `${placeOf(one)} ${keyOf(one.peer)}`),
  )
  const byEnd = new Map(owners.map(one => [`${place(one.machine, one.end.address)} ${keyOf(one.end)}`, one]))
  const short = Map.groupBy(
    [...byEnd].flatMap(([key, owner]) => (lasting.has(key) ? [] : owner)),
    ({ machine, end }) => place(machine, end.address),
  )
  return (connection: Accepted): Owner | undefined => {
    const known = !connection.isClosed && byEnd.get(`${placeOf(connection)} ${keyOf(connection.peer)}`)
    if (known) return known
    const [first, ...others] = short.get(placeOf(connection)) ?? []
    const isSame = ({ unit, client }: Owner) => unit === first!.unit && client === first!.client
    return others.length && others.every(isSame) ? first : undefined
  }
}

/** The busiest client comes first. Behind HAProxy, the connections to the load balancer count. */
export function measureClients(
  samples: MachineSample[],
  connections: Accepted[],
  owners: Owner[],
  seconds: number,
) {
  const ownerOf = ownerFinder(connections, owners)
  const balancers = samples.filter(({ host }) => hasRole(host, 'loadBalancer')).flatMap(one => one.addresses)
  const owned = connections.flatMap(connection => {
    const { host, local, peer } = connection
    const { client, unit } = ownerOf(connection) ?? {}
    const mayBeHaproxy =
      local.port === host.cluster.etcd.clientPort &&
      hasRole(host, 'member') &&
      !isLoopback(peer.address) &&
      balancers.includes(peer.address)
    if (unit ? OWN_UNITS.includes(unit) : mayBeHaproxy && !client) return []
    return { ...connection, client, unit, address: isLoopback(peer.address) ? host.address : peer.address }
  })
  const groups = Map.groupBy(owned, ({ client, address, unit }) => client ?? `${address} ${unit}`)
  const clients = [...groups.values()].map((group): ClientLoad => {
    const { client, unit } = group[0]!
    const addresses = [...new Set(group.map(({ address }) => address))]
    const factors = group.map(() => 1 / seconds)
    return { client, unit, addresses, connections: group.length, ...addTraffic(group, factors) }
  })
  return clients.sort((a, b) => b.sent + b.received - a.sent - a.received)
}

/** The client that has sent, or has got, half of these bytes. */
export const explainsBytes = (clients: ClientLoad[], way: 'sent' | 'received', bytes: number) =>
  clients.filter(client => client[way] >= bytes / 2).sort((a, b) => b[way] - a[way])[0]

/**
 * The client that must have made half of the requests of a load. `share` is the load's part of all requests.
 * A connection does not show the kind of its requests. So that client needs so much of all traffic that half of the load
 * remains, even if it has also made all other requests.
 */
export function explainsRequests(clients: ClientLoad[], share: number, receivedByEtcd = 0) {
  const total = addTraffic(clients)
  const needed = 1 - Math.min(1, share) / 2
  return clients.find(
    ({ received, segmentsIn }) =>
      received > needed * Math.max(total.received, receivedByEtcd) && segmentsIn > needed * total.segmentsIn,
  )
}
