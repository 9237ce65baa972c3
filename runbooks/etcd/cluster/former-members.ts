import { type Advice, type Problem, refused, runbookCommand } from '../../../lib/errors/problem.ts'
import { HEADER, sha256 } from '../../../lib/resources/files.ts'
import { onHost } from '../../../lib/ssh/arguments.ts'
import { type Host, hostsWhere, reachable } from '../../../lib/steps/host.ts'
import { type Script, sh, upload } from '../../../lib/steps/script.ts'
import { listed, names } from '../../../lib/util/text.ts'
import { balancerSsl, leftMarker, pair } from '../inventory/paths.ts'
import { inspectCertificate } from '../pki/certificate.ts'
import { revokedOnMembers } from '../pki/revocation.ts'
import { UPDATE_INVENTORY } from './member-list.ts'
import { hasQuorum } from './quorum.ts'
import { type ClusterState, type Member, serving } from './state.ts'
import { hostsInMove } from './unfinished-move.ts'
import { resumeCommand } from './unfinished-operation.ts'

// A machine that leaves on purpose gets a marker file. Without it, its renamed data would look like lost data.
// A machine that was unreachable gets none, but the members have revoked its certificates.

/** Writes the marker file. `inspect` reads it as `leftAt`. */
export const markAsLeft = ({ name, cluster }: Host): Script => {
  const time = new Date().toISOString().slice(0, 16).replace('T', ' ')
  const text = `${HEADER}\n${name} left ${cluster.name} on ${time} UTC\n`
  return sh`put_file ${leftMarker} 0644 root root ${sha256(text)} ${upload(text)}`
}

/** Whether the other members refuse the certificate of this host. Machines that left have old lists, so serving members come first. */
export const isRevoked = async (state: ClusterState, host: Host): Promise<boolean> => {
  const judges: Host[] = serving(state).length ? serving(state) : state.members.filter(one => one !== host)
  if (judges.includes(host)) return false
  const directory = host.role === 'member' ? pair('peer').directory : balancerSsl.pairDirectory
  const [pem, revoked] = await Promise.all([
    host.text(`${directory}/tls.crt`),
    revokedOnMembers({ members: judges }),
  ])
  return revoked.includes(inspectCertificate(pem ?? '')?.serial ?? '')
}

/** The listed members and load balancers whose certificates are revoked. */
export const revokedHosts = (state: ClusterState): Promise<Host[]> =>
  hostsWhere(reachable([...state.members, ...state.loadBalancers]), host => isRevoked(state, host))

/** The listed members that have the marker file, or else revoked certificates. A marker file with another name means that the machine is reused. */
export const membersThatLeft = (state: ClusterState): Promise<Member[]> =>
  hostsWhere(reachable(state.members), async member =>
    (await member.text(leftMarker)) ? member.leftAt : isRevoked(state, member),
  )

/** `etcd4 and etcd5 left the cluster demo on 2026-11-21 10:00 UTC` */
export const whoLeft = (hosts: (Host & { leftAt?: string })[]): string => {
  const latest = hosts
    .flatMap(({ leftAt }) => leftAt ?? [])
    .toSorted()
    .at(-1)
  const proof = latest
    ? `on ${latest} UTC`
    : `(the certificates at ${listed(hosts.map(({ address }) => address))} are revoked)`
  return `${names(hosts)} left the cluster ${hosts[0]!.cluster.name} ${proof}`
}

const waysOut = async (state: ClusterState, left: Member[]): Promise<Advice> => {
  if ((await hostsInMove(state)).length)
    return [
      'finish undoing the move. URL is the client URL of an old member:',
      resumeCommand({ again: '16-move.ts --back' }),
    ]
  const remove = [UPDATE_INVENTORY, `Otherwise remove ${names(left)} from the inventory.`]
  if (await hasQuorum(state))
    return [remove, `Only to add ${names(left)} again:`, runbookCommand('11-members')]
  if (state.members.some(member => !member.leftAt && (member.hasData || left.includes(member)))) return remove
  return [
    UPDATE_INVENTORY,
    'After 16-move --back, the old members have the keys. Remove this cluster from the inventory, or repeat 16-move.',
    'Only if the cluster runs nowhere else, this frees the machines for a restore:',
    left.map(member => onHost(member, `rm ${leftMarker}`)),
  ]
}

/** The inventory lists load balancers that were removed or replaced. A new certificate would give them access again. */
export const revokedLoadBalancers = async (state: ClusterState): Promise<Problem | undefined> => {
  const left = await hostsWhere(reachable(state.loadBalancers), host => isRevoked(state, host))
  if (!left.length) return
  return refused(`${whoLeft(left)}. Is your inventory current?`, {
    next: [
      UPDATE_INVENTORY,
      `Otherwise remove ${names(left)} from the inventory. Only to add ${names(left)} again:`,
      left.map(host => onHost(host, `rm ${balancerSsl.pairDirectory}/tls.crt`)),
      runbookCommand('all'),
    ],
  })
}

/** The inventory lists machines that have left the cluster. Load balancers come first, because 11-members refuses them too. */
export const formerMembers = async (state: ClusterState): Promise<Problem | undefined> => {
  const [loadBalancers, left] = await Promise.all([revokedLoadBalancers(state), membersThatLeft(state)])
  if (loadBalancers || !left.length) return loadBalancers
  return refused(`${whoLeft(left)}. Is your inventory current?`, { next: await waysOut(state, left) })
}
