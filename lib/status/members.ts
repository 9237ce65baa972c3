import { unfinishedRunbook } from '../cluster/unfinished-restore.ts'
import { clientCaFile } from '../inventory/paths.ts'
import type { Finding } from '../output/status-table.ts'
import { byHand } from '../ssh/arguments.ts'
import { count, names } from '../util/text.ts'
import { type Findings, fail, showLog, warn } from './finding.ts'
import type { ClusterReading, MemberReading } from './read.ts'

/** An alarm makes every member unhealthy, and has its own finding. */
const failsReads = ({ scheme, healthy, status }: MemberReading) =>
  scheme && healthy === false && !status?.errors.length

/** Whether a member counts towards quorum now. */
export const isServing = (member: MemberReading): boolean =>
  member.isVoting
    ? !member.isStalled && !failsReads(member)
    : member.role === 'unknown' && member.healthy === true

/** The serving peers that have no connection with a serving member. Both can still serve through the leader. */
export const disconnectedPeers = (member: MemberReading, members: MemberReading[]): MemberReading[] => {
  const lacksLink = ({ host: from }: MemberReading, { host: to }: MemberReading) =>
    from.status && to.status && !from.status.links.includes(to.status.id)
  const peers = isServing(member)
    ? members.filter(
        peer => peer !== member && isServing(peer) && peer.status?.clusterId === member.status?.clusterId,
      )
    : []
  return peers.filter(peer => lacksLink(member, peer) && lacksLink(peer, member))
}

/** Members without a connection cannot elect each other if the leader fails. */
export function* peerConnections(member: MemberReading, { members }: ClusterReading): Findings {
  const peers = names(disconnectedPeers(member, members))
  if (!peers) return
  const message = `${member.name} is not connected to ${peers}. Check firewalls, proxy variables and peer certificates`
  yield fail('peer-disconnected', message, showLog(member.host))
}

/** A restore or a replacement that was interrupted. */
export function* unfinishedRun({ host, name }: MemberReading): Findings {
  const command = unfinishedRunbook(host)
  if (!command) return
  const message = `${command.replace(/\.ts.*/, '')} is not finished on ${name}. Do not change or start this member`
  yield fail('interrupted', message, `zx runbooks/${command}`)
}

/** Why a member does not serve, and restarts after crashes. */
export function* memberHealth(member: MemberReading, { recovery }: ClusterReading): Findings {
  const { host, name, role } = member
  const loss = member.lostWal ?? member.lostData
  if (loss) yield fail('member-down', loss.message, loss.details.next)
  else if (role === 'down') yield whyDown(member, recovery)

  if (role === 'unknown') yield whyUnknown(member, recovery)
  else if (role === 'no leader')
    yield fail(
      'no-leader',
      `${name} has no leader. It serves no writes and no linearizable reads`,
      recovery ?? showLog(host),
    )
  else if (role === 'learner')
    yield warn(
      'learner',
      `${name} is a learner (non-voting member)`,
      `etcdctls member promote ${member.status?.memberId}   # on a member, after ${name} has caught up`,
    )
  else if (member.isStalled)
    yield fail(
      'stalled',
      `${name} answers, but cannot commit writes. Check its disk and its connection to the leader`,
      showLog(host),
    )
  else if (failsReads(member))
    yield fail('unhealthy', `${name} answers, but a linearizable read fails`, showLog(host))

  const restarts = Number(host.service.NRestarts)
  if (restarts && role !== 'down')
    yield warn(
      'restarts',
      `systemd has restarted etcd on ${name} ${count(restarts, 'time')} after a failure`,
      byHand(host, 'journalctl -u etcd -p warning -n 20 --no-pager'),
    )
}

const whyDown = ({ host, name, error, loggedError }: MemberReading, recovery?: string): Finding => {
  const down = (why: string, next = showLog(host)) =>
    fail('member-down', `${name} does not answer: ${why}`, recovery ?? next)
  const { ActiveState = 'inactive', Result, NRestarts } = host.service
  if (ActiveState === 'inactive') return down('etcd.service is not running', 'zx runbooks/04-cluster.ts')
  if (ActiveState === 'failed')
    return down(loggedError ? `etcd crashed: ${loggedError}` : `etcd.service failed (${Result})`)
  if (ActiveState === 'activating') {
    const isCrashing = loggedError && (Number(NRestarts) > 0 || Result !== 'success')
    return down(
      isCrashing ? `etcd keeps crashing: ${loggedError}` : 'etcd.service is starting and has not joined yet',
    )
  }
  if (ActiveState === 'active' && error) return down(error.split('\n').at(-1)!)
  return down(`etcd.service is ${ActiveState}, but its client port does not respond`)
}

const whyUnknown = (member: MemberReading, recovery?: string): Finding => {
  const { host, name, certificates, error } = member
  const unknown = (why: string, next = recovery ?? 'zx runbooks/05-pki.ts') =>
    fail('member-unasked', `${name} runs, but ${why}`, next)
  if (!host.hasManagedUnit)
    return unknown('it is unmanaged and cannot be queried', 'zx runbooks/00-preflight.ts --dry-run')
  // The health page is read a moment after etcdctl has run.
  if (!error)
    return unknown(
      `its client port ${host.cluster.etcd.clientPort} was closed. It may be starting`,
      recovery ?? 'zx runbooks/status.ts',
    )
  if (error.includes('no etcdctl')) return unknown(error, 'zx runbooks/01-install.ts')

  // etcd sends a TLS alert (RFC 8446, section 6), but the connection can close before etcdctl reads it.
  const closed = error.includes('client preface') ? 'it closes the connection' : undefined
  const [, alert = closed] = /remote error: tls: ([^"\\\n]+)/.exec(error) ?? []
  if (alert && member.hasUnloadedCas)
    return unknown(
      `rejects the admin certificate: ${alert}. It was started before ${clientCaFile} was replaced`,
      `zx runbooks/05-pki.ts   # restarts ${name}`,
    )
  if (alert) return unknown(`rejects the admin certificate: ${alert}`)

  const [, reason] = /(?:x509|tls): (?!failed to verify)([^"\\\n]+)/.exec(error) ?? []
  if (reason) return unknown(`etcdctl rejects its certificate: ${reason}`)
  if (!certificates.some(({ name, pem }) => name === 'admin' && pem))
    return unknown('its host has no admin certificate')
  return unknown(`cannot be queried: ${error.split('\n').at(-1)}`)
}
