import assert from 'node:assert/strict'
import { test } from 'node:test'
import { snapshotOf } from '../../etcd/backup/fixture.ts'
import { CLIENTS } from '../../etcd/clients/programs.ts'
import { restorable } from './restorable.ts'

const RESTORE = ['--snapshot', snapshotOf(0).path]

const withClients = (access = CLIENTS, answer = 'on') =>
  restorable(3, cluster => Object.assign(cluster, { access }), {
    output: (_, script) => (script.startsWith('auth_state') ? answer : undefined),
  })

const advisesRestart = async (w: ReturnType<typeof restorable>, words: string[]) => {
  w.events.length = 0
  await w.restore(words)
  return JSON.stringify(w.events).includes('systemctl restart patroni')
}

test('a restart of Patroni is advised only after a real restore with authentication on', async () => {
  const w = withClients()
  assert.equal(await advisesRestart(w, [...RESTORE, '--dry-run']), false)
  assert.equal(await advisesRestart(w, RESTORE), true)
  assert.equal(await advisesRestart(w, RESTORE), false, 'the snapshot is already restored')
  assert.equal(await advisesRestart(withClients(CLIENTS, 'off'), RESTORE), false)
  assert.equal(await advisesRestart(withClients({}), RESTORE), false)
})

test('the first question of a restore names the effect on PostgreSQL', async () => {
  for (const words of [RESTORE, ['--from-survivor', '--without', 'etcd2,etcd3']]) {
    const w = withClients()
    if (words !== RESTORE)
      for (const name of ['etcd2', 'etcd3']) {
        w.wipe(name)
        w.switchOff(name)
      }
    await w.restore(words)
    assert.match(w.asked[0]!, /PostgreSQL becomes read-only/)
  }
})

test('a restore warns before its question if it switches authentication off, and again afterwards', async () => {
  for (const [authentication, expected] of [
    [false, /"This snapshot has authentication off.*13-client-access/],
    [undefined, /"If this snapshot has authentication off.*13-client-access/],
    [true, /^(?!.*authentication off)/],
  ] as const) {
    const w = withClients(CLIENTS, authentication ? 'on' : 'off')
    const snapshot = snapshotOf(1)
    w.addBackup('etcd1', { ...snapshot, manifest: { ...snapshot.manifest, authentication } })
    let before = ''
    w.onAsked(() => {
      before ||= JSON.stringify(w.events.splice(0))
    })
    await w.restore(['--snapshot', 'latest'])
    assert.match(before, expected)
    assert.equal(
      /Authentication is off, although.*13-client-access/.test(JSON.stringify(w.events)),
      !authentication,
    )
  }
})
