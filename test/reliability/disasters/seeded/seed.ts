import assert from 'node:assert/strict'
import { rollback } from '../../../lab/checkpoint.ts'
import { existing } from '../../../lab/state.ts'
import { eventually, type Testbed } from '../../testbed.ts'
import { causeAccidents, type Writes } from './accidents.ts'
import { withInventory } from './cluster.ts'
import { keyOf, observerOf } from './observer.ts'
import { isWhole, type Loss, lossOf } from './oracle.ts'
import { planOf } from './plan.ts'
import { type Repair, repair, type Scene } from './repair.ts'

/** Elections are random, so the same accidents do not always lead to the same choice. */
const MAX_REPLAYS = 3

/** `summary` is one line: the commands and the lost keys of each choice, or the failure. */
export type SeedResult = {
  ok: boolean
  summary: string
  transcript: string
  choices: number
  losses: Set<Loss>
}

/** Returns the number of missing keys by their cause. @throws Error if the repair has broken a rule */
const judge = async ({ testbed, observer }: Scene, writes: Writes, done: Repair) => {
  const lastKey = keyOf(0)
  const readWholeCluster = async () => {
    if (!(await observer.write('etcd1', lastKey))) return
    const reads = await Promise.all(testbed.members.map(host => observer.read(host)))
    return reads.every(keys => keys?.includes(lastKey)) && isWhole(await observer.observe()) && reads[0]
  }
  const keys = await eventually(
    'status has no urgent finding, so all members are intact and equal',
    readWholeCluster,
    10,
  )

  const missing = writes.acknowledged.filter(key => !keys.includes(key))
  const broken = missing.filter(key => done.promised.includes(key))
  assert.ok(!broken.length, `The choice lost ${broken.length} keys of the side that it keeps`)

  const holdersOf = (key: string) =>
    done.observed.filter(each => each.keys.includes(key)).map(({ host }) => host)
  // A backup during the repair becomes the latest.
  const backedUp = done.commands.some(command => command.startsWith('08-backup')) ? [] : writes.backedUp
  const causeOf = (key: string) => lossOf(holdersOf(key), backedUp.includes(key), done.lines)
  const unnamed = missing.filter(key => causeOf(key) === 'unnamed')
  const holders = [...new Set(unnamed.flatMap(holdersOf))].join(', ') || 'the latest backup'
  assert.ok(!unnamed.length, `No run named the loss of ${unnamed.length} acknowledged keys from ${holders}`)

  const losses = new Map<Loss, number>()
  for (const cause of missing.map(causeOf)) losses.set(cause, (losses.get(cause) ?? 0) + 1)
  return losses
}

/** Causes the accidents of a seed on a cluster from `setUp`, and repairs them. It starts again for each further choice. */
export const runSeed = async (
  seed: number,
  testbed: Testbed,
  { timeoutMs = 300_000, onLog = (_text: string) => {} } = {},
): Promise<SeedResult> => {
  const { steps, oldInventory } = planOf(seed)
  const started = Date.now()
  const transcript: string[] = []
  const log = (text: string) => {
    const seconds = `${Math.round((Date.now() - started) / 1000)} s`
    transcript.push(`${seconds.padStart(6)}  ${text.replace(/\n/g, '\n        ')}`)
    onLog(transcript.at(-1)!)
  }
  const summaries: string[] = []
  const losses = new Set<Loss>()
  let choices = 0

  /** Returns the number of choices that status offered. */
  const play = (choice: number) =>
    withInventory(testbed.lab, oldInventory, async inventory => {
      log(`Reset the lab${choice ? ` for choice ${choice + 1}` : ''}`)
      await rollback(existing(testbed.lab.name))
      const observer = await observerOf(testbed)
      for (const host of testbed.members) await eventually(`${host} serves`, () => observer.read(host))
      const writes = await causeAccidents(testbed, observer, steps, log)
      log(`etcd acknowledged ${writes.acknowledged.length} keys`)
      if (oldInventory) log(`The inventory is from before this change: ${oldInventory}`)

      const scene = { testbed, observer, inventory, timeoutMs, log }
      const done = await repair(scene, choice)
      const lost = [...(await judge(scene, writes, done))]
      for (const [cause] of lost) losses.add(cause)
      const counts = lost.map(([cause, count]) => ` [${count} keys: ${cause}]`)
      summaries.push((done.commands.join(' → ') || 'no command') + counts.join(''))
      return done.choices
    })

  const resultOf = (ok: boolean, summary: string) => ({
    ok,
    summary,
    choices,
    losses,
    transcript: transcript.join('\n'),
  })
  try {
    choices = await play(0)
    for (let choice = 1; choice < choices; choice++)
      for (let replays = 1; (await play(choice)) <= choice; replays++)
        assert.ok(replays < MAX_REPLAYS, `Choice ${choice + 1} is untested: status did not offer it again`)
    return resultOf(true, summaries.join('; or '))
  } catch (error) {
    const { message } = error as Error
    // followNext appends its own transcript.
    log(message.split('\n✗')[0]!)
    transcript.push(`next: npm run reliability:seeds -- --seeds ${seed}`)
    return resultOf(false, message.split('\n')[0]!)
  }
}
