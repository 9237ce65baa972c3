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

/** Signals the processes that still run. */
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

/** Drops all packets of a run's connections. Returns a function that undoes it. */
const cutOff = async (lab: TestLab, running: Running): Promise<() => Promise<void>> => {
  const ports = portsOf(await program('ss', ['-tnpH']), sshOf(running))
  const now = existing(lab.name)
  for (const host of now.hosts) await cutConnections(now, host, ports)
  return async () => {
    for (const host of now.hosts) await mendConnections(now, host, ports)
  }
}

/** Silences the lock holder. Returns a function that wakes it. */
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

/** Starts a run, and waits for its first mutation. @throws Error if there is none */
const changing = async (operator: Operator, { book, setting }: Change): Promise<Running> => {
  operator.wants(setting)
  const running = operator.begin(book)
  const event = await running.until(each => each.event === 'mutation')
  if (!event) throw new Error(`nothing was changed: ${errorOf(await running.ended) ?? 'exit 0'}`)
  return running
}

/** Runs a second run that waits for the lock. Returns its waiting message. */
const takeOver = async (lab: TestLab, other: Operator, change: Change): Promise<string | undefined> => {
  other.wants(change.setting)
  const ended = await other.run(change.book, '--wait', '3m')
  if (ended.exit !== 0)
    throw new Error(`the run that waited ended with ${ended.exit}: ${errorOf(ended) ?? 'nothing'}`)
  await assertApplied(lab, change)
  return ended.events.flatMap(event => (event.event === 'note' ? [event.message] : []))[0]
}

/**
 * The lock holder goes silent, and another run takes over. When it wakes, it must exit with 3 and change nothing.
 * `value` must be new.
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

/** Extra seconds for a busy machine. */
const SLACK = 10

/** Waits until all locks are free. @throws Error after the timeout */
const FREE = `timeout ${HEARTBEAT.limit + SLACK} sh -c 'until flock -n /run/etcd-runbooks/lock true; do sleep 0.1; done'`

/** The holder's machine disappears. Its locks must be released automatically. */
export const vanished = (lab: TestLab): Promise<Passed> =>
  withOperators(lab, async (one, other) => {
    const running = await changing(one, retention(3001))
    // Otherwise this short run can finish before its connections are cut.
    signal([pidOf(running)], 'SIGSTOP')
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
