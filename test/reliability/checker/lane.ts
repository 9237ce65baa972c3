import { setTimeout as sleep } from 'node:timers/promises'
import { randomFrom } from '../../simulation/random.ts'
import type { Case, Lane, Passed } from '../case.ts'
import { withLab } from '../lab.ts'
import { startLoad } from '../load/load.ts'
import { mustHold, type Verdict } from '../load/verdict.ts'
import { errorOf, runToEnd } from '../run.ts'
import { anomalies } from './anomalies.ts'
import { check } from './check.ts'
import { madeHistory } from './generate.ts'
import type { History } from './history.ts'

/** A recorded history and its verdict. */
type Recorded = { verdict: Verdict; history: History }

/** Records a load on a lab of its own, where each member is killed once and one is cut off from the others. */
const recordOn = async (seed: number): Promise<Recorded> => {
  const records: Recorded[] = []
  await withLab('rel-recorded', ['--members', '3', '--lbs', '1'], async lab => {
    const up = await runToEnd('all', lab.inventory, ['--yes'])
    if (up.exit !== 0) throw new Error(`the cluster did not come up: ${errorOf(up)}`)
    const load = await startLoad(lab, { seed })
    for (const member of ['etcd1', 'etcd2', 'etcd3']) {
      await sleep(2000)
      await lab.on(member, ['systemctl', 'kill', '-s', 'KILL', 'etcd'])
    }
    await sleep(2000)
    await lab.faults.cut('etcd2')
    await sleep(3000)
    await lab.faults.heal('etcd2')
    await sleep(2000)
    records.push(await load.finish())
  })
  return records[0]!
}

/** The number of histories for each planted fault. */
const TRIES = 25

/** The history to plant something in, by seed. */
type HistoryOf = (seed: number) => History | Promise<History>

/** Plants a fault in many histories. @throws Error with the seeds for which the checker missed it */
const planted = async (name: string, seed: number, historyOf: HistoryOf): Promise<Passed> => {
  const missed: number[] = []
  let tried = 0
  for (let at = seed; at < seed + TRIES; at++) {
    const history = anomalies[name]!.into(await historyOf(at), randomFrom(at))
    if (!history) continue
    tried++
    if (!check(history, at).violations.length) missed.push(at)
    // The search is slow, so yield to the other lanes.
    await sleep(0)
  }
  if (missed.length) throw new Error(`not found with the seeds ${missed.join(', ')}`)
  if (!tried) throw new Error('no history had a place for it')
  return { note: `found in ${tried} of ${tried} histories` }
}

const plantCases = (kind: string, seed: number, historyOf: HistoryOf): Case[] =>
  Object.entries(anomalies).map(([name, { title }]) => ({
    part: 'checker',
    id: `${kind} · ${name}`,
    title,
    run: () => planted(name, seed, historyOf),
  }))

/** Faults in generated histories. Needs no lab. */
export const madeUp: Lane = {
  name: 'planted',
  quick: true,
  run: suite =>
    suite.run([
      {
        part: 'checker',
        id: 'made up · none',
        title: 'A history without a planted fault passes',
        run: async () => {
          for (let at = suite.seed; at < suite.seed + TRIES; at++) {
            const { violations } = check(madeHistory(at), at)
            if (violations.length) throw new Error(`with the seed ${at}: ${violations.join('\n')}`)
          }
          return { note: `right about ${TRIES} of ${TRIES} histories` }
        },
      },
      ...plantCases('made up', suite.seed, madeHistory),
    ]),
}

/** Faults planted in the history of a real cluster, whose members were killed and cut off meanwhile. */
export const recorded: Lane = {
  name: 'recorded',
  quick: false,
  run: suite => {
    let record: Promise<Recorded> | undefined
    const once = () => (record ??= recordOn(suite.seed))
    return suite.run([
      {
        part: 'checker',
        id: 'recorded · none',
        title: 'The history of a real cluster passes, despite kills and partitions',
        run: async () => ({ seen: mustHold((await once()).verdict, 100) }),
      },
      ...plantCases('recorded', suite.seed, async () => (await once()).history),
    ])
  },
}
