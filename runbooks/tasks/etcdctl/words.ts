import { type Problem, refused, runbookCommand } from '../../../lib/errors/problem.ts'

// Finds the command in the words for etcdctl, as its parser cobra does.

/** The options without a value that can stand before a command, or before the arguments of put. */
const FLAG = /^(-[hi]|--(debug|hex|help|insecure-[a-z-]+|prev-kv|ignore-value|ignore-lease|interactive))$/

/** The words that are neither an option nor its value. */
export function operandsOf(words: string[]): string[] {
  const [word, ...rest] = words
  if (word === undefined) return []
  if (word === '--') return rest
  if (!/^-./.test(word)) return [word, ...operandsOf(rest)]
  const takesNext = /^(--[^=]+|-.)$/.test(word) && !FLAG.test(word)
  return operandsOf(rest.slice(takesNext ? 1 : 0))
}

/** etcdctl also takes the start of a command, such as `mem rem`. It skips `-`, and an empty word such as an unset "$OPTIONS". */
const isCommand = (words: string[], command: string) => {
  const operands = operandsOf(words).filter(word => word && word !== '-')
  return command.split(' ').every((name, at) => operands[at] && name.startsWith(operands[at]))
}

const MEMBERS = {
  because: 'the inventory and the certificates must change with the members, and quorum must hold',
  next: ['edit members in the inventory, and then run:', runbookCommand('11-members')],
}

const REFUSED = {
  'member add': MEMBERS,
  'member remove': MEMBERS,
  'member promote': MEMBERS,
  'member update': MEMBERS,
  defrag: {
    because: 'a member serves no client while it defragments',
    next: ['defragment one member at a time:', runbookCommand('14-maintenance')],
  },
  'snapshot save': {
    because: 'the file would not stay on the member, and would not reach this machine',
    next: ['take a backup, and fetch it:', runbookCommand('08-backup', '--now')],
  },
  'snapshot restore': {
    because: 'all members must restore the same snapshot',
    next: ['see the choice of backups:', runbookCommand('09-restore', '--snapshot', 'list')],
  },
}

/** Why a runbook must do this instead. */
export function refusalOf(words: string[]): Problem | undefined {
  const defragments = isCommand(words, 'check') && words.some(word => /^--auto-defrag(=|$)/.test(word))
  const [command, details] = defragments
    ? ['check --auto-defrag', REFUSED.defrag]
    : (Object.entries(REFUSED).find(([one]) => isCommand(words, one)) ?? [])
  return command
    ? refused(`Not running etcdctl ${command}`, { ...details, state: 'nothing was changed' })
    : undefined
}

/** Other commands must not wait for the end of the input, or take the input of the operator's loop. */
export const readsInput = (words: string[]): boolean =>
  isCommand(words, 'txn') ||
  (isCommand(words, 'put') && operandsOf(words).length === 2 && !words.includes('--ignore-value')) ||
  (isCommand(words, 'user') && words.includes('--interactive=false'))

/** The shell function `etcdctl` takes its endpoints only from its first word. */
export function withEndpointsFirst(words: string[]): string[] {
  const at = words.findIndex(word => /^--(endpoints(=|$)|$)/.test(word))
  if (at < 0 || words[at] === '--') return words
  const isJoined = words[at]!.includes('=')
  const endpoints = isJoined ? words[at]! : `--endpoints=${words[at + 1] ?? ''}`
  return [endpoints, ...words.toSpliced(at, isJoined ? 1 : 2)]
}
