import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Problem } from '../../../../lib/errors/problem.ts'
import { sh } from '../../../../lib/steps/script.ts'
import haproxy from '../../../../runbooks/07-haproxy.ts'
import {
  balancerSsl,
  haproxyDropIn,
  keepalivedCheckScript,
  keepalivedConfig,
  sslDirectory,
} from '../../../../runbooks/etcd/inventory/paths.ts'
import { issue } from '../../../../runbooks/etcd/pki/issue.ts'
import { adviceText } from '../../../simulation/advice.ts'
import { killedRuns, moments, rewinding } from '../../../simulation/kill.ts'
import {
  type Answers,
  hasCheckCertificate,
  hasKeepalived,
  holdsVirtualIp,
  inventory,
  simulateServices,
  withoutTls,
} from '../../../simulation/load-balancers.ts'
import { authority, NOW, spec } from '../../../simulation/pki/fixtures.ts'
import { planOf } from '../../../simulation/plan.ts'
import { sandbox } from '../../../simulation/sandbox.ts'
import { slowTest } from '../../../simulation/slow.ts'

const VIRTUAL = inventory()
const PLAIN = inventory('')
const hosts = (answers: Answers = {}) =>
  simulateServices(VIRTUAL, { ...hasCheckCertificate('lb1'), ...hasCheckCertificate('lb2'), ...answers })
const dryRun = (answers: Answers) => hosts(answers).run(haproxy, ['--dry-run'])

for (const [name, before, after] of [
  ['a first run', undefined, VIRTUAL],
  [
    'a reload',
    VIRTUAL,
    inventory('virtualAddress: { address: 10.0.0.20, prefix: 24 }\n    haproxy: { statsPort: 9000 }'),
  ],
  ['removing the virtual IP', VIRTUAL, PLAIN],
] as const)
  test(`${name} resumes after a kill at any command`, slowTest(), async () => {
    const prepared = async () => {
      const w = hosts()
      if (before) await w.run(haproxy, [], before)
      w.log.length = 0
      return w
    }
    const whole = await prepared()
    assert.match(
      (await planOf(whole, () => whole.run(haproxy, ['--dry-run'], after))).join(),
      /systemctl .* keepalived/,
    )
    assert.equal(whole.log.length, 0)
    await whole.run(haproxy, [], after)
    assert.equal(await whole.run(haproxy, [], after), 0)
    for await (const { w } of killedRuns(moments(whole.log.length, 3), rewinding(await prepared()), w =>
      w.run(haproxy, [], after),
    )) {
      await w.run(haproxy, [], after)
      assert.equal(w.state(), whole.state())
    }
  })

test('health checks need a certificate once all members use TLS', async () => {
  await assert.rejects(simulateServices(PLAIN).run(haproxy), /lb1 has no certificate for health checks/)
  await simulateServices(PLAIN, withoutTls('etcd1')).run(haproxy)
})

test('health checks need both the CA and a certificate that is not empty', slowTest(), async () => {
  for (const lost of [
    { [`lb1 text ${balancerSsl.ca}`]: '' },
    { [`lb1 file ${balancerSsl.check}`]: { size: 0 } },
  ])
    await assert.rejects(dryRun(lost), /lb1 has no certificate for health checks/)
})

test('a virtual IP in use is refused, unless a keepalived may hold it', async () => {
  const taken = { 'lb1 output timeout 1 bash': 'lladdr 52:54:00:12:34:56' }
  await assert.rejects(dryRun(taken), /10\.0\.0\.20 already belongs to another machine/)
  await assert.rejects(dryRun(holdsVirtualIp('lb1')), /lb1 has 10\.0\.0\.20 as a static address/)
  await dryRun({ ...taken, ...hasKeepalived('lb2') })
  await dryRun({ ...holdsVirtualIp('lb1'), 'lb1 unit keepalived': { ActiveState: 'active' } })
  const w = hosts(taken)
  w.switchOff('10.0.0.22:22')
  w.switchOff('10.0.0.13:22')
  await w.run(haproxy, ['--limit', 'lb1'])
})

test('a load balancer must have its own address', () =>
  assert.rejects(dryRun({ 'lb1 output ip -o addr': '' }), /lb1 does not have its address 10\.0\.0\.21/))

test('server certificates must cover the virtual IP', async () => {
  const { certificate } = await issue(spec(), await authority(), NOW)
  const covering = await issue(spec({ sans: ['IP:10.0.0.20'] }), await authority(), NOW)
  const run = dryRun({
    [`etcd1 text ${sslDirectory}`]: certificate,
    [`etcd2 text ${sslDirectory}`]: covering.certificate,
  })
  await assert.rejects(run, /Clients would refuse etcd1 at 10\.0\.0\.20/)
  await assert.rejects(run, ({ details }: Problem) => adviceText(details.next).includes('05-pki'))
})

test('removing the virtual IP asks first, and leaves an unmanaged keepalived alone', async () => {
  const w = hosts({ ...hasKeepalived('lb1'), [`lb2 text ${keepalivedConfig}`]: '# by hand' })
  await w.run(haproxy, [], PLAIN)
  assert.match(JSON.stringify(w.events), /clients at 10\.0\.0\.20 would get no answer/)
  assert.deepEqual(w.askedByName, ['This run ends the virtual IP (virtualAddress).'])
  assert.deepEqual(
    w.log.filter(line => line.includes('systemctl disable')),
    ['lb1: systemctl disable --now keepalived.service'],
  )
})

test('removing the virtual IP keeps a check script that the operator has replaced', async () => {
  const w = hosts()
  await w.run(haproxy)
  w.write('lb1', keepalivedCheckScript, '# by hand')
  await w.run(haproxy, [], PLAIN)
  assert.deepEqual(
    PLAIN.loadBalancers.map(({ machine }) => w.machines.get(machine)!.files.has(keepalivedCheckScript)),
    [true, false],
  )
})

test('a curl without gopher cannot drain members', async t => {
  const { stub, run, at } = sandbox(t)
  for (const [protocols, code] of [
    ['file ftp ftps http https', 1],
    ['file gopher gophers http', 0],
  ]) {
    stub('curl', `echo Protocols: ${protocols}`)
    stub('grep', 'exec /bin/grep "$@"')
    assert.equal((await run([sh`PATH=${at('stubs')} has_socket_client`])).code, code)
  }
})

test('a drained member gets clients again', async () => {
  const w = hosts({
    'lb1 output has_socket_client': 'socat',
    'lb1 output haproxy_backends': 'etcd1 UP\netcd2 DRAIN\netcd3 UP',
  })
  await w.run(haproxy)
  assert.deepEqual(w.log.join('\n').match(/set server.*/g), ['set server etcd/etcd2 state ready'])
})

for (const moved of ['virtualAddress: 10.0.0.30', 'virtualAddress: 10.0.0.20\n    haproxy: { port: 12379 }'])
  test(`another endpoint asks first: ${moved.split(' ').slice(-3).join(' ')}`, async () => {
    const w = hosts()
    await w.run(haproxy)
    await w.run(haproxy)
    assert.equal(w.asked.length, 0)
    await w.run(haproxy, [], inventory(moved))
    assert.match(w.asked.join(), /^Clients at 10\.0\.0\.20:2379 will get no answer/)
  })

const textOn = (w: ReturnType<typeof hosts>, at: number, path: string) =>
  w.machines.get(VIRTUAL.loadBalancers[at]!.machine)!.files.get(path)?.text

test('HAProxy may enter its SELinux domain, and keeps NoNewPrivileges on other hosts', async () => {
  const w = hosts({ 'lb1 output test -e /etc/selinux/config': '' })
  await w.run(haproxy)
  const setting = (at: number) =>
    textOn(w, at, haproxyDropIn)!
      .match(/(?<=^NoNewPrivileges=).*/gm)!
      .at(-1)
  assert.deepEqual([setting(0), setting(1)], ['no', 'yes'])
})

test('an installed needrestart leaves HAProxy and keepalived alone', async () => {
  const w = hosts({ 'lb1 file /etc/needrestart/needrestart.conf': { type: 'file' } })
  await w.run(haproxy)
  for (const name of ['haproxy', 'keepalived']) {
    const path = `/etc/needrestart/conf.d/etcd-runbooks-${name}.conf`
    assert.ok(textOn(w, 0, path)?.includes(`{qr(^${name}\\.service$)} = 0;`))
    assert.equal(textOn(w, 1, path), undefined)
  }
})

for (const [name, version] of [
  ['haproxy', '2.0.33-0ubuntu0.1'],
  ['keepalived', '1:2.0.19-2'],
])
  test(`${name} ${version} is refused before any change`, async () => {
    const w = hosts({ [`lb2 output package_version ${name}`]: version })
    await assert.rejects(w.run(haproxy), ({ exit, details }: Problem) => {
      assert.match(details.because!, new RegExp(`^lb2: ${name} 2\\.0\\.\\d+ is too old`))
      return exit === 5
    })
    assert.deepEqual(w.log, [])
  })
test('keepalived does not start behind a closed port', async t => {
  const w = hosts({
    'etcd1 output member_status': 'id 1\nversion 3.7.4\nhasLeader 1\nisLeader 1\nisLearner 0\nsize 1',
    'etcd1 output read_through': 'http://10.0.0.22:2379 i/o timeout',
    'etcd1 output probe_ports': '10.0.0.22/2379 filtered',
  })
  let now = Date.now()
  t.mock.method(Date, 'now', () => (now += 20_000))
  await assert.rejects(w.run(haproxy), { message: 'Port 2379 of lb2 is not reachable' })
  assert.doesNotMatch(w.log.join(), /keepalived\.service/)
})

test('a new load balancer does not start before its firewall', slowTest(), async () => {
  const w = hosts()
  const refusal = { exit: 5, message: /firewall of lb1 has no rule/ }
  await assert.rejects(w.run(haproxy, [], inventory('firewall: nftables')), refusal)
  assert.deepEqual(w.log, [])
})

test('old workers that have outlived their limit end, on the holder of the virtual IP last', async () => {
  const workers = '30 13.5\n20 86400'
  const w = hosts({
    ...holdsVirtualIp('lb1'),
    'lb1 unit keepalived': { ActiveState: 'active', UnitFileState: 'enabled' },
    'lb1 output worker_ages': workers,
    'lb2 output worker_ages': workers,
  })
  await w.run(haproxy)
  w.log.length = 0
  await w.run(haproxy)
  assert.deepEqual(
    w.log.filter(line => line.includes('kill')),
    ['lb2: kill_old_workers haproxy.service', 'lb1: kill_old_workers haproxy.service'],
  )
})

test('an old worker gets its 10 s, and is killed only if it stays', slowTest(), async () => {
  for (const [last, changes] of [
    ['30 10.1', 0],
    ['30 13\n20 86400', 1],
  ] as const) {
    let moments = ['']
    const w = hosts({ 'lb1 output worker_ages': () => (moments.length > 1 ? moments.shift() : moments[0]) })
    await w.run(haproxy)
    moments = ['30 9.9\n20 86400']
    assert.equal(await w.run(haproxy, ['--dry-run']), 0)
    moments = ['30 1\n20 86400', '30 5\n20 86400', '30 9.9\n20 86400', last]
    assert.equal(await w.run(haproxy), changes)
  }
})
