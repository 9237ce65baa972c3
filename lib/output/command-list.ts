import type { Of } from './events.ts'

// Groups the commands of a step, for the terminal and the report.

/** `host` is a padded column. It is empty unless the group has commands of several hosts. */
type CommandLine = { host: string; text: string; hasFailed: boolean }
export type CommandGroup = { heading: string; lines: CommandLine[] }

const textOf = ({ command, isSummary, exit }: Of<'command'>): string => {
  const result = exit === null ? '   # result unknown' : exit ? `   # exit ${exit}` : ''
  return `${isSummary ? '' : '$ '}${command.replaceAll('\n', '\n  ')}${result}`
}

/** One group for each host that changes at the same time, and one for each turn of a rolling change. Equal groups are merged. */
export const groupCommands = (
  step: Pick<Of<'step-start'>, 'title' | 'hosts'>,
  commands: Of<'command'>[],
): CommandGroup[] => {
  // Hosts answer in any order, but are listed in the order of the step.
  const parts = new Map<string, Of<'command'>[]>(step.hosts.map(host => [host, []]))
  for (const command of commands) {
    const host = step.hosts.length === 1 ? step.hosts[0]! : command.host
    const name = command.step === step.title ? host : command.step
    parts.getOrInsert(name, []).push(command)
  }

  const groups = new Map<string, { names: string[]; lines: CommandLine[]; isExact: boolean }>()
  for (const [name, own] of parts) {
    if (!own.length) continue
    const host = name.split(' ').at(-1)!
    const isMixed = own.some(one => one.host !== host)
    const column = Math.max(...own.map(one => one.host.length)) + 2
    const lines = own.map(one => ({
      host: isMixed ? one.host.padEnd(column) : '',
      text: textOf(one),
      hasFailed: Boolean(one.exit),
    }))
    const key = JSON.stringify(lines).replaceAll(host, '')
    const first = groups.get(key)
    if (!first) groups.set(key, { names: [name], lines, isExact: true })
    else {
      first.names.push(host)
      first.isExact &&= JSON.stringify(first.lines) === JSON.stringify(lines)
    }
  }
  return [...groups.values()].map(({ names: [first, ...others], lines, isExact }) => {
    const isTurn = first!.includes(' ')
    const start = isTurn ? first! : lines[0]?.host ? 'in this order' : `on ${first}`
    if (!others.length || (isExact && !isTurn)) return { heading: [start, ...others].join(', '), lines }
    const rest = `${isTurn ? 'then ' : ''}the same for ${others.join(', ')}`
    return {
      heading: `${start}; ${rest}${isExact ? '' : others[1] ? ', with their own names' : ', with its own name'}`,
      lines,
    }
  })
}
