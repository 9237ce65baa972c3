import assert from 'node:assert/strict'
import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import { describe, test } from 'node:test'
import { nodeRecord } from '../../../../../../runbooks/etcd/inventory/paths.ts'
import { PATRONI_FILE } from '../../../../../simulation/patroni.ts'
import { slowTest } from '../../../../../simulation/slow.ts'
import { ACCESS, siteAt } from './fixture.ts'

import {
  acceptsLogin,
  billingOn,
  failsStatus,
  isRevoked,
  lockedOut,
  NAME,
  ONLY_PG1,
  PG_CERTIFICATE,
} from './logins.ts'

describe('A node that leaves', () => {
  test("keeps its access until a run gets the cluster's name, and status fails", async () => {
    const s = await siteAt()
    assert.match((await s.fails('all --yes', billingOn('app1'))).text, /Not revoking app2 \(billing\)/)
    assert.deepEqual(lockedOut(s), [])
    await failsStatus(s, billingOn('app1'))
    assert.match(JSON.stringify(s.w.events), /removed-node/)
  })

  test("loses Patroni's certificate and password in the same run of all.ts", async () => {
    const s = await siteAt()
    await s.run('all --confirm-cluster demo', ONLY_PG1)
    assert.ok(
      isRevoked(s, s.textOn('pg2', PG_CERTIFICATE)) && !acceptsLogin(s, s.textOn('pg2', PATRONI_FILE)),
    )
    assert.deepEqual(lockedOut(s), ['pg2'])
  })

  test(
    "gets no files from an old inventory, and returns only with the cluster's name",
    slowTest(),
    async () => {
      const s = await siteAt()
      await s.run(NAME, billingOn('app1'))
      for (const command of ['05-pki', 'all --yes', `${ACCESS} --yes`]) {
        assert.match((await s.fails(command)).text, /app2 was removed from the nodes of billing/)
        assert.deepEqual(lockedOut(s), ['app2'])
      }
      await s.run(NAME)
      assert.deepEqual(lockedOut(s), [])
    },
  )

  test('keeps its files working if the whole key is removed', async () => {
    const s = await siteAt()
    const byHand = { 'access.billing': '/billing/' }
    await s.fails(`${ACCESS} --yes`, byHand)
    await s.run(NAME, byHand)
    assert.deepEqual([lockedOut(s), await s.run(ACCESS, byHand)], [[], 0])
  })

  test('was recorded although no run could read it', async () => {
    const s = await siteAt()
    rmSync(s.local('nodes'))
    for (const { files } of s.w.machines.values()) files.delete(nodeRecord)
    s.on('app2').isFull = true
    await s.fails(ACCESS)
    await s.run(NAME, billingOn('app1'))
    assert.deepEqual(lockedOut(s), ['app2'])
  })

  test('loses its access from a clone that has missed its return', slowTest(), async () => {
    const s = await siteAt()
    await s.run(NAME, billingOn('app1'))
    const retired = readFileSync(s.local('nodes'))
    await s.run(NAME)
    writeFileSync(s.local('nodes'), retired)
    await s.run(NAME, billingOn('app1'))
    assert.deepEqual([lockedOut(s), await s.run(ACCESS, billingOn('app1'))], [['app2'], 0])
  })

  test('cannot lock the primary out by ignoring the pause', slowTest(), async () => {
    for (const command of [NAME, `${NAME} --now`]) {
      const s = await siteAt()
      s.on('pg2').patroni.hangs = true
      await s.run(command, ONLY_PG1)
      assert.deepEqual(lockedOut(s), ['pg2'])
    }
  })

  test(
    'loses its password after a kill, with the same command, also if another node fails',
    slowTest(),
    async () => {
      const command = 'all --confirm-cluster demo'
      const whole = await siteAt()
      await whole.run(command, ONLY_PG1)
      const at = whole.w.log.findIndex(line => line.includes('user add pg+next'))
      const s = await siteAt()
      await s.kill(at - 1, command, ONLY_PG1)
      s.on('pg1').isFull = true
      await s.fails(command, ONLY_PG1)
      assert.ok(!acceptsLogin(s, s.textOn('pg2', PATRONI_FILE)))
    },
  )

  test('is asked for with the order that the run takes', async () => {
    for (const [command, order] of [
      [NAME, /get the new files first/],
      [`${NAME} --now`, /locked out until/],
    ] as const) {
      const s = await siteAt()
      await s.run(command, billingOn('app1'))
      assert.match(s.w.askedByName[0]!, order)
    }
  })

  test('changes nothing in a dry run, which names the restarts', async () => {
    const s = await siteAt()
    await s.run(`${ACCESS} --dry-run`, ONLY_PG1)
    assert.match(JSON.stringify(s.w.events), /Deliver the files of pg to 10.0.0.42.*restart patroni/)
    assert.deepEqual([s.w.log, await s.run(ACCESS)], [[], 0])
  })
})
