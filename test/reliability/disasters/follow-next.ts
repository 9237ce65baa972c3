import { type Advice, adviceLines } from '../../../lib/errors/problem.ts'
import type { Finding } from '../../../runbooks/etcd/health/status/table.ts'
import { adviceText } from '../../unit/simulation/advice.ts'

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
}

/** The first runbook in `next` other than status, with its arguments. */
const firstRunbook = ({ next }: Fault): string[] | undefined =>
  adviceLines(next)
    .flatMap(line => ('runbook' in line && line.runbook !== 'status' ? [[line.runbook, ...line.args]] : []))
    .at(0)

/** A recovery may take this many commands. Runs of status do not count. */
export const MAX_COMMANDS = 5

/**
 * Follows the first urgent finding of status until there is none. After a runbook fails, it follows that error instead.
 * Returns the commands. A repair counts as a command, and status does not.
 * @throws Error with a transcript, at a dead end or after `limit` commands
 */
export const followNext = async (site: Site, limit = MAX_COMMANDS): Promise<string[]> => {
  const commands: string[] = []
  const transcript: string[] = []
  const record = ({ message, next }: Fault) =>
    transcript.push(`✗ ${message}`, adviceText(next).replace(/^/gm, '    '))
  const giveUp = (why: string) => new Error([why, ...transcript].join('\n'))

  let error: Fault | undefined
  for (;;) {
    let advised = error && firstRunbook(error)
    let repaired =
      error && !advised ? await site.repair({ level: 'fail', kind: 'error', next: [], ...error }) : undefined
    if (!advised && !repaired) {
      const finding = (await site.status()).find(({ level }) => level === 'fail')
      if (!finding) return commands
      record(finding)
      repaired = await site.repair(finding)
      if (!repaired) advised = firstRunbook(finding)
    }
    const command = repaired ?? advised?.join(' ')
    if (!command) throw giveUp('Dead end: the advice has no runbook, and names nothing to repair')
    if (commands.length === limit) throw giveUp(`Not healthy after ${limit} commands`)
    commands.push(command)
    transcript.push(`$ ${command}`)

    error = advised && (await site.run(advised[0]!, advised.slice(1)))
    if (error) record(error)
  }
}
