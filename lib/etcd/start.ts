import { type Action, allAtOnce, type Command, command, type Question } from '../hosts/actions.ts'
import { type Host, type LiveCluster, names } from '../hosts/host.ts'
import { ETCD_USER, rolledFiles, UNIT, unitFile } from '../inventory/paths.ts'
import { failed, type Problem, refused } from '../show/problem.ts'
import { bootstrapToken, tokenOf, tokenOn } from './discovery.ts'
import { isAllEmpty, lostData, recordBootstrap } from './lost-data.ts'
import { isFull } from './maintenance.ts'
import {
  clientUrl,
  etcdctlAt,
  formingMark,
  hasData,
  hasLog,
  isDown,
  isForming,
  isInstalled,
  isUp,
  lives,
  serving,
  status,
} from './member.ts'
import { etcdUser, optionsOf, textsOn } from './member-files.ts'
import { announce, isBack, isMoved } from './rolling-restart.ts'

/** An empty member of a cluster that has existed must not start. `--new-cluster` applies only if no member has data. */
export const mayNotStartEmpty = (
  cluster: LiveCluster,
  limited: Host[],
  newCluster: boolean,
): Problem | undefined => {
  const loss = lostData(cluster, limited)
  if (!loss || !isAllEmpty(cluster)) return loss
  if (newCluster) return
  return refused(loss.message, {
    ...loss.details,
    next: `${loss.details.next}\nIf the old keys are no longer needed, --new-cluster bootstraps an empty cluster.`,
  })
}

/** A new cluster needs all of its members. Checked before anything is written, since a boot starts whatever is there. */
export const mayNotStart = ({ members }: LiveCluster, limited: Host[]): Problem | undefined => {
  if (members.some(lives)) return
  const stopped = members.filter(host => !host.lost && isDown(host))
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

const mark = (host: Host, token = ''): Command => command('mark_bootstrap', formingMark(host), token)

/** Requires the typed cluster name for actions that would replace a lost cluster with an empty cluster. */
export const confirmReplacement = (cluster: LiveCluster, actions: Action[]): Action[] => {
  const loss = isAllEmpty(cluster) && lostData(cluster)
  if (!loss) return actions
  const question: Question = {
    typed: `The cluster ${cluster.name} has existed before: ${loss.details.because}.
The new cluster has no keys, and its backups will replace the old backups on the members.`,
  }
  return actions.map(action => ({ ...action, question }))
}

/**
 * Writes a marker file next to each data directory. It is there from before a member has settings until the cluster has
 * formed. It holds the token of this bootstrap, and lets systemd start the empty member.
 */
export const markNewMembers = (cluster: LiveCluster, limited: Host[]): Action[] => {
  const { members, etcd } = cluster
  if (members.some(lives)) return []
  const due = limited.filter(host => isDown(host) && !isForming(host) && !hasData(host))
  const isFirst = etcd.discovery !== 'token' && !members.some(isForming)
  const token = isFirst
    ? bootstrapToken(cluster)
    : etcd.discovery === 'token'
      ? tokenOf(cluster)
      : members.map(tokenOn).find(Boolean)
  // systemd must not start these with the old token. The unit is enabled again with the new settings.
  const configured = due.filter(host => optionsOf(host) && host.text(unitFile))
  return allAtOnce('Write the bootstrap marker file', due, host => [
    ...(configured.includes(host) ? [command('disable_unit', '--now', UNIT)] : []),
    mark(host, token),
  ])
}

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
    ...allAtOnce(
      'Note that the cluster has formed',
      isReady ? forming : [],
      host => [command('remove_file', formingMark(host))],
      { local: async () => recordBootstrap(cluster) },
    ),
  ]
}

const start = (host: Host) => {
  const token = tokenOf(host.cluster)
  const isMisled = token !== undefined && !hasLog(host) && tokenOn(host) !== token
  return [
    ...(isMisled || (!hasData(host) && !isForming(host)) ? [mark(host, token)] : []),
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
