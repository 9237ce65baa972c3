import { isIP } from 'node:net'
import { type Advice, type Problems, paste, refused } from '../../../lib/errors/problem.ts'
import { addressesOf, listeners } from '../../../lib/resources/network.ts'
import { onHost } from '../../../lib/ssh/arguments.ts'
import { isPath } from '../../../lib/steps/answers.ts'
import { onAll } from '../../../lib/steps/host.ts'
import { sh } from '../../../lib/steps/script.ts'
import { linesAfter, listed } from '../../../lib/util/text.ts'
import type { ListedMember } from '../../etcd/cluster/etcdctl-json.ts'
import { hostIn } from '../../etcd/cluster/member-list.ts'
import type { Member } from '../../etcd/cluster/state.ts'
import { type UnmanagedProcess, urlsIn } from '../../etcd/cluster/unmanaged-process.ts'
import { DNS_TIMEOUT } from '../../etcd/health/preflight/network.ts'
import { LOOPBACK_PEER, url } from '../../etcd/inventory/formats.ts'
import { UNIT } from '../../etcd/inventory/paths.ts'

// The addresses and ports of an adopted member. It never listens on a new network.

const WILDCARDS = ['0.0.0.0', '::']
const isLoopback = (address: string) => /^(localhost|127\..*|::1)$/.test(address)

/** Other machines cannot connect to this address. */
export const isLocal = (address: string): boolean => isLoopback(address) || WILDCARDS.includes(address)

/** The addresses that the process binds to, without loopback. */
const boundAddresses = ({ settings }: UnmanagedProcess, side: 'client' | 'peer' | 'metrics'): string[] =>
  urlsIn(settings[`listen-${side}-urls`])
    .map(hostIn)
    .filter(address => !isLoopback(address))

/** By inventory key. A peer port on loopback, which is etcd's default, stays there. */
const allowedAddresses = (etcd: UnmanagedProcess) => {
  const [clients, peers] = [boundAddresses(etcd, 'client'), boundAddresses(etcd, 'peer')]
  return { address: clients, peerAddress: peers.length ? peers : [LOOPBACK_PEER] }
}

/** Only a wildcard covers a DNS name, because a member with a name listens on all interfaces. */
const covers = (bound: string[], address: string) =>
  bound.some(one => one === address || WILDCARDS.includes(one))

/** A single member can advertise a name that only its own /etc/hosts has. The login address then reaches it more surely. */
const isUsefulName = async ({ address, status, output }: Member, name: string) => {
  const resolved = linesAfter(await output(sh`resolve_names ${DNS_TIMEOUT} ${name}`), `${name} `)
  return resolved.some(isIP) && !(status?.list?.members.length === 1 && resolved.includes(address))
}

/** The addresses for the inventory: those that the member advertises, or else others on which it listens already. */
export const inventoryAddresses = async (member: Member, { clientUrls, peerUrls }: ListedMember) => {
  const allowed = allowedAddresses(member.unmanaged!)
  const own = (await addressesOf(member)).map(({ address }) => address)
  const isBehindNat = (address: string) => isIP(address) && own.length && !own.includes(address)
  const choose = (bound: string[], preferred: string[]) =>
    [...preferred, ...bound].find(one => !isLocal(one) && !isBehindNat(one) && covers(bound, one))

  const advertised: string[] = []
  for (const one of clientUrls.map(hostIn))
    if (isIP(one) || (await isUsefulName(member, one))) advertised.push(one)
  const ofPeers = peerUrls.map(hostIn)
  const address = choose(allowed.address, [...advertised, member.address, ...ofPeers]) ?? member.address
  const fallback = allowed.peerAddress.includes(LOOPBACK_PEER) ? LOOPBACK_PEER : address
  return { address, peerAddress: choose(allowed.peerAddress, [...ofPeers, address]) ?? fallback }
}

/** The lines that make ssh use `login` for the inventory's `address`. */
export const sshAlias = (address: string, login: string): Advice => [
  `If ssh does not reach ${address}, add these lines to ~/.ssh/config:`,
  paste(`Host ${address}`),
  paste(`  HostName ${login}`),
]

/** With etcd's default URLs and no configuration file, two variables are enough. */
const howToListen = (member: Member, { settings, source }: UnmanagedProcess): Advice => {
  const { address } = member
  if (isPath(source) || !isIP(address) || settings['listen-client-urls'] || settings['advertise-client-urls'])
    return `if that network may reach etcd, add a URL with that address to listen-client-urls and advertise-client-urls (${source}). Then restart the member`
  const own = url('http', address, 2379)
  return [
    `with plain http, that network could read and write all keys. If you accept that, add these lines under [Service] in ${UNIT}:`,
    paste(`Environment=ETCD_LISTEN_CLIENT_URLS=http://localhost:2379,${own}`),
    paste(`Environment=ETCD_ADVERTISE_CLIENT_URLS=${own}`),
    'Restart the member, then run the same command again:',
    onHost(member, `systemctl daemon-reload && systemctl restart ${UNIT}`),
  ]
}

const NO_NEW_NETWORK = 'an adoption never opens etcd to a new network'

/** With this inventory, the member would listen for clients, peers or metrics on a new network. */
export const newNetwork = (member: Member): Problems => {
  const { name, cluster, unmanaged } = member
  if (!unmanaged) return
  const allowed = allowedAddresses(unmanaged)
  const opens = (purpose: string, bound: string[], wanted: string, next: Advice) =>
    !covers(bound, wanted) &&
    refused(`${name} would listen for ${purpose} on ${isIP(wanted) ? wanted : 'all interfaces'}`, {
      because: `${bound.length ? `it listens on ${listed(bound)}` : 'that port is closed'} now, and ${NO_NEW_NETWORK}`,
      next,
    })
  const correct = (key: keyof typeof allowed) =>
    `set “${key}: ${allowed[key][0]}” for ${name} in the inventory.`
  return [
    allowed.address[0]
      ? opens('clients', allowed.address, member.address, [
          correct('address'),
          sshAlias(allowed.address[0], member.address),
        ])
      : refused(`${name} serves clients only on loopback`, {
          because: `a managed member also listens on ${member.address}, and ${NO_NEW_NETWORK}`,
          next: howToListen(member, unmanaged),
        }),
    opens('peers', allowed.peerAddress, member.peerAddress, correct('peerAddress')),
    cluster.monitoring.from.length > 0 &&
      opens(
        'metrics',
        boundAddresses(unmanaged, 'metrics'),
        member.address,
        'remove monitoring.from from the inventory. Add it again after the adoption',
      ),
  ]
}

/** The first port from the default on that is not `reserved`, and that no other process has on any member. */
export const freeMetricsPort = async (members: Member[], reserved: number[]): Promise<number> => {
  const ofOthers = await onAll(members, async member =>
    (await listeners(member)).filter(({ pid }) => pid !== member.service.MainPID),
  )
  const taken = [...reserved, ...ofOthers.flat().map(({ port }) => port)]
  let port = members[0]!.cluster.etcd.metricsPort
  while (taken.includes(port)) port++
  return port
}
