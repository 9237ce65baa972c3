import { isFull } from '../etcd/maintenance.ts'
import { clientUrl, etcdctl, etcdctlAt, leader, serving, status } from '../etcd/member.ts'
import { isBack } from '../etcd/rolling-restart.ts'
import { smokeTest } from '../etcd/start.ts'
import {
  type Action,
  allAtOnce,
  type Command,
  command,
  type Reach,
  type Told,
  table,
} from '../hosts/actions.ts'
import { type Host, type LiveCluster, names } from '../hosts/host.ts'
import * as paths from '../inventory/paths.ts'
import { commandLine } from '../show/commands.ts'
import { failed, refused } from '../show/problem.ts'
import { type Mark, placesOf, putMark, staging, stateOf } from './restore-progress.ts'
import { type Aim, aimOf, isDone, isExchanged, isReady, question, type Wish } from './what-to-restore.ts'

const { backupService, backupTimer, UNIT } = paths

/** Seconds for a stop, where an etcd that does not end is killed after 15, and for a start. */
const TIMEOUT = 120

export const asideOf = (path: string, aside: string): string => `${path}.before-${aside}`

/**
 * An action that is planned early, so that a dry run shows it, and done only once these hosts are ready for it: whoever
 * skips a step with --confirm comes here before its time.
 */
const onceReady = (
  missing: Host[],
  ...[title, on, commands, more]: Parameters<typeof allAtOnce>
): Action[] => {
  const refuse = async () => {
    throw refused(`${title}: ${names(missing)} is not ready for that`, {
      because: 'a step before this one was left out',
      next: 'run the same command again, without leaving out a step',
    })
  }
  return allAtOnce(title, on, commands, { ...more, ...(missing.length && { local: refuse }) })
}

/** Marks a member that is about to be stopped for good: not even a reboot starts it, until its unit is enabled again. */
const hold = (host: Host, mark: Mark): Command[] => [
  putMark(host, mark),
  command('disable_unit', UNIT),
  command('pause_backups', backupTimer, backupService),
]

export const stop = (host: Host): Command => {
  const { clientPort, peerPort } = host.cluster.etcd
  const data = paths.dataDirectory(host.cluster, host)
  return command('stop_member', UNIT, data, String(clientPort), String(peerPort))
}

export const stopForGood = (host: Host, mark: Mark): Command[] => [...hold(host, mark), stop(host)]

/** Its data gets another name, and what was restored, if anything, takes the place. */
export const swap = (host: Host, mark: Pick<Mark, 'aside' | 'into'>): Command[] =>
  placesOf(host).map(({ data, staged }) => {
    const aside = asideOf(data, mark.aside)
    return mark.into ? command('exchange', staged, data, aside, UNIT) : command('keep_aside', data, aside)
  })

/** Units are enabled again, backups go on, and the mark becomes a record of what was restored here. */
export const release = (host: Host): Command[] => [
  command('enable_unit', UNIT),
  command('reload_units'),
  command('resume_backups', backupTimer),
  command('switch_in', paths.restoreMark(host.cluster, host), paths.restoredMark(host.cluster, host)),
]

/**
 * All that can be done before is; then the others stop, and the leader last: as long as it sees anybody it tries for 7 s
 * to hand over, and they are going as well.
 */
const stopInTurn =
  (on: Host[], last: Host | undefined, mark: Mark) =>
  async ({ apply }: Reach): Promise<void> => {
    await Promise.all(on.map(host => apply(host, hold(host, mark), TIMEOUT)))
    await Promise.all(on.filter(host => host !== last).map(host => apply(host, [stop(host)], TIMEOUT)))
  }

/**
 * Stops every member and proves it, then puts the restored data in the place of the old on all of them; whatever was begun
 * is gone on with.
 */
export const exchangeData = (cluster: LiveCluster, wish: Wish): Action[] => {
  const aim = aimOf(cluster, wish)
  if (!aim) return []
  const { aside, again, into, latestOf, revision } = aim
  const mark: Mark = { format: 1, again, stage: 'stopping', aside, into, latestOf, revision }
  const open = aim.members.filter(host => !isExchanged(host, aim))
  const running = open.filter(host => !(stateOf(host)?.mark && stateOf(host)?.down))
  const unprepared = aim.members.filter(host => !isReady(host, aim))
  return [
    ...onceReady(
      unprepared,
      `Stop ${names(running)}, and let no reboot start them`,
      running,
      host => [stop(host)],
      {
        local: stopInTurn(running, leader(cluster), mark),
        timeout: TIMEOUT,
        // Once one is stopped, it has been said; then the way out is ahead. What is chosen on the way is asked for there.
        question: aim.underWay || wish.fetched ? undefined : question(cluster, wish, aim),
        onFailure: {
          state: 'the old data is in its place on every member, some are stopped',
          next: `zx runbooks/${again} goes on`,
        },
      },
    ),
    ...onceReady(
      running,
      `Keep the old data of ${names(open)} as …before-${aside}, and put the restored in its place`,
      open,
      host => [...swap(host, mark), putMark(host, { ...mark, stage: 'exchanged' })],
      {
        onFailure: {
          state: 'no member runs; all data is there, the old and the restored',
          next: `zx runbooks/${again} goes on`,
        },
      },
    ),
  ]
}

/** Where the old data is, while the marks say it. */
export const oldData = ({ members }: LiveCluster): Told[] => {
  const rows = members.flatMap(host => {
    const mark = stateOf(host)?.mark
    return mark?.stage === 'exchanged'
      ? placesOf(host).map(({ data }) => [host.name, asideOf(data, mark.aside)])
      : []
  })
  return rows.length ? [table(['MEMBER', 'OLD DATA'], rows)] : []
}

/** Members whose restore has not come to its end; `early` are those whose data is not exchanged yet. */
const unfinished = (cluster: LiveCluster, wish: Wish): { aim?: Aim; members: Host[]; early: Host[] } => {
  const aim = aimOf(cluster, wish)
  const members = (aim?.members ?? []).filter(host => !isDone(host, aim!))
  return { aim, members, early: members.filter(host => !isExchanged(host, aim!)) }
}

/**
 * Starts the members, each as soon as those before it answer their peers: etcd asks those for the hash of their keys, and
 * waits for 7 s for each that listens and does not answer yet (InitialCorruptCheck).
 */
export const startRestored = (cluster: LiveCluster, wish: Wish): Action[] => {
  const { aim, members, early } = unfinished(cluster, wish)
  const due = members.filter(host => early.length || !status(host))
  const start = [
    command('start_or_renew', UNIT, ...paths.rolledFiles),
    command('until_answering', UNIT, String(cluster.etcd.metricsPort)),
  ]
  return onceReady(early, `Start ${names(due)} with the restored data`, due, isBack, {
    local: async ({ apply }) => {
      for (const host of due) await apply(host, start, TIMEOUT)
    },
    timeout: TIMEOUT,
    onFailure: {
      state: 'the restored data is in its place; members that came up stay up',
      next: [
        'read the log on the host:',
        '  journalctl -u etcd -n 50',
        'fix the cause and resume:',
        `  zx runbooks/${aim?.again}`,
        'or go back to the previous data:',
        `  zx runbooks/${aim?.again} --give-up`,
      ].join('\n'),
    },
  })
}

/** Whether that many members answered, a line each, with one hash of the same revisions of one cluster. */
export const sameHashes = (said: string, count: number): boolean => {
  const all = said.split('\n').flatMap(line => {
    const found = ['hash', 'compact_revision', 'cluster_id'].map(key => line.match(`"${key}":([^,}]+)`)?.[1])
    return found[0] ? found.join() : []
  })
  return all.length === count && new Set(all).size === 1
}

/** Seconds until the last member has applied what the first has. */
const CATCH_UP = 10

const disarm = (host: Host): Command => command('must', 'disarm', ...etcdctl(host, 'alarm', 'disarm'))

/**
 * Proves the restored cluster before its marks go: what is written through one member is read through another, and all of
 * them hold one hash of all keys (etcd docs, "hashkv").
 */
export const finish = (cluster: LiveCluster, wish: Wish): Action[] => {
  const { aim, members, early } = unfinished(cluster, wish)
  const up = serving(cluster)
  const down = (aim?.members ?? []).filter(host => !up.includes(host))
  // A snapshot brings alarms along. Of a full database it is true, so nobody can write, and 14-maintenance waits for this to end;
  // that members differ is not, as all have begun with the same data.
  const cantWrite = isFull(cluster)
  const proofs = cantWrite ? [] : smokeTest(cluster)
  // The proof writes two revisions, which also takes the last one beyond what is compacted; 0 is the last there is.
  const revision = cantWrite ? 0 : Math.max(0, ...up.map(host => status(host)!.revision)) + 2
  const options = ['-w', 'json', '--rev', String(revision), '--command-timeout=60s']
  const hash = up.map(host => commandLine(etcdctlAt(clientUrl(host), 'endpoint', 'hashkv', ...options)))
  const compare = `for try in $(seq ${CATCH_UP}); do
  said=$( { ${hash.join(' && ')}; } 2>&1) && break
  sleep 1
done
printf '%s' "$said"`
  return onceReady(
    early.length ? early : down,
    `Let a reboot start ${names(members)} again, and resume their backups`,
    members,
    host => [command('drop_staging', staging(host)), ...release(host)],
    {
      local: async ({ apply, read }) => {
        for (const { on, commands } of proofs)
          for (const host of on) await apply(host, [disarm(host), ...commands(host)], TIMEOUT)
        const said = await read(up[0]!, compare, 60 * CATCH_UP)
        if (!sameHashes(said, up.length))
          throw failed('The restored members do not hold the same keys', {
            output: said,
            state: 'they serve; their marks stay, so that no other runbook goes on',
            next: `take clients away, and restore again: zx runbooks/${aim!.again}`,
          })
        wish.finished = true
      },
    },
  )
}
