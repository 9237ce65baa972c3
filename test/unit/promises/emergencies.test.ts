import assert from 'node:assert/strict'
import { test } from 'node:test'
import cluster from '../../../runbooks/04-cluster.ts'
import pki from '../../../runbooks/05-pki.ts'
import backup from '../../../runbooks/08-backup.ts'
import maintenance from '../../../runbooks/14-maintenance.ts'
import all from '../../../runbooks/all.ts'
import { configFile } from '../../../runbooks/etcd/inventory/paths.ts'
import { emptyHosts, skipWaits } from './fixture.ts'

// guards/outages.test.ts has the same faults without quorum.

for (const size of [1, 3])
  test(`faults that refuse a restart block no nightly job, no recovery of space and no start of ${size}`, async t => {
    const w = emptyHosts()
    w.demo.members.length = size
    await w.run(all)
    skipWaits(t)
    for (const { name } of w.demo.members) {
      w.write(name, configFile, `${w.on(name).files.get(configFile)!.text}force-new-cluster: true\n`)
      w.write(name, '/var/lib/etcd-runbooks/clients', '{"clients":["kube-apiserver"]}')
    }
    await w.run(pki)
    await w.run(maintenance)
    await w.run(backup, ['--now'])

    w.fill()
    await w.run(maintenance, ['--allow-downtime'])
    assert.equal(w.database.alarm, false)

    w.crash('etcd1')
    await w.run(cluster)
    assert.ok(w.on('etcd1').runs)
    assert.doesNotMatch(w.on('etcd1').loaded!, /force-new-cluster/)
  })
