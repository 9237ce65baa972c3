import assert from 'node:assert/strict'
import { test } from 'node:test'
import unit from '../../../../../runbooks/02-unit.ts'
import startCluster from '../../../../../runbooks/04-cluster.ts'
import pki from '../../../../../runbooks/05-pki.ts'
import tls from '../../../../../runbooks/06-tls.ts'
import backup from '../../../../../runbooks/08-backup.ts'
import { adviceText } from '../../../../simulation/advice.ts'
import { emptyCluster } from '../../../../simulation/pki/running-cluster.ts'
import { slowTest } from '../../../../simulation/slow.ts'
import { CHAIN } from '../../../../simulation/started.ts'

test('a setup runbook leads to the next one only until the cluster is set up', slowTest(), async () => {
  const { w, demo } = emptyCluster()
  const nextAfter = async (runbook: Parameters<typeof w.run>[0]) => {
    await w.run(runbook)
    return /runbooks\/([\w-]+)\.ts/.exec(adviceText(w.next()))?.[1]
  }
  await w.run(CHAIN.toSpliced(-1, 0, pki))
  assert.equal(await nextAfter(startCluster), '05-pki')
  await w.run(tls)
  assert.equal(await nextAfter(tls), '07-haproxy')

  await w.run(backup)
  Object.assign(demo.etcd.config, { 'snapshot-count': 9 })
  for (const runbook of [startCluster, unit, pki, tls]) assert.equal(await nextAfter(runbook), 'status')

  w.machines.get(demo.members[1]!.machine)!.runs = false
  assert.equal(await nextAfter(unit), '03-datadir')
  assert.equal(await nextAfter(pki), 'status')
  assert.equal(await nextAfter(startCluster), 'status')
})
