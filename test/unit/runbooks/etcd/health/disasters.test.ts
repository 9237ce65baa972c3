import assert from 'node:assert/strict'
import { test } from 'node:test'
import { runbookCommand } from '../../../../../lib/errors/problem.ts'
import { command } from '../../../../../lib/util/quote.ts'
import { adviceText } from '../../../../simulation/advice.ts'
import { type Disaster, randomDisaster, recover, titleOf } from '../../../../simulation/disasters/disaster.ts'
import { followNext } from '../../../../simulation/disasters/follow-next.ts'
import { slowTest } from '../../../../simulation/slow.ts'

// biome-ignore format: one disaster on each line
const FORMER_DEAD_ENDS: Disaster['events'][] = [
  [['stopped', 3], ['gone', 1]],
  [['gone', 1, 3], ['off', 2]],
  [['corrupt database', 3], ['gone', 1, 2]],
  [['hung disk', 1], ['torn log', 3]],
  [['hung disk', 3], ['gone', 1, 2]],
  [['backup', 2], ['set back', 1, 2, 3]],
  [['hung disk', 3], ['set back', 1, 2]],
  [['full database', 1], ['off', 3]],
  [['full database', 1], ['no ssh', 3]],
  [['new address', 2], ['new address', 1]],
  [['set back', 2], ['new address', 2]],
  [['new address', 2], ['empty disk', 1, 3]],
  [['full database', 1], ['cut link', 3]],
  [['full database', 1], ['cut link', 1]],
  [['drill', 1], ['gone', 1, 2], ['empty disk', 3]],
  [['clock behind', 2], ['stopped', 3]],
  [['unmounted disk', 1, 2], ['empty disk', 3]],
  [['backup', 3], ['clock ahead', 3], ['backup', 1], ['stopped', 1, 2], ['backup', 3], ['set back', 1, 3]],
  [['backup', 3], ['unmounted disk', 1], ['backup', 3], ['set back', 1, 2, 3]],
  [['backup', 3], ['isolated', 1], ['set back', 1, 2, 3]],
  [['backup', 3], ['set back', 1, 2, 3], ['gone', 1]],
  [['backup', 3], ['set back', 1, 2, 3], ['hung disk', 2]],
]

// biome-ignore format: one disaster on each line
const OLD_INVENTORIES: [Disaster['before'], ...Disaster['events']][] = [
  ['two members were added', ['stopped', 2]],
  ['two members were added', ['empty disk', 1]],
  ['two members were added', ['gone', 1]],
  ['two members were removed', ['new address', 3]],
  ['two members were removed', ['gone', 4, 5], ['gone', 1]],
  ['all members were replaced', ['torn log', 2]],
  ['all members were replaced', ['gone', 4, 5]],
  ['an upgrade', ['stopped', 1, 2, 3]],
  ['an upgrade', ['hung disk', 2], ['stopped', 1, 3]],
  ['an upgrade', ['new address', 2], ['backup', 1], ['empty disk', 1, 2, 3]],
  ['an upgrade', ['backup', 2], ['clock ahead', 3], ['clock ahead', 1], ['empty disk', 1, 2, 3]],
]

for (const disaster of [
  ...OLD_INVENTORIES.map(([before, ...events]) => ({ size: 3, before, events })),
  ...FORMER_DEAD_ENDS.map(events => ({ size: 3, events })),
  {
    size: 5,
    events: [
      ['new address', 4],
      ['corrupt database', 5],
    ],
  } satisfies Disaster,
  {
    size: 5,
    events: [
      ['corrupt database', 3],
      ['stopped', 1],
    ],
  } satisfies Disaster,
  {
    size: 5,
    events: [
      ['full database', 5],
      ['cut link', 4],
      ['hung disk', 4],
    ],
  } satisfies Disaster,
  {
    size: 5,
    events: [
      ['empty disk', 4],
      ['set back', 3],
    ],
  } satisfies Disaster,
  ...Array.from({ length: 10 }, (_, seed) => randomDisaster(seed, 2)),
])
  test(`G1: the advice recovers the most data of ${titleOf(disaster)}`, slowTest(), async () => {
    await recover(disaster)
  })

for (const [next, changes, error] of [
  [[command('journalctl -u etcd'), runbookCommand('status')], 0, /Dead end/],
  [runbookCommand('04-cluster'), 1, /Circle: 04-cluster is advised again/],
  [runbookCommand('04-cluster'), 9, /Not healthy after 5 commands/],
] as const)
  test(`useless advice fails with "${error.source}"`, async () => {
    const finding = { level: 'fail', kind: 'member-down', message: 'etcd1 is down', next } as const
    const nothing = async () => undefined
    let runs = 0
    const run = async () => void runs++
    const state = () => String(Math.min(runs, changes))
    await assert.rejects(followNext({ status: async () => [finding], run, repair: nothing, state }), error)
  })

for (const [sentence, error, expected] of [
  ['then clear the alarm:', undefined, ['11-members', 'disarm']],
  ['then clear the alarm:', { message: 'refused' }, ['11-members']],
  ['or clear the alarm:', undefined, ['11-members']],
] as const)
  test(`"${sentence}" after a runbook that ${error ? 'fails' : 'succeeds'} gives ${expected}`, async () => {
    const next = [runbookCommand('11-members'), sentence, command('disarm')]
    const findings = [{ level: 'fail', kind: 'alarm-corrupt', message: 'Alarm CORRUPT', next } as const]
    const commands = await followNext({
      status: async () => findings.splice(0),
      run: async () => error,
      repair: async () => undefined,
      runOnHosts: async advice => adviceText(advice),
      state: () => '',
    })
    assert.deepEqual(commands, expected)
  })
