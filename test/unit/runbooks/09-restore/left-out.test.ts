import assert from 'node:assert/strict'
import { test } from 'node:test'
import backup from '../../../../runbooks/08-backup.ts'
import status from '../../../../runbooks/status.ts'
import { adviceText, remarkText } from '../../../simulation/advice.ts'
import { snapshotOf } from '../../../simulation/backups.ts'
import { restorable } from './restorable.ts'

const restoredWithoutTwo = async () => {
  const w = restorable()
  for (const name of ['etcd2', 'etcd3']) {
    w.machines.get(name)!.runs = false
    w.switchOff(name)
  }
  await w.restore(['--from-survivor', '--without', 'etcd2,etcd3', '--yes'])
  return w
}

const findingsAbout = async (w: ReturnType<typeof restorable>, name: string) => {
  await assert.rejects(w.run(status))
  const { findings } = w.events.findLast(event => event.event === 'status')!
  return findings.filter(({ host }) => host === name).map(remarkText)
}

test('status has one finding for a machine that a restore left out: it must stay off', async () => {
  const w = await restoredWithoutTwo()
  const [finding, ...others] = await findingsAbout(w, 'etcd2')
  assert.match(finding!, /left it out\netcd2 must stay off.*“A machine that is off”/)
  assert.deepEqual(others, [])
  w.machines.get('etcd1')!.runs = false
  assert.match((await findingsAbout(w, 'etcd2')).join(), /Unless .* added it again, etcd2 must stay off/)
})

test('a machine that has joined since the restore may start', async () => {
  const w = restorable()
  w.machines.get('etcd2')!.runs = false
  w.switchOff('etcd2')
  await w.restore(['--snapshot', snapshotOf(0).path, '--without', 'etcd2'])
  w.switchOn('etcd2')
  await w.join()
  w.switchOff('etcd2')
  assert.doesNotMatch((await findingsAbout(w, 'etcd2')).join(), /stay off/)
})

test('the restore ends with the machines that must stay off, and no later run advises their start', async () => {
  const w = await restoredWithoutTwo()
  assert.match(adviceText(w.next()), /^etcd2, etcd3 must stay off.*08-backup.ts --now --limit etcd1/s)
  const { exit, details } = await w.run(backup, ['--now']).catch(error => error)
  assert.equal(exit, 3)
  assert.match(adviceText(details.next), /^etcd2 must stay off/)
})
