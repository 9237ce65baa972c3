import { type Action, allAtOnce, type Command, command, type Resource } from '../hosts/actions.ts'
import { type Host, type LiveCluster, names } from '../hosts/host.ts'
import { ETCD_USER, rolledFiles, UNIT, unitFile } from '../inventory/paths.ts'
import { failed, type Problem, refused } from '../show/problem.ts'
import { tokenOf, tokenOn } from './discovery.ts'
import { isFull } from './maintenance.ts'
import {
  clientUrl,
  entryOf,
  etcdctlAt,
  formingMark,
  hasData,
  hasLog,
  isDown,
  isForming,
  isInstalled,
  isUp,
  listed,
  lives,
  serving,
  status,
} from './member.ts'
import { etcdUser, textsOn } from './member-files.ts'
import { announce, isBack, isMoved } from './rolling-restart.ts'

/**
 * Why these members may not start: an empty one must not join a cluster that lives, and a new cluster needs all of its
 * members. Asked before anything is written, since a boot starts whatever is there.
 */
export const mayNotStart = ({ members }: LiveCluster, limited: Host[]): Problem | undefined => {
  const reached = members.filter(host => !host.lost)
  const living = reached.filter(lives)
  const stopped = reached.filter(isDown)
  const empty = stopped.filter(host => !hasData(host))
  const [first] = empty
  if (living.length) {
    if (!first) return
    // The others have a cluster that does not list it: nothing of it can be lost.
    const isNew = listed(first.cluster).length > 0 && !entryOf(first)
    const join = 'zx runbooks/11-members.ts lets it join as a new member'
    return refused(`${names(empty)} has no data, but the cluster already lives on ${names(living)}`, {
      because: 'an empty member that rejoins with its old ID can lose acknowledged writes',
      next: isNew ? join : `put its data back, if it was only moved away; if it is gone: ${join}`,
    })
  }
  const lost = members.filter(host => host.lost)
  const missing = lost.length ? lost : members.filter(host => !limited.includes(host))
  return stopped.length && missing.length
    ? refused(`A new cluster is made by all of its members at once; ${names(missing)} would be missing`, {
        next: 'bring every member within reach and leave --limit out',
      })
    : undefined
}

/** What a member lacks before it can start, and the runbook that brings it. */
export const lackOn = (host: Host): { what: string; runbook: string } | undefined => {
  const { version, style } = host.cluster.etcd
  // With flags the unit is 04's to write.
  const hasUnit = textsOn(host)[unitFile] !== undefined || style === 'flags'
  const hasUser = etcdUser(host)(host) === undefined
  const hasEtcd = isInstalled(host)
  if (!hasUnit || !hasUser)
    return { what: `it has no ${hasUnit ? `user ${ETCD_USER}` : UNIT} yet`, runbook: '02-unit' }
  return hasEtcd ? undefined : { what: `etcd ${version} is not installed on it`, runbook: '01-install' }
}

/** The first of these that does not run, and can't. */
export const notReady = (members: Host[]): Problem | undefined => {
  const [host] = members.filter(one => !isUp(one) && lackOn(one))
  if (!host) return
  const { what, runbook } = lackOn(host)!
  return refused(`${host.name} is not ready to start etcd`, {
    because: what,
    state: 'nothing was started',
    next: `zx runbooks/${runbook}.ts first, or everything in order: zx runbooks/all.ts`,
  })
}

const mark = (host: Host): Command =>
  command('mark_bootstrap', formingMark(host), tokenOf(host.cluster) ?? '')

/**
 * Lies beside each data directory from before a member has settings until the cluster has formed: 02 has enabled the unit,
 * so a host that loses its power in between begins by itself when it boots, and must not be taken for a cluster that lives.
 */
export const formingFirst: Resource = host =>
  host.cluster.members.some(lives) || !isDown(host) || isForming(host) || hasData(host)
    ? undefined
    : { resource: `file ${formingMark(host)}`, how: 'create', commands: [mark(host)] }

/**
 * Starts those of `limited` that are down, all at once, and notes when the cluster has formed: until all members are ready
 * another run must still be allowed to make it. @throws Problem exit 5 as `mayNotStart` says
 */
export const startTogether = (cluster: LiveCluster, limited: Host[]): Action[] => {
  const refusal = mayNotStart(cluster, limited)
  if (refusal) throw refusal
  const stopped = limited.filter(isDown)
  const forming = cluster.members.filter(isForming)
  const isReady = cluster.members.every(host => isUp(host) && status(host))
  return [
    ...allAtOnce(stopped.length > 1 ? 'Start etcd' : `Start ${names(stopped)}`, stopped, start, {
      timeout: 120,
      onFailure: {
        state: 'members that came up stay up; systemd goes on trying the others',
        next: 'if etcd refuses a value, correct it in the inventory and run the same command again; else, on the host: journalctl -u etcd -n 50',
      },
    }),
    // Members that DNS brought together know each other by the names there; from now on none needs DNS to come back. One after
    // another, since the cluster takes one such change at a time.
    ...(isReady && forming.length ? cluster.members.filter(isMoved) : []).flatMap(host =>
      allAtOnce(
        `${host.name}: have the others dial it by ${host.peerAddress}, not by a name in DNS`,
        [host],
        () => [announce(host)],
      ),
    ),
    ...allAtOnce('Note that the cluster has formed', isReady ? forming : [], host => [
      command('remove_file', formingMark(host)),
    ]),
  ]
}

const start = (host: Host) => {
  const token = tokenOf(host.cluster)
  const isMisled = token !== undefined && !hasLog(host) && tokenOn(host) !== token
  return [
    ...(isMisled || (!hasData(host) && !isForming(host)) ? [mark(host)] : []),
    // What it has read is of before: the files of another pair, CA or setting would never reach it.
    command('start_or_renew', UNIT, ...rolledFiles),
    ...isBack(host),
  ]
}

/** A key no client uses. */
const KEY = '/etcd-runbooks/proof'

/** Who puts, who gets, who deletes: three different members where there are three. */
const provers = (members: Host[]) => [0, 1, 2].map(at => members[at % members.length]!) as [Host, Host, Host]

export const smokeTestTitle = (members: Host[]): string => {
  const [put, get, del] = provers(members)
  return members.length === 1
    ? `Put a key on ${put.name}, read it, delete it`
    : `Put a key on ${put.name}, read it on ${get.name}, delete it on ${del.name}`
}

/** A write to one member is read and deleted on others. */
export const smokeTest = (cluster: LiveCluster): Action[] => {
  const up = serving(cluster)
  if (!up.length) return []
  if (isFull(cluster))
    throw failed('Clients can’t write: the database is full', {
      state: 'the change is in force on every member',
      next: 'zx runbooks/14-maintenance.ts makes room, and lets them write again',
    })
  const [put, get, del] = provers(up)
  const value = `${Date.now()}`
  const commands = () => [
    command('must_print', 'OK', ...etcdctlAt(clientUrl(put), 'put', KEY, value)),
    command('must_print', value, ...etcdctlAt(clientUrl(get), 'get', KEY, '--print-value-only')),
    command('must_print', '1', ...etcdctlAt(clientUrl(del), 'del', KEY)),
  ]
  return allAtOnce(smokeTestTitle(up), [put], commands, {
    timeout: 30,
    onFailure: {
      state: 'the change is in force on every member',
      next: 'mend what it says, then run the same command again',
    },
  })
}
