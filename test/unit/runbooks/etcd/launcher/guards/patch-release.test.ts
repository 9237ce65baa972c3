import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { test } from 'node:test'
import install from '../../../../../../runbooks/01-install.ts'
import unit from '../../../../../../runbooks/02-unit.ts'
import cluster from '../../../../../../runbooks/04-cluster.ts'
import pki from '../../../../../../runbooks/05-pki.ts'
import tls from '../../../../../../runbooks/06-tls.ts'
import backup from '../../../../../../runbooks/08-backup.ts'
import upgrade from '../../../../../../runbooks/10-upgrade.ts'
import rotate from '../../../../../../runbooks/12-rotate-certificates.ts'
import maintenance from '../../../../../../runbooks/14-maintenance.ts'
import monitoring from '../../../../../../runbooks/15-monitoring.ts'
import all from '../../../../../../runbooks/all.ts'
import { requireArchive } from '../../../../../../runbooks/etcd/install/release.ts'
import type { ClusterSpec } from '../../../../../../runbooks/etcd/inventory/cluster.ts'
import { DEFAULT_VERSION } from '../../../../../../runbooks/etcd/inventory/releases.ts'
import { loaded, withLines } from '../../../../../simulation/inventory.ts'
import { slowTest } from '../../../../../simulation/slow.ts'
import { temporaryFolder } from '../../../../../simulation/temporary-folder.ts'
import { edited, restarted, secured } from '../../../../promises/fixture.ts'
import { findingsOf } from './fixture.ts'
import { ALL, stop } from './states.ts'

// The inventory has a newer patch release than the members.

const OLD = '3.7.1'
const INVENTORIES = { 'a new default': [], 'a new etcd.version': [`etcd: { version: ${DEFAULT_VERSION} }`] }

const pending = async (lines: string[]) => {
  const w = await secured([`etcd: { version: ${OLD} }`])
  const { etcd, hasDefaultVersion } = loaded(withLines(...lines))[0]!
  const versions = () => ALL.map(name => w.on(name).runs && w.on(name).version)
  return { ...w, newer: { ...w.demo, etcd, hasDefaultVersion }, versions }
}
type Pending = Awaited<ReturnType<typeof pending>>

const assertKept = (w: Pending) => {
  assert.deepEqual(w.versions(), [OLD, OLD, OLD])
  assert.ok(!w.log.join().includes(DEFAULT_VERSION), 'the run has used the new release')
}
const assertUpgraded = (w: Pending) =>
  assert.deepEqual(w.versions(), [DEFAULT_VERSION, DEFAULT_VERSION, DEFAULT_VERSION])

for (const [cause, lines] of Object.entries(INVENTORIES)) {
  test(`${cause} does not stop renewals, backups or maintenance`, slowTest(), async () => {
    const w = await pending(lines)
    for (const book of [pki, tls, backup, monitoring]) await w.run(book, [], w.newer)
    await w.run(backup, ['--now'], w.newer)
    w.fill()
    await w.run(maintenance, [], w.newer)
    await w.run(rotate, [], w.newer)
    assertKept(w)
    assert.match(JSON.stringify(w.events), /This run keeps etcd 3\.7\.1/)
    assert.match((await findingsOf(w, w.newer)).join(), /warn version: .*etcd1 runs 3\.7\.1.*all\.ts/s)
  })

  test(
    `despite ${cause}, 04-cluster starts members, and changes their settings during NOSPACE`,
    slowTest(),
    async () => {
      const w = await pending(lines)
      for (const stopped of [['etcd3'], ALL]) {
        stop(w, [...stopped])
        await w.run(cluster, [], w.newer)
      }
      w.fill()
      await assert.rejects(w.run(cluster, [], edited(w.newer)), { message: /NOSPACE alarm is still set/ })
      assert.equal(restarted(w).length, 3)
      assertKept(w)
    },
  )

  for (const book of [all, upgrade])
    test(`${book.name} installs ${cause}`, slowTest(), async () => {
      const w = await pending(lines)
      assert.ok(await w.run(book, ['--dry-run'], w.newer))
      await w.run(book, [], w.newer)
      assertUpgraded(w)
      assert.equal(await w.run(all, [], w.newer), 0)
    })
}

test('01, 02 and 04 install a new etcd.version, but not a new default', slowTest(), async () => {
  for (const lines of Object.values(INVENTORIES)) {
    const w = await pending(lines)
    for (const book of [install, unit, cluster]) await w.run(book, [], w.newer)
    if (lines.length) assertUpgraded(w)
    else assertKept(w)
  }
})

test('all.ts installs a new default only in a healthy cluster', slowTest(), async () => {
  const w = await pending([])
  stop(w, ['etcd3'])
  await w.run(all, [], w.newer)
  assertKept(w)
  w.fill()
  await w.run(all, [], w.newer).catch(() => {})
  assertKept(w)
})

test('an empty machine gets the release of the members, unless the inventory names another', async () => {
  const w = await pending([])
  w.wipe('etcd3')
  await w.run(install, ['--limit', 'etcd3'], w.newer)
  assert.ok(w.on('etcd3').files.has(`/opt/etcd/${OLD}/etcd`))
  assert.ok(!w.log.join().includes(DEFAULT_VERSION))
  await w.run(install, ['--limit', 'etcd3'], { ...w.newer, hasDefaultVersion: false })
  assert.ok(w.on('etcd3').files.has(`/opt/etcd/${DEFAULT_VERSION}/etcd`))
})

test('with install.from: push, only the upgrade needs the new archive', async () => {
  const w = await pending([])
  const archives = temporaryFolder()
  const newer = { ...w.newer, install: { ...w.newer.install, from: 'push' as const, archives } }
  const isMissing = { exit: 2, message: new RegExp(`etcd-v${DEFAULT_VERSION}-\\S+ is missing`) }
  assert.throws(() => requireArchive(newer), isMissing)
  writeFileSync(`${archives}/etcd-v${OLD}-linux-amd64.tar.gz`, '')
  requireArchive(newer)
  await assert.rejects(w.run(upgrade, ['--dry-run'], newer), isMissing)
  w.wipe('etcd3')
  await w.run(install, ['--limit', 'etcd3'], newer)
})

test('install.packageVersion keeps its release when the default changes', () => {
  const [{ etcd, hasDefaultVersion }] = loaded(
    withLines(`install: { from: package, packageVersion: ${OLD}-1 }`),
  ) as [ClusterSpec]
  assert.deepEqual([etcd.version, hasDefaultVersion], [OLD, undefined])
})

test('once a member has the new release, no run takes it back', async () => {
  const w = await pending([])
  await w.run(upgrade, ['--canary'], w.newer)
  w.crash('etcd2')
  await w.run(cluster, [], w.newer)
  assert.equal(w.on('etcd2').version, DEFAULT_VERSION)
})
