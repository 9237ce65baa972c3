import assert from 'node:assert/strict'
import { test } from 'node:test'
import pki from '../../../../runbooks/05-pki.ts'
import haproxy from '../../../../runbooks/07-haproxy.ts'
import all from '../../../../runbooks/all.ts'
import { balancerSsl, haproxyConfig } from '../../../../runbooks/etcd/inventory/paths.ts'
import { slowTest } from '../../../simulation/slow.ts'
import { changedSinceLoad } from '../../../simulation/system.ts'
import { clusterWith } from '../../promises/edits/fixture.ts'

// HAProxy keeps its certificate for health checks in memory.

const withLostCertificate = async () => {
  const cluster = await clusterWith()
  const lb1 = cluster.w.machines.get('lb1')!
  for (const name of ['tls.crt', 'tls.pem']) lb1.files.delete(`${balancerSsl.pairDirectory}/${name}`)
  const reloads = () => cluster.w.log.filter(line => line.includes('reload-or-restart haproxy')).length
  return { ...cluster, lb1, reloads }
}

for (const runbook of [pki, all])
  test(`${runbook.name} ends with the new certificate in use, after one reload`, slowTest(), async () => {
    const { w, run, lb1, reloads } = await withLostCertificate()
    await run(runbook, {}, '--dry-run')
    assert.match(JSON.stringify(w.events), /Clients then reconnect/)
    await run(runbook)
    assert.deepEqual([changedSinceLoad(lb1), reloads()], [[], 1])
    assert.doesNotMatch(JSON.stringify(w.events), /is not reloaded/)
    assert.equal(await run(haproxy, {}, '--dry-run'), 0)
  })

test('05-pki applies no other setting of HAProxy', slowTest(), async () => {
  const { run, lb1 } = await withLostCertificate()
  await run(pki, { 'haproxy.balance': 'leastconn' })
  assert.match(lb1.files.get(haproxyConfig)!.text!, /balance roundrobin/)
})

test('all.ts loads a new certificate only together with the repaired configuration', async () => {
  const { w, run, lb1, reloads } = await withLostCertificate()
  w.write('lb1', haproxyConfig, `${lb1.files.get(haproxyConfig)!.text}typo\n`)
  await run(all)
  assert.equal(reloads(), 1)
})

test('as a part of a longer run, 05-pki leaves the reload to that run', async () => {
  const { w, lb1, reloads } = await withLostCertificate()
  await w.run([pki])
  assert.deepEqual([changedSinceLoad(lb1).length > 0, reloads()], [true, 0])
})

test('07-haproxy reloads a HAProxy that has older files in memory', async () => {
  const { w, run } = await clusterWith()
  const lb1 = w.machines.get('lb1')!
  lb1.inHaproxy = [[balancerSsl.check, 'an older certificate']]
  assert.equal(await run(haproxy), 1)
  assert.deepEqual(changedSinceLoad(lb1), [])
})

test('05-pki does not load an edit of haproxy.cfg, and names 07-haproxy', async () => {
  const { w, run, lb1, reloads } = await withLostCertificate()
  w.write('lb1', haproxyConfig, lb1.files.get(haproxyConfig)!.text!.replace(':2379', ':2479'))
  await run(pki)
  assert.equal(reloads(), 0)
  assert.match(JSON.stringify(w.events), /lb1 is not reloaded.*07-haproxy/)
})
