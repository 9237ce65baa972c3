import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Problem } from '../../../../../../lib/errors/problem.ts'
import install from '../../../../../../runbooks/01-install.ts'
import unit from '../../../../../../runbooks/02-unit.ts'
import datadir from '../../../../../../runbooks/03-datadir.ts'
import start from '../../../../../../runbooks/04-cluster.ts'
import pki from '../../../../../../runbooks/05-pki.ts'
import tls from '../../../../../../runbooks/06-tls.ts'
import haproxy from '../../../../../../runbooks/07-haproxy.ts'
import upgrade from '../../../../../../runbooks/10-upgrade.ts'
import members from '../../../../../../runbooks/11-members.ts'
import all from '../../../../../../runbooks/all.ts'
import * as paths from '../../../../../../runbooks/etcd/inventory/paths.ts'
import { adviceText } from '../../../../../simulation/advice.ts'
import { slowTest } from '../../../../../simulation/slow.ts'
import { edited, emptyHosts, restarted, secured, withEtcd } from '../../../../promises/fixture.ts'

test('11-members changes no port of etcd', async () => {
  const w = await secured()
  for (const port of ['clientPort', 'peerPort', 'metricsPort'])
    await assert.rejects(w.run(members, ['--yes'], withEtcd(w.demo, { [port]: 2479 })), {
      exit: 5,
      message: `11-members would also restart the members for etcd.${port}`,
    })
  assert.deepEqual(w.log, [])
})

test('10-upgrade changes neither a port nor the style, but applies etcd.config with the new version', async () => {
  const w = await secured(['etcd: { version: 3.6.17 }'])
  const newer = withEtcd(w.demo, { version: '3.7.1' })
  for (const edit of [{ clientPort: 2479 }, { style: 'env' as const }])
    await assert.rejects(w.run(upgrade, ['--yes'], withEtcd(newer, edit)), {
      exit: 5,
      message: `10-upgrade would also restart the members for etcd.${Object.keys(edit)}`,
    })
  assert.deepEqual(w.log, [])
  await w.run(upgrade, ['--dry-run'], edited(newer))
})

test(
  'the migration to TLS changes no other setting, and does not move the load balancer',
  slowTest(),
  async () => {
    const w = emptyHosts(['loadBalancers: { lb1: 10.0.0.21 }'])
    await w.run([install, unit, datadir, start, haproxy, pki], ['--plaintext'])
    w.log.length = 0
    await assert.rejects(w.run(tls, ['--yes'], edited(w.demo)), { exit: 5, message: /for snapshot-count$/ })
    await assert.rejects(w.run(tls, ['--yes'], { ...w.demo, haproxy: { ...w.demo.haproxy, port: 2479 } }), {
      exit: 5,
      message: '06-tls would also cut off the clients at 10.0.0.21:2379',
    })
    assert.deepEqual(w.log, [])
    await w.run(tls)
    assert.equal(restarted(w).length, 9)
    // After the migration, 06-tls restarts no member.
    assert.equal(await w.run(tls, [], edited(w.demo)), 0)
  },
)

test('the refusal shows the values of the members, because the operator may not have made the edit', async () => {
  const w = await secured()
  await w.run(start, [], edited(w.demo))
  const { details }: Problem = await w.run(members).catch(error => error)
  assert.equal(details.output, 'snapshot-count: 5000 on etcd1, not set in the inventory')
  assert.match(adviceText(details.next), /^if your inventory is old.*git pull/s)
})

test(
  '11-members resumes if it was killed between a join and the HAProxy on the same machine',
  slowTest(),
  async () => {
    const w = emptyHosts(['loadBalancers: { lb1: 10.0.0.13 }', 'haproxy: { port: 12379 }'])
    await w.run(all)
    const { files } = w.on('etcd3')
    for (const path of [paths.haproxyConfig, `/etc/systemd/system/${paths.backupService}`]) files.delete(path)
    await assert.rejects(w.run(upgrade), { exit: 5, message: /would also set up HAProxy on lb1/ })
    await w.run(members)
    assert.ok(files.has(paths.haproxyConfig))
  },
)
