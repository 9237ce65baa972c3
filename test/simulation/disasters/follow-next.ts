import { type Advice, adviceLines } from '../../../lib/errors/problem.ts'
import type { Finding } from '../../../runbooks/etcd/health/status/table.ts'
import { adviceText } from '../advice.ts'

/** An error of a runbook, or a finding of status. */
export type Fault = { message: string; next?: Advice }

/** A cluster after an accident, on the lab or on simulated hosts. */
export type Site = {
  /** The findings of status, in the printed order. */
  status: () => Promise<Finding[]>
  /** Runs a runbook such as `11-members`, and answers its questions. Returns its error, if any. */
  run: (runbook: string, words: string[]) => Promise<Fault | undefined>
  /** Repairs the machine, disk or network that this finding names. Returns what it did, or undefined if nothing. */
  repair: (finding: Finding) => Promise<string | undefined>
  /** Runs the commands for hosts in this advice. Returns what it did. Simulated hosts have no shell. */
  runOnHosts?: (advice: Advice) => Promise<string | undefined>
  /** A text that stays the same while nothing changes. */
  state: () => string
  /** Updates an old inventory. Returns the command, or undefined if the inventory is current. */
  update?: () => string | undefined
}

/** The runbooks in `next` other than status, with their arguments. */
export const runbooksIn = ({ next }: Fault): string[][] =>
  adviceLines(next).flatMap(line =>
    'runbook' in line && line.runbook !== 'status' ? [[line.runbook, ...line.args]] : [],
  )

/** Whether the advice names `git pull`, a value for etcd.version or an edit to undo, before its first runbook. */
const advisesUpdate = ({ next }: Fault): boolean => {
  const lines = adviceLines(next)
  const end = lines.findIndex(line => 'runbook' in line)
  return /git pull|set etcd\.version to|undo that edit/.test(
    adviceText(end < 0 ? lines : lines.slice(0, end)),
  )
}

/** The advice after the first runbook, if it is a next step and not an alternative. */
const afterRunbook = ({ next }: Fault): Advice => {
  const lines = adviceLines(next)
  const [sentence, ...rest] = lines.slice(lines.findIndex(line => 'runbook' in line) + 1)
  const otherChoice = rest.findIndex(line => adviceText(line).startsWith('To keep '))
  const isNextStep = adviceText(sentence).startsWith('then ')
  return isNextStep && (otherChoice < 0 ? rest : rest.slice(0, otherChoice))
}

/** An error with a last resort first points to status, which may advise a command that was not `tried` yet. */
const statusKnowsBetter = async (site: Site, { next }: Fault, tried: string[]): Promise<boolean> => {
  if (!/status\.ts.*If nothing else helps/s.test(adviceText(next))) return false
  const finding = (await site.status()).find(({ level }) => level === 'fail')
  const advised = finding && runbooksIn(finding)[0]
  return advised !== undefined && !tried.includes(advised.join(' '))
}

/** A recovery may take this many commands. Runs of status do not count. */
export const MAX_COMMANDS = 5

/**
 * Follows the first urgent finding of status until there is none. After a runbook fails, it follows that error instead.
 * Returns the commands. A repair counts as a command, and status does not.
 * @throws Error with a transcript, at a dead end, after `limit` commands, or if a command returns in an unchanged state
 */
export const followNext = async (site: Site, limit = MAX_COMMANDS): Promise<string[]> => {
  const commands: string[] = []
  const transcript: string[] = []
  const record = ({ message, next }: Fault) =>
    transcript.push(`✗ ${message}`, adviceText(next).replace(/^/gm, '    '))
  const giveUp = (why: string) => new Error([why, ...transcript].join('\n'))
  const count = (command: string) => {
    if (commands.length === limit) throw giveUp(`Not healthy after ${limit} commands`)
    commands.push(command)
    transcript.push(`$ ${command}`)
  }

  const update = (fault?: Fault) => (fault && advisesUpdate(fault) ? site.update?.() : undefined)

  const tried = new Set<string>()
  let error: Fault | undefined
  /** The runbooks that must follow an update of the inventory. */
  let queue: string[][] = []
  for (;;) {
    let afterwards: Advice
    let repaired = update(error)
    if (error) queue = repaired && /inventory, then:/.test(adviceText(error.next)) ? runbooksIn(error) : []
    let advised = repaired ? undefined : error ? runbooksIn(error)[0] : queue.shift()
    if (error && !advised)
      repaired ??= await site.repair({ level: 'fail', kind: 'error', next: [], ...error })
    if (!advised && !repaired) {
      const finding = (await site.status()).find(({ level }) => level === 'fail')
      if (!finding) return commands
      record(finding)
      repaired = update(finding) ?? (await site.repair(finding))
      if (!repaired) advised = runbooksIn(finding)[0]
      if (advised) afterwards = afterRunbook(finding)
    }
    const command = repaired ?? advised?.join(' ')
    if (!command) throw giveUp('Dead end: the advice has no runbook, and names nothing to repair')
    const attempt = `${command} ${site.state()}`
    if (tried.has(attempt)) throw giveUp(`Circle: ${command} is advised again in an unchanged state`)
    tried.add(attempt)
    count(command)

    error = advised && (await site.run(advised[0]!, advised.slice(1)))
    if (error) record(error)
    const done = !error && afterwards && (await site.runOnHosts?.(afterwards))
    if (done) count(done)
    if (!error && afterwards) queue = runbooksIn({ message: command, next: afterwards })
    if (error && (await statusKnowsBetter(site, error, commands))) error = undefined
  }
}
