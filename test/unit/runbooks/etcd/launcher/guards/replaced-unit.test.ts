import assert from 'node:assert/strict'
import { test } from 'node:test'
import datadir from '../../../../../../runbooks/03-datadir.ts'
import cluster from '../../../../../../runbooks/04-cluster.ts'
import { unitFile } from '../../../../../../runbooks/etcd/inventory/paths.ts'
import { findingsOf, freshCluster, refusal } from './fixture.ts'

// The members serve, but their unit has settings that the runbooks cannot read.

const OTHER_UNIT = '[Service]\nEnvironmentFile=-/etc/default/etcd\nExecStart=/usr/local/bin/etcd\n'

const withUnit = async (text: string) => {
  const w = await freshCluster()
  for (const name of ['etcd1', 'etcd3']) {
    w.write(name, unitFile, text, '0644')
    w.write(name, '/etc/default/etcd', `ETCD_NAME=${name}\n`, '0644')
  }
  return w
}

test('the advice for a replaced unit repairs one member at a time, and moves no data', async () => {
  const w = await withUnit(OTHER_UNIT)
  for (const runbook of [datadir, cluster])
    assert.deepEqual((await refusal(w, runbook)).match(/^ssh .*|04-cluster.*/gm), [
      'ssh 10.0.0.11 chown -hR etcd:etcd /var/lib/etcd/etcd1.etcd /srv/wal/etcd1.wal',
      `ssh 10.0.0.11 mv -b ${unitFile} ${unitFile}.other`,
      '04-cluster.ts --limit etcd1',
    ])
  w.on('etcd1').files.delete(unitFile)
  await w.run(cluster, ['--limit', 'etcd1'])
  assert.match(w.on('etcd1').files.get(unitFile)!.text!, /--config-file/)
  assert.match(await refusal(w, cluster), /--limit etcd3/)
})

test('with pki.from, the advice for a replaced unit is 17-adopt', async () => {
  const w = await withUnit(OTHER_UNIT)
  const adopted = { ...w.demo, pki: { ...w.demo.pki, from: w.demo.pki.directory } }
  const advice = await refusal(w, datadir, [], adopted)
  assert.match(advice, /keep etcd running.*17-adopt\.ts$/s)
  assert.doesNotMatch(advice, /mv |04-cluster/)
})

test('the advice for a unit that a takeover cannot read removes the added line, and names 17-adopt', async () => {
  const w = await withUnit(`${OTHER_UNIT}# Managed by etcd-runbooks\n`)
  const advice = await refusal(w, datadir)
  assert.match(advice, /10.0.0.11 "sed -i .*\nssh 10.0.0.13 "sed -i .*\n.*\n.*17-adopt.ts --from 10.0.0.11/)
  assert.doesNotMatch(advice, /systemctl stop|mv /)
})

test('status does not report missing certificates for settings that it cannot read', async () => {
  const findings = (await findingsOf(await withUnit(OTHER_UNIT))).join('\n')
  assert.match(findings, /Cannot read the settings of etcd1/)
  assert.doesNotMatch(findings, /has no server certificate/)
})
