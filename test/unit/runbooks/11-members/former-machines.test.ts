import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'
import pki from '../../../../runbooks/05-pki.ts'
import { pair, revokedFile } from '../../../../runbooks/etcd/inventory/paths.ts'
import { inspectCertificate } from '../../../../runbooks/etcd/pki/certificate.ts'
import { decodeCrl } from '../../../../runbooks/etcd/pki/crl.ts'
import { planOf } from '../../simulation/plan.ts'
import { temporaryFolder } from '../../simulation/temporary-folder.ts'
import { restorable } from '../09-restore/restorable.ts'

const PAIRS = (['server', 'peer', 'client'] as const).map(name => pair(name).certificate)

const site = async (folder: string) => {
  const w = restorable(3, cluster => {
    cluster.pki = { ...cluster.pki, directory: join(folder, 'pki') }
    cluster.loadBalancers = []
  })
  const filesOf = (name: string) => w.machines.get(name)!.files
  /** Runs 05-pki, which reissues the certificates of these members. */
  const issue = (...names: string[]) => {
    for (const name of names) for (const path of PAIRS) filesOf(name).delete(path)
    return w.run(pki)
  }
  await issue('etcd1', 'etcd2', 'etcd3')
  const serials = (name: string) =>
    PAIRS.map(path => inspectCertificate(filesOf(name).get(path)!.text!)!.serial).sort()
  const revoked = (name: string) => decodeCrl(Buffer.from(filesOf(name).get(revokedFile)!.text!, 'latin1'))
  return { w, issue, serials, revoked }
}

test('every certificate that a lost machine ever had is revoked when it is replaced, and no other', async () => {
  const { w, issue, serials, revoked } = await site(temporaryFolder())
  const first = serials('etcd2')
  await issue('etcd1', 'etcd2')
  const lost = [...first, ...serials('etcd2')].sort()
  w.wipe('etcd2')
  w.furnish(w.cluster.members[1]!, false)
  await issue('etcd2')
  await w.join()
  assert.deepEqual(['etcd1', 'etcd2', 'etcd3'].map(revoked), [lost, lost, lost])
  assert.equal(await w.join(), 0)
})

test('the certificates of a member that leaves are revoked, and reissued when it returns', async () => {
  const { w, issue, serials, revoked } = await site(temporaryFolder())
  const old = serials('etcd3')
  await w.join({ ...w.cluster, members: w.cluster.members.slice(0, 2) })
  assert.deepEqual(['etcd1', 'etcd2'].map(revoked), [old, old])
  await issue()
  assert.deepEqual(
    serials('etcd3').filter(serial => old.includes(serial)),
    [],
  )
})

test('a dry run lists the revocation of a member that leaves', async () => {
  const { w } = await site(temporaryFolder())
  const plan = await planOf(w, () =>
    w.join({ ...w.cluster, members: w.cluster.members.slice(0, 2) }, ['--dry-run']),
  )
  assert.match(plan.join('\n'), /member remove.*etcd1: write \S+revoked.crl.*etcd1: close all client/s)
})

test('a member keeps its certificates while it is only unreachable, or its removal is skipped', async () => {
  const { w, revoked } = await site(temporaryFolder())
  w.skip('Remove etcd3 from the cluster')
  const wanted = { ...w.cluster, members: w.cluster.members.slice(0, 2) }
  await w.join(wanted, ['--confirm'])
  assert.ok(w.machines.get('etcd3')!.runs)
  w.switchOff('etcd3')
  await w.join(w.cluster, ['--limit', 'etcd1,etcd2'])
  assert.deepEqual(revoked('etcd1'), [])
})
