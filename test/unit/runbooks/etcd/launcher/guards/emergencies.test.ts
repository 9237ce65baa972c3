import assert from 'node:assert/strict'
import { appendFileSync, cpSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import install from '../../../../../../runbooks/01-install.ts'
import unit from '../../../../../../runbooks/02-unit.ts'
import datadir from '../../../../../../runbooks/03-datadir.ts'
import cluster from '../../../../../../runbooks/04-cluster.ts'
import pki from '../../../../../../runbooks/05-pki.ts'
import backup from '../../../../../../runbooks/08-backup.ts'
import restore from '../../../../../../runbooks/09-restore.ts'
import maintenance from '../../../../../../runbooks/14-maintenance.ts'
import * as paths from '../../../../../../runbooks/etcd/inventory/paths.ts'
import { LOCAL_RECORD } from '../../../../../../runbooks/etcd/pki/local-record.ts'
import { snapshotOf } from '../../../../../simulation/backups.ts'
import { temporaryFolder } from '../../../../../simulation/temporary-folder.ts'
import { secured, withEtcd } from '../../../../promises/fixture.ts'
import { freshCluster, refusal } from './fixture.ts'
import { addClient, stop, withoutLast } from './states.ts'

// An exception must not only pass the guards. The rest of its runbook must work in that state, too.

const OLD_PKI = /^pki.demo is older than the cluster/

test('with an old pki/, 04-cluster starts a stopped member, and refuses once all members run', async () => {
  const w = await freshCluster()
  addClient(w)
  stop(w, ['etcd3'])
  await w.run(cluster)
  assert.ok(w.on('etcd3').runs)
  assert.match(await refusal(w, cluster), OLD_PKI)
})

test('with an old pki/, 08-backup --now does not start an unmanaged etcd-backup.service', async () => {
  const w = await freshCluster()
  addClient(w)
  for (const { name } of w.demo.members) w.write(name, `/etc/systemd/system/${paths.backupService}`, '[Unit]')
  assert.match(await refusal(w, backup, ['--now']), /etcd-backup.service was not written by these runbooks/)
  assert.doesNotMatch(w.log.join(), /systemctl start/)
})

test('with an unlisted member, 14-maintenance clears NOSPACE once that member is off', async () => {
  const w = await freshCluster()
  assert.match(await refusal(w, maintenance, [], withoutLast(w)), /has a member etcd3/)
  w.fill()
  assert.match(await refusal(w, maintenance, [], withoutLast(w)), /cannot read its free space/)
  w.crash('etcd3')
  await w.run(maintenance, [], withoutLast(w))
  assert.equal(w.database.alarm, false)
})

test('05-pki --accept-record updates an old pki/, also with an old inventory', async () => {
  const w = await secured()
  addClient(w)
  assert.match(await refusal(w, pki), OLD_PKI)
  await w.run(pki, ['--accept-record'], withEtcd(withoutLast(w), { version: '3.5.33' }))
  assert.deepEqual(w.log, [])
  await w.run(cluster)
})

test('05-pki --fetch replaces an old pki/, also with an old inventory', async () => {
  const w = await freshCluster()
  const folder = temporaryFolder()
  const [directory, current] = [join(folder, 'old'), join(folder, 'current')]
  for (const copy of [directory, current]) cpSync(w.demo.pki.directory, copy, { recursive: true })
  appendFileSync(join(current, LOCAL_RECORD), addClient(w))
  const restic = `#!/bin/sh
case $* in
  version) echo restic 0.14.0 ;;
  *snapshots*) echo '[{"id":"1","time":"2026-11-21T10:00:00Z"}]' ;;
  *restore*) cp -R ${current}/. "\${4#*=}" ;;
esac`
  const put = (name: string, text: string) => {
    writeFileSync(join(folder, name), text, { mode: 0o700 })
    return join(folder, name)
  }
  put('restic', restic)
  const files = {
    passwordFile: put('password', 'a'),
    environmentFile: put('env', `PATH=${folder}:/usr/bin:/bin`),
  }
  const repository = { repository: 'rest:https://store/etcd', keepDaily: 1, prune: true, ...files }
  const old = { ...w.demo, pki: { ...w.demo.pki, directory } }
  const backup = { ...old.backup, elsewhere: { ...repository, pki: repository } }

  assert.match(await refusal(w, cluster, [], old), /is older than the cluster/)
  await w.run(pki, ['--fetch'], { ...old, backup, members: withoutLast(w).members })
  assert.deepEqual(w.log, [])
  await w.run(cluster, [], old)
})

test('without quorum, 01, 02, 03 and 05 prepare a new machine despite a pending upgrade', async () => {
  const w = await freshCluster()
  const newer = withEtcd(w.demo, { version: '3.7.1' })
  w.wipe('etcd3')
  const books = [install, unit, datadir, pki]
  for (const book of books) assert.match(await refusal(w, book, ['--limit', 'etcd3'], newer), /another minor/)
  stop(w)
  for (const book of books) assert.ok(await w.run(book, ['--limit', 'etcd3'], newer), book.name)
  assert.ok(w.on('etcd3').files.has(paths.pair('peer').certificate))
})

test('without quorum and with an old pki/, 01, 02 and 03 prepare a new machine, but 05 signs nothing', async () => {
  const w = await freshCluster()
  addClient(w)
  stop(w)
  w.wipe('etcd3')
  for (const book of [install, unit, datadir]) assert.ok(await w.run(book, ['--limit', 'etcd3']), book.name)
  assert.match(await refusal(w, pki, ['--limit', 'etcd3']), OLD_PKI)
})

test('09-restore --set-up signs nothing with an old pki/', async () => {
  const w = await freshCluster()
  addClient(w)
  stop(w)
  w.wipe('etcd3')
  const { path } = snapshotOf(1, { version: w.demo.etcd.version })
  await assert.rejects(w.run(restore, ['--snapshot', path, '--set-up']), { exit: 5, message: OLD_PKI })
  assert.ok(!w.on('etcd3').files.has(paths.pair('peer').certificate))
})
