import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Problem } from '../../../../../../lib/errors/problem.ts'
import install from '../../../../../../runbooks/01-install.ts'
import start from '../../../../../../runbooks/04-cluster.ts'
import pki from '../../../../../../runbooks/05-pki.ts'
import * as paths from '../../../../../../runbooks/etcd/inventory/paths.ts'
import { adviceText } from '../../../../../simulation/advice.ts'
import { smaller } from '../../../../promises/fixture.ts'
import { restorable } from '../../../09-restore/restorable.ts'
import { freshCluster, refusal } from './fixture.ts'
import { revoke, stop } from './states.ts'

test('--yes does not add a machine again that has left, because the inventory may be old', async () => {
  const w = restorable()
  await w.join(smaller(w))
  w.closeTerminal()
  w.log.length = 0
  await assert.rejects(w.join(w.cluster, ['--yes']), { exit: 2, message: /etcd3 left the cluster/ })
  assert.deepEqual(w.log, [])
  await w.join(w.cluster, ['--yes', '--confirm-cluster', 'demo'])
  assert.ok(w.listed.get('old')!.has('etcd3'))
})

test('stopped members can start after the advice about a machine that left', async () => {
  const w = restorable()
  await w.join(smaller(w))
  for (const machine of w.machines.values()) machine.runs = false
  const { details }: Problem = await w.run(start).catch(error => error)
  assert.match(adviceText(details.next), /git pull.*remove etcd3 from the inventory/s)
  assert.ok(!adviceText(details.next).includes(paths.leftMarker))
})

test('a revoked machine gets no certificate without quorum either, although its own list is old', async () => {
  const w = await freshCluster()
  revoke(w, 'etcd3')
  stop(w)
  w.wipe('etcd2')
  assert.match(await refusal(w, pki), /^etcd3 left the cluster.*git pull.*remove etcd3 from the inventory/s)
})

test('one member cannot declare that another member has left', async () => {
  const w = await freshCluster()
  revoke(w, 'etcd3', ['etcd1'])
  stop(w, ['etcd3'])
  await w.run(start)
  assert.ok(w.on('etcd3').runs)
})

test('a machine that was retired under another name is a new machine, although its certificates are revoked', async () => {
  const w = await freshCluster()
  revoke(w, 'etcd3')
  stop(w, ['etcd3'])
  w.write('etcd3', paths.leftMarker, 'etcd4 left demo on 2026-11-21 10:00 UTC\n')
  await w.run(install)
})
