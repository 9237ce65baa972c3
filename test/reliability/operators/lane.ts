import type { Passed } from '../case.ts'
import type { TestLab } from '../lab.ts'
import { mustChangeNothing, mustRun } from '../run.ts'
import { labLane } from '../testbed.ts'
import { SILENCES, silenced, vanished } from './lock-holder.ts'
import { retention, snapshotCount } from './operator.ts'
import { race, splitView } from './races.ts'

type Act = (lab: TestLab) => Promise<Passed>

const acts: [id: string, title: string, Act][] = [
  [
    'N40 · the same',
    'Two operators start a runbook at the same time, with the same value',
    lab => race(lab, 7, n => [retention(n), retention(n)]),
  ],
  [
    'N40 · another',
    'Two operators start a runbook at the same time, with different values',
    lab => race(lab, 7, n => [retention(1000 + n), retention(1001 + n)]),
  ],
  [
    'N40 · restarts',
    'Two operators start a rolling restart at the same time',
    lab => race(lab, 3, n => [snapshotCount(10_000 + n), snapshotCount(10_001 + n)]),
  ],
  [
    'N40 · other members',
    'Two operators restart different members with --limit at the same time, again and again',
    lab =>
      race(lab, 3, n => [
        { ...snapshotCount(11_000 + n), members: ['etcd1'] },
        { ...snapshotCount(11_001 + n), members: ['etcd2', 'etcd3'] },
      ]),
  ],
  ['N40 · out of sight', 'Two operators each restart a member that the other cannot reach', splitView],
  ['N41', 'The lock holder disappears without closing its connections, and the next run resumes', vanished],
  ...Object.entries(SILENCES).map(([what, silence], n): [string, string, Act] => [
    `N42 · ${what}`,
    `The lock holder goes silent (${what}), another run takes over, the first wakes`,
    lab => silenced(lab, silence, 20_000 + 2 * n),
  ]),
]

const converge = async (lab: TestLab): Promise<void> => {
  // The cases raise the retention of backups, and a lower retention needs the cluster's name.
  await mustRun(lab, 'all', ['--yes', '--confirm-cluster', lab.name])
  await mustChangeNothing(lab, 'all')
}

/** Two operators on separate machines work on one cluster. */
export const operators = labLane({
  name: 'operators',
  flags: ['--members', '3', '--lbs', '0'],
  before: converge,
  cases: () => acts.map(([id, title, act]) => ({ part: 'operators', id, title, run: ({ lab }) => act(lab) })),
  after: converge,
})
