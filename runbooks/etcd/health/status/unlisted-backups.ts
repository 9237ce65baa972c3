import { allProblems, runbookCommand } from '../../../../lib/errors/problem.ts'
import { reachable } from '../../../../lib/steps/host.ts'
import { oldBackupDirectory, unlistedBackups, unlistedOnMember } from '../../backup/unlisted.ts'
import { hasQuorum } from '../../cluster/quorum.ts'
import type { ClusterState } from '../../cluster/state.ts'
import { ifQuorumLacksData } from '../data.ts'
import { fail, warn } from '../finding.ts'
import type { Finding } from './table.ts'

/** The backups that a restore would leave out. restic is slow, so a cluster with quorum reads only its members. */
export const unlistedBackupFindings = async (state: ClusterState): Promise<Finding[]> => {
  const [directory, isUp] = await Promise.all([oldBackupDirectory(state), hasQuorum(state)])
  // An unreachable member has its own finding.
  const members = reachable(state.members)
  const problems = await allProblems(
    isUp ? members.map(unlistedOnMember) : unlistedBackups({ ...state, members }),
  )
  const findings = problems.map(({ message, details }) => warn('unlisted-backup', message, details.next))
  if (!directory) return findings
  const needsRestore = !isUp || (await ifQuorumLacksData(state))
  const level = needsRestore && directory.level === 'fail' ? fail : warn
  const apply = !needsRestore && [
    'If you have just changed that setting, apply it:',
    runbookCommand('08-backup'),
  ]
  return [level('backup-directory', directory.message, [directory.details.next, apply]), ...findings]
}
