import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { addBilling, UNITS, writeFile } from '../../../../../simulation/nodes.ts'
import { ACCESS, ADDRESSES, newSite, SETTINGS } from './fixture.ts'

const NODE = '10.0.0.45'
const KEY = '/etc/billing/etcd/billing.key'
const CLIENTS = {
  'access.billing': { ...(SETTINGS['access.billing'] as object), nodes: [NODE] },
  'access.pg': { patroni: '/service/', nodes: [ADDRESSES.pg1] },
  'access.k8s': { kubernetes: true, nodes: [ADDRESSES.pg2] },
}

describe('Clients that are not installed on a new cluster', async () => {
  const s = newSite({ 'etcd.version': SETTINGS['etcd.version'], members: SETTINGS.members })
  const node = () => s.w.machines.get(`${NODE}:22`)!
  const withKeys = (answer?: string) =>
    s.w.forge((_, query, honest) => (query.startsWith('output has_keys') ? answer : honest))
  withKeys('no')
  await s.run('all', CLIENTS)
  const printed = JSON.stringify(s.w.events)
  const reset = s.savepoint()

  test('get their files, and the run says how to start them', () => {
    assert.equal(node().files.get(KEY)!.text, s.inFolder('billing', 'billing.key'))
    assert.equal(s.textOn('pg1', '/etc/patroni/etcd/pg.key'), s.inFolder('pg', 'pg.key'))
    assert.deepEqual([node().files.get(KEY)!.owner, node().files.get(KEY)!.mode], ['root', '0600'])
    assert.match(printed, /has no Unix account billing.*Run this before you start the client/)
    assert.match(printed, /kube-apiserver does not run on.*pki\/demo\/access\/k8s\/kubespray\.yml/)
    assert.match(printed, /Then let a run verify it:[^}]*\ball\b/)
  })

  test('are no drift, and only a warning in status', async () => {
    assert.equal(await s.run('all --dry-run', CLIENTS), 0)
    await s.run('status', CLIENTS).catch(() => {})
    const { findings } = s.w.events.findLast(event => event.event === 'status')!
    const own = findings.filter(({ kind }) => kind.startsWith('node-'))
    assert.deepEqual(
      new Set(own.map(({ level, kind }) => `${level} ${kind}`)),
      new Set(['warn node-not-started']),
    )
  })

  test('get their keys after their installation', async () => {
    addBilling(node())
    node().files.delete(`active ${UNITS.billing}`)
    await s.run('all', CLIENTS)
    assert.equal(node().files.get(KEY)!.owner, 'billing')
  })

  test('do not lose the key of another account to root', async () => {
    reset()
    writeFile(node(), KEY, 'old', '0600', 'biling', 'biling')
    assert.match((await s.fails(ACCESS, CLIENTS)).text, /has no Unix account billing/)
    assert.equal(node().files.get(KEY)!.text, 'old')
  })

  test('fail the run if a program on their node is connected', async () => {
    reset()
    s.w.forge((_, query, honest) => {
      if (query.startsWith('output program_sockets')) return `${NODE}:40000`
      return query.startsWith('output has_keys') ? 'no' : honest
    })
    assert.match((await s.fails(ACCESS, CLIENTS)).text, /has no Unix account billing/)
  })

  for (const answer of ['yes', undefined])
    test(`fail the run if ${answer ? 'they have keys' : 'their keys cannot be read'}`, async () => {
      reset()
      withKeys(answer)
      const { exit, text } = await s.fails(ACCESS, CLIENTS)
      assert.equal(exit, 5)
      assert.match(text, /account billing.*account postgres.*kube-apiserver does not run/s)
    })
})
