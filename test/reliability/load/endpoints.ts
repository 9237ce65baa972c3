import { readFileSync, statSync } from 'node:fs'
import { clientFolders } from '../../../runbooks/etcd/clients/access.ts'
import { type ClusterSpec, selectClusters } from '../../../runbooks/etcd/inventory/cluster.ts'
import { type Scheme, url } from '../../../runbooks/etcd/inventory/formats.ts'
import { load } from '../../../runbooks/etcd/inventory/load.ts'
import { caPaths, loadCa, trustBundle } from '../../../runbooks/etcd/pki/ca.ts'
import { issue } from '../../../runbooks/etcd/pki/issue.ts'
import { revealKey } from '../../../runbooks/etcd/pki/keys.ts'
import { ADMIN_USER, clientSpec, gatewayClientSpec } from '../../../runbooks/etcd/pki/profiles.ts'
import { type Call, type CallOptions, gateway, type Identity, loggedIn, NotDone } from './gateway.ts'
import { grpc } from './grpc.ts'

/** A client certificate of the cluster's own CA, or undefined while there is none. By default, it has no etcd user. */
export const identityFor = async (
  cluster: ClusterSpec,
  user = 'load test',
  specOf = clientSpec,
): Promise<Identity | undefined> => {
  try {
    const authority = loadCa(caPaths(cluster, 'client'), new Date())
    const { certificate, key } = await issue(specOf(cluster, user), authority, new Date())
    return { ca: trustBundle(authority.files), certificate, key: revealKey(key).toString() }
  } catch {
    return undefined
  }
}

/** Where a client can connect. */
export type Endpoint = { name: string; host: string; port: number }

/** The clients' changing view of a cluster: members, CA and scheme. */
export type Endpoints = {
  /** Members first, then load balancers, unless other places were given. */
  places: Endpoint[]
  members: Endpoint[]
  /** The last success of any client. */
  scheme: Scheme
  /** Undefined while there is no client certificate: https has to wait. */
  secure: Call | undefined
  plain: Call
  /** Reads inventory and CA again if they have changed. */
  look: () => Promise<void>
}

export type Where = {
  inventory: string
  /** Name of the cluster, where the inventory has several. */
  cluster?: string
  /** A client of the inventory with `httpGateway`, and the password in its folder. By default, the load uses gRPC as the admin. */
  user?: string
  /** Only through these addresses, such as a virtual one, instead of every member and load balancer. */
  only?: string[]
}

const changedAt = (path: string): number => statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? 0

const placesOf = ({ members, loadBalancers, etcd, haproxy }: ClusterSpec) => ({
  members: members.map(({ name, address }) => ({ name, host: address, port: etcd.clientPort })),
  balancers: loadBalancers.map(({ name, address }) => ({ name, host: address, port: haproxy.port })),
})

/** The minimum interval in ms, because loading the inventory blocks all clients. */
const LOOKS = 300

/** Loads the cluster, even before it has a CA. @throws Problem if the inventory is invalid at the start */
export const endpointsOf = async (where: Where): Promise<Endpoints> => {
  let files = [where.inventory]
  let known = ''
  let looked = performance.now()
  let looking: Promise<void> | undefined
  const read = async () => {
    const cluster = selectClusters(load(where.inventory), where.cluster)[0]!
    const { certificate, key } = caPaths(cluster, 'client')
    files = [where.inventory, certificate, key]
    const now = files.map(changedAt).join()
    const folder = clientFolders(cluster).find(({ user }) => user === where.user)
    const identity = await identityFor(cluster, where.user ?? ADMIN_USER, folder && gatewayClientSpec)
    const { members, balancers } = placesOf(cluster)
    around.members = members
    around.places = where.only
      ? where.only.map(host => ({ name: host, host, port: cluster.haproxy.port }))
      : [...members, ...balancers]
    around.secure =
      identity &&
      (folder
        ? loggedIn(gateway(identity), folder.user, readFileSync(`${folder.path}/password`, 'utf8').trim())
        : grpc(identity))
    known = now
  }
  const look = async () => {
    if (performance.now() - looked < LOOKS) return
    looked = performance.now()
    // An inventory that is being written is read again later.
    if (files.map(changedAt).join() !== known) await read().catch(() => {})
  }
  const around: Endpoints = {
    places: [],
    members: [],
    scheme: 'https',
    secure: undefined,
    plain: gateway(),
    look: () => {
      looking ??= look().finally(() => {
        looking = undefined
      })
      return looking
    },
  }
  await read()
  return around
}

/** Sends one request to one endpoint, without retries. @throws NotDone or Error */
export const through = (
  around: Endpoints,
  { host, port }: Endpoint,
  scheme: Scheme,
  [path, body]: readonly [string, unknown],
  options: CallOptions,
): Promise<unknown> => {
  const call = scheme === 'https' ? around.secure : around.plain
  if (!call) throw new NotDone('there is no client certificate yet')
  return call(url(scheme, host, port), path, body, options)
}

/** A client's connection to the cluster. */
export type Client = (request: readonly [string, unknown], options: CallOptions) => Promise<unknown>

/** How long a client avoids a failed endpoint, in ms. */
const AWAY = 3000

/** Prefers one endpoint, and fails over to the next. If all fail, it reloads the cluster and tries the other scheme. */
export const failoverClient = (around: Endpoints, home: number): Client => {
  let at = home
  let leftHome = 0
  let failures = 0
  let scheme = around.scheme
  return async (request, options) => {
    if (at !== home && performance.now() - leftHome > AWAY) at = home
    const place = around.places[at % around.places.length]!
    try {
      const answer = await through(around, place, scheme, request, options)
      failures = 0
      around.scheme = scheme
      return answer
    } catch (error) {
      if (at === home) leftHome = performance.now()
      at++
      failures++
      if (failures % around.places.length === 0) {
        // Prefer what has just worked for another client.
        scheme = scheme !== around.scheme ? around.scheme : scheme === 'https' ? 'http' : 'https'
        await around.look()
      }
      throw error
    }
  }
}
