import assert from 'node:assert/strict'
import { test } from 'node:test'
import { template } from '../../../../../../runbooks/etcd/config/template.ts'
import * as paths from '../../../../../../runbooks/etcd/inventory/paths.ts'
import { haproxyValues } from '../../../../../../runbooks/etcd/network/haproxy-config.ts'
import { adviceText } from '../../../../../simulation/advice.ts'
import {
  clusterWith,
  DOWN,
  demo,
  entry,
  type Hosts,
  haproxyWith,
  onAllMembers,
  statusWith,
} from './fixture.ts'

const [etcd1, etcd2, etcd3] = [demo.members[0]!, demo.members[1]!, demo.members[2]!]
type Server = { name: string; address: string }
const etcd4 = { name: 'etcd4', address: '10.0.0.14' }

/** HAProxy has no statistics, as with statsPort 0 and no socket client. */
const balancing = (...servers: Server[]) => ({
  lb1: { texts: { [paths.haproxyConfig]: haproxyWith(...servers) }, outputs: { haproxy_backends: '' } },
})

const finding = async (hosts: Hosts, spec = demo) => {
  const { findings, health } = await statusWith(hosts, spec)
  const found = findings.find(({ kind }) => kind === 'balancer-members')
  if (!found) return 'none'
  assert.deepEqual([found.level, found.host, health === 'healthy'], ['fail', 'lb1', false])
  return `${found.message} → ${adviceText(found.next)}`
}

test('a load balancer with other members is urgent, and the advice starts with the inventory', async () => {
  for (const [servers, message] of [
    [[etcd1, etcd2], /lacks etcd3 →/],
    [[etcd1, etcd2, { ...etcd3, address: '10.0.0.99' }], /has etcd3 at 10.0.0.99 instead of 10.0.0.13 →/],
    [[etcd1, etcd2, etcd3, etcd4], /has etcd4 \(10.0.0.14\), which the inventory does not list →/],
  ] as const) {
    const text = await finding(balancing(...servers))
    assert.match(text, message)
    assert.match(text, /inventory may be old.*07-haproxy/s)
  }
})

test('the servers of another program are not members', async () => {
  const other = (name: string) => `listen ${name}\n    server ${name}1 10.0.0.31:5432\n`
  const config = `${other('primary')}backend etcd\n${haproxyWith(...demo.members)}${other('replica')}`
  assert.equal(await finding({ lb1: { texts: { [paths.haproxyConfig]: config } } }), 'none')
})

test('the configuration of 07-haproxy ends the finding, also with IPv6 and DNS names', async () => {
  const addresses = ['10.0.0.11', 'fd00::12', 'etcd3.example.com']
  const spec = {
    ...demo,
    members: demo.members.map((member, at) => ({ ...member, address: addresses[at]! })),
  }
  const [host] = (await clusterWith({}, spec)).loadBalancers
  const texts = { [paths.haproxyConfig]: template('haproxy.cfg', await haproxyValues(host!)) }
  assert.equal(await finding({ lb1: { texts } }, spec), 'none')
})

test('HAProxy may lack a member that has not joined yet, or is a learner', async () => {
  const before = { ...onAllMembers({ list: [1, 2].map(entry) }), etcd3: DOWN }
  assert.equal(await finding({ ...before, ...balancing(etcd1, etcd2) }), 'none')
  assert.equal(await finding({ etcd3: { status: { isLearner: true } }, ...balancing(etcd1, etcd2) }), 'none')
})

test('07-haproxy is not advised where it would cut off serving members, or would be refused', async () => {
  const withFourth = { list: [1, 2, 3, 4].map(entry) }
  const moving = { ...withFourth, texts: { [paths.moveMarker]: '4\n' } }
  for (const [members, advice] of [
    [withFourth, /11-members/],
    [moving, /Finish the move.*11-members/s],
    [DOWN, /repair the members/],
  ] as const) {
    const text = await finding({ ...onAllMembers(members), ...balancing(etcd1, etcd2, etcd3, etcd4) })
    assert.match(text, advice)
    assert.doesNotMatch(text, /07-haproxy/)
  }
})
