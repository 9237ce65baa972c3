import { type Advice, runbookCommand } from '../../../lib/errors/advice.ts'
import { onHost } from '../../../lib/ssh/arguments.ts'
import { configFile, environmentFile, UNIT, unitFile } from '../inventory/paths.ts'
import { canBeReplaced, readQuorum } from './quorum.ts'
import type { Member } from './state.ts'

/** The file that the managed unit of a running member names, if it was deleted. */
const deletedFile = (member: Member): string | undefined => {
  const { isActive, hasData, hasManagedUnit, hasUnverifiedChange, unmanaged, settingsTexts } = member
  if (!isActive || !hasData || !hasManagedUnit || hasUnverifiedChange || unmanaged || member.settings?.name)
    return
  return [configFile, environmentFile].find(
    path => settingsTexts[path] === undefined && settingsTexts[unitFile]!.includes(path),
  )
}

const repair = async (member: Member): Promise<Advice> => {
  const { name, cluster } = member
  if (canBeReplaced([member], await readQuorum(cluster)))
    return [
      `Otherwise replace ${name}. It gets new settings, and all keys from the other members:`,
      runbookCommand('11-members', '--replace', name),
    ]
  return [
    `Otherwise plan an outage, because the other members cannot replace ${name}. First fix any other finding.`,
    'After this restart, etcd stays down and keeps its data. status then prints the repair:',
    cluster.members.filter(deletedFile).map(one => onHost(one, `systemctl restart ${UNIT} --no-block`)),
    runbookCommand('status'),
  ]
}

/** The settings of a running member were deleted. `why` follows “etcd1 runs, but”. */
export const lostSettings = async (member: Member): Promise<{ why: string; next: Advice } | undefined> => {
  const file = deletedFile(member)
  if (!file) return
  return {
    why: `${file} is missing. It cannot restart`,
    next: ['if you have a copy of that file, put it back.', await repair(member)],
  }
}
