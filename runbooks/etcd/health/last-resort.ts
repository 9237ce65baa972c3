import { type Advice, listOption, runbookCommand } from '../../../lib/errors/advice.ts'
import { names } from '../../../lib/util/text.ts'
import { canBeReplaced, cutOffFrom, healthyWithout, type Quorum } from '../cluster/quorum.ts'
import type { Member } from '../cluster/state.ts'

/** What `--replace` must name to replace these members. Each member that is down blocks the join of another. */
export const withDownMembers = (members: Member[]): Member[] =>
  members[0]!.cluster.members.filter(
    one => members.some(({ name }) => name === one.name) || (one.hasData && !one.status),
  )

/** The repair that needs no diagnosis. */
export const lastResort = (member: Member, quorum: Quorum): Advice => {
  if (!canBeReplaced([member], quorum) || member.cluster.runState.adopting) return
  // New data does not repair the network.
  const cut = cutOffFrom(member.name, quorum)
  if (healthyWithout([member], quorum).every(({ name }) => cut.includes(name))) return
  const down = withDownMembers([member])
  return [
    `If nothing else helps, replace ${names(down)}. This renames the data, and copies all keys from the other members:`,
    runbookCommand('11-members', listOption('--replace', down)),
  ]
}
