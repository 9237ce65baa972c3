import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Problem } from '../../../../lib/errors/problem.ts'
import install from '../../../../runbooks/01-install.ts'
import unit from '../../../../runbooks/02-unit.ts'
import restore from '../../../../runbooks/09-restore.ts'
import { unitFile } from '../../../../runbooks/etcd/inventory/paths.ts'
import { newestOf } from '../../../../runbooks/etcd/inventory/releases.ts'
import { adviceText } from '../../../simulation/advice.ts'
import { snapshotOf } from '../../../simulation/backups.ts'
import { rename } from '../../../simulation/data-functions.ts'
import { withEtcd } from '../../promises/fixture.ts'
import { restorable } from './restorable.ts'

let minute = 30
const savedBy = (version: string) => snapshotOf(minute++, { version })
const running = (version: string, inventory = version) => {
  const w = restorable(3, ({ etcd }) => void Object.assign(etcd, { version }))
  w.cluster.etcd.version = inventory
  return w
}
/** The advice of a refusal that has stopped no member. */
const advice = async (w: ReturnType<typeof restorable>, ...words: string[]): Promise<string> => {
  const problem = (await w.restore(['--snapshot', ...words]).catch(error => error)) as Problem
  assert.match(String(problem.message), /was saved by etcd .* would start it with/)
  assert.equal(problem.exit, 5)
  assert.doesNotMatch(w.log.join(), /systemctl stop|snapshot restore/)
  return adviceText(problem.details.next)
}

const renameAsAdvised = (w: ReturnType<typeof restorable>, text: string) => {
  for (const [, from, to] of text.matchAll(/&& mv -T (\S+) ([^\s"']+)/g))
    for (const machine of w.machines.values()) rename(machine, from!, to!)
}

test('a newer snapshot is refused although the inventory has its version', async () => {
  const { path } = savedBy('3.7.1')
  assert.match(await advice(running('3.6.17', '3.7.1'), path), /^set etcd.version to 3.7.1.*10-upgrade.ts\n/s)
  assert.match(await advice(running('3.5.30', '3.7.1'), path), /to 3\.6\..*10-upgrade.*to 3.7.1.*10-upgrade/s)
})

test('a snapshot that is two minor versions older needs a downgrade first', async () => {
  assert.match(await advice(running('3.7.1'), savedBy('3.5.30').path), /to 3\.6\..*10-upgrade.ts --back/s)
  assert.match(await advice(running('3.6.14'), savedBy('3.4.45').path), /to 3\.5\..*10-upgrade.ts --back/s)
})

test('a cluster that is down gets advice that needs no quorum', async () => {
  const w = running('3.5.33')
  for (const machine of w.machines.values()) machine.runs = false
  const { path } = savedBy('3.6.1')
  // --set-up installs nothing on members with data.
  for (const more of [[], ['--set-up']])
    assert.match(await advice(w, path, ...more), /systemctl stop.*01-install.*02-unit.*09-restore/s)
})

test('a cluster that is down goes to a newer version, if the operator follows the advice', async () => {
  const w = running('3.6.17', '3.5.33')
  for (const member of w.cluster.members) w.furnish(member, false)
  for (const machine of w.machines.values()) machine.runs = false
  const { path, manifest } = savedBy('3.6.17')
  renameAsAdvised(w, await advice(w, path))
  const newer = withEtcd(w.cluster, { version: '3.6.17' })
  for (const book of [install, unit]) await w.run(book, [], newer)
  await w.run(restore, ['--snapshot', path], newer)
  assert.ok(w.holds(manifest))
})

test('a member that has lost its program needs the version of its data, not that of the inventory', async () => {
  const w = running('3.5.33', '3.6.17')
  for (const machine of w.machines.values()) machine.runs = false
  w.machines.get('etcd2')!.files.delete('/opt/etcd/3.5.33/etcd')
  const { details }: Problem = await w.restore(['--snapshot', savedBy('3.5.33').path]).catch(error => error)
  assert.match(adviceText(details.next), /^set etcd.version to 3.5.33 .*01-install/s)
})

test('a cluster that is down goes to an older version, if the operator follows the advice', async () => {
  // The simulation has the etcdutl of its first version only.
  const w = running(newestOf('3.6'), '3.7.1')
  for (const member of w.cluster.members) w.furnish(member, false)
  for (const machine of w.machines.values()) machine.runs = false
  const { path, manifest } = savedBy('3.5.30')
  const text = await advice(w, path)
  const [, version = ''] = /set etcd.version to (\S+) .*01-install.*02-unit.*09-restore/s.exec(text) ?? []
  const older = withEtcd(w.cluster, { version })
  await assert.rejects(w.run(install, [], older), { exit: 5, message: /has the data of etcd 3.7.1/ })

  renameAsAdvised(w, text)
  for (const book of [install, unit]) await w.run(book, [], older)
  await w.run(restore, ['--snapshot', path], older)
  assert.ok(w.holds(manifest))
  for (const { files, runs } of w.machines.values())
    assert.ok(runs && files.get(unitFile)!.text!.includes(`/${version}/etcd `))
})

test('the latest backup is checked too, and the advice names the fetched file', async () => {
  const w = running('3.6.17')
  const backup = savedBy('3.7.1')
  w.addBackup('etcd1', backup)
  assert.ok((await advice(w, 'latest')).endsWith(`${w.cluster.backup.fetchTo}/${backup.manifest.file}`))
})

test('the version of a packaged etcd is read from the program', async () => {
  const w = restorable(3, ({ install }) => void Object.assign(install, { from: 'package' }))
  w.write('etcd2', '/usr/bin/etcd', 'etcd Version: 3.4.23', '0755')
  await advice(w, savedBy('3.5.33').path)
})

test('a snapshot of the same or the previous minor version is restored by the installed release', async () => {
  for (const saved of ['3.5.1', '3.5.33', '3.4.45']) {
    const w = running('3.5.16', '3.7.1')
    await w.restore(['--snapshot', savedBy(saved).path])
    assert.match(w.log.join(), /3\.5\.16\/etcdutl snapshot restore/)
  }
})
