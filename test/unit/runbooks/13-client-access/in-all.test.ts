import assert from 'node:assert/strict'
import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import { test } from 'node:test'
import type { Problem } from '../../../../lib/errors/problem.ts'
import access from '../../../../runbooks/13-client-access.ts'
import all from '../../../../runbooks/all.ts'
import { moveToRevoked } from '../../../../runbooks/etcd/clients/access.ts'
import { adviceText } from '../../../simulation/advice.ts'
import { simulatedUsers, TEAMS } from '../../../simulation/clients.ts'
import { expiringAt } from '../../../simulation/pki/expiry.ts'
import { DAY } from '../../../simulation/pki/fixtures.ts'
import { slowTest } from '../../../simulation/slow.ts'
import { writable } from '../../../simulation/writable.ts'
import { emptyHosts, restarted, type Secured } from '../../promises/fixture.ts'
import { findingsOf } from '../etcd/launcher/guards/fixture.ts'

/** An existing cluster without authentication, whose inventory now lists clients. */
const listing = async () => {
  const { etcd, hooks } = simulatedUsers()
  const w = emptyHosts([], hooks)
  await w.run(all, [], { ...w.demo, authentication: false })
  w.demo.access = TEAMS
  w.log.length = 0
  return { w, etcd }
}

const assertRefused = async (w: Secured, expected: RegExp) => {
  for (const option of ['--yes', '--dry-run']) {
    const { exit, message, details }: Problem = await w.run(all, [option]).catch(error => error)
    assert.equal(exit, 5, option)
    assert.match(adviceText([message, details.next]), expected)
  }
}

const removedInStatus = async (w: Secured) =>
  (await findingsOf(w)).filter(finding => finding.includes('removed-client')).join()

test('all.ts adds, changes and revokes clients, and asks before it revokes', slowTest(), async () => {
  const { w, etcd } = await listing()
  await w.run(access)
  w.demo.access = { reports: { ...TEAMS.reports, read: ['/shop/'] }, shop: TEAMS['team-a'] }
  assert.ok(await w.run(all, ['--dry-run']))
  assert.match(await removedInStatus(w), /^fail .*team-a.*13-client-access/s)

  w.asked.length = 0
  await w.run(all)
  assert.deepEqual(w.asked, [
    'The certificates of team-a stop working permanently. Revoke them?',
    'All clients reconnect once. Take this access away from reports?',
    'Give this access to reports?',
  ])
  assert.deepEqual([...etcd.users.keys()], ['root', 'reports', 'shop'])
  assert.deepEqual(etcd.roles.get('reports'), [['read', '/shop/', '/shop0']])
  assert.deepEqual([await w.run(all), await removedInStatus(w), restarted(w)], [0, '', []])

  w.demo.access = undefined
  assert.match(await removedInStatus(w), /reports and shop/)
  await assertRefused(w, /would lock out reports and shop.*access: \{\}/s)
  w.demo.access = {}
  await w.run(all)
  assert.deepEqual([[...etcd.users.keys()], etcd.on], [['root'], true])
})

test(
  'a replaced certificate fails the drift job in its last 30 days, until its successor is handed out',
  slowTest(),
  async () => {
    const { w } = await listing()
    await w.run(access)
    const { directory } = w.demo.pki
    const file = `${directory}/access/reports/reports.crt`
    const renewWithDaysLeft = async (days: number) => {
      const end = new Date(Date.now() + (days + 0.5) * DAY)
      writeFileSync(file, expiringAt(readFileSync(file, 'utf8'), `${directory}/client-ca.key`, end))
      assert.ok(await w.run(all))
    }
    await renewWithDaysLeft(30)
    assert.equal(await w.run(all, ['--dry-run']), 0)

    // The marker file of one renewal does not count for the next.
    for (const days of [20, 29]) {
      await renewWithDaysLeft(days)
      const { exit, message, details }: Problem = await w.run(all, ['--dry-run']).catch(error => error)
      assert.deepEqual(
        [exit, message],
        [1, `The client reports may still use its old certificate, which expires in ${days} days`],
      )
      await w.run(access, /--handed-out \S+/.exec(adviceText(details.next))![0].split(' '))
      assert.equal(await w.run(all, ['--dry-run']), 0)
    }
  },
)

test(
  'a revocation that has not reached every member is reported, and all.ts finishes it',
  slowTest(),
  async () => {
    const { w } = await listing()
    await w.run(access)
    w.demo.access = undefined
    moveToRevoked(writable(w.demo), Object.keys(TEAMS))
    assert.match(await removedInStatus(w), /reports and team-a/)
    assert.ok(await w.run(all, ['--dry-run']))
    await w.run(access, ['--limit', 'etcd1,etcd2'])
    assert.match(await removedInStatus(w), /reports and team-a/)
    await w.run(all)
    assert.deepEqual([await removedInStatus(w), await w.run(access)], ['', 0])
  },
)

test(
  'status names a removed client without a readable pki/, but not a revoked client',
  slowTest(),
  async () => {
    const { w } = await listing()
    await w.run(access)
    w.demo.access = { reports: TEAMS.reports }
    await w.run(access)
    w.demo.access = {}
    const { directory } = w.demo.pki
    rmSync(directory, { recursive: true })
    assert.match(await removedInStatus(w), /^fail (?!.*team-a).*reports can still connect/s)
    // File modes do not stop root.
    writeFileSync(directory, '')
    assert.match(await removedInStatus(w), /^fail (?!.*team-a).*reports can still connect/s)
  },
)

test(
  'all.ts sets up the first clients of an existing cluster, but leaves its authentication, and names the next step',
  slowTest(),
  async () => {
    const { w, etcd } = await listing()
    w.demo.authentication = false
    await w.run(all)
    assert.deepEqual([...etcd.users.keys()], ['root', 'team-a', 'reports'])
    assert.equal(await w.run(all), 0)

    w.demo.authentication = true
    await assertRefused(w, /Authentication is off.*13-client-access/s)
    assert.equal(etcd.on, false)

    await w.run(access)
    w.demo.authentication = false
    await assertRefused(w, /Authentication is on.*docs\/clients.md/s)
  },
)
