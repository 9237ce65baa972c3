import assert from 'node:assert/strict'
import { test } from 'node:test'
import { firewallRules } from '../../../../../../runbooks/etcd/inventory/paths.ts'
import { portsInUse } from '../../../../../../runbooks/etcd/network/firewall/in-use.ts'
import { openPorts } from '../../../../../../runbooks/etcd/network/firewall/open-ports.ts'
import { inventory } from '../../../../../simulation/load-balancers.ts'
import { clusterWith, entry, onAllMembers } from '../../health/status/fixture.ts'

/** The addresses that the firewall of etcd1 allows for a fourth member with these peer URLs. */
const allowedFor = async (hosts: string[]) => {
  const stolen = { ...entry(4), peerURLs: hosts.map(host => `https://${host}:2380`) }
  const { members } = await clusterWith(onAllMembers({ list: [...[1, 2, 3].map(entry), stolen] }))
  const { from } = (await portsInUse(members[0]!)).find(({ purpose }) => purpose === 'peers')!
  return from!.flatMap(({ address, label }) => (label.startsWith('etcd') ? [] : address))
}

test('the member list gives the firewall only plain addresses of the family that the members use', async () => {
  const hosts = [
    '[::ffff:127.0.0.9]',
    '[fd00::9]',
    'name.example',
    '0.0.0.0',
    '0xa.14',
    '10.0.0.14',
    '10.0.0.12',
    '10.0.0.11',
  ]
  assert.deepEqual(await allowedFor(hosts), ['10.0.0.14'])
})

test('a member cannot give the firewall many addresses', async () => {
  assert.equal((await allowedFor(Array.from({ length: 150 }, (_, at) => `10.0.1.${at}`))).length, 8)
})

test('the old rules of a member that leaves give the firewall no address with a zone', async () => {
  const rules = ['10.9.0.14', '::1%text'].map(from => `ip saddr ${from} tcp dport 2380 accept # peers: etcd4`)
  const etcd1 = { list: [1, 2, 3, 4].map(entry), texts: { [firewallRules.nftables]: rules.join('\n') } }
  const { from } = (await portsInUse((await clusterWith({ etcd1 })).members[0]!))[0]!
  assert.deepEqual(
    from!.flatMap(({ address, label }) => (label === 'etcd4' ? address : [])),
    ['10.9.0.14'],
  )
})

test('a load balancer has a metrics port only with monitoring.from and a statistics port', () => {
  const ports = (more: string) =>
    openPorts(inventory(`firewall: nftables\n    ${more}`), '10.0.0.21:22').map(({ port }) => port)
  assert.deepEqual(ports('monitoring: { from: 10.0.0.5 }'), [2379, 8404])
  assert.deepEqual(ports(''), [2379])
  assert.deepEqual(ports('monitoring: { from: 10.0.0.5 }\n    haproxy: { statsPort: 0 }'), [2379])
})
