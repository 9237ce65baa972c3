import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { diagnosisOf, LB, NODE, type Scene, STRANGER } from './fixture.ts'

const finds = (title: string, scene: Scene, ...expected: string[]) =>
  test(title, async () => {
    const { causes, obstacles } = await diagnosisOf(scene)
    const found = [
      ...causes.map(({ kind, member, peer, client }) =>
        [kind, member, peer, client].filter(Boolean).join(' '),
      ),
      ...obstacles.map(({ kind, host }) => `${kind} ${host}`),
    ]
    assert.deepEqual(found, expected)
  })

const fsyncs = (ms: number, more = {}) => ({
  rates: { proposals: 10, fsyncs: 10, fsyncSeconds: ms / 100, ...more },
})
const waits = (ms: number) => ({ cpuWait: ms * 1e8 })
const WRITING = { all: fsyncs(1) }

describe('Faults', () => {
  finds('a quiet cluster has none', {})
  finds('a slow disk', { ...WRITING, etcd2: fsyncs(101) }, 'disk etcd2')
  finds(
    'a slow disk of the database alone',
    { ...WRITING, etcd2: fsyncs(1, { commits: 1, commitSeconds: 0.4 }) },
    'disk etcd2',
  )
  finds('a starved CPU explains its slow fsyncs', { ...WRITING, etcd2: fsyncs(300, waits(35)) }, 'cpu etcd2')
  finds('a short wait does not', { ...WRITING, etcd2: fsyncs(300, waits(2.5)) }, 'disk etcd2', 'cpu etcd2')
  finds(
    'a member that is too starved for its metrics',
    { etcd2: { rates: waits(900), last: { proposals: undefined } } },
    'cpu etcd2',
    'not-measured etcd2',
  )
  finds(
    'the slow links of one member',
    { etcd3: { rttMs: 200 } },
    'network etcd3 etcd1',
    'network etcd3 etcd2',
  )
  finds('a link that has just recovered', { etcd3: { earlierRttMs: 208, rttMs: 62.7 } })
  finds(
    'a link that is better, but still slow',
    { etcd3: { earlierRttMs: 208, rttMs: 120 } },
    ...['network etcd3 etcd1', 'network etcd3 etcd2'],
  )
  finds('members that are meant to be far apart', {
    etcd3: { rttMs: 150 },
    inventory: { etcd: { config: { 'heartbeat-interval': 150, 'election-timeout': 1500 } } },
  })
  finds(
    'the worst fault is first, and a load comes last',
    { all: fsyncs(1, { putBytes: 9e7 }), etcd1: fsyncs(30, { putBytes: 9e7 }), etcd2: fsyncs(90) },
    ...['disk etcd2', 'disk etcd1', 'writes'],
  )
})

describe('No member looks fine that', () => {
  finds('does not run', { etcd2: { last: { pid: 0 } } }, 'not-measured etcd2')
  finds('has restarted', { etcd2: { last: { pid: 8 } } }, 'not-measured etcd2')
  finds('has no leader', { etcd2: { last: { hasLeader: 0 } } }, 'no-leader etcd2')
  finds('commits nothing', { ...WRITING, etcd2: { rates: { proposals: 0, fsyncs: 0 } } }, 'stalled etcd2')
})

describe('Loads', () => {
  const owners = { [NODE]: [`${NODE}:5001 billing.service app`, `${NODE}:5002 shop.service app`] }
  const billing = (requests: number, more = {}) => ({ from: NODE, port: 5001, requests, ...more })
  const shop = (requests: number, more = {}) => ({ from: NODE, port: 5002, requests, ...more })
  const stranger = (requests: number, more = {}) => ({ from: STRANGER, port: 6000, requests, ...more })
  const on = (rates: Record<string, number>, ...sockets: ReturnType<typeof billing>[]) => {
    const requests = sockets.reduce((sum, one) => sum + one.requests, 0)
    const { proposals = 0 } = rates
    return { owners, all: { rates: { proposals } }, etcd1: { rates: { requests, ...rates }, sockets } }
  }

  finds('a busy healthy cluster has none', on({ proposals: 90, reads: 160 }, billing(250)))
  finds(
    'many writes of one of two clients on a node',
    on({ proposals: 2000 }, billing(2000), shop(250)),
    'writes billing',
  )
  finds('three equal writers', on({ proposals: 3000 }, billing(1000), shop(1000), stranger(1000)), 'writes')
  finds(
    'a busier reader is not blamed for the writes',
    on({ proposals: 1100, reads: 1900 }, billing(1100), shop(1900)),
    'writes',
  )
  finds(
    'large writes',
    on({ proposals: 5, putBytes: 5e6 }, billing(5, { received: 5e6 }), shop(250)),
    'writes billing',
  )
  finds(
    'large reads of an unknown machine',
    on({ sent: 2e7 }, stranger(1, { sent: 2e7 })),
    `reads ${STRANGER}`,
  )
  finds(
    'the events of many watches',
    on({ proposals: 10, changedKeys: 10, putBytes: 1e5, events: 2000, sent: 2e7 }, shop(1, { sent: 2e7 })),
    'watches shop',
  )
  finds('new watches', on({ watchers: 500 }, shop(500), billing(50)), 'watches shop')
  finds(
    'logins next to a busier client',
    on({ proposals: 8, logins: 8 }, shop(16), billing(250)),
    'logins shop',
  )
  finds(
    'logins of a client that was not seen',
    on({ proposals: 8, logins: 8, received: 9e4 }, shop(1), billing(250)),
    'logins',
  )

  const backup = { from: '127.0.0.1', port: 7000, requests: 1, sent: 5e7, isClosed: true } as const
  const SNAPSHOT = { snapshotChunks: 5e7 / 32768 }
  finds('a backup is not a load', on({ ...SNAPSHOT, sent: 5e7 }, backup))
  finds(
    'a backup is not blamed',
    on({ ...SNAPSHOT, sent: 7e7 }, backup, billing(1, { sent: 2e7 })),
    'reads billing',
  )

  finds(
    'behind HAProxy',
    {
      ...on({ proposals: 2000 }, { from: LB, port: 6000, requests: 2000 }),
      lb1: { sockets: [billing(2000)] },
    },
    'writes billing',
  )
  finds(
    'through the gateway',
    {
      ...on({ sent: 2e7 }, shop(1, { sent: 2e7 }), {
        from: '127.0.0.1',
        port: 7000,
        requests: 1,
        sent: 2.1e7,
      } as never),
      owners: { ...owners, '10.0.0.11': ['127.0.0.1:7000 etcd.service etcd'] },
    },
    'reads shop',
  )

  const short = [1, 2, 3, 4].map(port => billing(1, { port, sent: 5e6, isClosed: true }))
  const seen = (...units: string[]) => ({
    [NODE]: units.map((unit, at) => `${NODE}:${9000 + at} ${unit} etcdctl`),
  })
  finds(
    'short connections',
    { ...on({ sent: 2e7 }, ...short), owners: seen('billing.service', 'billing.service') },
    'reads billing',
  )
  finds(
    'short connections of two units',
    { ...on({ sent: 2e7 }, ...short), owners: seen('billing.service', 'shop.service') },
    `reads ${NODE}`,
  )

  const blind = on({ proposals: 2000 }, billing(100))
  finds(
    'without the short connections, no share counts',
    { ...blind, etcd1: { ...blind.etcd1, isIncomplete: true } },
    'writes',
  )

  const writer = on({ proposals: 2000, revision: 2000, changedKeys: 2000 }, stranger(2000))
  finds(
    'a client without nodes, by its keys',
    { ...writer, keys: ['/crm/a', '/crm/b', '/x/c'] },
    'writes crm',
  )
  for (const inventory of [
    { authentication: false },
    { access: { crm: { write: '/crm/' }, tool: { all: true } } },
  ])
    finds(
      `but not with ${JSON.stringify(inventory)}`,
      { ...writer, keys: ['/crm/a'], inventory },
      `writes ${STRANGER}`,
    )
})

describe('The key prefixes', () => {
  const writing = (rates: object, keys: string[] = ['/a/b']) =>
    diagnosisOf({ all: { rates: { proposals: 100, revision: 100, changedKeys: 100, ...rates } }, keys })

  test('never have the name of a key, or a control character', async () => {
    const { prefixes, tables } = await writing({}, [
      '/a/b/secret',
      '/a/b/c/d',
      '/a/secret',
      'secret',
      '/\x1b[2J\n/x',
    ])
    assert.deepEqual(prefixes!.map(({ prefix }) => prefix).sort(), ['', '/\x1b[2J\n/', '/a/', '/a/b/'])
    assert.ok(tables[1]!.rows.some(([name]) => name === 'keys in /?[2J?/'))
  })

  test('come from a watch of at most 1000 revisions, 5000 keys and 4 MB', async () => {
    for (const [rates, revisions] of [
      [{}, 1000],
      [{ putBytes: 1e8 }, 4],
      [{ changedKeys: 1e5 }, 5],
    ] as const)
      assert.deepEqual((await writing(rates)).scripts, [`written_keys ${2500 - revisions + 1}`])
    const { scripts, tables } = await writing({ putBytes: 1e9 })
    assert.deepEqual([scripts, tables[1]!.rows], [[], [['key prefixes', 'not measured', '–', '–']]])
  })
})
