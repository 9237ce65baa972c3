import assert from 'node:assert/strict'
import { test } from 'node:test'
import { unreachable } from '../../../../../lib/errors/problem.ts'
import { MANAGED } from '../../../../../lib/resources/files.ts'
import { template } from '../../../../../runbooks/etcd/config/template.ts'
import { keepalivedValues } from '../../../../../runbooks/etcd/network/keepalived-config.ts'
import {
  formerPeer,
  standbyFirst,
  virtualIpNotOnOneHost,
} from '../../../../../runbooks/etcd/network/virtual-ip.ts'
import {
  type Answers,
  answering,
  hasKeepalived,
  holdsVirtualIp,
  inventory,
} from '../../../../simulation/load-balancers.ts'

const ETH0 = '2: eth0    inet 10.0.0.21/24 brd 10.0.0.255 scope global eth0'
const configured = async (addresses: string, spec = inventory(), at = 0) =>
  template(
    'keepalived.conf',
    await keepalivedValues((await answering({ lb: addresses }, spec)).loadBalancers[at]!),
  )
const lines = (text: string) => text.split('\n').map(line => line.trim())

test('all hosts start on standby, with priorities in inventory order', async () => {
  const one = lines(await configured(ETH0))
  const two = lines(await configured(ETH0.replace('.21', '.22'), inventory(), 1))
  for (const config of [one, two])
    for (const line of ['state BACKUP', 'nopreempt', 'virtual_router_id 20', 'advert_int 0.5'])
      assert.ok(config.includes(line))
  assert.ok(one[0]!.includes(MANAGED))
  assert.ok(one.includes('priority 250'))
  assert.ok(two.includes('priority 249'))
})

test('advertisements are unicast between the load balancers', async () => {
  assert.match(
    await configured(ETH0),
    /unicast_src_ip 10\.0\.0\.21\n {4}unicast_peer \{\n {8}10\.0\.0\.22\n {4}\}\n {4}check_unicast_src\n/,
  )
  const alone = inventory()
  alone.loadBalancers.pop()
  assert.doesNotMatch(await configured(ETH0, alone), /unicast/)
})

test('the virtual IP uses the configured interface, its subnet, or the VRRP interface', async () => {
  const place = async (addresses: string, more?: string) => {
    const text = await configured(addresses, inventory(more))
    const [, address, , device] = /^ {8}(\S+)\/(\d+) dev (.*)$/m.exec(text) ?? []
    return `${address} ${device}${/track_interface \{\n +(\S+)/.exec(text) ? ', watched' : ''}`
  }
  const eth1 = (network: string) => `${ETH0}\n3: eth1    inet ${network} scope global eth1`
  const far = 'virtualAddress: 192.0.2.20'
  assert.equal(await place(ETH0), '10.0.0.20 eth0')
  assert.equal(await place(eth1('10.0.0.5/16')), '10.0.0.20 eth0')
  const tunnel = '3: tun0    inet 10.8.0.1 peer 10.8.0.2/32 scope global tun0'
  assert.equal(await place(`${tunnel}\n${ETH0}`, far), '192.0.2.20 eth0')
  assert.equal(await place(eth1('192.0.2.5/24'), far), '192.0.2.20 eth1, watched')
  assert.equal(await place(eth1('192.0.2.20/24'), far), '192.0.2.20 eth0', 'where it is just now')
  assert.equal(
    await place(ETH0, 'virtualAddress: { address: 10.0.0.20, interface: bond0 }'),
    '10.0.0.20 bond0, watched',
  )
})

const SET_UP = { ...hasKeepalived('lb1'), ...hasKeepalived('lb2') }
const SERVES = { 'etcd1 output member_status': 'id 1\nversion 3.6.17\nhasLeader 1' }

test('exactly one host must hold a configured virtual IP while a member serves', async () => {
  const isHeld = async (answers: Answers) =>
    (await virtualIpNotOnOneHost(await answering(answers)))?.message ?? 'fine'
  const one = { ...SET_UP, ...SERVES, ...holdsVirtualIp('lb1') }
  assert.equal(await isHeld(one), 'fine')
  assert.match(
    await isHeld({ ...one, ...holdsVirtualIp('lb2') }),
    /^lb1 and lb2 hold 10\.0\.0\.20 at the same time/,
  )
  assert.match(await isHeld({ ...SET_UP, ...SERVES }), /^No load balancer holds 10\.0\.0\.20/)
  assert.equal(await isHeld(SET_UP), 'fine', 'no member serves')
  assert.equal(await isHeld(SERVES), 'fine', 'it is yet to be set up')
  assert.equal(await isHeld({ ...SET_UP, ...SERVES, 'lb2 login': unreachable('gone') }), 'fine', 'lb2 may')
})

test('the holder of the virtual IP reloads last', async () => {
  const order = async (answers: Answers) =>
    (await standbyFirst((await answering(answers)).loadBalancers)).map(({ name }) => name)
  assert.deepEqual(await order({ ...SET_UP, ...holdsVirtualIp('lb1') }), ['lb2', 'lb1'])
  assert.deepEqual(await order({ ...SET_UP, ...holdsVirtualIp('lb2') }), ['lb1', 'lb2'])
  assert.deepEqual(await order(SET_UP), ['lb1', 'lb2'])
})

test('a former peer is reported only while its HAProxy still runs, and never with its address', async () => {
  const warning = async (text: string, answer: string) => {
    const { loadBalancers } = await answering({
      'lb1 text': text,
      'lb1 output probe_ports 10.0.0.13/2379 10.0.0.14/2379': `10.0.0.13/2379 ${answer}\n10.0.0.14/2379 filtered`,
    })
    const problem = await formerPeer(loadBalancers[0]!)
    return problem && JSON.stringify([problem.message, problem.details])
  }
  const peers = 'unicast_peer {\n 10.0.0.22\n 10.0.0.13\n 10.0.0.14\n -x\n ::1%text\n }'
  assert.match((await warning(peers, 'open'))!, /^\D*former load balancer still runs\D*$/)
  assert.equal(await warning(peers, 'refused'), undefined)
  assert.equal(await warning(`# ${peers}`, 'open'), undefined)
})
