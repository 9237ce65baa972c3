import { type Member, quorum, serving } from '../cluster/state.ts'
import { sh } from '../core/script.ts'
import { type Problem, refused } from '../errors/problem.ts'
import { dataDirectory, UNIT } from '../inventory/paths.ts'

// Members that run or have files, but can never start again.

const LAST_START = `journalctl -u ${UNIT} -n 200 -o cat --no-pager |
  grep -E '^panic: |"level":"(panic|fatal)"|cluster ID mismatch|ready to serve client requests' | tail -n 1`

/**
 * etcd was started in an empty directory and can never run on the files it left. It left no write-ahead log, or a new
 * log that lacks entries the member has acknowledged. If the members have changed, that log has another cluster ID.
 */
export const hasLostWal = async (member: Member): Promise<boolean> => {
  if (!member.hasData || member.isActive || member.isBootstrapping) return false
  if (!member.hasWal) return true
  if (!['activating', 'failed'].includes(member.service.ActiveState ?? '')) return false
  const lastStart = (await member.output(LAST_START)) ?? ''
  if (!lastStart.includes('cluster ID mismatch')) return /tocommit\(\d+\) is out of range/.test(lastStart)
  // A member of another cluster may hold the only copy of its keys. Revision 1 means that it never had any.
  const { metricsPort } = member.cluster.etcd
  return (
    (await member.output(sh`metrics ${metricsPort} 's/^etcd_debugging_mvcc_current_revision //p'`)) === '1'
  )
}

/** The data directory was deleted while etcd runs. etcd serves from its open files for a while. */
export const runsWithoutData = (member: Member): boolean =>
  !member.hasData &&
  member.isActive &&
  member.settings?.['data-dir'] === dataDirectory(member.cluster, member) &&
  member.hasManagedUnit

/** The member cannot start again. For a stopped member without quorum, `lostData` has the advice instead. */
export const mustBeReplaced = async (member: Member): Promise<Problem | undefined> => {
  const { cluster, name } = member
  if (member.restoreMarker !== undefined) return
  const intact = serving(cluster).filter(other => other !== member && other.hasData)
  const canJoin = intact.length >= quorum(cluster.members.length)
  const details = {
    kind: 'member-down',
    next: canJoin
      ? `zx runbooks/11-members.ts   # replaces ${name}; it gets all keys from the other members`
      : `etcdctls snapshot save /root/rescue.db   # on ${name}, before etcd stops; then see docs/restore.md`,
  }
  if (runsWithoutData(member))
    return refused(`${name} runs, but its data directory is deleted. It cannot restart.`, details)
  if (canJoin && (await hasLostWal(member)))
    return refused(`${name} has lost its write-ahead log and cannot start`, details)
}
