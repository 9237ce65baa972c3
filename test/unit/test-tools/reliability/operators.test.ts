import assert from 'node:assert/strict'
import { test } from 'node:test'
import { parse } from 'yaml'
import type { Stamped } from '../../../../lib/output/events.ts'
import { portsOf } from '../../../reliability/operators/lock-holder.ts'
import { assertUnchanged, withSettings } from '../../../reliability/operators/operator.ts'
import { changing, checkRace, type Side } from '../../../reliability/operators/races.ts'

const INVENTORY = `# Made by hand.
clusters:
  demo:
    members: { etcd1: 10.0.0.11 }
    etcd:
      version: 3.5.30
`

test('a setting is merged into the inventory', () => {
  const text = withSettings(INVENTORY, [
    { at: ['etcd', 'config'], to: { 'snapshot-count': 5 } },
    { at: ['backup', 'keepHourly'], to: 7 },
  ])
  assert.deepEqual(parse(text), {
    clusters: {
      demo: {
        members: { etcd1: '10.0.0.11' },
        etcd: { version: '3.5.30', config: { 'snapshot-count': 5 } },
        backup: { keepHourly: 7 },
      },
    },
  })
})

test('the source ports of processes are found for IPv4 and IPv6', () => {
  const sockets = `ESTAB 0 0 10.0.0.1:41000 10.0.0.11:22 users:(("ssh",pid=12,fd=3))
ESTAB 0 0 [fd00::1]:41001 [fd00::11]:22 users:(("ssh",pid=13,fd=3))
ESTAB 0 0 10.0.0.1:41002 10.0.0.11:22 users:(("ssh",pid=123,fd=3))
`
  assert.deepEqual(portsOf(sockets, [12, 13]), [41000, 41001])
})

test('what changed between two footprints is named', () => {
  assertUnchanged('a\nb', 'a\nb')
  assert.throws(() => assertUnchanged('a\nb', 'a\nc'), /something changed: c/)
  assert.throws(() => assertUnchanged('a\nb', 'a'), /something changed: lines went/)
})

const started = new Date('2026-01-02T03:04:05.600Z')

const side = (who: string, exit: number, seconds: number[], message?: string): Side => {
  const at = (second: number) => new Date(started.getTime() + second * 1000).toISOString()
  const mutations = seconds.map(
    (second, index): Stamped => ({
      event: 'mutation',
      phase: index % 2 ? 'end' : 'begin',
      host: 'etcd1',
      step: 's',
      what: [],
      at: at(second),
    }),
  )
  const error: Stamped[] = message ? [{ event: 'error', exit: 4, message, details: {}, at: at(9) }] : []
  return { who, book: '08-backup', ended: { exit, events: [...mutations, ...error], stderr: '' } }
}

const HELD = 'root@ops-1 is running 08-backup on demo since 03:04:06 UTC (1 s ago), step 1 of 6. Wait.'

test('a refusal that names the other run passes', () => {
  const found = checkRace([side('root@ops-1', 0, [1, 2]), side('root@ops-2', 4, [], HELD)], 'demo', started)
  assert.equal(found.met && found.winner.who, 'root@ops-1')
})

test('consecutive runs do not count as a race', () => {
  const both = [side('root@ops-1', 0, [1, 2]), side('root@ops-2', 0, [3, 4])] as const
  assert.deepEqual(checkRace(both, 'demo', started), { met: false })
})

test('two runs that change hosts at the same time are reported', () => {
  const both = [side('root@ops-1', 0, [1, 3]), side('root@ops-2', 0, [2, 4])] as const
  assert.throws(() => checkRace(both, 'demo', started), /both changed hosts at the same time/)
})

test('a refused run that changed a host is reported', () => {
  const both = [side('root@ops-1', 0, [1, 2]), side('root@ops-2', 4, [3, 4], HELD)] as const
  assert.throws(() => checkRace(both, 'demo', started), /refused had changed hosts/)
})

for (const [what, said] of [
  ['somebody else', HELD.replace('ops-1', 'ops-3')],
  ['another runbook', HELD.replace('08-backup', '04-cluster')],
  ['a run of an earlier round', HELD.replace('03:04:06', '03:03:59')],
  ['nobody', 'Another run holds the lock. Wait.'],
] as const)
  test(`a refusal that names ${what} is reported`, () => {
    const both = [side('root@ops-1', 0, [1, 2]), side('root@ops-2', 4, [], said)] as const
    assert.throws(() => checkRace(both, 'demo', started), /holder was not named/)
  })

test('two refusals and other exit codes are reported', () => {
  const refused = side('root@ops-2', 4, [], HELD)
  assert.throws(() => checkRace([refused, refused], 'demo', started), /both runs were refused/)
  assert.throws(() => checkRace([side('root@ops-1', 1, [1, 2]), refused], 'demo', started), /another way/)
})

test('the time of changes is that of the first and the last', () => {
  assert.deepEqual(changing(side('a', 0, [1, 2, 3, 4]).ended), {
    from: '2026-01-02T03:04:06.600Z',
    to: '2026-01-02T03:04:09.600Z',
  })
  assert.equal(changing(side('a', 0, []).ended), undefined)
})
