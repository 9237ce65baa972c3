import assert from 'node:assert/strict'
import { readFileSync, rmSync } from 'node:fs'
import { test } from 'node:test'
import pki from '../../../../runbooks/05-pki.ts'
import access from '../../../../runbooks/13-client-access.ts'
import all from '../../../../runbooks/all.ts'
import { clientFolders } from '../../../../runbooks/etcd/clients/access.ts'
import type { ClusterSpec } from '../../../../runbooks/etcd/inventory/cluster.ts'
import { simulatedUsers, TEAMS } from '../../../simulation/clients.ts'
import { slowTest } from '../../../simulation/slow.ts'
import { emptyHosts, withEtcd } from '../fixture.ts'
import { clusterWith } from './fixture.ts'

const withClients = async (...lines: string[]) => {
  const w = emptyHosts(lines, simulatedUsers().hooks)
  await w.run(all)
  w.demo.access = TEAMS
  await w.run(access)
  w.log.length = 0
  return w
}

const newPort = (spec: ClusterSpec) => withEtcd(spec, { clientPort: 2479 })
const newHaproxyPort = (spec: ClusterSpec) => ({ ...spec, haproxy: { ...spec.haproxy, port: 2479 } })
const newAddress = (spec: ClusterSpec) => ({
  ...spec,
  members: spec.members.with(2, { ...spec.members[2]!, address: '10.1.0.13' }),
})

for (const [key, edit, lines] of [
  ['etcd.clientPort', newPort, []],
  ['haproxy.port', newHaproxyPort, ['loadBalancers: { lb1: 10.0.0.21 }']],
  ['address', newAddress, []],
] as const)
  test(`client folders get a new ${key} only after the cluster has it`, slowTest(), async () => {
    const w = await withClients(...lines)
    const settings = () => readFileSync(`${clientFolders(w.demo)[0]!.path}/etcdctl.env`, 'utf8')
    const before = settings()
    await w.run(pki, [], edit(w.demo))
    assert.equal(settings(), before)
    await assert.rejects(w.run(access, [], edit(w.demo)), { exit: 5, message: /inventory/ })
    assert.equal(settings(), before)

    w.answers['etcd3 output ip -o addr show'] = '2: eth0 inet 10.0.0.13/24\n3: eth1 inet 10.1.0.13/24'
    await w.run(all, ['--allow-downtime', '--dry-run'], edit(w.demo))
    await w.run(all, ['--allow-downtime'], edit(w.demo))
    assert.match(settings(), /:2479|10\.1\.0\.13/)
  })

test('a revocation closes the connections to the port in use, while another port is pending', async () => {
  const w = await withClients()
  await w.run(access, [], { ...newPort(w.demo), access: {} })
  assert.deepEqual(w.log.join('\n').match(/(?<=close_connections \S+ )\d+/g), ['2379', '2379', '2379'])
})

test('a run that writes the address of a load balancer without HAProxy into client folders warns', async () => {
  const w = emptyHosts(['loadBalancers: { lb1: 10.0.0.21 }'], simulatedUsers().hooks)
  await w.run(all, [], { ...w.demo, loadBalancers: [] })
  w.demo.access = TEAMS
  for (const runbook of [access, pki, all]) {
    const [folder] = clientFolders(w.demo)
    rmSync(`${folder!.path}/etcdctl.env`, { force: true })
    w.events.length = 0
    await w.run(runbook)
    assert.match(readFileSync(`${folder!.path}/etcdctl.env`, 'utf8'), /10\.0\.0\.21/)
    assert.equal(
      /HAProxy is not set up on lb1/.test(JSON.stringify(w.events)),
      runbook !== all,
      runbook.title,
    )
  }
})

test('behind a virtual IP, a second load balancer without HAProxy causes no warning', async () => {
  const warns = async (virtualAddress?: string) => {
    const { w, run } = await clusterWith({ virtualAddress })
    w.events.length = 0
    await run(access, { 'loadBalancers.lb2': '10.0.0.22', 'access.app': {} }, '--dry-run')
    return /HAProxy is not set up on lb2/.test(JSON.stringify(w.events))
  }
  assert.equal(await warns(), true)
  assert.equal(await warns('10.0.0.20'), false)
})
