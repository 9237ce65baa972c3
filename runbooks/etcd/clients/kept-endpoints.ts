import { join } from 'node:path'
import { validUrls } from '../../../lib/steps/answers.ts'
import { gather } from '../../../lib/steps/facts.ts'
import { type Cluster, except, onAll, reachable } from '../../../lib/steps/host.ts'
import { hostIn } from '../cluster/member-list.ts'
import { url } from '../inventory/formats.ts'
import { pair } from '../inventory/paths.ts'
import { decisionOn, LOAD_BALANCERS, VIRTUAL_IP } from '../inventory/protections.ts'
import { configuredVirtualIp } from '../network/virtual-ip.ts'
import { hasProvidedCertificates } from '../pki/ca.ts'
import { covers, readableCertificates, san } from '../pki/certificate.ts'
import { localRecord } from '../pki/local-record.ts'
import { recordOn, serialsOf } from '../pki/serial-record.ts'
import { type ClientFolder, clientFolders } from './access.ts'

// An old inventory can lack the virtual IP or a load balancer. Clients keep that endpoint until the cluster's name ends it.
// Only the folders have such an endpoint. The hosts can confirm it, but never add one.

const recordedMembers = (cluster: Cluster) => localRecord(cluster).filter(({ kind }) => kind === 'member')

/** The URLs of load balancers or of a virtual IP in the client folders at these paths. */
export const frontendsIn = (cluster: Cluster, paths: string[]): string[] => {
  const texts = paths.map(path => cluster.store.textOf(join(path, 'etcdctl.env')) ?? '')
  const urls = new Set(texts.flatMap(text => validUrls(/ETCDCTL_ENDPOINTS=(.*)/.exec(text)?.[1]?.split(','))))
  const members = urls.size ? [...cluster.members, ...recordedMembers(cluster)] : []
  const ofMembers = members.map(({ address = '' }) => url('https', address, cluster.etcd.clientPort))
  return [...urls.difference(new Set(ofMembers))]
}

/** Whether pki/ has also served members at addresses that this cluster never had, as in a drill or after a disaster. */
export async function hasServedOtherMembers(cluster: Cluster): Promise<boolean> {
  const recorded = (await onAll(reachable(cluster.members), recordOn)).flat()
  const own = [...cluster.members, ...recorded.filter(one => !one.isUnconfirmed)].map(one => one.address)
  return recordedMembers(cluster).some(({ address }) => !own.includes(address))
}

/** An unreachable load balancer may hold it. */
const keepsVirtualIp = async (cluster: Cluster, hosts: string[]) => {
  const configured = await onAll(reachable(cluster.loadBalancers), configuredVirtualIp)
  const isUnknown = cluster.loadBalancers.length > 0 && !configured.length
  return (
    decisionOn(cluster, VIRTUAL_IP) !== 'ended' && (isUnknown || configured.some(one => hosts.includes(one!)))
  )
}

/** A load balancer keeps its certificate when it gets another name. */
const keepsLoadBalancer = async (cluster: Cluster) => {
  const serials = (await onAll(cluster.loadBalancers, serialsOf)).flat()
  const valid = localRecord(cluster).filter(one => one.kind === 'load-balancer' && !one.isRetired)
  const unlisted = except(valid, cluster.loadBalancers).filter(({ serial }) => !serials.includes(serial))
  return decisionOn(cluster, LOAD_BALANCERS) !== 'ended' && unlisted.length > 0
}

/** The hosts that a server certificate covers. One from pki.from can also cover the load balancers of another cluster. */
const certified = async (cluster: Cluster, hosts: string[]) => {
  if (hasProvidedCertificates(cluster, 'client') && (await hasServedOtherMembers(cluster))) return []
  const files = await onAll(reachable(cluster.members), member => member.text(pair('server').certificate))
  const leaves = files.flatMap(pem => readableCertificates(pem ?? '').slice(0, 1))
  return hosts.filter(host => leaves.some(leaf => covers(leaf, san(host))))
}

async function keptEndpoints(cluster: Cluster): Promise<string[] | undefined> {
  const { virtualAddress, loadBalancers, haproxy } = cluster
  if (virtualAddress) return
  // A killed run can leave only the replaced folder.
  const newest = (folder: ClientFolder) =>
    folder.store.exists(folder.path) ? [folder.path] : folder.previous().slice(-1)
  const urls = frontendsIn(cluster, clientFolders(cluster).flatMap(newest))
  const unlisted = urls.map(hostIn).filter(host => !loadBalancers.some(({ address }) => address === host))
  if (!unlisted.length) return
  const { hosts, hasVirtualIp, hasLoadBalancer } = await gather({
    hosts: certified(cluster, unlisted),
    hasVirtualIp: keepsVirtualIp(cluster, unlisted),
    hasLoadBalancer: keepsLoadBalancer(cluster),
  })
  if (!hosts.length) return
  if (hasVirtualIp) return [...new Set(hosts)].map(host => url('https', host, haproxy.port))
  if (!hasLoadBalancer) return
  const listed = loadBalancers.map(({ address }) => url('https', address, haproxy.port))
  return [...new Set([...urls.filter(one => hosts.includes(hostIn(one)) || listed.includes(one)), ...listed])]
}

/** Call it before a folder is compared or written. It reads no host while the inventory has the endpoints of all folders. */
export async function readKeptEndpoints(cluster: Cluster): Promise<string[]> {
  cluster.runState.keptEndpoints = await keptEndpoints(cluster)
  return cluster.runState.keptEndpoints ?? []
}
