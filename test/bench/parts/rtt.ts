import type { TestLab } from '../../reliability/lab.ts'
import { bareSsh, chain, floorProbe } from '../commands.ts'
import { benchCluster, withCluster } from '../lab.ts'
import { atDistance } from '../latency.ts'
import { type Command, timed } from '../measure.ts'
import { type PartResult, type Run, runOf, type Sample } from '../results.ts'
import { type Bench, type Contestant, interleaved, type Part } from '../rounds.ts'
import { slope } from '../statistics.ts'

const ROUNDS = { quick: 3, full: 10 }

/** The added round-trip times, in ms. */
const DISTANCES = [0, 10, 40, 100]

/** Nothing to do, on hosts that are far away. */
export const rtt: Part = bench => withCluster(lab => measured(bench, lab))

const measured = async (bench: Bench, lab: TestLab): Promise<PartResult> => {
  const setting = await benchCluster(lab)
  const hosts = [...setting.cluster.members, ...setting.cluster.loadBalancers]
  const distances = await Promise.all(DISTANCES.map(async ms => ({ ms, ...(await atDistance(setting, ms)) })))
  const each = (who: string, command: (at: (typeof distances)[number]) => Command): Contestant<Sample>[] =>
    distances.map(at => ({ name: `${who} @ ${at.ms}`, measure: () => timed(command(at)) }))
  const whom = {
    ours: each('ours', ({ env }) => ({ ...chain(lab.inventory), env })),
    'floor, one probe for each host': each('floor', ({ sshConfig }) => floorProbe({ ...setting, sshConfig })),
    'ssh HOST true': each('ssh', ({ sshConfig }) => bareSsh(sshConfig, hosts)),
  }
  try {
    const samples = await interleaved(
      Object.values(whom).flat(),
      bench.quick ? ROUNDS.quick : ROUNDS.full,
      (name, { ms }) => bench.tell(name, ms),
    )
    const runs = Object.entries(whom).flatMap(([name, contestants]) =>
      contestants.map((contestant, at) => runOf('rtt', name, samples.get(contestant.name)!, DISTANCES[at])),
    )
    return { runs, ratios: { noop_rtts: tripsOf(runs, 'ours'), ssh_rtts: tripsOf(runs, 'ssh HOST true') } }
  } finally {
    await Promise.all(distances.map(({ close }) => close()))
  }
}

const tripsOf = (runs: Run[], who: string): number =>
  slope(runs.filter(({ name }) => name === who).map(({ x, median }) => [x!, median] as const))
