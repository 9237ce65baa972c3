import { inspectMembers } from '../cluster/state.ts'
import type { Host } from '../core/host.ts'
import type { Run } from '../core/run.ts'
import { backupDirectory, backupService } from '../inventory/paths.ts'
import { STEP_TIMEOUT } from './service.ts'

/** Seconds to save, test-restore and copy a snapshot. */
const timeout = 3 * STEP_TIMEOUT + 60

/**
 * The step that runs the backup service once, on one of these hosts. It prefers a follower, to keep load off the leader.
 * Scheduled backups never replace a `manual` backup. Later steps rely on such a backup, so --confirm cannot skip it.
 */
export const takeBackup = async ({ change }: Run, hosts: Host[], { manual = false } = {}): Promise<Host> => {
  const running = (await inspectMembers(hosts)).filter(member => member.status)
  const member = running.find(({ status }) => !status?.isLeader) ?? running[0] ?? hosts[0]!
  const marker = manual ? `${backupDirectory(member.cluster)}/.manual` : []
  await change(
    `Save and test-restore a snapshot on ${member.name}`,
    [member],
    () => member.change({ timeout })`run_backup ${backupService} ${marker}`,
    { timeout, required: manual },
  )
  return member
}
