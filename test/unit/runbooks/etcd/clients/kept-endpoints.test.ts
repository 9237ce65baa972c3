import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { memoize } from '../../../../../lib/util/functions.ts'
import type { Settings } from '../../../../simulation/features/world.ts'
import { addApiserver } from '../../../../simulation/nodes.ts'
import { slowTest } from '../../../../simulation/slow.ts'
import { ACCESS, newSite, SETTINGS, type Site, SWAP } from './nodes/fixture.ts'

// The cluster has load balancers, and the runs get an inventory from before them.

const [VIRTUAL_IP, LB1, LB2] = ['10.0.0.20', '10.0.0.21', '10.0.0.22']
const MEMBERS = ['10.0.0.11', '10.0.0.12', '10.0.0.13']
const TWO = { loadBalancers: { lb1: LB1, lb2: LB2 } }
const WITH_VIRTUAL_IP = { ...TWO, virtualAddress: VIRTUAL_IP }
const NAME = '--yes --confirm-cluster demo'

const urls = (addresses: string[], port = 2379) => addresses.map(one => `https://${one}:${port}`).join()

const setUp = memoize(async (feature: string) => {
  const site = newSite({ ...SETTINGS, ...JSON.parse(feature) })
  await site.setUpWithoutAuth()
  await site.run(ACCESS)
  // HAProxy keeps running on a machine that has left the inventory.
  for (const name of ['app1', 'app2'] as const)
    site.on(name).openHosts = Object.fromEntries([VIRTUAL_IP, LB1, LB2].map(one => [one, one]))
  return { site, reset: site.savepoint() }
})
const siteWith = async (feature: Settings) => {
  const { site, reset } = await setUp(JSON.stringify(feature))
  reset()
  return site
}

/** The endpoints in the folder, and on each node. */
const assertEndpoints = (s: Site, expected: string, message = 'folder, app1, app2') => {
  const onNodes = (['app1', 'app2'] as const).map(name => s.textOn(name, '/etc/billing/etcd/etcdctl.env')!)
  const all = [s.inFolder('billing', 'etcdctl.env'), ...onNodes].map(text => /ENDPOINTS=(.*)/.exec(text)![1])
  assert.deepEqual(all, [expected, expected, expected], message)
}

/** The run passes, or is refused only because it keeps something. */
const runOld = async (s: Site, command: string, old: Settings) => {
  await s.run(command, old).catch(error => assert.match(error.message, /^Not (ending|revoking)/, error.stack))
  assert.doesNotMatch(JSON.stringify(s.w.events), /another etcd|Cannot update/, command)
}

const CASES: [title: string, feature: Settings, old: Settings, kept: string, ended: string][] = [
  ['the virtual IP', WITH_VIRTUAL_IP, { virtualAddress: undefined }, urls([VIRTUAL_IP]), urls([LB1, LB2])],
  ['one load balancer', TWO, { loadBalancers: { lb2: LB2 } }, urls([LB1, LB2]), urls([LB2])],
  [
    'all load balancers and their port',
    { ...WITH_VIRTUAL_IP, 'haproxy.port': 2479 },
    { loadBalancers: undefined, virtualAddress: undefined, 'haproxy.port': undefined },
    urls([VIRTUAL_IP], 2479),
    urls(MEMBERS),
  ],
]

for (const [title, feature, old, kept, ended] of CASES)
  describe(`An inventory without ${title}`, slowTest(), () => {
    for (const command of ['all', '04-cluster', '05-pki', '07-haproxy'])
      test(`keeps the endpoints in ${command} --yes`, async () => {
        const s = await siteWith(feature)
        await runOld(s, `${command} --yes`, old)
        assertEndpoints(s, kept)
        assert.deepEqual(s.actions(), [])
        assert.equal(await s.run('all --dry-run'), 0)
      })

    test('has no finding about the nodes', async () => {
      const s = await siteWith(feature)
      await s.run('status', old).catch(error => assert.equal(error.exit, 1, error))
      const { findings } = s.w.events.find(event => event.event === 'status')!
      assert.deepEqual(
        findings.filter(({ kind }) => kind.startsWith('node-')),
        [],
      )
    })

    test('still gives the folders a new port of the members', slowTest(), async () => {
      const s = await siteWith(feature)
      await runOld(s, 'all --yes --allow-downtime', { ...old, 'etcd.clientPort': 2579 })
      assert.match(s.inFolder('pg', 'patroni.yml'), /10\.0\.0\.11:2579/)
      assertEndpoints(s, kept)
    })

    for (const command of ['all', '05-pki', '07-haproxy'])
      test(`ends the endpoints with the cluster's name in ${command}`, async () => {
        const s = await siteWith(feature)
        await s.run(`${command} --dry-run`, old)
        assert.match(JSON.stringify(s.w.events), /Write the folder of billing/)
        await s.run(command, old)
        assertEndpoints(s, ended)
        await runOld(s, 'all --yes', old)
        assertEndpoints(s, ended, 'a later run')
      })

    test(
      'ends the endpoints in the next run, if the run with the name could not write the folders',
      slowTest(),
      async () => {
        const s = await siteWith(feature)
        await s.run('05-pki --limit etcd1,etcd2,etcd3', old)
        assertEndpoints(s, kept)
        await runOld(s, '04-cluster --yes', old)
        assertEndpoints(s, ended)
      },
    )
  })

for (const [title, feature, old, kept] of CASES)
  test(
    `Without ${title}, a revocation keeps the endpoints, and a new client gets them`,
    slowTest(),
    async () => {
      const s = await siteWith(feature)
      const before = s.inFolder('billing', 'billing.crt')
      await runOld(s, `${ACCESS} --revoke billing ${NAME}`, { ...old, 'access.crm': '/crm/' })
      assert.notEqual(s.textOn('app1', '/etc/billing/etcd/billing.crt'), before)
      assertEndpoints(s, kept)
      assert.ok(s.inFolder('crm', 'etcdctl.env').includes(`=${kept}\n`))
    },
  )

test('A new member reaches the folders, while the run keeps a load balancer', slowTest(), async () => {
  const s = await siteWith(TWO)
  const old = {
    loadBalancers: { lb2: LB2 },
    members: { ...(SWAP['members'] as Settings), etcd3: MEMBERS[2] },
  }
  Object.assign(old.members, { etcd5: '10.0.0.15' })
  await runOld(s, '11-members --yes', old)
  assert.match(s.inFolder('pg', 'patroni.yml'), /10\.0\.0\.14.*10\.0\.0\.15/s)
  assertEndpoints(s, urls([LB1, LB2]))
})

test(
  '11-members refuses an inventory without the virtual IP before it changes a folder',
  slowTest(),
  async () => {
    const s = await siteWith(WITH_VIRTUAL_IP)
    const { exit, text } = await s.fails(`11-members ${NAME}`, { ...SWAP, virtualAddress: undefined })
    assert.deepEqual([exit, s.w.log], [5, []], text)
    assertEndpoints(s, urls([VIRTUAL_IP]))
  },
)

test('A kube-apiserver may use a virtual IP that the inventory lacks', slowTest(), async () => {
  const s = await siteWith(WITH_VIRTUAL_IP)
  const k8s = { 'access.k8s': { kubernetes: true, nodes: ['10.0.0.45'] } }
  addApiserver(s.w.machines.get('10.0.0.45:22')!, [VIRTUAL_IP])
  await s.run(ACCESS, k8s)
  await s.run('status', { ...k8s, virtualAddress: undefined }).catch(() => {})
  assert.doesNotMatch(JSON.stringify(s.w.events.find(({ event }) => event === 'status')!), /"node-/)
})

test('A load balancer with a new address keeps no endpoint', slowTest(), async () => {
  const s = await siteWith(TWO)
  await s.run('all --yes', { loadBalancers: { lb1: '10.0.0.23', lb2: LB2 } })
  assertEndpoints(s, urls(['10.0.0.23', LB2]))
})

test("A drill leaves the nodes that use production's virtual IP", slowTest(), async () => {
  const s = await siteWith(WITH_VIRTUAL_IP)
  const drill = { members: { etcd1: '10.0.0.15' }, loadBalancers: undefined, virtualAddress: undefined }
  await s.fails(`all --new-cluster ${NAME}`, drill)
  const { text } = await s.fails(`all ${NAME}`, drill)
  assert.match(text, /billing on app1 uses another etcd/)
  assert.ok(s.inFolder('billing', 'etcdctl.env').includes('=https://10.0.0.15:2379\n'))
  assert.ok(s.textOn('app1', '/etc/billing/etcd/etcdctl.env')!.includes(VIRTUAL_IP))
})
