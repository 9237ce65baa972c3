import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Problem, unreachable } from '../../../../../../lib/errors/problem.ts'
import { MANAGED } from '../../../../../../lib/resources/files.ts'
import { inspect } from '../../../../../../runbooks/etcd/cluster/state.ts'
import { readCertificates } from '../../../../../../runbooks/etcd/health/status/certificates.ts'
import * as paths from '../../../../../../runbooks/etcd/inventory/paths.ts'
import { readAsClient, readErrors } from '../../../../../../runbooks/etcd/network/client-reads.ts'
import { issue } from '../../../../../../runbooks/etcd/pki/issue.ts'
import { adviceText } from '../../../../../simulation/advice.ts'
import { exitsWith } from '../../../../../simulation/fake-hosts.ts'
import { answering } from '../../../../../simulation/load-balancers.ts'
import { authority, NOW as ISSUED, spec as leaf } from '../../../../../simulation/pki/fixtures.ts'
import {
  clusterWith,
  DOWN,
  demo,
  type Hosts,
  lb1,
  NO_SSH,
  type Overrides,
  onAllMembers,
  statusWith,
} from './fixture.ts'

// status from the side of a client: does a read get through, and has HAProxy loaded what it should have?

const two = { ...demo, loadBalancers: [lb1, { ...lb1, name: 'lb2', machine: 'lb2', address: '10.0.0.22' }] }
const virtual = { ...two, virtualAddress: { address: '10.0.0.20', prefix: 32, routerId: 20 } }

const STANDBY = { texts: { [paths.keepalivedConfig]: `# ${MANAGED}\n  10.0.0.20/32 dev eth0\n` } }
const HOLDER = { ...STANDBY, outputs: { 'ip -o addr': '2: eth0    inet 10.0.0.20/32 scope global eth0' } }
const BOTH = { lb1: HOLDER, lb2: STANDBY }

/** A member that gets no answer at the addresses with these last bytes. */
const failsAt = (...ends: number[]) => ({
  outputs: { read_through: ends.map(end => `http://10.0.0.${end}:2379 i/o timeout`).join('\n') },
})

const judged = async (hosts: Hosts, spec: typeof demo = virtual) => {
  const { findings, summary } = await statusWith(hosts, spec)
  const found = findings.filter(({ kind }) => kind !== 'no-backup')
  return { found, summary, lines: found.map(({ level, kind, host = '-' }) => `${level} ${kind} ${host}`) }
}

const AT_VIRTUAL_IP = /^Clients cannot connect to the virtual IP 10\.0\.0\.20\. 3 of 3/
const CASES: [string, Hosts, string[], RegExp, typeof demo?][] = [
  ['every read works', BOTH, [], /^3 of 3/],
  [
    'the virtual IP is silent',
    { ...BOTH, ...onAllMembers(failsAt(20)) },
    ['fail no-answer -'],
    AT_VIRTUAL_IP,
  ],
  ['the standby is silent', { ...BOTH, ...onAllMembers(failsAt(22)) }, ['fail no-answer lb2'], /^3 of 3/],
  ['only one member gets no answer', { ...BOTH, etcd1: failsAt(20, 21, 22) }, [], /^3 of 3/],
  [
    'the members cannot read their own keys',
    { ...BOTH, ...onAllMembers(failsAt(11, 12, 13, 20, 21, 22)) },
    [],
    /^3 of 3/,
  ],
  [
    'the member that gets through is broken itself',
    { ...BOTH, ...onAllMembers(failsAt(20)), etcd3: failsAt(13) },
    ['fail no-answer -'],
    AT_VIRTUAL_IP,
  ],
  [
    'both load balancers are off',
    { lb1: NO_SSH, lb2: NO_SSH, ...onAllMembers(failsAt(20, 21, 22)) },
    ['fail host-unreachable lb1', 'fail host-unreachable lb2', 'fail no-answer -'],
    AT_VIRTUAL_IP,
  ],
  [
    'no load balancer holds the virtual IP',
    { lb1: STANDBY, lb2: STANDBY, ...onAllMembers(failsAt(20)) },
    ['fail virtual-address -'],
    AT_VIRTUAL_IP,
  ],
  [
    'the holder has another finding',
    {
      ...BOTH,
      lb1: { ...HOLDER, units: { 'haproxy.service': { ActiveState: 'inactive' } } },
      ...onAllMembers(failsAt(20, 21)),
    },
    ['fail balancer-down lb1'],
    AT_VIRTUAL_IP,
  ],
  [
    'the virtual IP is not set up yet',
    onAllMembers(failsAt(20)),
    ['warn virtual-address-not-set-up lb1', 'warn virtual-address-not-set-up lb2'],
    /^3 of 3/,
  ],
  ['one of two without a virtual IP', onAllMembers(failsAt(21)), ['fail no-answer lb1'], /^3 of 3/, two],
  [
    'both without a virtual IP',
    onAllMembers(failsAt(21, 22)),
    ['fail no-answer lb1', 'fail no-answer lb2'],
    /^Clients cannot connect through any load balancer\. 3 of 3/,
    two,
  ],
]
for (const [title, hosts, expected, start, spec] of CASES)
  test(`reads as a client: ${title}`, async () => {
    const { lines, summary } = await judged(hosts, spec)
    assert.deepEqual(lines, expected)
    assert.match(summary, start)
  })

test('a member on the machine of a load balancer is not a client, because it bypasses the firewall', async () => {
  const state = await inspect(await clusterWith({ etcd2: failsAt(21), etcd3: failsAt(21) }))
  const loadBalancers = [{ ...state.loadBalancers[0]!, machine: state.members[0]!.machine }]
  assert.equal((await readAsClient({ ...state, loadBalancers }))[0]!.error, 'i/o timeout')
})

test('if every member shares its machine with a load balancer, the members still read', async () => {
  const state = await inspect(await clusterWith(onAllMembers(failsAt(21))))
  const loadBalancers = state.members.map(({ machine }) => ({ ...state.loadBalancers[0]!, machine }))
  assert.equal((await readAsClient({ ...state, loadBalancers }))[0]!.error, 'i/o timeout')
})

/** Each member shares its machine with a load balancer, and etcd1 holds the virtual IP. */
const onSharedMachines = async (hosts: Hosts) => {
  const loadBalancers = demo.members.map(({ machine, address }, at) => ({
    ...lb1,
    name: `lb${at + 1}`,
    machine,
    address,
  }))
  const withRole = (name: string, role: Overrides) => {
    const own = hosts[name] as Overrides | undefined
    return { ...role, ...own, outputs: { ...role.outputs, ...own?.outputs } }
  }
  const [first, second, third] = [
    withRole('etcd1', HOLDER),
    withRole('etcd2', STANDBY),
    withRole('etcd3', STANDBY),
  ]
  const all = { etcd1: first, lb1: first, etcd2: second, lb2: second, etcd3: third, lb3: third }
  const { found } = await judged(all, { ...virtual, loadBalancers })
  return found.find(({ kind }) => kind === 'no-answer')
}

test('on shared machines, a member that does not hold the virtual IP reads from it', async () => {
  const finding = await onSharedMachines({ etcd2: failsAt(20), etcd3: failsAt(20) })
  assert.match(String(finding?.message), /no answer at the virtual IP/)
  assert.match(adviceText(finding!.next), /ssh 10.0.0.12 .*ip neigh/)
  assert.equal(await onSharedMachines({ etcd2: failsAt(20) }), undefined)
})

test('the holder of the virtual IP reads from it if no other member serves', async () => {
  assert.ok(await onSharedMachines({ etcd1: failsAt(20), etcd2: DOWN, etcd3: DOWN }))
})

test('the advice for a closed port names the lookup, but only of a DNS name', async () => {
  const adviceFor = async (address: string) => {
    const members = demo.members.with(2, { ...demo.members[2]!, address })
    const hosts = { etcd1: { outputs: { probe_ports: `${address}/2379 filtered` } } }
    const { found } = await judged(hosts, { ...demo, members })
    return adviceText(found.find(({ kind }) => kind === 'port-closed')!.next)
  }
  assert.match(await adviceFor('three.test'), /DNS lookup.*\nssh 10.0.0.11 .*getent ahosts three.test/)
  assert.doesNotMatch(await adviceFor('10.0.0.13'), /DNS/)
})

test('the read uses the port of the clients, whatever the file of a load balancer has', async () => {
  const [running] = (await clusterWith({})).loadBalancers
  const texts = {
    [paths.haproxyConfig]: (await running!.text(paths.haproxyConfig))!.replace('*:2379', '*:2479'),
  }
  const { lines } = await judged({ lb1: { texts }, ...onAllMembers(failsAt(21)) }, demo)
  assert.deepEqual(lines, ['fail no-answer lb1', 'warn balancer-outdated lb1'])
})

test('a load balancer that is off can be replaced or removed', async () => {
  const { found } = await judged({ lb1: NO_SSH }, demo)
  assert.match(adviceText(found[0]!.next), /gone for good, give lb1 a new machine.*all/s)
})

const OUTDATED: [string, Record<string, string>, RegExp | undefined][] = [
  ['a new certificate', { newer_than_worker: paths.balancerSsl.check }, /has not loaded .*tls\.pem$/],
  ['a new CA', { newer_than_worker: paths.balancerSsl.ca }, /has not loaded .*client-ca\.crt$/],
  ['a new configuration', { newer_than_worker: paths.haproxyConfig }, /has not loaded .*haproxy\.cfg$/],
  ['a path that the host has made up', { newer_than_worker: '/etc/passwd' }, undefined],
  ['an old worker without a limit', { 'worker_ages ': '30 13\n20 86400' }, /old worker/],
  ['an old worker within its 10 s', { 'worker_ages ': '30 9\n20 86400' }, undefined],
]
for (const [title, outputs, message] of OUTDATED)
  test(`what HAProxy has loaded: ${title}`, async () => {
    const { found, lines } = await judged({ lb1: { outputs } }, demo)
    assert.deepEqual(lines, message ? ['warn balancer-outdated lb1'] : [])
    if (!message) return
    assert.match(found[0]!.message, message)
    assert.match(adviceText(found[0]!.next), /07-haproxy/)
  })

test('the configuration of version 0.7.0 is outdated', async () => {
  const [running] = (await clusterWith({})).loadBalancers
  const old = (await running!.text(paths.haproxyConfig))!.replace(/ *hard-stop-after.*\n/, '')
  const { lines } = await judged({ lb1: { texts: { [paths.haproxyConfig]: old } } }, demo)
  assert.deepEqual(lines, ['warn balancer-outdated lb1'])
})

const guarded = {
  ...demo,
  firewall: { ...demo.firewall, tool: 'nftables' as const, clients: ['10.0.1.0/24'] },
}
const CLOSED = onAllMembers({ outputs: { probe_ports: '10.0.0.21/2379 filtered' } })
const OLD_RULES = { [paths.firewallRules.nftables]: `# ${MANAGED}\nip saddr 10.0.0.99 tcp dport 2379 accept` }

test('a second firewall on a load balancer is reported, also once the members get through', async () => {
  const withUfw = { lb1: { texts: OLD_RULES, outputs: { 'is-active firewalld': 'ufw' } } }
  for (const [hosts, kind] of [
    [{ ...withUfw, ...CLOSED }, 'balancer-unreachable'],
    [withUfw, 'other-firewall'],
  ] as const) {
    const finding = (await judged(hosts, guarded)).found.find(one => one.kind === kind)
    assert.match(adviceText(finding?.next), /replace nftables with ufw in the inventory.*all/s)
  }
})

test('the old rules of a load balancer are for 00-preflight, and other rules are for the operator', async () => {
  const advice = async (hosts: Hosts, spec: typeof demo) =>
    adviceText((await judged(hosts, spec)).found.find(({ kind }) => kind === 'balancer-unreachable')?.next)
  assert.match(await advice({ lb1: { texts: OLD_RULES }, ...CLOSED }, guarded), /00-preflight/)
  assert.match(await advice(CLOSED, guarded), /allow the members and all clients/)
  assert.match(
    await advice({ lb1: { texts: OLD_RULES }, ...CLOSED }, demo),
    /allow the members and all clients/,
  )
})

test('a silent virtual IP gets the advice about its holder, which the summary does not name', async () => {
  const { found, summary } = await judged({ ...BOTH, ...onAllMembers(failsAt(20, 22)) })
  const [atStandby, atVirtualIp] = found.map(({ next }) => adviceText(next))
  assert.match(atVirtualIp!, /MAC address of lb1/)
  assert.doesNotMatch(atStandby!, /MAC address/)
  assert.doesNotMatch(summary, /is on lb1/)
  assert.match((await judged(BOTH)).summary, /10\.0\.0\.20 is on lb1/)
})

test('a finding about the virtual IP does not hide a silent load balancer', async () => {
  const { lines } = await judged({ lb1: STANDBY, lb2: STANDBY, ...onAllMembers(failsAt(20, 22)) })
  assert.deepEqual(lines, ['fail virtual-address -', 'fail no-answer lb2'])
})

test('without a load balancer that is set up, no read fails', async () => {
  const hosts = { lb1: { texts: { [paths.haproxyConfig]: '' } }, ...onAllMembers(failsAt(21)) }
  const { lines, summary } = await judged(hosts, demo)
  assert.doesNotMatch(lines + summary, /no-answer|cannot connect/)
})

test('a read that times out, or that does not run, has an error', async () => {
  const errorsWith = async (output: string | Problem) =>
    readErrors((await answering({ 'etcd1 output read_through': output })).members[0]!, [
      'http://a',
      'http://b',
    ])
  assert.deepEqual(await errorsWith('http://b context deadline exceeded'), [undefined, 'timed out'])
  await assert.rejects(errorsWith(exitsWith(2, demo.members[0]!, 'output read_through')), /Cannot read/)
})

test('a load balancer that refuses the login is not called gone', async () => {
  const denied = unreachable('no ssh', { kind: 'login-refused', next: 'add your key' })
  assert.doesNotMatch(adviceText((await judged({ lb1: denied }, demo)).found[0]!.next), /gone for good/)
})

test('haproxy.cfg is not compared with the template while a member is down', async () => {
  const [running] = (await clusterWith({})).loadBalancers
  const texts = { [paths.haproxyConfig]: `${await running!.text(paths.haproxyConfig)}# other\n` }
  assert.doesNotMatch((await judged({ lb1: { texts }, etcd3: DOWN }, demo)).lines.join(), /outdated/)
})

test('status reads the expiry from the file that HAProxy loads', async () => {
  const { certificate } = await issue(leaf(), await authority(), ISSUED)
  const { loadBalancers } = await clusterWith({ lb1: { outputs: { 'BEGIN CERTIFICATE': certificate } } })
  assert.equal((await readCertificates(loadBalancers[0]!, ISSUED)).length, 1)
})
