import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Event, emitter, quietly } from '../../../../lib/output/events.ts'
import { sharedTerminal } from '../../../../runbooks/etcd/launcher/clusters-table.ts'

const plan: Event = { event: 'note', message: 'the plan' }
const end: Event = { event: 'end', exit: 0, changed: 1, failed: 0, hosts: 1, ms: 1, ok: 0 }

const shown = (...events: Event[]): string[] => {
  const names: string[] = []
  events.forEach(emitter([quietly(({ event }) => names.push(event))]))
  return names
}

test('--quiet prints nothing for a successful run, and everything for a run that needs attention', () => {
  assert.deepEqual(shown(plan, end), [])
  assert.deepEqual(shown(plan, { ...end, exit: 10 }), ['note', 'end'])
  assert.deepEqual(shown(plan, { event: 'question', question: 'Restart?' }), ['note', 'question'])
  assert.deepEqual(shown(plan, { event: 'warning', message: 'slow disk' }, end), ['note', 'warning', 'end'])
})

test('--quiet prints the table of several clusters only if a cluster needs attention', () => {
  for (const exit of [0, 1] as const) {
    let printed = ''
    const screen = sharedTerminal({ write: text => (printed += text) }, 2, true)
    const clusters = ['a', 'b'].map(screen.one)
    for (const cluster of clusters) {
      cluster.status = { health: 'healthy', summary: '', members: [], loadBalancers: [], findings: [] }
      cluster.end(true)
    }
    emitter([screen.sink])({ event: 'clusters', exit, ms: 1, clusters: clusters.map(({ row }) => row(exit)) })
    assert.match(printed, exit ? /2 clusters/ : /^$/)
  }
})

test('--quiet prints a routine warning only together with another problem', () => {
  const names: string[] = []
  const emit = emitter([quietly(({ event }) => names.push(event), ['old version'])])
  emit({ event: 'warning', message: 'old version: upgrade', brief: 'old version' })
  assert.equal(names.length, 0)
  emit({ ...end, exit: 1 })
  assert.deepEqual(names, ['warning', 'end'])
})
