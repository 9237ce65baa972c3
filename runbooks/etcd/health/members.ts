import {
  type Advice,
  adviceLines,
  listOption,
  Problem,
  runbookCommand,
  warning,
} from '../../../lib/errors/problem.ts'
import { hasExitedSinceStart } from '../../../lib/resources/systemd.ts'
import { onHost, showLog } from '../../../lib/ssh/arguments.ts'
import { asValue } from '../../../lib/ssh/read-error.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { count, listed, names } from '../../../lib/util/text.ts'
import { leftOutBy, markerOf } from '../cluster/marker.ts'
import { hasNewPeerAddress, listEntry, UPDATE_INVENTORY } from '../cluster/member-list.ts'
import { adoptionAdvice } from '../cluster/other-etcd.ts'
import { canBeReplaced, cutOffFrom, readQuorum } from '../cluster/quorum.ts'
import { hasManagedSettings, inspect, type Member, runsWithoutData } from '../cluster/state.ts'
import { hasUnfinishedRestore, isJoining, unfinishedRunbook } from '../cluster/unfinished-operation.ts'
import { hostsOf } from '../inventory/cluster.ts'
import { hasProvidedCertificates } from '../pki/ca.ts'
import { type Diagnosis, diagnose, type MemberDiagnosis } from './diagnose.ts'
import { type Findings, fail, onEach, refusesLogin, unreachableHost, warn } from './finding.ts'
import { lastResort } from './last-resort.ts'
import { mustStayOff } from './left-out.ts'
import { isKnownMember } from './other-members.ts'
import { isAllEmpty } from './recovery.ts'
import type { Finding } from './status/table.ts'

const STATUS = runbookCommand('status')

/** The journal gives all of etcd's lines the priority info, so `journalctl -p` would hide its errors. */
const FAILURE_LINES = 'level.:.error|fatal|panic|verify flags|Refusing|etcd.service:'

/** What keeps members from serving. Causes come before their effects. */
export const memberFindings = (diagnosis: Diagnosis): Finding[] => {
  const { state, members, quorum, removed, lostAddresses } = diagnosis
  if (removed) return [fail('member-down', removed.message, removed.details.next)]
  const cuts = ({ name }: MemberDiagnosis) => cutOffFrom(name, quorum).length
  const mostIsolatedFirst = members.toSorted((a, b) => cuts(b) - cuts(a))
  // A hung disk blocks the replacement of other members. A member without a leader is stalled only as an effect.
  const rank = ({ isVoting, isStalled, role }: MemberDiagnosis) =>
    isVoting && isStalled ? 0 : role === 'down' ? 1 : 2
  // If the quorum needs a member that runs without its files, its keys must be saved before any other repair.
  const cannotWait = ({ host }: MemberDiagnosis) =>
    runsWithoutData(host) && quorum.healthy.includes(host) && !canBeReplaced([host], quorum)
  const causesFirst = members.toSorted(
    (a, b) => Number(cannotWait(b)) - Number(cannotWait(a)) || rank(a) - rank(b),
  )
  // An unfinished run needs every member that it has not left out.
  const leftOut = state.members.map(markerOf).flatMap(leftOutBy)
  const unreachable = onEach(state.members, member => unreachableMember(member, diagnosis))
  return [
    ...unreachable.filter(({ host }) => !leftOut.includes(host!)),
    ...onEach(members, member => unfinishedRun(member, diagnosis)),
    ...unreachable.filter(({ host }) => leftOut.includes(host!)),
    ...(lostAddresses ? [fail('lost-addresses', lostAddresses.message, lostAddresses.details.next)] : []),
    ...onEach(members, member => uncoveredSource(member, diagnosis)),
    ...onEach(mostIsolatedFirst, member => cutLinks(member, mostIsolatedFirst, diagnosis)),
    ...onEach(causesFirst, member => withLastResort(member, diagnosis, memberHealth(member, diagnosis))),
  ]
}

/** Prints the urgent findings of status as warnings. A healthy cluster needs only the fast part of the diagnosis. */
export const reportDiagnosis = async ({ cluster, report }: Run): Promise<void> => {
  const state = await inspect(cluster)
  if (!state.members.some(member => member.hasData)) return
  // A removal stops members on purpose.
  if (state.members.some(member => unfinishedRunbook(member)?.runbook === '19-remove')) return
  const { healthy, cutLinks } = await readQuorum(state)
  if (healthy.length === state.members.length && !cutLinks.length) return
  // The diagnosis only explains a fault, so it must not stop the repair.
  const diagnosis = await diagnose(state).catch(asValue)
  if (diagnosis instanceof Problem) return report(warning(diagnosis.message, diagnosis.details))
  const urgent = memberFindings(diagnosis).filter(({ level }) => level === 'fail')
  await report(urgent.map(({ message }) => warning(message)))
}

/** An alarm makes every member unhealthy, and has its own finding. */
const failsReads = ({ scheme, healthy, status }: MemberDiagnosis) =>
  scheme && healthy === false && !status?.errors.length

/** Whether a member answers its clients now. */
export const isServing = (member: MemberDiagnosis): boolean =>
  member.isVoting
    ? !member.isStalled && !failsReads(member)
    : member.role === 'unknown' && member.healthy === true && !member.isStalled

function* unreachableMember(member: Member, diagnosis: Diagnosis): Findings {
  const { state, servingWithoutSsh } = diagnosis
  const [finding] = unreachableHost(member)
  if (!finding) return
  if (servingWithoutSsh.includes(member)) {
    const message = `${finding.message}. Its etcd still serves`
    return yield { ...finding, message, next: [`repair ssh on ${member.name}, then run:`, STATUS] }
  }
  if (refusesLogin(member)) return yield finding
  const away = state.members.filter(({ unreachable }) => unreachable)
  if (diagnosis.leftOut.includes(member)) {
    const message = `${member.name} can't be reached over ssh, and the last restore left it out`
    const next = [mustStayOff([member.name], !state.lists.length), ifGone(member, away, diagnosis)]
    return yield { ...finding, message, next }
  }
  // A machine that has left cannot show its marker file while it is off.
  const mayHaveLeft = !away.every(isKnownMember)
  yield { ...finding, next: [finding.next, mayHaveLeft && UPDATE_INVENTORY, ifGone(member, away, diagnosis)] }
}

const ifGone = (
  { name }: Member,
  away: Member[],
  { state, members, survivors, hasQuorum }: Diagnosis,
): Advice => {
  const newMachine = `If it is gone for good, give ${name} a new machine in the inventory, and run:`
  const without = listOption('--without', away)
  const reachesMajority = members.length > away.length
  if (hasUnfinishedRestore(state))
    return reachesMajority
      ? [
          `If ${names(away)} can never come back, finish the restore with the other members:`,
          runbookCommand('09-restore', without),
        ]
      : [newMachine, STATUS]
  if (hasQuorum) return [newMachine, runbookCommand('11-members')]
  // A member with a hung disk still reports a leader, and its database cannot be copied.
  if (
    reachesMajority ||
    away.some(refusesLogin) ||
    !survivors.length ||
    members.some(({ host }) => host.status?.isLearner === false)
  )
    return [newMachine, STATUS]
  return [
    `Only if ${names(away)} can never come back (the last writes may be lost):`,
    runbookCommand('09-restore', '--from-survivor', without),
  ]
}

/** Peers verify the source address only of a new connection. So the member can serve until the next restart. */
function* uncoveredSource(member: MemberDiagnosis, { state, quorum }: Diagnosis): Findings {
  const { host, name, uncoveredSources } = member
  // A move issues a new certificate, and has its own finding.
  if (!uncoveredSources.length || member.newAddress || hasNewPeerAddress(host)) return
  const sources = uncoveredSources.join(', ')
  const isConnected = isServing(member) && !cutOffFrom(name, quorum).length
  const add = hasProvidedCertificates(state, 'peer')
    ? `add it to the peer certificate in ${state.pki.from}`
    : `add “addresses: [${sources}]” to the member in the inventory`
  yield (isConnected ? warn : fail)(
    'source-address',
    `${name} connects to its peers from ${sources}, which is not in its peer certificate. They refuse its new connections`,
    [
      `correct the route. Or, if that address belongs to ${name}, ${add}. Then run:`,
      runbookCommand('05-pki'),
    ],
  )
}

/** Reports each link once, at the end that comes first in `members`. */
function* cutLinks(
  member: MemberDiagnosis,
  members: MemberDiagnosis[],
  { state, quorum }: Diagnosis,
): Findings {
  const { name } = member
  const reported = members.slice(0, members.indexOf(member)).map(one => one.name)
  // Two members with new addresses cannot find each other until they have moved.
  const moving = members.flatMap(one => (one.newAddress || hasNewPeerAddress(one.host) ? one.name : []))
  // A firewall blocks an empty replacement until 11-members adds it.
  const replaced = members.flatMap(({ host }) => (!host.hasData && hasNewPeerAddress(host) ? host.name : []))
  const peers = cutOffFrom(name, quorum).filter(
    peer => ![...reported, ...replaced].includes(peer) && !(moving.includes(name) && moving.includes(peer)),
  )
  if (!peers.length || replaced.includes(name)) return
  yield fail('peer-disconnected', `${name} is not connected to ${listed(peers)}`, [
    `check the network and firewalls for port ${state.etcd.peerPort}, DNS lookups, proxy variables and peer certificates. Then run:`,
    STATUS,
  ])
}

/** A restore or a replacement that was interrupted. */
function* unfinishedRun({ host, name }: MemberDiagnosis, { quorum, hasQuorum }: Diagnosis): Findings {
  const resume = unfinishedRunbook(host)
  if (!resume || (isJoining(host) && !hasQuorum)) return
  const message = `${resume.runbook} is not finished on ${name}. Do not change or start this member`
  // A damaged marker file counts as a restore. But a restore has a marker file on every member.
  const isLeftover = !host.cluster.members.some(other => other !== host && unfinishedRunbook(other))
  yield fail('interrupted', message, [
    resume,
    isLeftover && resume.runbook === '09-restore' && lastResort(host, quorum),
  ])
}

/** Ends the advice of each urgent finding about a member with the repair that needs no diagnosis. */
export function* withLastResort(
  member: MemberDiagnosis,
  { quorum }: Diagnosis,
  findings: Findings,
): Findings {
  const needsAdoption = isServing(member) && !hasManagedSettings(member.host)
  const mayHelp = !needsAdoption && !member.task && !member.newAddress && !member.host.leftAt
  for (const finding of findings) {
    const isOffered = adviceLines(finding.next).some(
      line => 'runbook' in line && line.args.includes('--replace'),
    )
    const offers =
      mayHelp &&
      finding.level === 'fail' &&
      finding.kind !== 'open-files' &&
      !isOffered &&
      (member.host.hasData || listEntry(member.host)?.name)
    yield offers ? { ...finding, next: [finding.next, lastResort(member.host, quorum)] } : finding
  }
}

/** Why a member does not serve, and restarts after crashes. */
function* memberHealth(
  member: MemberDiagnosis,
  { members, recovery, ifBeyondRepair, hasQuorum }: Diagnosis,
): Findings {
  const { host, name, role, wrongAnswer } = member
  if (wrongAnswer)
    return yield fail('unreadable', `Cannot read the state of ${name}: ${wrongAnswer}`, findImpostor(host))
  const loss = member.lostWal ?? member.lostData
  if (loss) return yield fail('member-down', loss.message, loss.details.next)
  if (member.task)
    return yield fail(
      'member-down',
      `${name} does not serve yet: etcd is ${member.task}`,
      recovery ?? [
        'a restart would repeat that work. This command waits for it:',
        runbookCommand('04-cluster'),
      ],
    )
  // An unfinished runbook has stopped or killed the member on purpose, and has its own finding.
  const { ActiveState, Result } = host.service
  const isKilled = ActiveState === 'failed' && Result === 'signal'
  if (unfinishedRunbook(host) && (ActiveState === 'inactive' || isKilled)) return
  // etcdctl asks the new address, so the other findings would be wrong.
  if (member.newAddress) {
    const message = `${name} has the new address ${member.newAddress} in the inventory, and has not moved there yet`
    return yield (isServing(member) ? warn : fail)(
      'new-address',
      message,
      recovery ?? runbookCommand('11-members'),
    )
  }
  if (member.fileShortage) {
    const { isAtLimit, why, next } = member.fileShortage
    yield (isAtLimit ? fail : warn)('open-files', `${name} runs, but ${why}`, next)
    if (isAtLimit) return
  }
  if (member.isStalled && ifBeyondRepair)
    return yield fail(
      'stalled',
      `${name} reports a leader, but cannot commit writes. The cluster has no quorum`,
      [showLog(host, 'etcd'), ifBeyondRepair],
    )
  if (role === 'down' && !member.etcdctlFault) {
    const finding = whyDown(member, recovery)
    yield { ...finding, next: [finding.next, ifBeyondRepair] }
  }

  const lacksLeader = role === 'no leader' || isWaitingForQuorum(member)
  // Without quorum, all members get the same advice, so it is printed once.
  const first = members.find(other => !hasQuorum && other.role === 'no leader') ?? member
  if (role === 'unknown' && !lacksLeader && !member.isStalled) yield whyUnknown(member, recovery)
  else if (lacksLeader)
    yield fail(
      'no-leader',
      `${name} has no leader. It serves no writes and no linearizable reads`,
      recovery ?? [
        'after a network fault, wait two minutes: the members reconnect automatically. Then run status again.',
        `Otherwise first fix the other findings. If there are none, read the logs of ${first.name} and its peers:`,
        showLog(first.host, 'etcd'),
        ifBeyondRepair,
      ],
    )
  else if (role === 'learner')
    yield warn('learner', `${name} is a learner (non-voting member)`, runbookCommand('11-members'))
  else if (member.isStalled)
    yield fail(
      'stalled',
      `${name} answers, but cannot commit writes. Check its disk and its connection to the leader`,
      [
        showLog(host, 'etcd'),
        `If the disk has failed, give ${name} an empty disk, and run:`,
        hasQuorum ? runbookCommand('11-members') : STATUS,
      ],
    )
  else if (member.etcdctlFault) yield whyUnknown(member, recovery)
  else if (failsReads(member))
    yield fail('unhealthy', `${name} answers, but a linearizable read fails`, showLog(host, 'etcd'))

  const restarts = Number(host.service.NRestarts)
  if (restarts && role !== 'down')
    yield warn(
      'restarts',
      `systemd has restarted etcd on ${name} ${count(restarts, 'time')} after a failure`,
      [
        onHost(host, `journalctl -u etcd -b | grep -E '${FAILURE_LINES}' | tail -n 20`),
        'Fix the cause, then reset the counter. etcd keeps running:',
        onHost(host, 'systemctl reset-failed etcd'),
      ],
    )
}

const findImpostor = (host: Member): Advice => [
  'no release of etcd answers like that. If the machine is compromised, see SECURITY.md. To see which program answers:',
  onHost(host, 'ss -ltnp'),
]

/** After a start, etcd serves its client port only once it has a leader. */
const isWaitingForQuorum = ({ role, host }: MemberDiagnosis): boolean =>
  role === 'unknown' && !host.status && host.service.ActiveState === 'activating'

const whyDown = ({ host, name, error, loggedError }: MemberDiagnosis, recovery?: Advice): Finding => {
  const repair = [showLog(host, 'etcd'), 'Fix the cause, then start it:', runbookCommand('04-cluster')]
  const down = (why: string, next: Advice = repair) =>
    fail('member-down', `${name} does not answer: ${why}`, recovery ?? next)
  const { ActiveState = 'inactive', Result } = host.service
  if (ActiveState === 'inactive' && !recovery && isAllEmpty(host.cluster))
    return down('the cluster is not set up', runbookCommand('all'))
  if (
    host.hasData &&
    host.service.LoadState === 'not-found' &&
    !hostsOf(host.cluster).some(one => one.unreachable)
  )
    return down('it has data, but no etcd.service', runbookCommand('all'))
  if (ActiveState === 'inactive') return down('etcd.service is not running', runbookCommand('04-cluster'))
  if (ActiveState === 'failed')
    return down(`etcd.service failed (${Result})${loggedError ? `. Its last error: ${loggedError}` : ''}`)
  if (ActiveState === 'activating') {
    const isCrashing = loggedError && hasExitedSinceStart(host.service)
    return down(
      isCrashing ? `etcd keeps crashing: ${loggedError}` : 'etcd.service is starting and has not joined yet',
    )
  }
  // 04-cluster does not restart an active unit whose settings are unchanged.
  const restart = onHost(host, 'systemctl restart etcd')
  if (host.isFrozen)
    return down('etcd runs, but hangs', ['check its disk and memory, then restart it:', restart])
  const why = ActiveState === 'active' && error?.split('\n').at(-1)
  return down(why || `etcd.service is ${ActiveState}, but its client port does not respond`, [
    showLog(host, 'etcd'),
    'If etcd hangs, restart it:',
    restart,
  ])
}

const whyUnknown = ({ host, name, etcdctlFault: fault }: MemberDiagnosis, recovery?: Advice): Finding => {
  const unknown = (why: string, next: Advice) => fail('member-unasked', `${name} runs, but ${why}`, next)
  if (!host.hasManagedUnit) return unknown('it is unmanaged and cannot be queried', adoptionAdvice(host))
  if (fault) return unknown(fault.why, (fault.cause !== 'binary' && recovery) || fault.next)
  // The health page is read a moment after etcdctl has run.
  return unknown(
    `its client port ${host.cluster.etcd.clientPort} was closed. It may be starting`,
    recovery ?? STATUS,
  )
}
