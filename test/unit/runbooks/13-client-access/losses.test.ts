import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { test } from 'node:test'
import access from '../../../../runbooks/13-client-access.ts'
import type { Access } from '../../../../runbooks/etcd/inventory/cluster.ts'
import { site } from '../../../simulation/clients.ts'
import { Killed } from '../../../simulation/simulation.ts'
import { slowTest } from '../../../simulation/slow.ts'
import { findingsOf } from '../etcd/launcher/guards/fixture.ts'

const may = (rights: Partial<Access>): Access => ({ write: [], read: [], all: false, ...rights })
const [WRITES, NARROW] = [may({ write: ['/a/'] }), may({ write: ['/a/b/'] })]
const GATEWAY = { ...WRITES, httpGateway: true }

const siteWith = async (app: Access) => {
  const found = await site()
  found.demo.access = { app }
  await found.w.run(access)
  found.w.log.length = found.w.asked.length = found.w.events.length = 0
  return found
}
type Site = Awaited<ReturnType<typeof siteWith>>

/** The members that have closed their connections since the last change of a user or a role. */
const closed = ({ w: { log } }: Site) =>
  log
    .slice(log.findLastIndex(line => /etcdctl (user|role|auth) /.test(line)) + 1)
    .flatMap(line => /^(\w+): close_connections/.exec(line)?.[1] ?? [])
    .sort()
const ALL = ['etcd1', 'etcd2', 'etcd3']

const reported = async ({ w }: Site) =>
  (await findingsOf(w)).filter(finding => /^fail (excess-rights|open-watches)/.test(finding)).join()

for (const [what, before, after, loss] of [
  ['a narrower prefix', WRITES, NARROW, 'read and write access to /a/'],
  ['read-only access', WRITES, may({ read: ['/a/'] }), 'write access to /a/'],
  ['a prefix instead of all keys', may({ all: true }), WRITES, 'full access'],
  ['a certificate instead of a password', GATEWAY, WRITES, 'its current password'],
] as const)
  test(`${what} is shown as a loss, needs an answer, and ends open watches`, async () => {
    const found = await siteWith(before)
    const { w, demo } = found
    demo.access = { app: after }
    await w.run(access, ['--dry-run'])
    assert.match(JSON.stringify(w.events), new RegExp(`app loses ${loss}.*client connections`))
    w.closeTerminal()
    await assert.rejects(w.run(access), { exit: 2, message: /access away from app/ })
    assert.doesNotMatch(w.log.join(), /etcdctl|close_connections/)
    await w.run(access, ['--yes'])
    assert.deepEqual([closed(found), await w.run(access)], [ALL, 0])
  })

test('more rights are printed, need an answer, and close no connection', async () => {
  const found = await siteWith(may({ read: ['/a/b/'] }))
  const { w, demo } = found
  w.closeTerminal()
  for (const [app, gain] of [
    [NARROW, 'write access to /a/b/'],
    [WRITES, 'read and write access to /a/'],
    [may({ all: true }), 'full access'],
  ] as const) {
    demo.access = { app }
    w.log.length = w.events.length = 0
    await assert.rejects(w.run(access), { exit: 2, message: /Give this access to app/ })
    assert.deepEqual([w.log, JSON.stringify(w.events).includes(`app gets ${gain}"`)], [[], true])
    assert.ok(await w.run(access, ['--yes']))
    assert.deepEqual(closed(found), [])
  }
})

test('the switch to authentication, a new password and a deleted user end open watches', async () => {
  const found = await site()
  const { w, demo, etcd, directory } = found
  demo.access = { app: GATEWAY }
  await w.run(access)
  assert.deepEqual(closed(found), ALL)

  writeFileSync(`${directory}/access/app/password`, 'another')
  await w.run(access, ['--clients-updated'])
  assert.deepEqual([closed(found), /away from app/.test(w.asked.at(-1)!)], [ALL, true])

  etcd.users.set('backdoor', ['root'])
  w.log.length = 0
  await w.run(access, ['--revoke-unlisted'], { ...demo, access: {} })
  assert.deepEqual(closed(found), ALL)
  assert.equal(w.log.filter(line => line.includes('close_connections')).length, 3)
})

test(
  'after a kill at any point, status fails until the next run has ended the watches',
  slowTest(),
  async () => {
    const found = await siteWith(WRITES)
    const { w, demo, etcd } = found
    const [reset, roles] = [w.savepoint(), structuredClone(etcd.roles)]
    demo.access = { app: NARROW }
    for (let commands = 0, isKilled = true; isKilled; commands += 2) {
      reset()
      etcd.roles = structuredClone(roles)
      w.killAfter(commands)
      isKilled = await w.run(access).then(
        () => false,
        error => error instanceof Killed,
      )
      w.killAfter(Number.POSITIVE_INFINITY)
      assert.equal(Boolean(await reported(found)), isKilled)
      await w.run(access)
      assert.deepEqual([[...new Set(closed(found))], await reported(found)], [ALL, ''])
    }
  },
)

test('a member that a run has left out ends its watches in the next run', slowTest(), async () => {
  const found = await siteWith(WRITES)
  const { w, demo } = found
  demo.access = { app: NARROW }
  await w.run(access, ['--limit', 'etcd1,etcd2'])
  assert.match(await reported(found), /open watches on etcd3\n/)
  assert.equal(await w.run(access, ['--limit', 'etcd1,etcd2']), 0)
  await w.run(access)
  assert.deepEqual([closed(found), await reported(found)], [ALL, ''])
})
