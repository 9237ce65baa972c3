import { readFileSync } from 'node:fs'
import { HEARTBEAT } from '../../../lib/ssh/arguments.ts'
import { cutConnections, mendConnections } from '../../lab/faults.ts'
import { existing } from '../../lab/state.ts'
import type { Passed } from '../case.ts'
import { program, type TestLab } from '../lab.ts'
import { errorOf, type Running } from '../run.ts'
import {
  assertApplied,
  assertUnchanged,
  type Change,
  footprint,
  type Operator,
  onEach,
  retention,
  snapshotCount,
  withOperators,
} from './operator.ts'

/** The process of a run. */
const pidOf = ({ child }: Running): number => child.pid!

/** Its ssh processes as they are now (proc(5), children). */
const sshOf = (running: Running): number[] => {
  const pid = pidOf(running)
  return readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').split(' ').filter(Boolean).map(Number)
}

/** Sends all of them a signal; one that has ended is left alone. */
export const signal = (pids: number[], name: NodeJS.Signals): void => {
  for (const pid of pids)
    try {
      process.kill(pid, name)
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error
    }
}

/** The local ports of the connections that these processes hold, from what `ss -tnpH` prints. Pure. */
export const portsOf = (sockets: string, pids: number[]): number[] =>
  sockets.split('\n').flatMap(line => {
    const [, , , local = ''] = line.trim().split(/\s+/)
    return pids.some(pid => line.includes(`pid=${pid},`)) ? [Number(local.split(':').at(-1))] : []
  })

/** Loses what a run's connections carry, both ways, on every host; gives back what lets it through again. */
const cutOff = async (lab: TestLab, running: Running): Promise<() => Promise<void>> => {
  const ports = portsOf(await program('ss', ['-tnpH']), sshOf(running))
  const now = existing(lab.name)
  for (const host of now.hosts) await cutConnections(now, host, ports)
  return async () => {
    for (const host of now.hosts) await mendConnections(now, host, ports)
  }
}

/** What makes a run that holds the lock go silent; gives back what wakes it again. */
type Silence = (lab: TestLab, running: Running) => Promise<() => Promise<void>>

const stopping =
  (pidsOf: (running: Running) => number[]): Silence =>
  async (_, running) => {
    const pids = pidsOf(running)
    signal(pids, 'SIGSTOP')
    return async () => signal(pids, 'SIGCONT')
  }

export const SILENCES = {
  'its process': stopping(running => [pidOf(running)]),
  'its connections': stopping(sshOf),
  both: stopping(running => [pidOf(running), ...sshOf(running)]),
  network: cutOff,
} satisfies Record<string, Silence>

/** Starts what brings a change, and waits until it has begun to change a host. @throws Error when it never does */
const changing = async (operator: Operator, { book, setting }: Change): Promise<Running> => {
  operator.wants(setting)
  const running = operator.begin(book)
  const event = await running.until(each => each.event === 'mutation')
  if (!event) throw new Error(`nothing was changed: ${errorOf(await running.ended) ?? 'exit 0'}`)
  return running
}

/** Another run waits for the lock, gets it and does its work; tells what it said while it waited. */
const takeOver = async (lab: TestLab, other: Operator, change: Change): Promise<string | undefined> => {
  other.wants(change.setting)
  const ended = await other.run(change.book, '--wait', '3m')
  if (ended.exit !== 0)
    throw new Error(`the run that waited ended with ${ended.exit}: ${errorOf(ended) ?? 'nothing'}`)
  await assertApplied(lab, change)
  return ended.events.flatMap(event => (event.event === 'note' ? [event.message] : []))[0]
}

/**
 * The holder of the lock goes silent half-way, and another run takes over. When the first wakes it ends with 3 and
 * changes nothing any more. `value` is new each time.
 */
export const silenced = (lab: TestLab, silence: Silence, value: number): Promise<Passed> =>
  withOperators(lab, async (one, other) => {
    const running = await changing(one, snapshotCount(value))
    const wake = await silence(lab, running)
    const taken = await takeOver(lab, other, snapshotCount(value + 1)).then(
      note => ({ note }),
      (problem: Error) => ({ problem }),
    )
    const before = await footprint(lab)
    await wake()
    const ended = await running.ended
    if ('problem' in taken) throw taken.problem
    if (ended.exit !== 3) throw new Error(`the silenced run ended with ${ended.exit}: ${errorOf(ended)}`)
    assertUnchanged(before, await footprint(lab))
    return { exit: 3, said: errorOf(ended), note: taken.note }
  })

/** Seconds that a loaded machine may need to notice, beyond what is promised. */
const SLACK = 10

/** Every host's lock, as soon as it is free. @throws Error when that takes longer than it may */
const FREE = `timeout ${HEARTBEAT.limit + SLACK} sh -c 'until flock -n /run/etcd-runbooks/lock true; do sleep 0.1; done'`

/** The holder's machine is gone without a word: its locks become free by themselves, and the next run goes on. */
export const vanished = (lab: TestLab): Promise<Passed> =>
  withOperators(lab, async (one, other) => {
    const running = await changing(one, retention(3001))
    const pids = [pidOf(running), ...sshOf(running)]
    const mend = await cutOff(lab, running)
    const gone = performance.now()
    try {
      signal(pids, 'SIGKILL')
      await onEach(lab, ['sh', '-c', FREE])
      const seconds = Math.round((performance.now() - gone) / 1000)
      other.wants(retention(3002).setting)
      const { exit } = await other.run('08-backup')
      if (exit !== 0) throw new Error(`the next run ended with ${exit}`)
      await assertApplied(lab, retention(3002))
      return { exit: 0, note: `the locks were free after ${seconds} s` }
    } finally {
      await mend()
    }
  })
