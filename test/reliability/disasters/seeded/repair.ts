import assert from 'node:assert/strict'
import { adviceLines } from '../../../../lib/errors/problem.ts'
import type { Finding } from '../../../../lib/output/events.ts'
import { remarkText } from '../../../simulation/advice.ts'
import { type Fault, followNext, runbooksIn, type Site } from '../../../simulation/disasters/follow-next.ts'
import { endOf, outputOf, startRun } from '../../run.ts'
import { eventually, type Testbed } from '../../testbed.ts'
import { runOnHosts } from '../lab/disaster.ts'
import type { Observed, Observer } from './observer.ts'
import { healthyMembers, namedBy, promisedBy, readBeforeAnswer } from './oracle.ts'

/** A cluster after the accidents, and the operator's inventory. A command is killed after `timeoutMs`. */
export type Scene = {
  testbed: Testbed
  observer: Observer
  inventory: string
  timeoutMs: number
  log: (text: string) => void
}

/** What happened during a repair. */
export type Repair = {
  commands: string[]
  /** The members at each run of status. */
  observed: Observed[]
  /** The lines that the operator read before agreeing. */
  lines: string[]
  /** The number of choices that status first offered, and the keys that the selected choice must keep. */
  choices: number
  promised: string[]
  /** The number of commands before that choice. */
  chosenAfter: number
}

/** The limit before a choice, and again from that choice on. */
const MAX_COMMANDS = 3
const CHOICE = 'You must choose'

const hex = (id: string) => BigInt(id).toString(16)

export const describeMember = ({ host, keys, clusterId, memberId, hasFiles }: Observed): string =>
  `  ${host}: ${keys.length} keys, ${memberId ? `member ${hex(memberId)} of ${hex(clusterId!)}` : 'no answer'}${hasFiles ? '' : ', files are missing'}`

/** Each choice starts with a sentence about the data that it keeps. */
const choicesIn = ({ next }: Fault) => {
  const lines = adviceLines(next)
  const starts = lines.flatMap((line, at) => ('text' in line && line.text.startsWith('To keep') ? at : []))
  return starts.map((start, at) => lines.slice(start, starts[at + 1]))
}

const indented = (text: string) => text.replace(/\n/g, '\n    ')

/**
 * Follows the first advice of status on a terminal, and agrees to each question. At the first choice, it takes the command
 * with the index `choice`. @throws Error as `followNext` does, after too many commands, or if a healthy member leaves the cluster
 */
export const repair = async (scene: Scene, choice: number): Promise<Repair> => {
  const { testbed, observer, timeoutMs, log } = scene
  const { lab } = testbed
  const result: Repair = { commands: [], observed: [], lines: [], choices: 0, promised: [], chosenAfter: 0 }
  let { inventory } = scene
  let urgent: Finding[] = []
  /** Undefined after each command, until status has run again. */
  let findings: Finding[] | undefined
  let healthy: Observed[] = []
  /** The file that the last backup has printed. */
  let snapshot = 'FILE'

  const record = (command?: string) => {
    for (const line of command?.split('\n') ?? []) {
      result.commands.push(line)
      const isAllowed = result.commands.length - result.chosenAfter <= MAX_COMMANDS
      assert.ok(isAllowed, `Too many commands: ${result.commands.join(' → ')}`)
      log(`$ ${line}`)
      findings = undefined
    }
    return command
  }
  const expectHealthyMembers = async () => {
    for (const { host, memberId } of healthy)
      await eventually(
        `the healthy member ${host} keeps its place`,
        async () => (await observer.memberId(host)) === memberId,
        15,
      )
  }
  const choose = <T extends Fault>(finding: T, members: Observed[]): T => {
    const choices = choicesIn(finding)
    assert.ok(choices.length > 1, 'The operator must choose, but status has no command for each choice')
    const isFirst = !result.choices
    const next = (isFirst && choices[choice]) || choices[0]!
    const [command = []] = runbooksIn({ ...finding, next })
    if (isFirst) {
      result.choices = choices.length
      result.promised = promisedBy(command, members)
      result.chosenAfter = result.commands.length
    }
    healthy = healthy.filter(({ host }) => !namedBy('--replace', command).includes(host))
    return { ...finding, next }
  }

  const site: Site = {
    state: () => [inventory, ...urgent.map(({ message }) => message)].join('\n'),
    status: async () => {
      if (findings) return findings
      const [run, members] = await Promise.all([
        endOf(startRun('status', inventory), timeoutMs),
        observer.observe(),
      ])
      result.observed.push(...members)
      healthy = healthyMembers(members)
      const status = run.events.find(event => event.event === 'status')
      assert.ok(status, `status failed: ${outputOf(run)}`)
      log([`status: ${status.summary}`, ...members.map(describeMember)].join('\n'))
      urgent = status.findings.filter(({ level }) => level === 'fail')
      const [first] = urgent
      for (const each of urgent)
        log(indented(`✗ ${each.kind}: ${each === first ? remarkText(each) : each.message}`))
      findings = first?.message.includes(CHOICE) ? [choose(first, members)] : urgent
      return findings
    },
    run: async (runbook, printed) => {
      const words = printed.map(word => (word === 'FILE' ? snapshot : word))
      record([runbook, ...words].join(' '))
      const running = startRun(runbook, inventory, words, {
        answer: question => /Type (\S+) to continue/.exec(question)?.[1] ?? 'yes',
        onEvent: event => {
          if (event.event === 'question') log(indented(`? ${event.question}`))
          if (event.event === 'warning' && !event.message.includes('etcd.version:'))
            log(indented(`! ${event.message}`))
          if (event.event === 'error') log(indented(`✗ ${outputOf({ events: [event], stderr: '' })}`))
        },
      })
      const { exit, events, stderr } = await endOf(running, timeoutMs)
      snapshot = /the snapshot is at ([^"]+)/.exec(JSON.stringify(events))?.[1] ?? snapshot
      result.lines.push(...readBeforeAnswer(events))
      // A restore gives every member a new ID.
      if (runbook === '09-restore') healthy = []
      await expectHealthyMembers()
      if (exit === 0) return
      const error = events.find(event => event.event === 'error')
      const fault = { message: error?.message ?? stderr, next: error?.details.next }
      // A restore can find different data on stopped members, which status cannot compare.
      return fault.message.includes(CHOICE) ? choose(fault, await observer.observe()) : fault
    },
    runOnHosts: async advice => record(await runOnHosts(advice)),
    repair: async finding => {
      const done = record(await runOnHosts(finding.next))
      // A printed command has no question, so its advice must name the loss.
      if (done) result.lines.push(...remarkText(finding).split('\n'))
      await expectHealthyMembers()
      return done
    },
    update: () => {
      if (inventory === lab.inventory) return
      inventory = lab.inventory
      return record('git pull')
    },
  }
  await followNext(site, 2 * MAX_COMMANDS)
  return result
}
