import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { readNodes } from '../../../../../../runbooks/etcd/clients/nodes/delivery.ts'
import type { NodeState } from '../../../../../../runbooks/etcd/clients/nodes/layout.ts'
import { forRun } from '../../../../../../runbooks/etcd/inventory/run-state.ts'
import { adviceText } from '../../../../../simulation/advice.ts'
import {
  addProgram,
  type ClientMachine,
  crashUnit,
  failCheck,
  failUnit,
  neverStartUnit,
  stopUnit,
  UNITS,
  writeFile,
} from '../../../../../simulation/nodes.ts'
import { ADDRESSES, type NodeName, SETTINGS, type Site, siteAt } from './fixture.ts'

const CHECKED = {
  ...SETTINGS,
  'access.billing': { ...(SETTINGS['access.billing'] as object), check: 'true' },
}

/** Reads one node, as status does or as another run does. */
const read = async (s: Site, name: NodeName, runsChecks = false) => {
  let state!: NodeState & { obstacle?: string }
  await s.w.run(
    async ({ cluster }) => {
      const all = await readNodes(cluster, undefined, { runsChecks })
      state = all.find(({ node }) => node.address === ADDRESSES[name])!
      state.obstacle = (await state.delivery?.restartObstacle?.([]))?.message
    },
    [],
    forRun(s.inventory(CHECKED)),
  )
  return { ...state, summary: [state.condition, ...state.faults.map(({ message }) => message)].join(': ') }
}

const setProperties = (m: ClientMachine, more: Record<string, string>) =>
  Object.assign(m.properties![UNITS.billing]!, more)
const broken = (what: string) => `broken: billing on ${ADDRESSES.app1} does not work: ${what}`
const [FAILED, CRASHING] = ['has failed', 'keeps crashing'].map(what => broken(`billing.service ${what}`))

/** The state, what any run reads, and what status reads if that differs. */
const ROWS: [string, (m: ClientMachine) => unknown, string, string?][] = [
  ['runs', () => {}, 'works'],
  ['has failed', m => failUnit(m), FAILED!],
  ['has failed, and is disabled', m => [failUnit(m), m.files.delete(`enabled ${UNITS.billing}`)], 'broken'],
  ['waits for its restart', m => crashUnit(m), CRASHING!],
  [
    'is up between two crashes',
    m => [crashUnit(m, UNITS.billing, { isUp: true }), failCheck(m)],
    'works',
    CRASHING,
  ],
  ['stays up after its repair', m => setProperties(m, { NRestarts: '9' }), 'works'],
  ['starts slowly', m => [setProperties(m, { ActiveState: 'activating' }), failCheck(m)], 'works'],
  ['was stopped', m => [stopUnit(m), failCheck(m)], 'stopped'],
  ['was stopped, and has exited with 143', m => stopUnit(m, UNITS.billing, { asFailed: true }), 'stopped'],
  [
    'was ended by its watchdog',
    m => [stopUnit(m, UNITS.billing, { asFailed: true }), setProperties(m, { Result: 'watchdog' })],
    FAILED!,
  ],
  [
    'has failed to start after a stop',
    m => [
      failUnit(m),
      setProperties(m, { InactiveExitTimestampMonotonic: '30', ExecMainExitTimestampMonotonic: '31' }),
    ],
    FAILED!,
  ],
  ['has never started', m => neverStartUnit(m), 'new'],
  ['fails its check', m => failCheck(m), 'works', broken('its check fails')],
  ['has a full disk', m => Object.assign(m, { isFull: true }), 'works'],
  ['has a full disk, and has failed', m => failUnit(Object.assign(m, { isFull: true })), FAILED!],
]

describe('The condition of a node', () => {
  for (const [title, prepare, inRun, inStatus = inRun] of ROWS)
    test(`a service that ${title}`, async () => {
      const s = await siteAt()
      prepare(s.on('app1'))
      assert.equal((await read(s, 'app1')).summary, inRun)
      assert.equal((await read(s, 'app1', true)).summary, inStatus)
    })

  test('a fault has its cause, the command for the log, and the key `owner`', async () => {
    const s = await siteAt()
    failCheck(s.on('app1'), 'no route\x1b[2J')
    const { kind, level, details } = (await read(s, 'app1', true)).faults[0]!
    assert.deepEqual([kind, level], ['node-broken', 'fail'])
    assert.match(details.because!, /^no route/)
    assert.ok(!details.because!.includes('\x1b'))
    assert.match(adviceText(details.next), /journalctl -u billing\.service.*access\.billing\.owner/s)
  })

  test('is unknown without a login, and after a failed read', async () => {
    const s = await siteAt()
    s.turnOff('app2')
    assert.equal((await read(s, 'app2')).summary, 'unknown')
    s.w.forge((_, query, honest) => (query.startsWith('output run_probes') ? '' : honest))
    assert.equal((await read(s, 'app1', true)).summary, 'unknown')
    s.w.failReads((_, query) => query.includes('write_obstacle'))
    assert.equal((await read(s, 'app1')).summary, 'unknown')
  })

  test('is unknown for a Patroni that has keys, but that the run does not find', async () => {
    const s = await siteAt()
    Object.assign(s.on('pg2'), { programs: {}, properties: {} })
    s.patroni.crash(s.on('pg2'))
    s.w.forge((_, query, honest) => (query.startsWith('output has_keys') ? 'yes' : honest))
    assert.equal((await read(s, 'pg2')).summary, 'unknown')
  })

  test('is that of Patroni, also if vip-manager and confd have failed', async () => {
    const s = await siteAt()
    addProgram(s.on('pg2'), 'confd.service', { name: 'confd', user: 'root', command: ['confd'] })
    crashUnit(s.on('pg2'), UNITS.vipManager)
    failUnit(s.on('pg2'), 'confd.service')
    assert.match(
      (await read(s, 'pg2')).summary,
      /^works: .*vip-manager.* keeps crashing: .*confd.* has failed$/,
    )
  })
})

describe('The reading shows before a delivery', () => {
  test('that Patroni cannot be paused for its restart', async () => {
    const s = await siteAt()
    assert.equal((await read(s, 'pg2')).obstacle, undefined)
    for (const name of ['pg1', 'pg2'] as const) s.patroni.crash(s.on(name))
    s.patroni.state.keys.delete('leader')
    assert.match((await read(s, 'pg2')).obstacle!, /has no leader/)
    stopUnit(s.on('pg2'), UNITS.patroni)
    assert.equal((await read(s, 'pg2')).obstacle, undefined)
  })

  test('that a file needs --adopt', async () => {
    const s = await siteAt()
    writeFile(s.on('app1'), '/etc/billing/etcd/billing.crt', 'its own')
    const { condition, problem } = await read(s, 'app1')
    assert.equal(condition, 'works')
    assert.match(adviceText(problem!.details.next), /--adopt/)
  })
})
