import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { interrupted } from '../../../../../../lib/errors/problem.ts'
import { deliver, type Options } from '../../../../../../runbooks/etcd/clients/nodes/deliver.ts'
import { foldersWithNodes } from '../../../../../../runbooks/etcd/clients/nodes/delivery.ts'
import { forRun } from '../../../../../../runbooks/etcd/inventory/run-state.ts'
import type { Settings } from '../../../../../simulation/features/world.ts'
import { sampleOf } from '../../../../../simulation/kill.ts'
import type { Machine } from '../../../../../simulation/machine.ts'
import { addProgram, NODE_FUNCTIONS, startProgram } from '../../../../../simulation/nodes.ts'
import { slowTest } from '../../../../../simulation/slow.ts'
import { ACCESS, ADDRESSES, type NodeName, newSite, SETTINGS } from './fixture.ts'

// Which nodes get their files at the same time.

const CLIENTS: Record<string, { nodes: NodeName[]; unit?: string }> = {
  a: { nodes: ['app1', 'app2'], unit: 'a.service' },
  b: { nodes: ['app1', 'app2'], unit: 'b.service' },
  c: { nodes: ['app1'], unit: 'c.service' },
  r1: { nodes: ['app1'], unit: 'r.service' },
  r2: { nodes: ['app2'], unit: 'r.service' },
  t1: { nodes: ['app1'], unit: 't@1.service' },
  t2: { nodes: ['app2'], unit: 't@2.service' },
  n1: { nodes: ['app1'] },
  n2: { nodes: ['app2'] },
}
const RENEWAL = { 'pki.leafDays': 365 }
const certificateOf = (name: string) => `/etc/billing/${name}/${name}.crt`

/** The units that fail with another certificate than this one. */
const pinned = new Map<string, string | undefined>()
for (const { unit } of Object.values(CLIENTS))
  if (unit) NODE_FUNCTIONS[`systemctl restart ${unit}`] = m => startProgram(m, unit)
NODE_FUNCTIONS['wait_stable'] = (m: Machine, [unit = '']) =>
  pinned.has(unit) && pinned.get(unit) !== m.files.get(certificateOf(unit[0]!))?.text ? 'it fails' : undefined

/** The check of c takes longer than all others. */
NODE_FUNCTIONS['retry_for'] = async (_, [, message]) => {
  if (message === 'the check of c fails') for (let turn = 0; turn < 20; turn++) await setImmediate()
}

const entries = Object.entries(CLIENTS).map(([name, { nodes, unit }]) => [
  `access.${name}`,
  {
    ...{ write: `/${name}/`, nodes: nodes.map(node => ADDRESSES[node]), directory: `/etc/billing/${name}` },
    ...(unit && { unit, check: 'true' }),
  },
])
const settings: Settings = { ...SETTINGS, 'access.billing': undefined, ...Object.fromEntries(entries) }

const setUp = async () => {
  const site = newSite(settings)
  for (const node of [site.on('app1'), site.on('app2')]) node.programs = {}
  for (const [name, { nodes, unit }] of Object.entries(CLIENTS))
    for (const node of unit ? nodes : [])
      addProgram(site.on(node), unit!, { name, user: 'root', command: [name] })
  await site.setUpWithoutAuth(Object.fromEntries(entries.map(([key]) => [key, undefined])))
  await site.run(ACCESS)
  site.skipDays(300)
  return { site, reset: site.savepoint() }
}
const { site: s, reset } = await setUp()
test.beforeEach(() => {
  reset()
  pinned.clear()
})

const short = (title: string) => {
  const [, client, address] = /^Deliver the files of (\S+) to (\S+)$/.exec(title) ?? []
  return client && `${client}:${Object.entries(ADDRESSES).find(([, own]) => own === address)![0]}`
}

/** For each step of the last run, the nodes that have sent commands: `b:app1 c:app1`. */
const rounds = () => {
  const all: Set<string>[] = []
  for (const event of s.w.events)
    if (event.event === 'step-start') all.push(new Set())
    else if (event.event === 'command' && short(event.step)) all.at(-1)!.add(short(event.step)!)
  return all.filter(({ size }) => size).map(round => [...round].sort().join(' '))
}
const ROUNDS = [
  'a:app1',
  'a:app2 b:app1 c:app1 n1:app1 r1:app1 t1:app1',
  'b:app2 n2:app2 r2:app2 t2:app2',
  'pg:pg2',
  'pg:pg1',
]
const isCurrent = (name: string, node: NodeName) =>
  s.textOn(node, certificateOf(name)) === s.inFolder(name, `${name}.crt`)
const outdated = () =>
  Object.entries(CLIENTS).flatMap(([name, { nodes }]) =>
    nodes.flatMap(node => (isCurrent(name, node) ? [] : `${name}:${node}`)),
  )
const pin = (name: string) => pinned.set(`${name}.service`, s.textOn('app1', certificateOf(name)))

const deliverWith = (users: string[], optionsOf: (own: ReturnType<typeof foldersWithNodes>) => Options) => {
  s.w.events.length = 0
  const script: Parameters<typeof s.w.run>[0] = run => {
    const folders = foldersWithNodes(run.cluster).filter(({ user }) => users.includes(user))
    return deliver(run, folders, { restarted: ({ program }) => !program, ...optionsOf(folders) })
  }
  return s.w.run(script, [], forRun(s.inventory(settings)))
}

describe('A delivery to several clients', () => {
  test(
    'tries one node, and then changes unrelated clients together. A dry run shows the same rounds',
    slowTest(),
    async () => {
      await s.run('05-pki --dry-run', RENEWAL)
      assert.deepEqual(rounds(), ROUNDS)
      await s.run('05-pki', RENEWAL)
      assert.deepEqual([rounds(), outdated()], [ROUNDS, []])
    },
  )

  test('tests all clients of a round before it restarts one, and overlaps their changes', async () => {
    const inBackground: string[] = []
    s.w.onRequest((_, request) => {
      if (request.inBackground) inBackground.push(request.text.includes('keep_old') ? 'change' : 'other')
    })
    await s.run('05-pki', RENEWAL).finally(() => s.w.onRequest(() => {}))
    assert.deepEqual(inBackground.slice(0, 10), [...Array(5).fill('other'), ...Array(5).fill('change')])
    const phases = s.w.events.flatMap(one => (one.event === 'mutation' && short(one.step) ? one.phase : []))
    assert.deepEqual(phases.slice(2, 14), [...Array(6).fill('begin'), ...Array(6).fill('end')])
  })

  test('rolls back only the client that fails, and stops only its delivery', slowTest(), async () => {
    pin('b')
    const { exit, text } = await s.fails('05-pki', RENEWAL)
    assert.deepEqual([exit, outdated()], [1, ['b:app1', 'b:app2']])
    assert.match(text, /^b on app1 did not accept.*b on app1 is rolled back and healthy; app2 unchanged/s)
    assert.equal(s.w.log.filter(line => line.includes('roll_back')).length, 1)
  })

  test('names each client that fails on one node', slowTest(), async () => {
    for (const name of ['b', 'c']) pin(name)
    const { text } = await s.fails('05-pki', RENEWAL)
    assert.match(text, /^b on app1 did not accept the change: it fails\nc on app1 did not accept/)
  })

  test('stays with one node at a time until a node has passed', slowTest(), async () => {
    for (const name of ['a', 'b']) pin(name)
    await s.fails('05-pki', RENEWAL)
    assert.deepEqual(rounds().slice(0, 4), ['a:app1', 'b:app1', 'c:app1', 'n1:app1 r1:app1 t1:app1'])
  })

  test('does not count a stopped client as a pass', async () => {
    s.on('app1').files.delete('active a.service')
    await s.run('05-pki', RENEWAL)
    assert.deepEqual(rounds().slice(0, 2), ['b:app1', 'a:app1 b:app2 c:app1 n1:app1 r1:app1 t1:app1'])
  })

  test('tries each kind of change on one node', async () => {
    s.on('app1').files.delete('/etc/billing/a/etcdctl.env')
    for (const name of ['b', 'c', 'r1']) s.on('app1').files.delete(`/etc/billing/${name}/ca.crt`)
    await s.run(ACCESS)
    assert.deepEqual(rounds(), ['a:app1', 'b:app1', 'c:app1 r1:app1'])
  })

  test('does not restart a unit together with a unit that it requires', async () => {
    s.on('app1').properties!['b.service']!['RequiredBy'] = 'c.service'
    await s.run('05-pki', RENEWAL)
    assert.deepEqual(rounds().slice(1, 3), [
      'a:app2 b:app1 n1:app1 r1:app1 t1:app1',
      'b:app2 c:app1 n2:app2 r2:app2 t2:app2',
    ])
  })

  test('asks for each node with --confirm', slowTest(), async () => {
    await s.run('05-pki --confirm', RENEWAL)
    assert.deepEqual([rounds().length, outdated()], [13, []])
  })

  test('finishes its round after Ctrl-C, and starts no other', async t => {
    const { run } = s.w
    t.after(() => Object.assign(s.w, { run }))
    const checkpoint = (after: string) => {
      if (s.w.log.some(line => line.includes('restart b.service')))
        throw interrupted(`Stopped after ${after}`)
    }
    s.w.run = (what, words, inventory) => run(what, words, inventory, checkpoint)
    const { exit, text } = await s.fails('05-pki', RENEWAL)
    assert.deepEqual([exit, rounds(), s.on('app1').kept!.size], [130, ROUNDS.slice(0, 2), 0])
    assert.match(text, /Stopped after “Deliver the files of 6 clients to 2 nodes”/)
  })

  test('resumes after a kill at each command', slowTest(), async () => {
    await s.run('05-pki', RENEWAL)
    const ofNodes = [...s.w.log.keys()].filter(at => /^10\.0\.0\.4[14]:/.test(s.w.log[at]!))
    assert.ok(ofNodes.length)
    for (const commands of sampleOf(ofNodes, 13)) {
      reset()
      const moment = await s.kill(commands, '05-pki', RENEWAL)
      await s.run('05-pki', RENEWAL)
      assert.deepEqual([outdated(), s.on('app1').kept!.size, s.on('app2').kept!.size], [[], 0, 0], moment)
    }
  })

  test('restarts unrelated clients together after a restore', async () => {
    await deliverWith(['a', 'b', 'c'], () => ({}))
    assert.deepEqual(rounds(), ['a:app1', 'a:app2 b:app1 c:app1', 'b:app2'])
  })

  test('changes all nodes of a service together if its credentials have ended, but not those of Patroni', async () => {
    for (const node of ['pg1', 'pg2'] as const) s.on(node).files.delete('/etc/patroni/etcd/pg.crt')
    await deliverWith(['a', 'r1', 'r2', 'pg'], all => {
      const ended = all.filter(({ user }) => user !== 'r2')
      return { ending: ended, ended }
    })
    assert.deepEqual(rounds(), ['a:app1 a:app2 r1:app1', 'r2:app2', 'pg:pg2', 'pg:pg1'])
  })
})
