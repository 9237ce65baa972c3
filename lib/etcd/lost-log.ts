import { MANAGED } from '../hosts/files.ts'
import type { Host } from '../hosts/host.ts'
import { dataDirectory, restoreMark, UNIT, unitFile } from '../inventory/paths.ts'
import { type Problem, refused } from '../show/problem.ts'
import { hasData, hasLog, isForming, isUp, serving } from './member.ts'
import { optionsOf } from './member-files.ts'

// Members that run or have files, but can never start again.

const LAST_START = `journalctl -u ${UNIT} -n 200 -o cat --no-pager |
  grep -E '^panic: |"level":"(panic|fatal)"|cluster ID mismatch|ready to serve client requests' | tail -n 1`

const revisionOf = ({ cluster }: Host): string =>
  `metrics ${cluster.etcd.metricsPort} 's/^etcd_debugging_mvcc_current_revision //p'`

/**
 * etcd was started in an empty directory and can never run on the files it left. It left no write-ahead log, or a new
 * log that lacks entries the member has acknowledged. If the members have changed, that log has another cluster ID.
 */
export const hasLostLog = (member: Host): boolean => {
  const { ActiveState = '' } = member.unit(UNIT)
  if (!hasData(member) || isUp(member) || isForming(member)) return false
  if (!hasLog(member)) return true
  if (!['activating', 'failed'].includes(ActiveState)) return false
  const last = member.output(LAST_START) ?? ''
  // A member of another cluster may hold the only copy of its keys. Revision 1 means that it never had any.
  if (last.includes('cluster ID mismatch')) return member.output(revisionOf(member)) === '1'
  return /tocommit\(\d+\) is out of range/.test(last)
}

/** The data directory was deleted while etcd runs. etcd serves from its open files for a while. */
export const runsWithoutData = (member: Host): boolean =>
  !hasData(member) &&
  isUp(member) &&
  optionsOf(member)?.['data-dir'] === dataDirectory(member.cluster, member) &&
  Boolean(member.text(unitFile)?.includes(MANAGED))

/** Names the way out for such a member. */
export const mustBeReplaced = (member: Host): Problem | undefined => {
  const { cluster, name } = member
  const isRunning = runsWithoutData(member)
  if (!(isRunning || hasLostLog(member)) || member.file(restoreMark(cluster, member))) return
  const canJoin =
    serving(cluster).filter(other => other !== member && hasData(other)).length > cluster.members.length / 2
  if (!isRunning && !canJoin) return
  return refused(
    isRunning
      ? `${name} runs, but its data directory is deleted. It cannot restart.`
      : `${name} has lost its write-ahead log and cannot start`,
    {
      kind: 'member-down',
      next: canJoin
        ? `zx runbooks/11-members.ts   # replaces ${name}; it gets all keys from the other members`
        : `etcdctls snapshot save /root/rescue.db   # on ${name}, before etcd stops; then see docs/restore.md`,
    },
  )
}
