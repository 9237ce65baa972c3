import assert from 'node:assert/strict'
import { test } from 'node:test'
import adopt from '../../../../runbooks/17-adopt.ts'
import { lostHistory } from '../../../../runbooks/etcd/cluster/compaction.ts'
import { slowTest } from '../../../simulation/slow.ts'
import { beforeMove } from '../16-move/fixture.ts'
import { DEBIAN, discovery, type Setup, unmanaged, withVariables } from './fixture.ts'

const OFF = { 'auto-compaction-retention': '0' }
const ON = { 'auto-compaction-retention': '1h' }
const retention = (value: string) => withVariables(DEBIAN, { AUTO_COMPACTION_RETENTION: value })
const KUBERNETES = { compact_rev_key: 'compact_rev_key\n' }

const CASES: [string, Setup, Record<string, string>, object][] = [
  ['switches compaction on', DEBIAN, {}, ON],
  ['switches it on for a retention of 0', retention('0'), {}, ON],
  [
    'keeps the retention of the cluster',
    retention('72h'),
    KUBERNETES,
    { 'auto-compaction-retention': '72h' },
  ],
  [
    'keeps a retention that the first member lacks',
    n => retention(n === 2 ? '8' : '')(n),
    {},
    { 'auto-compaction-retention': '8' },
  ],
  ['leaves compaction to kube-apiserver', DEBIAN, KUBERNETES, OFF],
  [
    'finds a Kubernetes that has not compacted yet',
    DEBIAN,
    { client_keys: '/registry/namespaces/default\ncomplete' },
    OFF,
  ],
]
for (const [title, setup, outputs, config] of CASES)
  test(`--from ${title}`, async () => {
    const { run, clusters } = discovery(unmanaged(setup, outputs))
    await run()
    assert.deepEqual(clusters()[0]!.etcd.config, config)
  })

test('--from writes no inventory if it cannot look for Kubernetes', async () => {
  const w = unmanaged()
  w.failReads((_, script) => script.includes('compact_rev_key'))
  await assert.rejects(discovery(w).run(), { exit: 1, message: /Cannot read the state of/ })
})

const HISTORY = /discards? the old values of all keys, except those of the last 1h/

test('the question and the dry run of an adoption name the history that goes', slowTest(), async () => {
  for (const [setup, isLost] of [
    [DEBIAN, true],
    [retention('72h'), true],
    [retention('1'), false],
  ] as const) {
    const w = unmanaged(setup)
    await w.run(adopt, ['--dry-run'])
    assert.equal(HISTORY.test(JSON.stringify(w.events)), isLost)
    await w.run(adopt)
    assert.deepEqual(
      w.asked.map(question => HISTORY.test(question)),
      [isLost],
    )
  }
})

test('an adoption without compaction does not warn if Kubernetes compacts', async () => {
  const w = unmanaged(DEBIAN, KUBERNETES)
  await w.run(adopt, ['--dry-run'], { ...w.spec, etcd: { ...w.spec.etcd, config: OFF } })
  assert.doesNotMatch(JSON.stringify(w.events), /Compaction is off|will discard/)
})

test('the question of a move names the history too', async () => {
  const w = beforeMove()
  await w.move([])
  assert.match(w.asked[0]!, HISTORY)
})

test('another mode may discard history, and a longer period does not', () => {
  const lost = (now: string, wanted: object) =>
    lostHistory({ 'auto-compaction-retention': now }, { ...wanted }).items
  assert.deepEqual(lost('90m', { 'auto-compaction-retention': '2' }), [])
  assert.match(
    String(lost('1', { 'auto-compaction-mode': 'revision', 'auto-compaction-retention': '1000' })),
    /the last 1000 revisions$/,
  )
})
