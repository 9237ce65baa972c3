import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Problem } from '../../../../lib/errors/problem.ts'
import { snapshotOf } from '../../etcd/backup/fixture.ts'
import { adviceText } from '../../simulation/advice.ts'
import { restorable } from './restorable.ts'

let minute = 30
const savedBy = (version: string) => snapshotOf(minute++, { version })
const running = (version: string, inventory = version) => {
  const w = restorable(3, ({ etcd }) => void Object.assign(etcd, { version }))
  w.cluster.etcd.version = inventory
  return w
}
/** The advice of a refusal that has stopped no member. */
const advice = async (w: ReturnType<typeof restorable>, snapshot: string): Promise<string> => {
  const problem = (await w.restore(['--snapshot', snapshot]).catch(error => error)) as Problem
  assert.match(String(problem.message), /was saved by etcd .* would start it with/)
  assert.equal(problem.exit, 5)
  assert.doesNotMatch(w.log.join(), /systemctl stop|snapshot restore/)
  return adviceText(problem.details.next)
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
  assert.match(await advice(w, savedBy('3.6.1').path), /systemctl stop.*01-install.*02-unit.*09-restore/s)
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
