import assert from 'node:assert/strict'
import { cpSync, mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { test } from 'node:test'
import { MANAGED } from '../../../../lib/resources/files.ts'
import { readError } from '../../../../lib/ssh/read-error.ts'
import { certificateRecord, configFile } from '../../../../runbooks/etcd/inventory/paths.ts'
import { CA_KINDS } from '../../../../runbooks/etcd/pki/ca.ts'
import { addNextCa, isRotating } from '../../../../runbooks/etcd/pki/ca-lifecycle.ts'
import { settingsOf } from '../../../simulation/features/features.ts'
import { createWorld, type Settings } from '../../../simulation/features/world.ts'
import { authority } from '../../../simulation/pki/fixtures.ts'
import { slowTest } from '../../../simulation/slow.ts'
import { writable } from '../../../simulation/writable.ts'
import { daysAgo } from './fixture.ts'

// One CA has signed for clients and peers. While it is replaced, a member that joins must not accept a client as a peer.

const GUARDED = Array(3).fill('demo etcd peer')
const OPEN = Array(3).fill(undefined)
const RESTORE = ['--snapshot', 'latest', '--confirm-cluster', 'demo']
const newCa = () => authority('ecdsa-p256', daysAgo(1))

const sharingCa = async (settings: Settings = {}) => {
  const site = { members: { etcd1: 11, etcd2: 12, etcd3: 13 }, balancers: {}, settings }
  const world = createWorld(settingsOf(site))
  const old = await newCa()
  const pki = join(world.folder, 'pki', 'demo')
  mkdirSync(pki, { recursive: true, mode: 0o700 })
  for (const kind of CA_KINDS) {
    cpSync(old.files.certificate, join(pki, `${kind}-ca.crt`))
    cpSync(old.files.key, join(pki, `${kind}-ca.key`))
  }
  const run = (name: string, ...words: string[]) => world.run(settingsOf(site), name, ...words)
  await run('all')
  return {
    ...{ site, world, old, run },
    /** The first step of 12-rotate-certificates. */
    startRotation: () => addNextCa(writable(world.inventory(settingsOf(site))), 'peer'),
    required: () => world.flags().map(flags => flags['peer-cert-allowed-cn']),
  }
}

for (const style of ['file', 'flags'])
  test(`during a rotation, a replaced member requires the name of the peers (${style})`, async () => {
    const { run, startRotation, required } = await sharingCa({ 'etcd.style': style })
    await startRotation()
    await run('11-members', '--replace', 'etcd3')
    assert.deepEqual(required(), GUARDED)
  })

test(
  'during a rotation, the successor of a dead member requires that name, until the old CA is gone',
  slowTest(),
  async () => {
    const { site, world, run, startRotation, required } = await sharingCa()
    await startRotation()
    await run('05-pki')
    world.switchOff('10.0.0.13')
    site.members.etcd3 = 14
    await run('11-members')
    assert.deepEqual(required(), GUARDED)

    await run('12-rotate-certificates', '--ca', 'peer')
    await run('all')
    assert.deepEqual(required(), OPEN)
  },
)

for (const [state, damage] of Object.entries({
  'is being replaced': () => {},
  'is missing': (file: string) => rmSync(dirname(file), { recursive: true }),
  'is damaged': (file: string) => writeFileSync(file, 'no certificate'),
}))
  test(`a restore gives that name to a member that has lost its settings, if the peer CA ${state}`, async () => {
    const { world, run, startRotation, required } = await sharingCa()
    await world.backUp()
    await startRotation()
    damage(join(world.folder, 'pki/demo/peer-ca.crt'))
    for (const last of [11, 12, 13]) world.w.machines.get(`10.0.0.${last}:22`)!.runs = false
    world.w.machines.get('10.0.0.13:22')!.files.delete(configFile)
    await run('09-restore', ...RESTORE)
    assert.deepEqual(required(), GUARDED)
  })

/** The members trust the shared CA and the user's own peer CA. The inventory has only the own CA. */
const leavingSharedCa = async (settings?: Settings) => {
  const cluster = await sharingCa(settings)
  const { site, world, old, run } = cluster
  const [next, both] = [await newCa(), join(world.folder, 'both.crt')]
  writeFileSync(both, old.certificate + next.certificate)
  site.settings['pki.peerCa'] = { certificate: both, key: next.files.key }
  await run('all')
  await world.backUp()
  site.settings['pki.peerCa'] = { certificate: next.files.certificate, key: next.files.key }
  return cluster
}

test(
  'a replaced member requires that name while it trusts a CA that has left the inventory',
  slowTest(),
  async () => {
    const { run, required } = await leavingSharedCa()
    await run('11-members', '--replace', 'etcd3')
    assert.deepEqual(required(), GUARDED)
  },
)

for (const { stopped, words } of [
  { stopped: [13], words: ['04-cluster'] },
  { stopped: [], words: ['04-cluster'] },
  { stopped: [11, 12, 13], words: ['09-restore', ...RESTORE] },
  { stopped: [], words: ['09-restore', ...RESTORE] },
])
  test(
    `so does a member that has lost its settings, in ${words[0]} with ${stopped.length} stopped`,
    slowTest(),
    async () => {
      const { world, run, required } = await leavingSharedCa()
      for (const last of stopped) world.w.machines.get(`10.0.0.${last}:22`)!.runs = false
      world.w.machines.get('10.0.0.13:22')!.files.delete(configFile)
      await run(words[0]!, ...words.slice(1))
      assert.deepEqual(required(), GUARDED)

      await run('all')
      assert.deepEqual(required(), OPEN)
    },
  )

test(
  'an upgrade keeps that name while the members trust a CA that has left the inventory',
  slowTest(),
  async () => {
    const { site, run, required } = await leavingSharedCa()
    site.settings['etcd.version'] = '3.6.17'
    await run('10-upgrade')
    assert.deepEqual(required(), GUARDED)
  },
)

test('--adopt keeps that name from settings that the runbooks have not written', slowTest(), async () => {
  const { world, run, required } = await leavingSharedCa()
  for (const last of [11, 12, 13]) {
    const file = world.w.machines.get(`10.0.0.${last}:22`)!.files.get(configFile)!
    file.text = file.text!.replace(MANAGED, '')
  }
  await run('04-cluster', '--adopt')
  assert.deepEqual(required(), GUARDED)
})

test('that name does not move to a file that an old etcd ignores', slowTest(), async () => {
  const { site, run, required } = await leavingSharedCa({ 'etcd.style': 'flags', 'etcd.version': '3.5.14' })
  site.settings['etcd.style'] = 'file'
  await assert.rejects(run('04-cluster'), { exit: 2, message: /cannot read peer-cert-allowed-cn/ })

  site.settings['etcd.style'] = 'flags'
  await run('all')
  site.settings['etcd.style'] = 'file'
  await run('all')
  assert.deepEqual(required(), OPEN)
})

test('after a rotation, 04-cluster starts a member that has lost its settings', slowTest(), async () => {
  const { world, run, required } = await sharingCa()
  await run('12-rotate-certificates', '--ca', 'peer')
  world.w.machines.get('10.0.0.13:22')!.runs = false
  world.w.machines.get('10.0.0.13:22')!.files.delete(configFile)
  await run('04-cluster')
  assert.equal(required()[2], undefined)
})

test('a restore does not copy a name that only one member requires', slowTest(), async () => {
  const { site, world, run, required } = await leavingSharedCa({ 'pki.guardPeers': false })
  site.settings['pki.guardPeers'] = true
  const file = world.w.machines.get('10.0.0.11:22')!.files.get(configFile)!
  file.text = file.text!.replace('peer-transport-security:\n', '$&  allowed-cn: [other]\n')
  for (const last of [11, 12, 13]) world.w.machines.get(`10.0.0.${last}:22`)!.runs = false
  world.w.machines.get('10.0.0.13:22')!.files.delete(configFile)
  await run('09-restore', ...RESTORE)
  assert.equal(required()[2], undefined)
})

for (const { stopped, error } of [
  { stopped: [11, 12, 13], error: `cat: ${certificateRecord.member}: Input/output error` },
  { stopped: [], error: 'did not finish within 30 s' },
])
  test(
    `a restore keeps the names if a member cannot read its record of certificates: ${error}`,
    slowTest(),
    async () => {
      const { world, run, required } = await sharingCa()
      await world.backUp()
      for (const last of stopped) world.w.machines.get(`10.0.0.${last}:22`)!.runs = false
      world.w.forge((host, query, honest) =>
        host.name === 'etcd3' && query === `text ${certificateRecord.member}`
          ? readError(host, query, error)
          : honest,
      )
      await run('09-restore', ...RESTORE)
      assert.deepEqual(required(), GUARDED)
    },
  )

test('a replaced member requires no name that the other members do not require', async () => {
  const { site, run, startRotation, required } = await sharingCa({ 'pki.guardPeers': false })
  await startRotation()
  site.settings['pki.guardPeers'] = true
  await run('11-members', '--replace', 'etcd3')
  assert.deepEqual(required(), OPEN)
})

test(
  'a rotation of only the client CA ends, and the name stays for the old certificates of clients',
  slowTest(),
  async () => {
    const { site, world, run, required } = await sharingCa()
    await run('12-rotate-certificates', '--ca', 'client', '--finish', '--clients-updated')
    assert.equal(isRotating(world.inventory(settingsOf(site)), 'client'), false)
    await run('all')
    assert.deepEqual(required(), GUARDED)
  },
)
