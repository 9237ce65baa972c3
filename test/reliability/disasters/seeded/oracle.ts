import type { Event } from '../../../../lib/output/events.ts'
import type { Observed } from './observer.ts'

// The rules that a repair must keep. They use only what etcd and the disks show, and what the operator reads.

/** The lines that the operator has read before the last answer. A run without a question has none. */
export const readBeforeAnswer = (events: Event[]): string[] =>
  events
    .slice(0, events.findLastIndex(({ event }) => event === 'question') + 1)
    .flatMap(event =>
      event.event === 'question' ? event.question : event.event === 'warning' ? event.message : [],
    )
    .flatMap(text => text.split('\n'))

/** Why an acknowledged key is missing. Only `unnamed` is a fault of the runbooks. */
export type Loss = 'destroyed' | 'named' | 'not compared' | 'unnamed'

const HAS_OTHER_WRITES = /writes that only .* (has|have) are (discarded|lost)/i
const NOT_COMPARED = /cannot be compared|any writes that .* lack/i

/** Classifies a missing key. `holders` had it after the accidents. `lines` are from `readBeforeAnswer`. */
export const lossOf = (holders: string[], isInLatestBackup: boolean, lines: string[]): Loss => {
  const namesHolder = (text: string) => holders.some(host => text.includes(host))
  const isNamed = (form: RegExp) => lines.some(line => form.test(line) && namesHolder(line))
  // A key of the latest backup is not a later write.
  if (lines.some(line => line.includes('loses all later writes')) && isInLatestBackup) return 'unnamed'
  if (!holders.length) return 'destroyed'
  if (isNamed(HAS_OTHER_WRITES)) return 'named'
  const restoreNames = (line: string) =>
    line.includes('loses all later writes') ||
    (/only (on )?other members are lost/.test(line) && !namesHolder(line))
  if (lines.some(restoreNames)) return 'named'
  return isNamed(NOT_COMPARED) ? 'not compared' : 'unnamed'
}

/** The intact voters that agree on their cluster and their keys, if they are a majority. */
export const healthyMembers = (members: Observed[]): Observed[] => {
  const voters = members.filter(({ isVoter }) => isVoter)
  const agree = (a: Observed, b: Observed) => a.clusterId === b.clusterId && `${a.keys}` === `${b.keys}`
  return voters.filter(
    one => one.hasFiles && voters.filter(other => agree(one, other)).length > members.length / 2,
  )
}

/** The members after an option, as in `--replace etcd1,etcd2`. */
export const namedBy = (option: string, command: string[]): string[] =>
  command.flatMap((word, at) => (command[at - 1] === option ? word.split(',') : []))

/** The keys that a choice must keep: those of the members after --keep or --limit, or those that all remaining members share. */
export const promisedBy = (choice: string[], members: Observed[]): string[] => {
  if (choice.includes('--snapshot')) return []
  const sources = [...namedBy('--keep', choice), ...namedBy('--limit', choice)]
  const kept = members.filter(({ host, memberId }) =>
    sources.length ? sources.includes(host) : memberId && !namedBy('--replace', choice).includes(host),
  )
  return kept[0]?.keys.filter(key => kept.every(({ keys }) => keys.includes(key))) ?? []
}

/** Whether all members are healthy, in one cluster that has no other member. */
export const isWhole = (members: Observed[]): boolean =>
  healthyMembers(members).filter(({ listSize }) => listSize === members.length).length === members.length
