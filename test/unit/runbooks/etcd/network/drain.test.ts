import assert from 'node:assert/strict'
import { test } from 'node:test'
import { HEADER } from '../../../../../lib/resources/files.ts'
import cluster from '../../../../../runbooks/04-cluster.ts'
import maintenance from '../../../../../runbooks/14-maintenance.ts'
import { haproxyConfig } from '../../../../../runbooks/etcd/inventory/paths.ts'
import { killedRuns, moments, rewinding } from '../../../../simulation/kill.ts'
import { inventory } from '../../../../simulation/load-balancers.ts'
import { slowTest } from '../../../../simulation/slow.ts'
import { started } from '../../../../simulation/started.ts'
import { skipWaits } from '../../../promises/fixture.ts'

const CHANGED = inventory('etcd: { config: { snapshot-count: 9 } }')

/** A cluster behind lb1. A restarted member is DOWN for `readsDown` reads. */
const balanced = async ({ readsDown = 0, hashOf = (_name: string): string => '"hash":1' } = {}) => {
  const drained = new Set<string>()
  const down = new Map<string, number>()
  const failing = new Set<string>()
  const stateOf = (name: string) => {
    const reads = down.get(name)
    if (reads) down.set(name, reads - 1)
    return `${name} ${reads ? 'DOWN' : drained.has(name) ? 'DRAIN' : 'UP'}`
  }
  /** The queries to members, with each drain and restart between them. */
  const reads: string[] = []
  const w = await started(inventory(''), {
    functions: {
      haproxy_command: (_, [, command = '']) => {
        const [, name = '', state] = /etcd\/(\w+) state (\w+)/.exec(command) ?? []
        if (state === 'drain') reads.push('drain')
        if (state === 'drain') drained.add(name)
        else if (state && failing.has('lb1')) return 'no socket'
        else drained.delete(name)
      },
      'etcdctl endpoint hashkv': (_, __, { name }) => {
        const stdout = hashOf(name)
        return stdout ? { stdout } : 'context deadline exceeded'
      },
      until_ok: (_, __, { name }) => {
        reads.push('restart')
        if (drained.has(name)) down.set(name, readsDown)
        return failing.delete(name) && 'unhealthy'
      },
    },
    query: ({ name }, query) => {
      if (name.startsWith('etcd')) reads.push(query)
      if (query.includes('hashkv')) return hashOf(name)
      if (name !== 'lb1') return
      if (query === `text ${haproxyConfig}`) return HEADER
      if (query === 'output has_socket_client') return 'socat'
      if (query === 'unit haproxy.service') return { ActiveState: failing.has('unit') ? 'failed' : 'active' }
      if (query.includes('haproxy_backends') && failing.has('statistics')) return ''
      if (query.includes('haproxy_backends')) return ['etcd1', 'etcd2', 'etcd3'].map(stateOf).join('\n')
    },
  })
  const actions = () => w.log.join().match(/etcd\d state \w+|systemctl restart|shutdown|move-leader/g)
  return { ...w, drained, down, failing, reads, actions, roll: () => w.run(cluster, [], CHANGED) }
}

test(
  'each member is drained for its restart, and the run waits until HAProxy has it back',
  slowTest(),
  async () => {
    const w = await balanced({ readsDown: 3 })
    await w.roll()
    assert.deepEqual(w.actions(), [
      ...['etcd2 state drain', 'systemctl restart', 'etcd2 state ready'],
      ...['etcd3 state drain', 'systemctl restart', 'etcd3 state ready'],
      ...['move-leader', 'etcd1 state drain', 'systemctl restart', 'etcd1 state ready'],
    ])
    assert.deepEqual([...w.down.values()], [0, 0, 0])
  },
)

test('a drain does not make a rolling restart read the members again', slowTest(), async () => {
  const w = await balanced()
  await w.roll()
  const afterDrain = w.reads.flatMap((read, at) => (w.reads[at - 1] === 'drain' ? read : []))
  assert.deepEqual(afterDrain, ['restart', 'restart', 'restart'])
})

test(
  'a member that stays down in HAProxy is a warning, and the last member is never drained',
  slowTest(),
  async t => {
    const w = await balanced({ readsDown: Number.POSITIVE_INFINITY })
    skipWaits(t)
    await w.run(cluster, ['--allow-downtime'], CHANGED)
    assert.match(JSON.stringify(w.events), /"warning","message":"HAProxy on lb1 sends no clients to etcd2/)
    assert.deepEqual(w.actions()?.slice(6), ['move-leader', 'systemctl restart'])
  },
)

test('the last member that HAProxy can use does not restart', slowTest(), async t => {
  const w = await balanced({ readsDown: Number.POSITIVE_INFINITY })
  skipWaits(t)
  await assert.rejects(w.roll(), { exit: 5, message: /^Not restarting etcd1: .* HAProxy on lb1/ })
  assert.deepEqual(w.actions()?.slice(6), [])
})

test('no member restarts while the statistics of a running HAProxy cannot be read', slowTest(), async () => {
  const w = await balanced()
  w.failing.add('statistics')
  await assert.rejects(w.roll(), { exit: 5, message: /statistics of HAProxy on lb1 cannot be read/ })
  assert.equal(w.actions(), null)
  w.failing.add('unit')
  await w.roll()
})

test('the last member that HAProxy can use does not pause for a hash', slowTest(), async t => {
  const w = await balanced()
  for (const name of ['etcd1', 'etcd3']) w.down.set(name, Number.POSITIVE_INFINITY)
  skipWaits(t)
  await assert.rejects(w.run(maintenance, ['--compare']), { exit: 5, message: /^Not hashing etcd2: .* lb1/ })
})

test('a drain ends after a rollback', slowTest(), async () => {
  const w = await balanced()
  w.failing.add('etcd2')
  await assert.rejects(w.roll(), /etcd2 did not accept/)
  assert.deepEqual(w.actions(), [
    'etcd2 state drain',
    'systemctl restart',
    'systemctl restart',
    'etcd2 state ready',
  ])
})

test('the next run ends the drain of a run that was killed at any command', slowTest(), async () => {
  const whole = await balanced()
  await whole.roll()
  for await (const { w, at } of killedRuns(moments(whole.log.length, 7), rewinding(await balanced()), w =>
    w.roll(),
  )) {
    await w.roll()
    assert.deepEqual([...w.drained], [], `killed after ${at} commands`)
  }
})

test('--compare hashes one drained member at a time', slowTest(), async () => {
  const seen: string[] = []
  const hashOf = (name: string): string => {
    seen.push(`${name}: ${[...w.drained]}`)
    return '"hash":1'
  }
  const w = await balanced({ hashOf })
  w.drained.add('etcd1')
  await w.run(maintenance, ['--compare', '--dry-run'])
  await w.run(maintenance, ['--compare'])
  assert.deepEqual(seen, ['etcd2: etcd2', 'etcd3: etcd3', 'etcd1: etcd1'])
  assert.deepEqual(w.actions()?.slice(-4), [
    'etcd1 state drain',
    'shutdown',
    'move-leader',
    'etcd1 state ready',
  ])
})

test('a drain that cannot end does not hide the first error', slowTest(), async () => {
  const w = await balanced({ hashOf: () => undefined! })
  w.failing.add('lb1')
  await assert.rejects(w.run(maintenance, ['--compare']), /A command failed on etcd2/)
  w.failing.add('etcd2')
  await assert.rejects(w.roll(), /etcd2 did not accept/)
})

for (const [reply, error] of [
  ['"hash":2', /The members have different data/],
  ['"hash":2,"compact_revision":5', /Cannot compare the hashes/],
  [undefined, /A command failed on etcd3/],
] as const)
  test(`--compare fails and leaves no drain: ${error.source}`, async () => {
    const w = await balanced({ hashOf: name => (name === 'etcd3' ? reply! : '"hash":1') })
    await assert.rejects(w.run(maintenance, ['--compare']), error)
    assert.equal(w.drained.size, 0)
  })
