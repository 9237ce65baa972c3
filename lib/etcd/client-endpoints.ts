import { existsSync } from 'node:fs'
import type { Host, LiveCluster } from '../hosts/host.ts'
import { addressesOf, connectedTo } from '../hosts/system.ts'
import { bracket } from '../inventory/formats.ts'
import { filesFor } from '../pki/kube-apiserver.ts'
import { type Problem, refused, warning } from '../show/problem.ts'
import { listed } from '../show/text.ts'
import { entryOf, isDialledAt, peerPlace, strangersIn } from './member.ts'

// kube-apiserver reads its endpoints only at startup. Like other gRPC clients, it stays connected to each of them.

const hasNewAddress = (member: Host): boolean => {
  const entry = entryOf(member)
  if (!entry?.clientUrls.length || isDialledAt(peerPlace(member), entry)) return false
  return !entry.clientUrls.some(url => url.includes(`//${bracket(member.address)}:`))
}

/** Leaves out load balancers and the host itself: etcd's gateway connects to its own member. */
const clientsOf = (host: Host): string[] => {
  const own = [host, ...host.cluster.loadBalancers].flatMap(addressesOf).map(({ address }) => address)
  return connectedTo(host).filter(address => !own.includes(address))
}

/** Refuses to remove a client's last endpoint, and warns about any other endpoint. `leaving`: hosts of removed members. */
export const clientsKeepAnEndpoint = (
  cluster: LiveCluster,
  leaving: Host[],
  clientsUpdated: boolean,
): Problem | undefined => {
  const moving = cluster.members.filter(hasNewAddress)
  const endpoints = [...strangersIn(cluster), ...moving.flatMap(member => entryOf(member) ?? [])]
    .filter(({ isLearner, clientUrls }) => !isLearner && clientUrls.length)
    .map(({ name, clientUrls }) => `${name} (${clientUrls.join(', ')})`)
  if (!endpoints.length) return

  const staying = cluster.members.filter(member => !moving.includes(member))
  const safe = staying.flatMap(connectedTo)
  const affected = [...new Set([...leaving, ...moving].flatMap(clientsOf))]
  const stranded = affected.filter(address => !safe.includes(address))
  const hasApiserver = existsSync(filesFor(cluster).certificate)
  // A kube-apiserver that is restarting has no connection that shows its endpoints.
  const isApiserverUnseen = hasApiserver && ![...staying, ...cluster.loadBalancers].flatMap(clientsOf).length
  const update = [
    `point each client at ${listed(cluster.members.map(({ address }) => address))}, and restart the client.`,
    ...(hasApiserver
      ? [
          'With kubeadm, also update the ConfigMap kubeadm-config. To print the flags:',
          'zx runbooks/16-kubernetes.ts',
        ]
      : []),
  ].join('\n')

  if (!clientsUpdated && (stranded.length || isApiserverUnseen)) {
    const clients = stranded.length ? `Clients on ${listed(stranded)}` : 'kube-apiserver'
    return refused(`${clients} may have no endpoint left without ${listed(endpoints)}`, {
      because: `${stranded.length ? 'these clients are not' : 'kube-apiserver has a certificate, but no client is'} connected to a member that stays. Many clients read their endpoints only at startup`,
      state: 'this run has not removed or moved a member',
      next: `${update}\nThen run this again. If the clients already have these addresses, or are no longer used:\nzx runbooks/11-members.ts --clients-updated`,
    })
  }
  const clients = [...(hasApiserver ? ['kube-apiserver'] : []), ...affected]
  if (!clients.length) return
  return warning(`Remove ${listed(endpoints)} from the endpoints of ${listed(clients)}`, { next: update })
}
