import { peerUrl } from '../etcd/config.ts'
import { hasLostLog } from '../etcd/lost-log.ts'
import {
  answerFrom,
  entryOf,
  etcdctl,
  etcdctlAt,
  hasData,
  hasLog,
  hostAt,
  isUp,
  type ListedMember,
  leader,
  listed,
  quorum,
  serving,
  status,
  strangersIn,
} from '../etcd/member.ts'
import { cantSpeak, phaseFor, settingsFiles } from '../etcd/member-files.ts'
import { isBack, isMoved, neededByOthers } from '../etcd/rolling-restart.ts'
import { type Action, allAtOnce, command, type Resource, type Rule, type Told } from '../hosts/actions.ts'
import { type Host, type LiveCluster, names } from '../hosts/host.ts'
import { byHand } from '../hosts/ssh.ts'
import type { Host as Target } from '../inventory/cluster.ts'
import { url as urlOf } from '../inventory/formats.ts'
import { backupService, backupTimer, dataDirectory, ETCD_USER, UNIT } from '../inventory/paths.ts'
import { notice, refused } from '../show/problem.ts'
import { listed as inWords } from '../show/text.ts'
import { halfRetired, isReused } from './former-machines.ts'
import { type Mark, putMark, stampOf, stateOf } from './restore-progress.ts'
import { asideOf, release, stop, stopForGood, swap } from './swap-data.ts'

// Who joins a cluster that lives, and who leaves it. One joins empty, as a learner, and votes once it has all keys.

/** Seconds for fetching 8 GiB from the leader, for a stop or a start, and for what etcd refuses right after another change. */
const CATCH_UP = 1800
const START = 120
const PATIENCE = 60

const markOf = (member: Host): Mark | undefined => {
  const mark = stateOf(member)?.mark
  return mark?.into ? undefined : mark
}
/** Its place is empty, or has what it has fetched since. */
const isCleared = (member: Host): boolean => markOf(member)?.stage === 'exchanged'

/** Who answers for the cluster that it is to join: the others, not itself. */
const hostOf = (member: Host): Host | undefined =>
  serving(member.cluster).find(other => other !== member && answerFrom(other).members)

const listedBy = (member: Host) => answerFrom(hostOf(member) ?? member).members ?? []
const entryFor = (member: Host) => entryOf(member, listedBy(member))

const isConnected = (cluster: LiveCluster, { id }: ListedMember): boolean =>
  serving(cluster).some(member => status(member)!.links.includes(id))

/** Why a member joins, as a sentence about it; undefined for one that stays what it is. */
const reason = (member: Host): string | undefined => {
  const entry = entryFor(member)
  if (member.lost || (!hostOf(member) && !markOf(member))) return
  if (markOf(member)) return 'joins: that was begun before'
  if (!entry) return hasData(member) ? 'joins empty; its data is of no member and is put aside' : 'joins'
  if (hasData(member)) {
    if (entry.isLearner) return 'joins again: it is a leftover learner, and its data directory is renamed'
    return hasLostLog(member)
      ? 'is replaced: its write-ahead log is lost, and its data directory is renamed'
      : undefined
  }
  return entry.name ? 'is replaced: its place is empty, and it gets all keys from the others' : 'joins'
}

/** Whose turn it is: a cluster takes one learner at a time. */
const next = (members: Host[]): Host | undefined => {
  const joining = members.filter(reason)
  return joining.find(member => entryFor(member)?.isLearner) ?? joining.find(markOf) ?? joining[0]
}

/** Who answers for the cluster, and who may join. */
export const mayJoin: Rule<LiveCluster> = ({ members }) => {
  const member = next(members)
  if (!member) return
  return hostOf(member)
    ? (cantSpeak([member]) ??
        (isCleared(member) ? undefined : neededByOthers(member, false, `Not replacing ${member.name}`)))
    : refused(`No other member serves, so there is nothing ${member.name} could join`, {
        next: 'zx runbooks/status.ts shows what is wrong; docs/restore.md, if a majority is gone for good',
      })
}

// Each of these is due only once all before it is done.

/** Stops what runs there, and keeps its data aside. Nothing is due once its place is empty. */
export const clear = (members: Host[]): Action[] => {
  const member = next(members)
  if (!member || isCleared(member)) return []
  const found = markOf(member)
  const { aside } = found ?? { aside: stampOf(new Date()) }
  const mark: Mark = { format: 1, again: '11-members.ts', stage: 'stopping', aside }
  const data = dataDirectory(member.cluster, member)
  const others = serving(member.cluster).filter(other => other !== member)
  return allAtOnce(
    `Make sure that nothing runs on ${member.name}, and keep its data, if there is any, as ${asideOf(data, aside)}`,
    [member],
    () => [
      ...stopForGood(member, mark),
      ...swap(member, mark),
      command('make_directory', data, '0700', ETCD_USER, ETCD_USER),
      putMark(member, { ...mark, stage: 'exchanged' }),
    ],
    {
      timeout: START,
      question: found
        ? undefined
        : `${member.name} ${reason(member)}. Until it votes the cluster stands on ${names(others)}. Go on?`,
    },
  )
}

/** Makes it a learner: it counts for no quorum until it has all keys (etcd docs, "Learner"). */
export const add = (members: Host[]): Action[] => {
  const member = next(members)
  const entry = member && entryFor(member)
  const on = member && hostOf(member)
  if (!on || !isCleared(member) || (entry && hasLog(member))) return []
  const url = peerUrl(member.cluster, member, phaseFor(member))
  // A learner with a name has started before, and cannot start empty again.
  if (entry?.isLearner && !entry.name && entry.peerUrls.includes(url)) return []
  // etcd adds no member while a voting member is down. These are replaced later in this run.
  const dead = members
    .filter(other => other !== member && reason(other) && !isUp(other))
    .flatMap(other => entryFor(other) ?? [])
    .filter(other => !isConnected(member.cluster, other))
  const call = etcdctl(on, 'member', 'add', member.name, `--peer-urls=${url}`, '--learner')
  const title = entry
    ? `Replace ${member.name} in the cluster by a learner`
    : `Add ${member.name} to the cluster as a learner`
  return allAtOnce(
    title,
    [on],
    () => [
      ...dead.map(({ id }) => command('remove_member', id, ...etcdctl(on))),
      // A machine that is lost, or one that a restore went on without.
      ...(entry ? [command('remove_member', entry.id, ...etcdctl(on))] : []),
      command('until_ok', `${member.name} is added`, ...call),
    ],
    {
      onFailure: {
        state: `${member.name} is stopped and has not joined. etcd adds a member only while all voting members are connected`,
        next: 'zx runbooks/status.ts   # shows which member is down; start it, then run this again',
      },
    },
  )
}

/**
 * The settings with which it joins as long as it has no write-ahead log, by which alone etcd tells whether it has joined
 * (wal.Exist): they name the very members that are there. A try that reached nobody leaves the rest of a data directory.
 * Later 04 writes what every member has, which differs only in what is read once.
 */
export const joiningSettings = (member: Host): Resource[] => {
  const entry = entryFor(member)
  if (!isCleared(member) || !entry || hasLog(member)) return []
  const there = listedBy(member).flatMap(({ id, name, peerUrls }) =>
    peerUrls.map(url => `${id === entry.id ? member.name : name}=${url}`),
  )
  const meeting = { 'initial-cluster': there.join(), 'initial-cluster-state': 'existing' }
  return settingsFiles(member, phaseFor(member), meeting)
}

/** Starts it, waits until it has what the others have, and makes it a voting member. */
export const start = (members: Host[]): Action[] => {
  const member = next(members)
  const entry = member && entryFor(member)
  const on = member && hostOf(member)
  if (!entry || !on || !isCleared(member) || add(members).length) return []
  // With other settings an empty one would begin a cluster of its own.
  if (joiningSettings(member).some(resource => resource(member))) return []
  if (!isUp(member))
    return allAtOnce(
      `Start ${member.name}`,
      [member],
      () => [command('start_unit', UNIT), command('wait_ready', UNIT)],
      { timeout: START },
    )
  const voters = listedBy(member).flatMap(({ isLearner, clientUrls }) => (isLearner ? [] : clientUrls))
  return allAtOnce(
    `Wait until ${member.name} has all keys, and make it a voting member`,
    entry.isLearner ? [on] : [],
    () => [command('promote_member', entry.id, ...voters)],
    { timeout: CATCH_UP },
  )
}

/** Proves it, and takes its mark away, once it votes in the others' cluster. */
export const settle = (members: Host[]): Action[] => {
  const member = next(members)
  const entry = member && entryFor(member)
  if (!entry || entry.isLearner || entry.id !== status(member)?.id) return []
  return allAtOnce(
    `Let a reboot start ${member.name} again, and resume its backups`,
    [member],
    () => [...isBack(member), ...release(member)],
    { timeout: START },
  )
}

/** Their hosts, where the cluster says that they are, and to be entered like the others. */
export const leavers = (cluster: LiveCluster): Target[] => {
  const removed = halfRetired(cluster).map(({ name, address }) => ({
    name,
    clientUrls: [urlOf('https', address, cluster.etcd.clientPort)],
  }))
  return [...strangersIn(cluster), ...removed].flatMap(one => hostAt(cluster.members[0]!, one) ?? [])
}

/** What is left must be able to go on. */
export const mayLeave: Rule<LiveCluster> = cluster => {
  const strangers = strangersIn(cluster)
  const voters = (listed(cluster)[0]?.members ?? []).filter(({ isLearner }) => !isLearner)
  const left = voters.length - strangers.filter(({ isLearner }) => !isLearner).length
  const up = serving(cluster).length
  if (!strangers.length || up >= quorum(left)) return
  return refused(
    `Without ${inWords(strangers.map(({ name, id }) => name || id))} only ${up} of ${left} members would serve`,
    {
      next: 'bring the others back first: zx runbooks/status.ts shows why they are down',
    },
  )
}

/** Unlisted members that give no vote: learners, and members that are down or never started. They block every join. */
export const leftovers = (cluster: LiveCluster): ListedMember[] =>
  strangersIn(cluster).filter(one => one.isLearner || !one.name || !isConnected(cluster, one))

/** One after another: a boot no longer starts it, its clients go, then what it leads, then its vote. */
export const remove = (
  cluster: LiveCluster,
  others: Host[],
  { away }: { away: (member: { name: string }) => Action[] },
  all = strangersIn(cluster),
): Action[] => {
  const [heir] = serving(cluster)
  if (!heir) return []
  const typed = `${inWords(all.map(one => one.name || one.id))} will leave the cluster; the data there stays, under another name.`
  return all
    .flatMap(({ id, name, clientUrls: [url] }) => {
      const mayLead = !leader(cluster) && !leftovers(cluster).some(one => one.id === id)
      const called = name || `the member ${id}`
      const enabled = others.filter(
        host => host.name === name && !host.lost && host.unit(UNIT).UnitFileState === 'enabled',
      )
      // Only it can hand over, and only if none of ours leads.
      const handOver =
        url && mayLead
          ? [
              command(
                'hand_over',
                `move leadership from ${called} to ${heir.name}`,
                ...etcdctlAt(url, 'move-leader', status(heir)!.id),
              ),
            ]
          : []
      return [
        ...allAtOnce(`Keep a boot from starting ${called} again`, enabled, () => [
          command('disable_unit', UNIT),
        ]),
        ...(name ? away({ name }) : []),
        ...allAtOnce(
          `Remove ${called} from the cluster`,
          [heir],
          () => [...handOver, command('remove_member', id, ...etcdctl(heir))],
          { timeout: PATIENCE },
        ),
      ]
    })
    .map(action => ({ ...action, question: { typed } }))
}

/** On a host whose member has left: nothing starts there any more, and its data has another name. */
export const retire = (others: Host[]): Action[] => {
  const gone = others.filter(
    host =>
      !host.lost &&
      !isReused(host) &&
      !strangersIn(host.cluster).some(({ name }) => name === host.name) &&
      (isUp(host) || hasData(host)),
  )
  const aside = stampOf(new Date())
  // Asked now: once it is done nobody answers any more.
  const timed = gone.filter(host => host.unit(backupTimer).UnitFileState === 'enabled')
  // Else an alert would call somebody for certificates that nobody needs any more.
  const forAlerts = (host: Host) => `${host.cluster.monitoring.textfiles}/etcd.prom`
  const heard = gone.filter(host => host.file(forAlerts(host)))
  return allAtOnce('Stop what runs there, and keep its data aside', gone, host => [
    command('disable_unit', UNIT),
    ...(timed.includes(host) ? [command('disable_unit', backupTimer)] : []),
    command('pause_backups', backupTimer, backupService),
    ...(heard.includes(host) ? [command('remove_file', forAlerts(host))] : []),
    stop(host),
    ...swap(host, { aside }),
  ])
}

/** Who could not be told. */
export const unreached = (others: Host[]) =>
  others.flatMap(host =>
    host.lost
      ? notice(
          `${host.name} can't be reached; if its machine comes back, etcd ends there by itself. Then: ${byHand(host, `systemctl disable ${UNIT} ${backupTimer}`)}`,
        )
      : [],
  )

/** What will become of each member that the inventory lists, or the cluster has. */
export const plan = (cluster: LiveCluster, members: Host[]): Told[] => {
  const fates = members.map(
    member => [member, reason(member) ?? (isMoved(member) ? 'moves' : undefined)] as const,
  )
  const strangers = strangersIn(cluster)
  if (!strangers.length && !fates.some(([, fate]) => fate)) return []
  const placeOf = ({ peerUrls: [url = ''] }: ListedMember) => url.replace(/^https?:\/\/|:\d+$/g, '')
  const now = (member: Host) => {
    const own = status(member)
    const entry = entryFor(member)
    if (own) return own.isLeader ? 'serves (leader)' : own.isLearner ? 'learner' : 'serves'
    return entry ? `${placeOf(entry)}, does not answer` : '–'
  }
  return [
    {
      event: 'table',
      first: true,
      columns: ['member', 'now', 'wanted', 'what happens'],
      rows: [
        ...fates.map(([member, fate]) => [member.name, now(member), member.address, fate ?? '–']),
        ...strangers.map(one => [one.name || '(not started)', placeOf(one), '–', 'leaves']),
      ],
    },
  ]
}
