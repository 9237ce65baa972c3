import assert from 'node:assert/strict'
import { cpSync, existsSync } from 'node:fs'
import { basename, join } from 'node:path'
import { EXIT } from '../../lib/errors/exit-codes.ts'
import { type Advice, adviceLines, Problem, type RunbookCommand } from '../../lib/errors/problem.ts'
import type { Runbook } from '../../lib/steps/run.ts'
import type { ClusterSpec } from '../../runbooks/etcd/inventory/cluster.ts'
import { remarkText } from './advice.ts'
import type { Hosts, More } from './simulation.ts'
import { temporaryFolder } from './temporary-folder.ts'

// Follows the advice of a refusal on a copy of the simulated hosts, and fails if that refusal returns.
//
// A copy has only what the simulation knows. So the advice is followed as far as the copy can show its effect:
// - The test's own answers describe the moment of the refusal. They end with the first change.
// - The test's own commands keep their state in the test. The first such command ends the attempt, without a verdict.
//   So does a command that the simulation lacks, a wait, or a failure.

type Command = { runbook: Runbook; words: string[] }
type Refusal = { message: string; next?: Advice }

/** The transcripts of all circles. They also fail the process, because a test that expects an error may accept any error. */
export const circles: string[] = []
process.on('exit', () => {
  if (!circles.length) return
  console.error(circles.join('\n\n'))
  process.exitCode = 1
})

const REPEAT = /run (this|the same command) again/
/** A sentence that only names the next command, such as `promote it:`. A condition or a second clause needs the operator. */
const LABEL =
  /^(?!.*\b(if|only|after|when|until)\b)((?!\. )[^,])*(, then run (this|the same command) again)?:$/i

/** The runbooks at the start of the advice. Empty if the operator must first decide or do something else. */
const advisedRunbooks = (next: Advice): RunbookCommand[] => {
  const lines = adviceLines(next).filter((line, at) => at > 0 || !('text' in line && LABEL.test(line.text)))
  const end = lines.findIndex(line => !('runbook' in line))
  return lines.slice(0, end < 0 ? undefined : end) as RunbookCommand[]
}

/** The runbook with this name. Undefined for a runbook that a test has defined. */
const runbookNamed = async (name: string): Promise<Runbook | undefined> => {
  const file = new URL(`../../runbooks/${name}.ts`, import.meta.url)
  // The reliability suite is bundled. esbuild follows a template, but not a URL.
  return existsSync(file) ? (await import(`../../runbooks/${name}.ts`)).default : undefined
}

/** A copy of the machines and of etcd, as they are now. */
const copyOf = (w: Hosts, more: More, create: (more: More) => Hosts): Hosts => {
  const giveUp = (why: string) => () => {
    throw new Error(why)
  }
  const isUnchanged = () => !copy.scripts.length
  const copy: Hosts = create({
    query: (...words) => (isUnchanged() ? more.query?.(...words) : undefined),
    output: (...words) => (isUnchanged() ? more.output?.(...words) : undefined),
    functions: Object.fromEntries(Object.keys(more.functions ?? {}).map(name => [name, giveUp(name)])),
    onEvent: event => event.event === 'output' && giveUp(event.line)(),
  })
  for (const [name, m] of structuredClone(w.machines)) copy.machines.set(name, m)
  Object.assign(copy.database, w.database)
  for (const name of w.off) copy.switchOff(name)
  return copy
}

/** The inventory with copies of its local folders. `original` turns the paths in a text back. */
export const withCopiedFolders = (inventory: ClusterSpec) => {
  const root = temporaryFolder()
  const originals = new Map<string, string>()
  const copy = (folder: string, name: string) => {
    const to = join(root, name, basename(folder))
    if (existsSync(folder)) cpSync(folder, to, { recursive: true, preserveTimestamps: true })
    originals.set(to, folder)
    return to
  }
  const copied: ClusterSpec = {
    ...inventory,
    inventory: { ...inventory.inventory, directory: root },
    pki: { ...inventory.pki, directory: copy(inventory.pki.directory, 'pki') },
    backup: { ...inventory.backup, fetchTo: copy(inventory.backup.fetchTo, 'backups') },
  }
  const original = (text: string) => [...originals].reduce((all, paths) => all.replaceAll(...paths), text)
  return { copied, original }
}

/**
 * `refused` is the command that got `refusal`. Without it, nothing is repeated after the advice.
 * @throws AssertionError with a transcript, if the advice leads back to a refusal
 */
const assertNoCircle = async (
  copy: Hosts,
  inventory: ClusterSpec,
  refusal: Refusal,
  refused?: Command,
): Promise<void> => {
  const { copied, original } = withCopiedFolders(inventory)
  const transcript: string[] = []
  const show = ({ runbook, words }: Command) => transcript.push(`$ ${[runbook.name, ...words].join(' ')}`)

  /** The first urgent finding of status counts as its refusal. @throws any other error of the run */
  const refusalOf = async (command: Command): Promise<Refusal | undefined> => {
    show(command)
    copy.events.length = 0
    try {
      await copy.run(command.runbook, command.words, copied)
    } catch (error) {
      const status = copy.events.find(event => event.event === 'status')
      if (status) return status.findings[0]
      if (!(error instanceof Problem) || error.exit !== EXIT.refused) throw error
      return { message: error.message, next: error.details.next }
    }
  }

  /** Returns whether the command works in the end. `open` has the refusals whose advice is being followed. */
  const follow = async (refusal: Refusal, command: Command | undefined, open: string[]) => {
    const text = original(remarkText(refusal))
    transcript.push(`✗ ${refusal.message}`)
    if (open.includes(text)) {
      circles.push(['The advice goes in a circle:', ...transcript].join('\n'))
      assert.fail(circles.at(-1))
    }
    const advised = advisedRunbooks(refusal.next)
    if (!advised.length) return false
    for (const { runbook: name, args } of advised) {
      const runbook = await runbookNamed(name)
      if (!runbook || !(await works({ runbook, words: args }, [...open, text]))) return false
    }
    if (!command) return false
    // The same runbook with other options replaces the command, unless the advice is to run that again.
    const isReplaced = advised.at(-1)!.runbook === command.runbook.name && !REPEAT.test(text)
    return isReplaced || works(command, [...open, text])
  }

  const works = async (command: Command, open: string[]): Promise<boolean> => {
    const found = await refusalOf(command).catch((): false => false)
    return found === undefined || (found && follow(found, command, open))
  }

  if (refused) show(refused)
  await follow(refusal, refused, [])
}

/** Like `w.run`, but it follows the advice of each new refusal before it throws that refusal. */
export const followingAdvice = (
  w: Hosts,
  cluster: ClusterSpec,
  more: More,
  create: (more: More) => Hosts,
): Hosts['run'] => {
  const followed = new Set<string>()
  return (what, words = [], inventory = cluster, checkpoint) =>
    w.run(what, words, inventory, checkpoint).catch(async error => {
      if (!(error instanceof Problem) || error.exit !== EXIT.refused) throw error
      const refusal = { message: error.message, next: error.details.next }
      const key = JSON.stringify(refusal)
      // A restic repository and the lies of a host cannot be copied.
      if (
        !advisedRunbooks(refusal.next).length ||
        followed.has(key) ||
        inventory.backup.elsewhere ||
        w.isForging()
      )
        throw error
      followed.add(key)
      // The test's own script may count its calls, so only a real runbook is repeated.
      const runbook = 'script' in what ? await runbookNamed(what.name) : undefined
      await assertNoCircle(
        copyOf(w, more, create),
        w.withFetchTo(inventory),
        refusal,
        runbook && { runbook, words },
      )
      throw error
    })
}
