import { type Problem, refused } from '../../../lib/errors/problem.ts'
import { names } from '../../../lib/util/text.ts'
import type { ClusterState, Member } from './state.ts'

/** The command that resumes a data swap on this member, such as `11-members.ts`. A damaged marker file also counts. */
export const unfinishedRunbook = ({ restoreMarker }: Member): string | undefined => {
  if (restoreMarker === undefined) return
  return /"again":"([^"]+)"/.exec(restoreMarker)?.[1] ?? '09-restore.ts'
}

/** Another runbook than `running` (`run.name`) was interrupted while it replaced the data of a member. */
export const unfinishedRestore = ({ members }: ClusterState, running?: string): Problem | undefined => {
  const runbookOf = (member: Member) => unfinishedRunbook(member)?.split('.')[0]
  const affected = members.filter(member => runbookOf(member) && runbookOf(member) !== running)
  const [first] = affected
  if (!first) return
  return refused(`${runbookOf(first)} is not finished on ${names(affected)}`, {
    because: 'no other runbook may start or change a member while its data is being moved or replaced',
    next: `zx runbooks/${unfinishedRunbook(first)}   # resumes`,
  })
}
