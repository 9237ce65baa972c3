import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Problem } from '../../../../lib/errors/problem.ts'
import restore from '../../../../runbooks/09-restore.ts'
import { ACCIDENTS } from '../../../simulation/disasters/accidents.ts'
import { simulateHosts } from '../../../simulation/disasters/hosts.ts'

// --keep etcd1, while ssh does not reach some members. A row has the faults of each member, joined by +.

const keepFirst = async (faults: string[], learners = 0) => {
  const hosts = await simulateHosts(faults.length)
  const { nodes } = hosts
  for (const node of nodes.slice(1, 1 + learners)) hosts.entryOf(node)!.isLearner = true
  for (const [at, node] of nodes.entries())
    for (const fault of faults[at]!.split('+').filter(Boolean))
      ACCIDENTS[fault as keyof typeof ACCIDENTS](node, hosts)
  const without = nodes.flatMap(({ name, away }) => (away ? name : [])).join()
  for (const { away, machine } of nodes) if (away) hosts.simulation.switchOff(machine)
  const run = (keep = ['--keep', 'etcd1']): Promise<Problem | undefined> => {
    hosts.settle()
    const words = ['--from-survivor', ...keep, '--without', without]
    return hosts.simulation.run(restore, words).then(
      () => undefined,
      error => error,
    )
  }
  return { ...hosts, run }
}
const shown = (faults: string[]) => faults.map(fault => fault || 'serves').join(', ')
const REFUSAL = /can still reach a quorum with members in --without/

for (const faults of [
  ['', 'no ssh', 'no ssh'],
  ['', 'no ssh', 'off'],
  ['', 'stopped', 'no ssh'],
  ['', '', 'no ssh', 'no ssh'],
  ['hung disk', 'no ssh', 'no ssh'],
  ['', '', 'no ssh', 'no ssh', 'no ssh'],
  ['stopped', '', 'no ssh', 'no ssh', 'no ssh'],
])
  test(`--keep is refused: ${shown(faults)}`, async () => {
    const { run, simulation } = await keepFirst(faults)
    const problem = await run()
    assert.match(String(problem?.message), REFUSAL)
    assert.deepEqual([problem!.exit, simulation.log], [5, []])
  })

for (const faults of [
  ['', 'off', 'off'],
  ['isolated', 'no ssh', 'no ssh'],
  ['', 'no ssh+isolated', 'off'],
  ['', '', 'no ssh'],
  ['stopped', '', 'no ssh'],
  ['', '', '', 'no ssh', 'no ssh'],
])
  test(`--keep restores: ${shown(faults)}`, async () => {
    const { run, nodes, commits } = await keepFirst(faults)
    assert.ifError(await run())
    assert.ok(commits(nodes[0]!))
  })

test('a learner does not replace the vote of a member in --without', async () => {
  const { run } = await keepFirst(['', '', 'no ssh'], 1)
  assert.match(String((await run())?.message), REFUSAL)
})

test('--keep is refused if the members in --without return while the question is open', async () => {
  const { run, nodes, simulation, settle } = await keepFirst(['isolated', 'no ssh', 'no ssh'])
  simulation.onAsked(() => {
    nodes[0]!.blocks.clear()
    settle()
  })
  assert.match(String((await run())?.message), REFUSAL)
  assert.deepEqual(simulation.log, [])
})

test('--keep accepts a member that is a cluster of its own', async () => {
  const { run } = await keepFirst(['isolated', 'no ssh', 'no ssh'])
  assert.ifError(await run())
  assert.doesNotMatch(String((await run())?.message), REFUSAL)
})

const LISTENS = /^etcd still listens on .*, and they are a majority/

for (const keep of [[], ['--keep', 'etcd1']]) {
  const restoreWith = ['--from-survivor', ...keep].join(' ')

  for (const faults of [
    ['stopped', 'no ssh', 'no ssh'],
    ['stopped', 'off', 'no ssh', 'no ssh', 'no ssh'],
    ['stopped', 'isolated', 'no ssh', 'no ssh', 'no ssh'],
  ])
    test(`${restoreWith} is refused: ${shown(faults)}`, async () => {
      const { run, simulation } = await keepFirst(faults)
      const problem = await run(keep)
      assert.match(String(problem?.message), LISTENS)
      assert.deepEqual([problem!.exit, simulation.log], [5, []])
    })

  for (const faults of [
    ['stopped', 'no ssh', 'off'],
    ['stopped', 'no ssh+stopped', 'no ssh+stopped'],
    ['stopped+isolated', 'no ssh', 'no ssh'],
  ])
    test(`${restoreWith} restores: ${shown(faults)}`, async () => {
      const { run, nodes, commits } = await keepFirst(faults)
      assert.ifError(await run(keep))
      assert.ok(commits(nodes[0]!))
    })
}

test('a stopped survivor is refused if the majority returns while the question is open', async () => {
  const { run, nodes, simulation } = await keepFirst(['stopped+isolated', 'no ssh', 'no ssh'])
  simulation.onAsked(() => nodes[0]!.blocks.clear())
  assert.match(String((await run([]))?.message), LISTENS)
  assert.deepEqual(simulation.log, [])
})

test('a frozen survivor is refused while a majority listens', async () => {
  const { run, simulation } = await keepFirst(['', 'no ssh', 'no ssh'])
  simulation.forge((_, query, honest) => (query.startsWith('output member_status') ? 'timeout' : honest))
  assert.match(String((await run([]))?.message), /^etcd still listens on etcd2, etcd3/m)
  assert.deepEqual(simulation.log, [])
})
