import assert from 'node:assert/strict'
import { rmSync } from 'node:fs'
import { test } from 'node:test'
import type { Problem } from '../../../lib/errors/problem.ts'
import { HEADER } from '../../../lib/resources/files.ts'
import monitoring from '../../../runbooks/15-monitoring.ts'
import all from '../../../runbooks/all.ts'
import { prepareClients } from '../../../runbooks/etcd/clients/folder.ts'
import { expiringClients } from '../../../runbooks/etcd/health/status/clients.ts'
import { haproxyConfig, restoredMarker } from '../../../runbooks/etcd/inventory/paths.ts'
import { revokeRemovedLoadBalancers } from '../../../runbooks/tasks/07-haproxy/revoke.ts'
import { adviceText } from '../../simulation/advice.ts'
import { cluster } from '../../simulation/cluster-spec.ts'
import { loaded, withLines } from '../../simulation/inventory.ts'
import { simulate } from '../../simulation/simulation.ts'
import { temporaryFolder } from '../../simulation/temporary-folder.ts'
import { settings } from '../runbooks/etcd/backup/restic/fake-restic.ts'
import { lb1, NOW } from '../runbooks/etcd/health/status/fixture.ts'
import { clusterWith } from './edits/fixture.ts'
import { emptyHosts } from './fixture.ts'

// Advice that is right in one state, and wrong in the next.

test('all.ts names 15-monitoring while the files for Prometheus are missing or old', async () => {
  const w = emptyHosts(['firewall: nftables', 'monitoring: { from: 10.0.0.5 }'])
  const adviceOfAll = () => w.run(all).then(() => adviceText(w.next()))
  assert.match(await adviceOfAll(), /15-monitoring/)
  await w.run(run => monitoring.script({ ...run, include: async () => {} }))
  assert.doesNotMatch(await adviceOfAll(), /15-monitoring/)
  rmSync(`${w.demo.inventory.directory}/monitoring/demo/load-balancers.json`)
  assert.match(await adviceOfAll(), /15-monitoring/)
})

test('without monitoring.from, all.ts does not name 15-monitoring', async () => {
  const { w, run } = await clusterWith()
  await run(all)
  assert.doesNotMatch(adviceText(w.next()), /15-monitoring/)
})

test('15-monitoring warns only about load balancers whose exporter is off', async () => {
  for (const [loadBalancers, statsPort, warns] of [
    [[lb1], 0, true],
    [[lb1], 8404, false],
    [[], 0, false],
  ] as const) {
    const spec = { ...cluster(), loadBalancers: [...loadBalancers] }
    spec.inventory.directory = temporaryFolder()
    spec.monitoring.from = ['10.0.0.5']
    spec.haproxy.statsPort = statsPort
    const w = simulate(spec)
    w.write('etcd1', '/var/lib/etcd/etcd1.etcd/member', '')
    for (const { name } of loadBalancers) w.write(name, haproxyConfig, HEADER)
    await w.run(run => monitoring.script({ ...run, include: async () => {} }))
    assert.equal(JSON.stringify(w.events).includes('No alert covers the load balancers'), warns)
  }
})

const MARKER = '{"format":1,"again":"09-restore.ts","stage":"exchanged","timestamp":"20261121T100000Z"}'

for (const [title, size, isRestored, keepsOne, advisesStop] of [
  ['a drill does not advise to stop the load balancers of production', 1, true, false, false],
  ['without a restore, the last load balancer that leaves must be stopped', 1, false, false, true],
  ['after a restore, a replaced load balancer must be stopped', 1, true, true, true],
  ['after a restore of three members, the last load balancer must be stopped', 3, true, false, true],
] as const)
  test(title, async () => {
    const { w, inventory } = await clusterWith()
    const demo = inventory()
    if (isRestored) w.write('etcd1', restoredMarker(demo, demo.members[0]!), MARKER)
    const lb2 = { ...demo.loadBalancers[0]!, name: 'lb2', address: '10.0.0.22', machine: 'lb2' }
    const members = demo.members.slice(0, size)
    await w.run(revokeRemovedLoadBalancers, [], { ...demo, members, loadBalancers: keepsOne ? [lb2] : [] })
    assert.match(w.asked.join(), /The old lb1 .* Revoke the certificates\?/)
    assert.equal(JSON.stringify(w.events).includes('disable --now haproxy'), advisesStop)
  })

test('a new clone fetches pki/ only if restic has a repository for it', async () => {
  const advice = async (
    elsewhere: ReturnType<typeof settings>,
    directory = `${temporaryFolder()}/missing`,
  ) => {
    const demo = loaded(withLines('access: { app: /app/ }'))[0]!
    Object.assign(demo.backup, { elsewhere })
    demo.pki.directory = directory
    const { details }: Problem = await prepareClients(demo, {}, {} as never).catch(error => error)
    const [finding] = expiringClients(demo, NOW)
    return { ofAccess: adviceText(details.next), ofStatus: adviceText(finding!.next) }
  }
  const withCopy = await advice(settings({ pki: settings() }))
  assert.match(withCopy.ofStatus, /05-pki.ts.* --fetch/)
  assert.match(withCopy.ofAccess, /^fetch it from restic:\n.*05-pki.ts.* --fetch/)
  const withoutCopy = await advice(settings())
  assert.match(withoutCopy.ofStatus, /13-client-access/)
  assert.match(withoutCopy.ofAccess, /^copy this directory/)
  // The directory exists, and lacks only the client.
  assert.match((await advice(settings({ pki: settings() }), temporaryFolder())).ofStatus, /13-client-access/)
})
