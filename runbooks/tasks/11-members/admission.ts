import {
  firstFailure,
  type Problem,
  type Problems,
  refused,
  runbookCommand,
} from '../../../lib/errors/problem.ts'
import { except, type Host } from '../../../lib/steps/host.ts'
import { sh } from '../../../lib/steps/script.ts'
import { linesOf, names } from '../../../lib/util/text.ts'
import { conflictingSettings } from '../../etcd/cluster/conflicting-settings.ts'
import { hasNewPeerAddress, hostOf, otherEntries } from '../../etcd/cluster/member-list.ts'
import { type Member, tlsPhaseFor } from '../../etcd/cluster/state.ts'
import { clockSkew } from '../../etcd/health/preflight/clock.ts'
import { cannotListen } from '../../etcd/health/preflight/network.ts'
import { pair } from '../../etcd/inventory/paths.ts'
import { readableCertificates } from '../../etcd/pki/certificate.ts'
import { sourcesNotInCertificate } from '../../etcd/pki/host-names.ts'
import { hasOutdatedPeerUrl } from '../../etcd/service/peer-urls.ts'
import { cannotStart, installCertificates } from '../../etcd/service/start-checks.ts'
import { servingPeers } from './joining.ts'

// etcd removes a member at any time. But it adds the new one only under the conditions below.

const STATUS = runbookCommand('status')

/** The leader adds a member, and sends it the keys. If the leader is replaced, any other member can become the leader. */
const possibleLeaders = (member: Member, replaced: Host[]): Member[] => {
  const peers = except(servingPeers(member), replaced)
  const leader = peers.find(({ status }) => status?.isLeader)
  return leader ? [leader] : peers
}

/** etcd adds a member only while the asked member is connected to all voting members (`strict-reconfig-check`). */
const missingLink = (member: Member, leader: Member, replaced: Host[]) => {
  const voters = otherEntries(member).filter(entry => {
    const host = hostOf(member.cluster, entry)
    if (host?.status?.isLearner !== false || host === leader || !except([host], replaced).length) return false
    // The run corrects such a URL first.
    return !hasOutdatedPeerUrl(host)
  })
  const cut = voters.filter(({ id }) => !leader.status!.links.includes(id))
  return cut.length > 0 && refused(`${leader.name} is not connected to ${names(cut)}`, { next: STATUS })
}

/** Open connections survive a new firewall rule and an expired certificate. A new member needs new connections. */
const refusesConnections = async (member: Member, leader: Member): Promise<Problem | undefined> => {
  const target = `${leader.peerAddress}/${leader.cluster.etcd.peerPort}`
  const [answer] = linesOf(await member.output(sh`probe_ports ${target}`))
  if (answer === `${target} filtered` || answer === `${target} refused`)
    return refused(`it cannot connect to the peer port of ${leader.name}`, { next: STATUS })
  if (tlsPhaseFor(leader) === 'plain') return
  const [pem = '', { offsetMs }] = await Promise.all([leader.text(pair('peer').certificate), member.clock()])
  const isInvalidAt = (time: number) =>
    readableCertificates(pem)
      .slice(0, 1)
      .some(one => time < one.validFromDate.getTime() || time > one.validToDate.getTime())
  if (!pem || isInvalidAt(Date.now()))
    return refused(`the peer certificate of ${leader.name} is missing or has expired`, {
      next: installCertificates(leader),
    })
  if (isInvalidAt(Date.now() + offsetMs)) return firstFailure(clockSkew(member))
}

const uncoveredSource = async (member: Member) => {
  const [source] = await sourcesNotInCertificate(member)
  if (!source) return
  return refused(`it connects to its peers from ${source}, which is not in its peer certificate`, {
    next: `correct the route, or add “addresses: [${source}]” to ${member.name} in the inventory. Then run the same command again`,
  })
}

const notRemoving = async ({ name }: Host, problems: Problems): Promise<Problem | undefined> => {
  const problem = await firstFailure(problems)
  return (
    problem &&
    refused(`Not replacing ${name}, because it could not join again: ${problem.message}`, {
      ...problem.details,
      state: `${name} was not removed from the cluster`,
    })
  )
}

const obstacles = (member: Member, replaced: Host[]): Problems => [
  cannotListen(member),
  possibleLeaders(member, replaced).map(leader => [
    missingLink(member, leader, replaced),
    !hasNewPeerAddress(leader) && refusesConnections(member, leader),
  ]),
]

/** The obstacles to a join that a replacement does not repair. `replaced` are all members that join in this run. */
export const wouldNotBeAdmitted = (member: Member, replaced: Host[]): Promise<Problem | undefined> =>
  notRemoving(member, obstacles(member, replaced))

/** The last check before the old entry of a member is removed. Its machine is prepared, so etcd must be able to start there. */
export const couldNotJoin = (member: Member, replaced: Host[]): Promise<Problem | undefined> =>
  notRemoving(member, [
    cannotStart(member, tlsPhaseFor(member)),
    conflictingSettings([member]),
    tlsPhaseFor(member) !== 'plain' && uncoveredSource(member),
    obstacles(member, replaced),
  ])
