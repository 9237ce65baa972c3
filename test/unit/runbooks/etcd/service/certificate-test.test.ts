import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import type { Problem } from '../../../../../lib/errors/problem.ts'
import { sh } from '../../../../../lib/steps/script.ts'
import pki from '../../../../../runbooks/05-pki.ts'
import { commandsOf, killedRuns, moments, rewinding } from '../../../../simulation/kill.ts'
import type { Machine } from '../../../../simulation/machine.ts'
import { runningCluster } from '../../../../simulation/pki/running-cluster.ts'
import { sandbox } from '../../../../simulation/sandbox.ts'
import { slowTest } from '../../../../simulation/slow.ts'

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

test('the advice after a failed test also names the DNS lookup', async () => {
  const w = await renewing('test_member_certificates')
  await assert.rejects(w.run(pki), ({ details }: Problem) => /DNS lookup/.test(JSON.stringify(details.next)))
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

test(
  'a member cannot write a line of the configuration that a load balancer tests with',
  slowTest(),
  async () => {
    const w = await renewing()
    const settings = [...w.machines.values()][1]!.files.get('/etc/etcd/etcd.yaml')!
    const urls = String.raw`https://[a\nprogram evil]:2379,https://b\nevil:2379,`
    settings.text = settings.text!.replace(/^advertise-client-urls: /m, key => key + urls)
    await w.run(pki)
    assert.ok(
      w.log.includes(
        'lb1: test_check_certificate check-certificate 10.0.0.11:2379 10.0.0.12:2379 10.0.0.13:2379',
      ),
      w.log.join('\n'),
    )
  },
)

test('after a kill, the next run still rolls a rejected certificate back', slowTest(), async () => {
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

test(
  'a member with untested certificates comes first, also if it has become the leader',
  slowTest(),
  async () => {
    const w = await renewing()
    w.write('etcd1', '/var/lib/etcd-runbooks/kept/certificates/.paths', '')
    await w.run(pki)
    assert.equal(w.hostsThatRan('test_member'), 'etcd1,etcd2,etcd3')
  },
)

test('without a serving member, all hosts get their certificates', async () => {
  const w = await renewing('test_member_certificates')
  for (const name of ['etcd1', 'etcd2', 'etcd3']) w.crash(name)
  await w.run(pki)
  assert.deepEqual([w.hostsThatRan('test_'), w.renewed()], ['', 4])
})

/** Runs a test function in dash, after a change of the file `work/tls.crt`. `program` rejects the new certificate. */
const rejected = async (t: TestContext, program: string, call: string[]) => {
  const box = sandbox(t, { '/var/lib/etcd-runbooks': 'state' })
  box.write('work/tls.crt', 'old')
  box.stub(
    program,
    `cp "$SESSION/test.cfg" ${box.at('seen')} 2>/dev/null; echo 'tls: bad certificate'; exit 1`,
  )
  const { code, stderr } = await box.run([
    sh`own_address() { echo 127.0.0.1; }; own_port() { echo 2379; }; etcdctl_with() { command etcdctl; }`,
    sh`keep_old pair ${box.at('work/tls.crt')}`,
    sh`echo new >${box.at('work/tls.crt')}`,
    sh`${call}`,
  ])
  assert.equal(code, 1)
  assert.match(stderr, /tls: bad certificate\n.*a new connection with .* failed/)
  return box
}

test('the host itself rolls a rejected certificate back, because the run may have been killed', async t => {
  const member = await rejected(t, 'etcdctl', ['test_member_certificates', 'pair'])
  const balancer = await rejected(t, 'haproxy', ['test_check_certificate', 'pair', '10.0.0.11:2379'])
  assert.deepEqual([member.read('work/tls.crt'), balancer.read('work/tls.crt')], ['old', 'old'])
})

test('each endpoint is one line in the configuration of the temporary HAProxy', async t => {
  const { read } = await rejected(t, 'haproxy', ['test_check_certificate', 'pair', '[::1]:2379', 'a\\nb:1'])
  assert.match(read('seen')!, /\nserver ::1:2379 \[::1\]:2379\nserver a\\nb:1 a\\nb:1\n$/)
})
