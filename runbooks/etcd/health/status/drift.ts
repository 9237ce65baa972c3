import { type Problem, runbookCommand } from '../../../../lib/errors/problem.ts'
import { listed, names } from '../../../../lib/util/text.ts'
import { clustersOf, renamedCluster } from '../../cluster/identity.ts'
import { hasNameOfCopy, listEntry, UPDATE_INVENTORY } from '../../cluster/member-list.ts'
import { pendingPort } from '../../cluster/pending-ports.ts'
import { serving } from '../../cluster/state.ts'
import { leakingMembers, unfinishedUpgrade, wouldChangeVersion } from '../../cluster/versions.ts'
import { type Findings, fail, warn } from '../finding.ts'
import type { ClusterReading, MemberReading } from './read.ts'

// Findings where the running cluster differs from the inventory.

const MEMBERS = runbookCommand('11-members')
const CLUSTER = runbookCommand('04-cluster')

/** What the guards refuse because the inventory does not describe the hosts. Any other advice would rely on that inventory. */
export function* wrongInventory(cluster: ClusterReading): Findings {
  const { state, members, formerMembers, move, otherEtcd, otherMembers, otherMinor } = cluster
  const found = (level: typeof fail, kind: string, problem?: Problem) =>
    problem ? [level(problem.kind ?? kind, problem.message, problem.details.next)] : []
  yield* found(fail, 'former-member', formerMembers)
  if (!state.lists.length && !formerMembers) yield* found(fail, 'move', move)
  yield* found(fail, 'unmanaged-etcd', otherEtcd)
  yield* found(fail, 'other-cluster', renamedCluster(state))
  yield* found(warn, 'new-port', pendingPort(serving(state)))
  // In a split cluster, each member list lacks members.
  if (clustersOf(state).length < 2) {
    // Without a member list, that advice counts the members of the inventory. So an old inventory comes first.
    if (state.lists.length) yield* found(fail, 'copied-data', cluster.copiedData)
    const isUrgent = otherMembers?.level === 'fail' || !cluster.hasQuorum
    yield* found(isUrgent ? fail : warn, 'unknown-member', otherMembers)
    if (!state.lists.length) yield* found(fail, 'copied-data', cluster.copiedData)
  }
  // No runbook starts a member with another minor version.
  yield* found(members.some(({ host }) => !host.status) ? fail : warn, 'version', otherMinor)
}

/** Members that have not joined. */
export function* membership({ state, move, otherMembers, copiedData, leftOut }: ClusterReading): Findings {
  const entries = state.lists[0]?.members
  if (!entries || clustersOf(state).length > 1) return
  if (move) return yield warn('move', move.message, move.details.next)
  for (const { name, peerUrls } of entries)
    if (!name)
      yield warn('unstarted-member', `A member was added at ${peerUrls} and has never started`, [
        'start it, or remove it if the inventory does not list it:',
        MEMBERS,
      ])

  if (otherMembers?.kind === 'missing-member') return
  for (const member of state.members) {
    const { name } = member
    const entry = listEntry(member)
    if (hasNameOfCopy(member) && member.status && !copiedData)
      yield warn(
        'copied-name',
        `The member list has the name and the client URL of ${entry!.name} for ${name}. Clients that read this list do not find ${name}`,
        ['a restart corrects that:', runbookCommand('04-cluster', '--restart', '--limit', name)],
      )
    // An entry that never started may be this member, with a wrong address.
    if (entry || leftOut.includes(member) || entries.some(one => !one.name)) continue
    const message = `${name} is in the inventory, but is not a member of the cluster`
    const next = [
      UPDATE_INVENTORY,
      'Otherwise remove it from the inventory, or add it as an empty member:',
      MEMBERS,
    ]
    yield { ...fail('missing-member', message, next), host: name }
  }
}

/** Members that run or will start another version of etcd than the inventory has. */
export function* versions({ state, members, otherMinor, hasAuth }: ClusterReading): Findings {
  const leak = leakingMembers(state, hasAuth)
  if (leak) yield warn('prefix-leak', leak.message, leak.details.next)
  const wanted = state.etcd.version
  if (otherMinor) return
  const down = members.flatMap(({ name, status, keptVersion }) =>
    !status && keptVersion ? `${name} will start etcd ${keptVersion}` : [],
  )
  if (down.length)
    yield warn(
      'version',
      `An upgrade is half done: the inventory has etcd ${wanted}, but ${listed(down)}`,
      'once the members serve, status prints how to finish it or roll it back',
    )
  if (members.every(({ status }) => !status || status.version === wanted)) return
  const upgrade = unfinishedUpgrade(state)
  const running = members.flatMap(({ name, status }) => (status ? `${name} runs ${status.version}` : []))
  if (upgrade) yield warn('version', `An upgrade is half done: ${upgrade.what}`, upgrade.next)
  else
    yield warn(
      'version',
      `The inventory has etcd ${wanted}, but ${listed(running)}`,
      wouldChangeVersion(state, state.members)?.details.next ?? [
        'if your inventory is current, see what would change, and apply it:',
        runbookCommand('all', '--dry-run'),
        runbookCommand('all'),
      ],
    )
}

/** Authentication is off although the inventory asks for it, or its state cannot be read. */
export function* authentication({ missingAuth, hasAuth }: ClusterReading): Findings {
  const level = hasAuth === false ? fail : warn
  if (missingAuth) yield level(missingAuth.kind!, missingAuth.message, missingAuth.details.next)
}

/** Access that the inventory does not give. Next to an old PKI directory, the inventory probably lacks a colleague's additions. */
export function* unwantedAccess({ unowned, outdatedPki }: ClusterReading): Findings {
  const uncertain = [
    'credentials-unknown',
    ...(outdatedPki ? ['removed-client', 'removed-load-balancer'] : []),
  ]
  for (const { kind = '', level, message, details } of unowned)
    yield (level === 'fail' && !uncertain.includes(kind) ? fail : warn)(kind, message, details.next)
}

/** Runs that use this copy of the PKI directory would refuse. */
export function* oldPki({ outdatedPki: problem }: ClusterReading): Findings {
  if (problem) yield warn('old-pki', `${problem.message}: ${problem.details.because}`, problem.details.next)
}

const usesPlaintext = ({ scheme, host }: MemberReading): boolean =>
  scheme === 'http' || /(^|,)http:/.test(host.settings?.['listen-client-urls'] ?? '')

/** Work that earlier runs have left. */
export function* unfinishedSetup({ members }: ClusterReading): Findings {
  const outdated = names(members.filter(member => member.needsRestart))
  if (outdated)
    yield warn('pending-restart', `${outdated} must restart to load a changed configuration`, CLUSTER)

  const marked = names(members.filter(({ host, role }) => host.isBootstrapping && role !== 'down'))
  if (marked) yield warn('bootstrap-mark', `The bootstrap marker file is still on ${marked}`, CLUSTER)

  const plaintext = names(members.filter(usesPlaintext))
  if (plaintext)
    yield warn(
      'plain-http',
      `The settings of ${plaintext} allow plain http. Any client that reaches the port can read and write all keys`,
      [runbookCommand('05-pki'), runbookCommand('06-tls')],
    )
}
