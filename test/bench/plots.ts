import { WORK } from './large/figures.ts'
import type { PartName } from './options.ts'
import type { Results, Run } from './results.ts'
import { bars, type Line, lines } from './svg.ts'

const seconds = (ms: number): number => Math.round(ms) / 1000

const isOurs = ({ name }: Run): boolean => name.startsWith('ours')

const barsOf = (title: string, runs: Run[]): string =>
  bars(
    title,
    runs.map(run => ({ name: run.name, ms: run.median, ours: isOurs(run) })),
  )

/** One line for each tool, the runbooks first. */
const linesOf = (runs: Run[], value: (run: Run) => number): Line[] =>
  [...new Set(runs.map(({ name }) => name))].map(name => ({
    name,
    points: runs.filter(run => run.name === name).map(run => [run.x ?? 0, value(run)] as const),
  }))

const ticksOf = (runs: Run[]): number[] => [...new Set(runs.map(run => run.x ?? 0))]

const RUNBOOKS = [WORK.roll, WORK.backup, WORK.replacement, WORK.defragmentation, WORK.restore]

type Plot = { part: PartName; draw: (runs: Run[]) => string }

/** The pictures of test/bench/README.md, by the name of their file. */
const PLOTS: Record<string, Plot> = {
  noop: { part: 'noop', draw: runs => barsOf('Nothing to do, four hosts', runs) },
  fresh: { part: 'fresh', draw: runs => barsOf('A new cluster, four hosts', runs) },
  large: {
    part: 'large',
    draw: runs =>
      lines(
        'Time of a whole run, three members',
        'database, GB',
        'seconds',
        ticksOf(runs),
        linesOf(
          runs.filter(({ name }) => RUNBOOKS.includes(name)),
          run => seconds(run.median),
        ),
      ),
  },
  rtt: {
    part: 'rtt',
    draw: runs =>
      lines(
        'Nothing to do, with network latency',
        'round trip, ms',
        'seconds',
        ticksOf(runs),
        linesOf(runs, run => seconds(run.median)),
      ),
  },
  scale: {
    part: 'scale',
    draw: runs =>
      lines(
        'Nothing to do, on more hosts: wall time',
        'hosts',
        'seconds',
        ticksOf(runs),
        linesOf(runs, run => seconds(run.median)),
      ),
  },
  'scale-cpu': {
    part: 'scale',
    draw: runs =>
      lines(
        'Nothing to do, on more hosts: controller CPU time',
        'hosts',
        'seconds',
        ticksOf(runs),
        linesOf(runs, run => seconds(run.cpuMs ?? 0)),
      ),
  },
}

/** The plots that have data, by file name. */
export const plotsOf = ({ runs }: Results): [file: string, svg: string][] =>
  Object.entries(PLOTS).flatMap(([name, { part, draw }]) => {
    const own = runs.filter(run => run.part === part)
    return own.length ? [[`${name}.svg`, draw(own)] as [string, string]] : []
  })
