import assert from 'node:assert/strict'
import { Killed, type simulate } from './simulation.ts'

type Killable = { killAfter: (commands: number) => void }

/** Every nth row of a slow table, the same in each run. `shift` chooses other rows. KILL_AT=all gives all of them. */
export const sampleOf = <Row>(rows: readonly Row[], every: number, shift = 0): Row[] =>
  rows.filter((_, at) => process.env['KILL_AT'] === 'all' || at % every === shift % every)

/** Whether this process takes the nth piece of a long file. SHARD=2/8 takes the second of every eight. */
export const isInShard = (at: number): boolean => {
  const [shard, of] = (process.env['SHARD'] ?? '1/1').split('/').map(Number)
  return at % of! === shard! - 1
}

/** A sample of `count` kill points, two at most. It starts half a step in, because a kill before the first command shows little. */
export const moments = (count: number, every: number): number[] => {
  const step = Math.max(every, Math.ceil(count / 2))
  return sampleOf([...Array(count).keys()], step, Math.floor(Math.min(step, count) / 2))
}

// The reliability suite adds up these lines.
let kills = 0
if (process.env['COUNT_KILLS']) process.on('exit', () => console.log(`kills: ${kills}`))

/** Kills a run after so many commands. Returns false if the run finished before. */
export const killed = async (w: Killable, commands: number, run: () => Promise<unknown>) => {
  w.killAfter(commands)
  try {
    await run()
    return false
  } catch (error) {
    if (!(error instanceof Killed)) throw error
    kills++
    return true
  } finally {
    w.killAfter(Number.POSITIVE_INFINITY)
  }
}

/** For each kill point, yields a new simulation in which `run` was killed after that many commands. */
export async function* killedRuns<World extends Killable>(
  points: Iterable<number>,
  prepare: () => World | Promise<World>,
  run: (w: World) => Promise<unknown>,
) {
  for (const at of points) {
    const w = await prepare()
    assert.ok(await killed(w, at, () => run(w)), `the run finished within ${at} commands`)
    yield { w, at }
  }
}

/** The number of commands in an undisturbed run. */
export const commandsOf = async <World extends { counts: { commands: number } }>(
  w: World,
  run: (w: World) => Promise<unknown>,
) => {
  const before = w.counts.commands
  await run(w)
  return w.counts.commands - before
}

/** Kills `run` at a sample of its commands. A second run must leave the hosts as an undisturbed run does, and a third must change nothing. */
export const assertResumes = async <World extends ReturnType<typeof simulate>>(
  every: number,
  prepare: () => World | Promise<World>,
  run: (w: World) => Promise<number>,
) => {
  const whole = await prepare()
  const count = await commandsOf(whole, run)
  assert.ok(count, 'the run changes no host')
  for await (const { w, at } of killedRuns(moments(count, every), prepare, run)) {
    await run(w)
    assert.equal(w.state(), whole.state(), `killed after ${at} commands`)
    assert.equal(await run(w), 0, `killed after ${at} commands`)
  }
}

/** A `prepare` for `killedRuns` that is faster than a new setup: it sets one simulation back to its present state. */
export const rewinding = <World extends { savepoint: () => () => void }>(w: World) => {
  const rewind = w.savepoint()
  return () => {
    rewind()
    return w
  }
}
