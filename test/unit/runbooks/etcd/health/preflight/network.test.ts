import assert from 'node:assert/strict'
import { createServer } from 'node:net'
import { test } from 'node:test'
import { sh } from '../../../../../../lib/steps/script.ts'
import { adviceText } from '../../../../../simulation/advice.ts'
import { sandbox } from '../../../../../simulation/sandbox.ts'
import { slowTest } from '../../../../../simulation/slow.ts'
import { brief, cluster, onlyFinding } from './machines.ts'

const { members } = cluster()
const withMember = (at: number, rest: object) =>
  cluster({ members: members.with(at, { ...members[at]!, ...rest }) })
const addresses = (...all: string[]) => ({
  prints: { 'ip -o addr': all.map((one, at) => `${at}: ${one.replace(' ', '    inet ')}/24`).join('\n') },
})

test('a host without the address of the inventory is refused, naming both', async () => {
  const found = await onlyFinding({ etcd1: addresses('lo 127.0.0.1', 'eth1 10.0.0.77') })
  assert.equal(found.message, 'it does not have 10.0.0.11, its address')
  assert.match(found.because, /^it has 10\.0\.0\.77 on eth1,/)
})

test('the peer address must be there too, since etcd listens on it', async () => {
  const own = withMember(0, { peerAddress: '10.9.0.11' })
  assert.deepEqual(await brief({}, own), ['etcd1 fail: it does not have 10.9.0.11, its peerAddress'])
})

test('the address must be on the interface that the inventory names', async () => {
  const on = (name: string) => brief({}, withMember(0, { interface: name }))
  assert.deepEqual(await on('eth0'), [])
  assert.deepEqual(await on('eth9'), ['etcd1 fail: 10.0.0.11 is not on eth9'])
})

test('another host name is information, unless the inventory asks for that name', async () => {
  const etcd1 = { texts: { '/proc/sys/kernel/hostname': 'vm-11\n' } }
  assert.deepEqual(await brief({ etcd1 }), ['etcd1 info: its host name is vm-11'])
  const named = withMember(0, { hostname: 'vm-11' })
  assert.deepEqual(await brief({ etcd1 }, named), [])
})

test('two names of one machine are refused, a clone is warned about', async () => {
  const texts = { '/etc/machine-id': 'id-of-etcd1\n' }
  assert.deepEqual(await brief({ lb1: { texts, ...addresses('eth0 10.0.0.11') } }), [
    'lb1 fail: it does not have 10.0.0.21, its address',
    'lb1 fail: it is the same machine as etcd1',
  ])
  assert.deepEqual(await brief({ etcd2: { texts } }), ['etcd2 warn: it has the machine-id of etcd1'])
  const both = cluster({ loadBalancers: [{ ...members[0]!, role: 'loadBalancer' }] })
  assert.deepEqual(await brief({}, both), [], 'a member and a load balancer may share one')
})

test('a peer address that no route leads to is refused, naming both members', async () => {
  const found = await onlyFinding({ etcd1: { prints: { 'route get 10.0.0.12': undefined } } })
  assert.equal(found.message, 'no route to etcd2 (10.0.0.12)')
  assert.equal(
    adviceText(found.next),
    'add the route, or correct peerAddress of etcd2 in the inventory:\nssh 10.0.0.11 ip route get 10.0.0.12',
  )
})

test('routes are not checked on load balancers, or within a machine', async () => {
  const none = { 'route get': undefined }
  assert.deepEqual(await brief({ lb1: { prints: none } }), [])
  const shared = withMember(1, { machine: 'etcd1', hostname: 'etcd1' })
  const prints = { ...addresses('eth0 10.0.0.11', 'eth0 10.0.0.12').prints, 'route get 10.0.0.12': undefined }
  assert.deepEqual(await brief({ etcd1: { prints } }, shared), [])
})

test('a name that some host can’t resolve, or resolves to another machine, ends the run', async () => {
  const named = withMember(2, { address: 'c.example', peerAddress: 'c.example', addresses: ['10.0.0.13'] })
  const resolves = (said?: string) => ({ prints: { resolve_names: said && `c.example ${said}` } })
  const found = { etcd1: resolves('10.0.0.13'), lb1: resolves('10.0.0.13') }
  assert.deepEqual(await brief({ ...found, etcd2: resolves('10.0.0.13') }, named), [])
  assert.deepEqual(await brief({ ...found, etcd2: resolves('10.9.9.9') }, named), [
    'etcd2 fail: it resolves c.example to 10.9.9.9',
  ])
  assert.deepEqual(await brief({ ...found, etcd2: resolves() }, named), [
    "etcd2 fail: it can't resolve c.example",
  ])
})

test('a member may resolve its own name to loopback, and the majority of the other hosts is right', async () => {
  const named = withMember(0, { address: 'a.example', peerAddress: 'a.example', addresses: ['10.0.0.11'] })
  const to = (answer: string, more = {}) => ({ prints: { resolve_names: `a.example ${answer}`, ...more } })
  const all = { etcd1: to('127.0.1.1'), etcd2: to('10.0.0.11'), etcd3: to('10.0.0.11'), lb1: to('10.0.0.11') }
  assert.deepEqual(await brief(all, named), [])
  assert.deepEqual(await brief({ ...all, etcd2: to('10.9.9.9') }, named), [
    'etcd2 fail: it resolves a.example to 10.9.9.9',
  ])
  const etcd2 = to('timeout', { probe_ports: 'a.example/2380 filtered' })
  assert.equal((await onlyFinding({ ...all, etcd2 }, named)).because, 'DNS did not answer within 12 s')
})

test('a lookup that hangs does not hide the other answers', slowTest(), async t => {
  const { run, read, stub } = sandbox(t)
  stub('getent', 'case $2 in a) printf "::1 STREAM a\\n::1 RAW\\n" ;; b) exec sleep 30 ;; *) exit 2 ;; esac')
  await run([sh`resolve_names 3 b a c`])
  assert.equal(read('printed'), 'a ::1\nb timeout\n')
})

test(
  'filtered ports are refused in a new cluster, and a warning in an existing cluster',
  slowTest(),
  async () => {
    const prints = { probe_ports: '10.0.0.12/2380 filtered\n10.0.0.12/2379 filtered' }
    const says = 'no answer from etcd2, port 2379 and 2380'
    assert.deepEqual(await brief({ etcd1: { prints } }), [`etcd1 fail: ${says}`])
    const etcd3 = { files: { '/var/lib/etcd/etcd3.etcd/member': true } } as const
    assert.deepEqual(await brief({ etcd1: { prints }, etcd3 }), [`etcd1 warn: ${says}`])
    const firewall = { tool: 'nftables' as const, ssh: [] }
    assert.deepEqual(await brief({ etcd1: { prints } }, cluster({ firewall })), [`etcd1 fail: ${says}`])
    const etcd2 = { texts: { '/etc/etcd-runbooks/firewall.nft': 'tcp dport 2380 counter drop' } }
    assert.deepEqual(
      await brief({ etcd1: { prints }, etcd2 }, cluster({ firewall })),
      [],
      'the run updates them',
    )
  },
)

test('ufw is not enabled on top of iptables rules that drop by default', async () => {
  const etcd1 = { prints: { 'iptables -S': 'iptables' } }
  const findings = (tool: 'ufw' | 'nftables') => brief({ etcd1 }, cluster({ firewall: { tool, ssh: [] } }))
  assert.deepEqual(await findings('ufw'), ['etcd1 fail: it has its own iptables rules'])
  assert.deepEqual(await findings('nftables'), [])
})

test('open and closed ports answer, and a port without a route does not', async t => {
  const server = createServer().listen(0, '127.0.0.1')
  await new Promise(resolve => server.once('listening', resolve))
  t.after(() => server.close())
  const { port } = server.address() as { port: number }
  const { run, read } = sandbox(t)
  await run([sh`probe_ports 127.0.0.1/${port} 127.0.0.1/1 255.255.255.255/2380`])
  assert.equal(
    read('printed'),
    `127.0.0.1/${port} open\n127.0.0.1/1 refused\n255.255.255.255/2380 filtered\n`,
  )
})
