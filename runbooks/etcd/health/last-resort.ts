import { type Advice, listOption, runbookCommand } from '../../../lib/errors/advice.ts'
import { names } from '../../../lib/util/text.ts'
import { type Member, quorum, serving } from '../cluster/state.ts'

/** Whether the other serving members are a majority. `11-members --replace` also tests their writes and links. */
export const canBeReplaced = ({ name, cluster }: Member): boolean => {
  const voters = cluster.lists[0]?.members.filter(({ isLearner }) => !isLearner) ?? cluster.members
  const others = serving(cluster).filter(other => other.name !== name && other.hasData)
  return others.length >= quorum(voters.length)
}

/** The repair that needs no diagnosis. It names all members that are down, because each blocks the join of another. */
export const lastResort = (member: Member): Advice => {
  if (!canBeReplaced(member) || member.cluster.adopting) return
  const down = member.cluster.members.filter(one => one.name === member.name || (one.hasData && !one.status))
  return [
    `If nothing else helps, replace ${names(down)}. This renames the data, and copies all keys from the other members:`,
    runbookCommand('11-members', listOption('--replace', down)),
  ]
}
