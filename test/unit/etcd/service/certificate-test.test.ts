import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Problem } from '../../../../lib/errors/problem.ts'
import pki from '../../../../runbooks/05-pki.ts'
import { commandsOf, killedRuns, moments, rewinding } from '../../simulation/kill.ts'
import type { Machine } from '../../simulation/machine.ts'
import { runningCluster } from '../pki/running-cluster.ts'

const certificatesOn = ({ files }: Machine) =>
  [...files].flatMap(([path, { text }]) => (path.endsWith('/tls.crt') ? text : [])).join()

/** A serving cluster whose certificates all need a renewal. The shell function `rejecting` fails with new certificates. */
const renewing = async (rejecting = 'none') => {
  const isRenewed = (m: Machine) => !old.includes(certificatesOn(m))
  const functions = { [rejecting]: (m: Machine) => (isRenewed(m) ? 'tls: bad certificate' : undefined) }
  const { w, demo } = await runningCluster({ loadBalancer: true, functions })
  const old = [...w.machines.values()].map(certificatesOn)
  w.write('lb1', '/etc/haproxy/haproxy.cfg', '# Managed by etcd-runbooks')
  w.write('lb1', 'active haproxy.service', '')
  demo.pki.algorithm = 'ecdsa-p384'
  const hostsThatRan = (command: string) =>
    [...new Set(w.log.filter(line => line.includes(`: ${command}`)).map(line => line.split(':')[0]))].join()
  return { ...w, hostsThatRan, renewed: () => [...w.machines.values()].filter(isRenewed).length }
}

test('each host tests its new certificates before the next host gets any, without a question', async () => {
  const w = await renewing()
  await w.run(pki)
  const steps = w.log.flatMap(line => /^\w+: (put_pair|test)/.exec(line)?.[0] ?? [])
  assert.deepEqual(
    [...new Set(steps)],
    ['etcd2', 'etcd3', 'etcd1', 'lb1'].flatMap(name => [`${name}: put_pair`, `${name}: test`]),
  )
  assert.ok(w.log.includes('etcd2: test_member_certificates certificates https://10.0.0.12:2380'))
  assert.deepEqual([w.asked, await w.run(pki)], [[], 0])
})

test('a rejected certificate is rolled back, and does not reach a stopped member', async () => {
  const w = await renewing('test_member_certificates')
  w.crash('etcd2')
  await assert.rejects(w.run(pki), ({ details }: Problem) => /^etcd3 is rolled back/.test(details.state!))
  assert.deepEqual([w.hostsThatRan('put_pair'), w.renewed()], ['etcd3', 0])
})

test('a rejected certificate for health checks is rolled back', async () => {
  const w = await renewing('test_check_certificate')
  await assert.rejects(w.run(pki), /lb1 did not accept the change/)
  assert.equal(w.renewed(), 3)
})

test('after a kill, the next run still rolls a rejected certificate back', async () => {
  const world = await renewing('test_member_certificates')
  const prepare = rewinding(world)
  const fails = () => assert.rejects(world.run(pki), /etcd2 did not accept the change/)
  for await (const { w, at } of killedRuns(moments(await commandsOf(world, fails), 8), prepare, w =>
    w.run(pki),
  )) {
    await fails()
    assert.equal(w.renewed(), 0, `killed after ${at} commands`)
  }
})

test('a member with untested certificates comes first, also if it has become the leader', async () => {
  const w = await renewing()
  w.write('etcd1', '/var/lib/etcd-runbooks/kept/certificates/.paths', '')
  await w.run(pki)
  assert.equal(w.hostsThatRan('test_member'), 'etcd1,etcd2,etcd3')
})

test('without a serving member, all hosts get their certificates', async () => {
  const w = await renewing('test_member_certificates')
  for (const name of ['etcd1', 'etcd2', 'etcd3']) w.crash(name)
  await w.run(pki)
  assert.deepEqual([w.hostsThatRan('test_'), w.renewed()], ['', 4])
})
