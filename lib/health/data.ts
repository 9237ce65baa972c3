import { schedulePeriod } from '../backup/schedule.ts'
import { backupsOn } from '../backup/snapshot.ts'
import { DEFAULT_QUOTA } from '../etcd/config.ts'
import { hasAir } from '../etcd/maintenance.ts'
import { answerFrom, etcdctl, hexId, readAlarms } from '../etcd/member.ts'
import { optionsOf } from '../etcd/member-files.ts'
import type { Rule } from '../hosts/actions.ts'
import type { Host, LiveCluster } from '../hosts/host.ts'
import { byHand } from '../hosts/ssh.ts'
import * as paths from '../inventory/paths.ts'
import { commandLine, quote } from '../show/commands.ts'
import { refused, warning } from '../show/problem.ts'
import { ago, bytes, listed } from '../show/text.ts'
import { idOf, logOf } from './members.ts'

// What members keep, the room for it, and its backups.

const MAINTAIN = 'zx runbooks/14-maintenance.ts'

/** The members that hold each alarm; they are the whole cluster's, so every member tells all of them. */
export const alarmsIn = ({ members }: LiveCluster): Map<string, Set<string>> => {
  const found = new Map<string, Set<string>>()
  for (const { member, alarm } of readAlarms(
    members.flatMap(host => answerFrom(host).status?.errors ?? []),
  )) {
    const id = hexId(member)
    const name = members.find(host => idOf(host) === id)?.name ?? `member ${id}`
    const holders = found.get(alarm) ?? new Set()
    found.set(alarm, id === '0' ? holders : holders.add(name))
  }
  return found
}

/** The one member whose hash differs, if all other members agree on the same range of revisions. */
const divergedMember = ({ members }: LiveCluster): Host | undefined => {
  const replies = members.map(host =>
    host.output(commandLine(etcdctl(host, 'endpoint', 'hashkv', '-w', 'json'))),
  )
  const values = (key: string) => replies.map(reply => new RegExp(`"${key}":(-?\\d+)`).exec(reply ?? '')?.[1])
  const hashes = values('hash')
  const isComparable = ['revision', 'compact_revision'].every(key => new Set(values(key)).size === 1)
  if (!isComparable || members.length < 3 || new Set(hashes).size !== 2) return
  return members.find((_, at) => hashes.filter(hash => hash === hashes[at]).length === 1)
}

const COMPARE =
  'etcdctls endpoint hashkv -w table   # on a member; then see "Clear a CORRUPT alarm" in docs/restore.md'
const DISARM = 'etcdctls alarm disarm   # on any other member'

/** What each means, and the way out (etcd docs, "Maintenance", space quota; "Data corruption"). */
const ALARMS: Record<string, { means: string; next: (holder?: Host) => string }> = {
  NOSPACE: {
    means: 'the database has reached its quota; etcd refuses writes, and answers reads and deletes only',
    next: () => MAINTAIN,
  },
  CORRUPT: {
    means: 'its data differs from the other members’, and until that is cleared up etcd refuses writes',
    next: holder => {
      if (!holder) return COMPARE
      const data = paths.dataDirectory(holder.cluster, holder)
      return `systemctl stop etcd && mv ${data} ${data}.corrupt   # on ${holder.name}\n${DISARM}\nzx runbooks/11-members.ts   # brings ${holder.name} back`
    },
  },
}

export const alarms: Rule<LiveCluster> = cluster =>
  [...alarmsIn(cluster)].map(([alarm, names]) => {
    const { means, next } = ALARMS[alarm] ?? { means: 'etcd has raised an alarm' }
    // The periodic corruption check raises its alarm without a member ID.
    const diverged = alarm === 'CORRUPT' && !names.size ? divergedMember(cluster) : undefined
    if (diverged) names.add(diverged.name)
    const holders = names.size ? listed([...names]) : 'an unknown member'
    return refused(`Alarm ${alarm} by ${holders}: ${means}`, {
      kind: `alarm-${alarm.toLowerCase()}`,
      next: next?.(cluster.members.find(({ name }) => names.has(name))) ?? 'etcdctls alarm list, on a member',
    })
  })

/** Size at which etcd stops taking writes; what it takes for 0 (etcd docs, "Maintenance", space quota). */
export const quotaOf = (host: Host): number =>
  Number(optionsOf(host)?.['quota-backend-bytes']) || DEFAULT_QUOTA

/** The fullest member speaks for all, since the quota is the same (etcd mixin: urgent from 95 % on). */
export const quota: Rule = host => {
  const share = (of: Host) => (answerFrom(of).status?.dbSize ?? 0) / quotaOf(of)
  const [fullest] = [...host.cluster.members].sort((a, b) => share(b) - share(a))
  // The alarm says it already, and what to do.
  if (host !== fullest || share(host) <= 0.8 || alarmsIn(host.cluster).has('NOSPACE')) return
  const size = bytes(answerFrom(host).status!.dbSize)
  return (share(host) > 0.95 ? refused : warning)(
    `The database on ${host.name} fills ${Math.round(share(host) * 100)} % of its quota (${size} of ${bytes(quotaOf(host))}); at 100 % writes stop`,
    {
      kind: 'quota',
      next: `${MAINTAIN} gives back what is free in it; else raise quota-backend-bytes under etcd.config and run zx runbooks/04-cluster.ts`,
    },
  )
}

export const fragmentation: Rule<LiveCluster> = cluster => {
  const fragmented = cluster.members.filter(host => {
    const { dbSize = 0, dbSizeInUse = 0 } = answerFrom(host).status ?? {}
    return hasAir({ size: dbSize, used: dbSizeInUse, quota: quotaOf(host) })
  })
  if (!fragmented.length || alarmsIn(cluster).has('NOSPACE')) return
  return warning(
    `The database on ${listed(fragmented.map(({ name }) => name))} has much free space that only defragmenting gives back`,
    { kind: 'fragmentation', next: MAINTAIN },
  )
}

/** Entries behind the front-runner that are no longer the noise of asking one after another. */
const LAG = 1000
/** From here on etcd answers "too many requests" (etcd server, maxGapBetweenApplyAndCommitIndex). */
const APPLY_GAP = 5000

export const lag: Rule = host => {
  const { status } = answerFrom(host)
  if (!status) return
  const next = byHand(host, "journalctl -u etcd -n 200 --no-pager | grep -E 'took too long|slow'")
  const toApply = status.raftIndex - status.raftAppliedIndex
  if (toApply >= APPLY_GAP)
    return refused(`${host.name} has ${toApply} entries it could not apply yet, and refuses requests`, {
      kind: 'apply-lag',
      next,
    })
  const front = Math.max(...host.cluster.members.map(other => answerFrom(other).status?.raftIndex ?? 0))
  if (front - status.raftIndex < LAG) return
  return warning(`${host.name} is ${front - status.raftIndex} entries behind the others`, {
    kind: 'raft-lag',
    next,
  })
}

/** Percent used of the file system with its data. */
export const diskUsed = (host: Host): number | undefined => {
  const said = host.output(`df -Pk ${quote(paths.dataDirectory(host.cluster, host))}`)
  const percent = /(\d+)%/.exec(said?.split('\n').at(-1) ?? '')?.[1]
  return percent === undefined ? undefined : Number(percent)
}

export const fullDisk: Rule = host => {
  const used = diskUsed(host) ?? 0
  if (used < 90) return
  return (used < 97 ? warning : refused)(
    `The file system with etcd's data on ${host.name} is ${used} % full`,
    { kind: 'disk', next: byHand(host, `df -h ${host.cluster.etcd.dataBase}`) },
  )
}

/** The newest on a member that was restored on trial. */
export const newestBackup = (host: Host, now: Date) => {
  const [newest] = backupsOn(host)
  if (!newest) return
  const { file, at, restored } = newest
  return { file, ageSeconds: Math.max(0, Math.round((now.getTime() - Date.parse(at)) / 1000)), restored }
}

/** How the last run of its timer ended, if not well. */
export const failedBackup = (host: Host): string | undefined => {
  const { LoadState, Result } = host.unit(paths.backupService)
  return LoadState === 'loaded' && Result !== 'success' ? Result : undefined
}

export const backupFailed: Rule = host => {
  const result = failedBackup(host)
  if (!result) return
  return warning(`The last backup on ${host.name} failed (${result})`, {
    kind: 'backup-failed',
    next: logOf(host, 'etcd-backup'),
  })
}

/** One good backup on any member is a backup of the cluster; without one, or with an old one, nobody sleeps well. */
export const backups =
  (now: Date): Rule<LiveCluster> =>
  cluster => {
    const [newest] = cluster.members
      .flatMap(host => {
        const backup = newestBackup(host, now)
        return backup ? [{ ...backup, host }] : []
      })
      .sort((a, b) => a.ageSeconds - b.ageSeconds)
    const next = 'zx runbooks/08-backup.ts --now'
    // Hosts that can't be asked may hold one.
    if (!newest)
      return cluster.members.every(({ lost }) => lost)
        ? undefined
        : warning(
            cluster.members.some(({ lost }) => lost)
              ? 'There is no good backup on the reachable members'
              : 'There is no good backup yet',
            { kind: 'no-backup', next },
          )
    // As systemd on any member reads the schedule.
    const period = cluster.members.map(schedulePeriod).find(Boolean) ?? Number.POSITIVE_INFINITY
    if (newest.ageSeconds <= 2 * period) return
    return warning(
      `The newest good backup is from ${ago(newest.ageSeconds)}, on ${newest.host.name}; two more were due since`,
      { kind: 'old-backup', next },
    )
  }
