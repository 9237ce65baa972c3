import assert from 'node:assert/strict'
import { cpSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import settings from '../../../../runbooks/04-cluster.ts'
import rotate from '../../../../runbooks/12-rotate-certificates.ts'
import all from '../../../../runbooks/all.ts'
import { configFile } from '../../../../runbooks/etcd/inventory/paths.ts'
import { authority } from '../../../simulation/pki/fixtures.ts'
import { slowTest } from '../../../simulation/slow.ts'
import { temporaryFolder } from '../../../simulation/temporary-folder.ts'
import { findingsOf } from '../../runbooks/etcd/launcher/guards/fixture.ts'
import { emptyHosts } from '../fixture.ts'
import { adopted, clone, daysAgo, reread } from './fixture.ts'

const newCa = () => authority('ecdsa-p256', daysAgo(1))

/** The state after “Finish the move” from kubeadm: one CA with its key, for clients and peers. */
const moved = async () => {
  const w = emptyHosts()
  const old = await newCa()
  Object.assign(w.demo.pki, { clientCa: old.files, peerCa: old.files })
  await w.run(all)

  /** Follows “Replace your own CA”, up to the edit of its last step. */
  const replace = async (key: 'clientCa' | 'peerCa') => {
    const [next, both] = [await newCa(), join(temporaryFolder(), 'both.crt')]
    writeFileSync(both, old.certificate + next.certificate)
    w.demo.pki[key] = { certificate: both, key: next.files.key }
    await w.run(all)
    w.demo.pki[key] = next.files
  }
  const guarded = () =>
    w.demo.members.filter(({ name }) => /allowed-cn/.test(w.on(name).files.get(configFile)!.text!)).length
  return { w, old, replace, guarded }
}

const finding = async (...of: Parameters<typeof findingsOf>) =>
  (await findingsOf(...of)).find(one => one.includes('cis-2.7'))

test(
  'allowed-cn stays while a former client CA signs for the peers, and goes with that CA',
  slowTest(),
  async () => {
    const { w, replace, guarded } = await moved()
    await replace('clientCa')
    await w.run(all)
    assert.deepEqual([guarded(), await finding(w)], [3, undefined])
    await replace('peerCa')
    await w.run(all)
    assert.deepEqual([guarded(), await finding(w)], [0, undefined])
  },
)

test(
  'where a former client CA opens the peer port, status is urgent, and all.ts closes it',
  slowTest(),
  async () => {
    const { w, replace, guarded } = await moved()
    await replace('clientCa')
    await w.run(all, [], reread(w.demo, { guardPeers: false }))
    assert.equal(guarded(), 0)
    assert.match((await finding(w))!, /^fail .*former client CA.*runbooks\/all.ts$/s)
    await w.run(all)
    assert.deepEqual([guarded(), await finding(w)], [3, undefined])
  },
)

test('04-cluster alone keeps allowed-cn until the old CA has left the members', slowTest(), async () => {
  const { w, replace, guarded } = await moved()
  await replace('peerCa')
  await w.run(settings)
  assert.equal(guarded(), 3)
  w.events.length = 0
  await w.run(all, ['--dry-run'])
  assert.match(JSON.stringify(w.events), /-\s+allowed-cn/)
})

test('04-cluster in a clone without pki/ keeps allowed-cn for a former client CA', slowTest(), async () => {
  const { w, replace, guarded } = await moved()
  await replace('clientCa')
  await w.run(all)
  await w.run(settings, [], clone(w.demo, { isNew: true }))
  assert.equal(guarded(), 3)
})

test(
  'allowed-cn stays when that CA moves to pki/, and when only the client CA is rotated there',
  slowTest(),
  async () => {
    const { w, old, guarded } = await moved()
    for (const kind of ['client', 'peer']) {
      cpSync(old.files.certificate, join(w.demo.pki.directory, `${kind}-ca.crt`))
      cpSync(old.files.key, join(w.demo.pki.directory, `${kind}-ca.key`))
    }
    Object.assign(w.demo.pki, { clientCa: undefined, peerCa: undefined, leafDays: 365 })
    assert.equal(await w.run(all), 0)
    await w.run(rotate, ['--ca', 'client', '--finish', '--clients-updated'])
    await w.run(all)
    assert.equal(guarded(), 3)
  },
)

test('one CA for both ports is a warning without authentication, and urgent with it', async () => {
  const w = await adopted()
  assert.match((await finding(w))!, /^warn .*every client as a peer.*docs\/coming-from.md/s)
  w.etcd.on = true
  assert.match((await finding(w))!, /^fail /)
})

test(
  'without a cross-signed certificate, the question does not promise that old clients keep working',
  slowTest(),
  async () => {
    const w = await adopted()
    for (const kind of ['client', 'peer']) {
      const { certificate, files } = await newCa()
      writeFileSync(join(w.demo.pki.directory, `${kind}-ca.crt`), certificate + w.ca.certificate)
      cpSync(files.key, join(w.demo.pki.directory, `${kind}-ca.key`))
    }
    await w.run(all, [], reread(w.demo, { from: undefined }))
    assert.match(w.asked[0]!, /clients must already trust the new CA/)
  },
)
