import { type Advice, listOption, type RunbookCommand, runbookCommand } from '../../../lib/errors/advice.ts'
import { type Problem, refused } from '../../../lib/errors/problem.ts'
import { ifUnread } from '../../../lib/ssh/read-error.ts'
import { gather } from '../../../lib/steps/facts.ts'
import { type Host, hostsWhere, onAll, reachable } from '../../../lib/steps/host.ts'
import { sh } from '../../../lib/steps/script.ts'
import { names } from '../../../lib/util/text.ts'
import { chooseRival, localBackups, pickLatest, rivalBackups } from '../backup/catalog.ts'
import { copiesElsewhere } from '../backup/restic/copies.ts'
import { localTrace } from '../cluster/bootstrap-record.ts'
import { backupsHang } from '../cluster/disk-space.ts'
import { formerMembers } from '../cluster/former-members.ts'
import { distinctVoters } from '../cluster/identity.ts'
import { listEntry, UPDATE_INVENTORY } from '../cluster/member-list.ts'
import { hasBackupDirectory, unmountedBackups, unmountedData } from '../cluster/mounts.ts'
import { hasQuorum } from '../cluster/quorum.ts'
import { type ClusterState, type Member, quorum, serving, tlsPhaseFor } from '../cluster/state.ts'
import { isJoining } from '../cluster/unfinished-operation.ts'
import { backupDirectory, dataDirectory, ETCD_USER, firewallRules, unitFile } from '../inventory/paths.ts'
import { hasCertificates } from '../pki/host-certificates.ts'
import { dataFault, failsToStart, ifQuorumLacksData, survivorsOf } from './data.ts'
import { lacksVotes } from './election.ts'
import { refusesLogin } from './finding.ts'

// Distinguishes a cluster that lost data from a cluster that never existed, and chooses the command that recovers it.

/** `uncheckedBackups` refuses a bootstrap while a backup directory hangs. A directory with an error may have backups. */
const hasBackups = async (host: Host) =>
  !(await backupsHang(host)) &&
  host.output(sh`ignore_missing ls -d ${backupDirectory(host.cluster)}/*.db`).catch(ifUnread(true))
const hasRenamedData = (host: Host) =>
  host.output(sh`ignore_missing ls -d ${dataDirectory(host.cluster, host)}.before-*/member`)
const hasRemovedData = (host: Host) =>
  host.output(sh`ignore_missing ls -d ${dataDirectory(host.cluster, host)}.removed-*/member`)

/** Evidence that the cluster has existed. Certificates prove nothing: 05-pki installs them before the first start. */
const tracesOf = async (state: ClusterState): Promise<string[]> => {
  const members = reachable(state.members)
  const found = await gather({
    'there are backups': hostsWhere(members, hasBackups),
    'there is renamed data': hostsWhere(members, hasRenamedData),
    'there is data of a removed cluster': hostsWhere(members, hasRemovedData),
    // A bootstrap writes its marker file before the settings, and removes it after the cluster has formed.
    'there are member settings': members.filter(member => member.tlsPhase && !member.isBootstrapping),
  })
  const { copies } = await copiesElsewhere(state)
  return Object.entries(found)
    .flatMap(([what, hosts]) => (hosts.length ? `${what} on ${names(hosts)}` : []))
    .concat(localTrace(state) ?? [])
    .concat(copies.length ? `there are backups in ${state.backup.elsewhere!.repository}` : [])
}

/** Without a write-ahead log, etcd would start as a new member. A log on its own disk is useless without the data. */
export const isEmpty = (member: Member): boolean =>
  !member.unreachable && !(member.hasWal && member.hasData) && !member.isActive

/** All members get a marker file before any member starts. A member that lacks it later has lost its disk. */
const canResumeBootstrap = ({ members }: ClusterState): boolean => {
  const hasStarted = members.some(member => member.hasWal)
  const lacksMarker = members.some(member => isEmpty(member) && !member.isBootstrapping)
  return members.some(member => member.isBootstrapping) && !(hasStarted && lacksMarker)
}

/** The commands that prepare new disks and machines for a restore or a start. */
const preparation = async (state: ClusterState, members: Member[]): Promise<RunbookCommand[]> => {
  const ownsDirectory = async (member: Member) =>
    (await member.file(dataDirectory(state, member)))?.owner === ETCD_USER
  const { tool } = state.firewall
  const neededOn = await gather({
    '00-preflight':
      tool === 'off' ? [] : hostsWhere(members, async one => !(await one.file(firewallRules[tool]))),
    '01-install': members.filter(member => !member.isInstalled),
    '02-unit': members.filter(member => !member.settingsTexts[unitFile]),
    '03-datadir': hostsWhere(members, async member => !(await ownsDirectory(member))),
    '05-pki': hostsWhere(
      members,
      async member => tlsPhaseFor(member) !== 'plain' && !(await hasCertificates(member)),
    ),
  })
  const limit = members.length < state.members.length && listOption('--limit', members)
  return Object.entries(neededOn).flatMap(([name, hosts]) =>
    hosts.length ? runbookCommand(name, limit) : [],
  )
}

/** Calls `restore` with the value for --snapshot. `latest` does not find the backups on this machine. */
const withBestBackup = async (
  state: ClusterState,
  restore: (snapshot: string) => Advice,
): Promise<Advice> => {
  if ((await hostsWhere(reachable(state.members), hasBackups)).length) return restore('latest')
  const local = localBackups(state).map(manifest => ({ manifest }))
  const { copies, problem } = await copiesElsewhere(state)
  const best = pickLatest(state, [...local, ...copies])
  const rivals = rivalBackups(state, best, [...local, ...copies])
  if (rivals.length) return chooseRival(rivals, restore)
  if (best && local.includes(best)) return restore(best.manifest.file)
  return restore(best || problem ? 'latest' : 'FILE')
}

/** Why the quorum cannot rely on a member with data, as words that follow “etcd1 has”. */
const faultOf = async (member: Member): Promise<string | undefined> =>
  isJoining(member) && !(await hasQuorum(member.cluster)) ? 'not finished its join' : dataFault(member)

const intactMembers = ({ members }: ClusterState) =>
  hostsWhere(members, async member => member.hasWal && member.hasData && !(await faultOf(member))).then(
    distinctVoters,
  )

/** The commands that recover the most data, except for the runbook that is `done`. */
const recovery = async (state: ClusterState, done?: string): Promise<Advice> => {
  const { members } = state
  const unmounted = await unmountedData(members)
  if (unmounted) return unmounted.details.next
  const intact = await intactMembers(state)
  const stopped = intact.filter(member => !member.hasProcess)
  const rebuilt = stopped.filter(member => !member.settings)
  const before = (await preparation(state, rebuilt)).filter(({ runbook }) => runbook !== done)
  const start = [before, runbookCommand('04-cluster', listOption('--limit', intact))]
  const replace = runbookCommand('11-members')
  // etcd adds no member while a voting member is down.
  if (await hasQuorum(state))
    return stopped.some(member => listEntry(member))
      ? [start, replace]
      : ((await ifQuorumLacksData(state)) ?? [replace])
  if (await lacksVotes(state)) return findCauseOrRebuild(state, done)
  if (intact.length >= quorum(members.length)) {
    const reconnect = `${names(intact)} have all keys, but no quorum. Repair their connections on port ${state.etcd.peerPort}, then run:`
    return [stopped.length ? start : reconnect, replace]
  }
  return rebuild(state, done)
}

const findCauseOrRebuild = async (state: ClusterState, done?: string): Promise<Advice> => [
  serving(state).length
    ? 'If no disk hangs, the raft logs may conflict. Then restore the cluster from the member with the newest data:'
    : [
        'The running members are connected, but elect no leader. The cluster may have members that the inventory does not list.',
        UPDATE_INVENTORY,
        'Only if no other member can be started or connected, restore the cluster. The last writes may be lost:',
      ],
  await rebuild(state, done),
]

/** A majority seems to have its data, but does not start or commits nothing. This advice needs no diagnosis. */
export const restoreAsLastResort = async (state: ClusterState): Promise<Advice> => {
  if (state.members.some(member => member.isBootstrapping) || (await hasQuorum(state))) return
  // After a loss of data, `recovery` has the same advice for the members without a leader.
  if (await lacksVotes(state))
    return (serving(state).length > 0 || !(await lostData(state))) && findCauseOrRebuild(state)
  const needed = quorum(state.members.length)
  const intact = await intactMembers(state)
  const failing = await hostsWhere(intact, failsToStart)
  if (intact.length < needed || intact.length - failing.length >= needed) return
  return [
    `Only if ${names(failing)} cannot be repaired, restore the cluster. The last writes may be lost:`,
    await rebuild(state),
  ]
}

/** The restore from a survivor or a backup, and what must come first. */
const rebuild = async (state: ClusterState, done?: string): Promise<Advice> => {
  const { members } = state
  const away = members.filter(member => member.unreachable)
  const lockedOut = away.filter(refusesLogin)
  if (lockedOut.length)
    return [`first repair the login to ${names(lockedOut)}, and run:`, runbookCommand('status')]
  const hasSurvivor = (await survivorsOf(state)).length > 0
  // A single runbook, such as 03 for a new disk, may work without the CA keys.
  const before = await preparation(state, members.filter(isEmpty))
  const setsUp = before.length > 1
  const from = (...source: string[]) =>
    runbookCommand('09-restore', source, listOption('--without', away), setsUp && '--set-up')
  const restore = [
    !setsUp && before.filter(({ runbook }) => runbook !== done),
    hasSurvivor ? from('--from-survivor') : await withBestBackup(state, name => from('--snapshot', name)),
  ]
  if (!away.length) return restore
  return [
    `first bring back ${names(away)}, which may have the newest data, and run:`,
    runbookCommand('status'),
    ...(hasSurvivor || 2 * away.length < members.length
      ? [`only if ${names(away)} can never come back:`, restore]
      : ['if a machine can never come back, put a new machine under its name in the inventory']),
  ]
}

/** Some of `members` have files that etcd cannot start with. */
const unusableData = async (state: ClusterState, members: Member[], done?: string) => {
  const faults = await onAll(members, faultOf)
  const sentences = members.flatMap(({ name }, at) =>
    faults[at] ? `${name} cannot start: it has ${faults[at]}` : [],
  )
  if (!sentences.length) return
  return refused(sentences.join('. '), { state: 'no data was changed', next: await recovery(state, done) })
}

/** The renamed data does not name its cluster. The backup directory does, and 19-remove keeps it. */
const removedUnderThisName = async (members: Member[]): Promise<boolean> =>
  (await hostsWhere(members, hasBackupDirectory)).length > 0

/** Empty members have the data of a removed cluster that may have had another name. */
const dataOfRemovedCluster = async (state: ClusterState, done?: string): Promise<Problem | undefined> => {
  if (!isAllEmpty(state) || state.members.some(member => member.settings)) return
  const members = await hostsWhere(state.members, hasRemovedData)
  if (!members.length || (await removedUnderThisName(members))) return
  const restore = [
    'To restore the old keys, run these commands. If the removal took no backup, first see “Bring it back” in docs/hosts.md.',
    await recovery(state, done),
    runbookCommand('all'),
  ]
  const start = [
    `To start ${state.name} as an empty cluster, and leave that data where it is:`,
    runbookCommand('all', '--new-cluster'),
  ]
  // The removed data is one of the traces. Any other trace is of this cluster.
  const traces = await tracesOf(state)
  return refused(
    `${names(members)} ${members.length > 1 ? 'have' : 'has'} the data of a removed cluster`,
    traces.length > 1 ? { because: traces.join('; '), next: [restore, start] } : { next: [start, restore] },
  )
}

/** 19-remove has removed the cluster, and these members were not set up since then. It may have left out a minority. */
export const removedCluster = async (state: ClusterState): Promise<Problem | undefined> => {
  if (state.members.some(member => member.operationMarker)) return
  const left = state.members.filter(member => member.hasData || member.hasManagedUnit)
  const isLeftOut = ({ hasData, status }: Member) => hasData && !status
  if (left.length >= quorum(state.members.length) || !left.every(isLeftOut)) return
  const others = reachable(state.members).filter(member => !left.includes(member))
  const members = await hostsWhere(others, hasRemovedData)
  if (!members.length) return
  const message = `The cluster ${state.name} was removed from ${names(members)}`
  if (left.length)
    return refused(`${message}, but not from ${names(left)}`, {
      next: ['finish the removal. It renames the data:', runbookCommand('19-remove', '--skip-backup')],
    })
  const unnamed = await dataOfRemovedCluster(state)
  if (unnamed) return unnamed
  return refused(message, {
    next: [
      'remove it from the inventory too. Or bring it back from the last backup.',
      'If the removal took no backup, first see “Bring it back” in docs/hosts.md.',
      await recovery(state),
      runbookCommand('all'),
      'Or start again without the old keys:',
      runbookCommand('all', '--new-cluster'),
    ],
  })
}

/** Some of `members` have no usable data, but their cluster has existed. `next` has the commands that recover it. */
export const lostData = async (
  state: ClusterState,
  members = state.members,
  done?: string,
): Promise<Problem | undefined> => {
  const empty = members.filter(isEmpty)
  if (empty.some(member => member.leftAt)) return formerMembers(state)
  if (!empty.length) return unusableData(state, members, done)
  const withData = state.members.filter(member => member.hasData && !member.isBootstrapping)
  const traces = withData.length || canResumeBootstrap(state) ? [] : await tracesOf(state)
  if (!withData.length && !traces.length) return
  const unnamed = await dataOfRemovedCluster(state, done)
  if (unnamed) return unnamed
  if (state.lists.length && !empty.some(member => listEntry(member)) && (await hasQuorum(state)))
    return refused(`${names(empty)} must first join the running cluster ${state.name}`, {
      state: 'no empty member was started',
      next: runbookCommand('11-members'),
    })
  const what = empty.every(member => member.hasData) ? 'write-ahead log' : 'data'
  const areAllNew = state.members.every(member => isEmpty(member) && !member.hasData && !member.settings)
  const survivors = withData.filter(member => !empty.includes(member))
  const evidence = survivors.length
    ? `already exists on ${names(survivors)}`
    : `${state.name} has existed before`
  return refused(
    `${names(empty)} ${empty.length > 1 ? 'have' : 'has'} no ${what}, but the cluster ${evidence}`,
    {
      because: traces.join('; ') || 'starting an empty member could lose acknowledged writes',
      state: 'no empty member was started',
      next: [
        areAllNew &&
          'If the old members still run, list one of them in the inventory again. 11-members then adds the new machines.',
        !(await unmountedData(state.members)) &&
          'if the data was only moved or its disk is not mounted, put it back. Otherwise:',
        await recovery(state, done),
      ],
    },
  )
}

/** Every member is reachable and has no data, so a new cluster cannot run next to the old cluster. */
export const isAllEmpty = ({ members }: ClusterState): boolean =>
  members.every(member => isEmpty(member) && !member.hasData)

/** A bootstrap is next, but the repository or a backup disk cannot be read. It may have the only evidence of an earlier cluster. */
export const uncheckedBackups = async (state: ClusterState): Promise<Problem | undefined> => {
  if (!isAllEmpty(state) || canResumeBootstrap(state)) return
  const disk = await unmountedBackups(state.members)
  const problem = disk ?? (await copiesElsewhere(state)).problem
  if (!problem) return
  return refused(problem.message, {
    ...problem.details,
    state: `no empty member was started, because the ${disk ? 'disk' : 'repository'} may have backups of ${state.name}`,
  })
}

/** Empty members cannot join without quorum. */
export const nothingToJoin = async (state: ClusterState): Promise<Problem | undefined> => {
  const loss = await lostData(state)
  return loss && !(await hasQuorum(state)) ? loss : undefined
}

/** Members without data must join a serving cluster before they can start. */
export const mustJoinFirst = async (state: ClusterState): Promise<Problem | undefined> => {
  const empty = state.members.filter(member => !member.hasData)
  return empty.length && (await hasQuorum(state)) ? lostData(state, empty) : undefined
}
