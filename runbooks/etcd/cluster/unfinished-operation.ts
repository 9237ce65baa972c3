import { type Problem, type RunbookCommand, refused, zx } from '../../../lib/errors/problem.ts'
import { names } from '../../../lib/util/text.ts'
import type { ClusterState, Member } from './state.ts'

/** `again` in the marker file of a member that is being replaced. It has no name, so it cannot name another member. */
export const REPLACING = '11-members.ts --replace'

/** The command that continues the work of a marker file. The file comes from a host, so it cannot name any other command, or a URL. */
export const resumeCommand = ({ again = '' }, option?: '--give-up' | false): RunbookCommand => {
  if (/^16-move\.ts( --back)?$/.test(again)) return zx('16-move', '--from', 'URL', again.split(' ')[1])
  const [, runbook = '09-restore', without] =
    /^(09-restore|11-members|17-adopt|19-remove)\.ts(?: --without ([a-z0-9][a-z0-9,-]*))?$/.exec(again) ?? []
  return zx(runbook, without && ['--without', without], option)
}

/** The command that resumes a data swap on this member. A damaged marker file also counts. */
export const unfinishedRunbook = ({ name, operationMarker }: Member): RunbookCommand | undefined => {
  if (operationMarker === undefined) return
  const again = /"again":"([^"]+)"/.exec(operationMarker)?.[1]
  if (again === REPLACING) return zx('11-members', '--replace', name)
  return resumeCommand({ again }, operationMarker.includes('"stage":"giving-up"') && '--give-up')
}

/** Another runbook than `running` (`run.name`) was interrupted while it replaced the data of a member. */
export const unfinishedOperation = ({ members }: ClusterState, running?: string): Problem | undefined => {
  const runbookOf = (member: Member) => unfinishedRunbook(member)?.runbook
  const affected = members.filter(member => runbookOf(member) && runbookOf(member) !== running)
  const [first] = affected
  if (!first) return
  return refused(`${runbookOf(first)} is not finished on ${names(affected)}`, {
    because: 'no other runbook may start or change a member while its data is being moved or replaced',
    next: ['resume it:', unfinishedRunbook(first)],
  })
}
