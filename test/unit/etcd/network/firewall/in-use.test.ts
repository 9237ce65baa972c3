import assert from 'node:assert/strict'
import { test } from 'node:test'
import { portsInUse } from '../../../../../runbooks/etcd/network/firewall/in-use.ts'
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
  ]
  assert.deepEqual(await allowedFor(hosts), ['10.0.0.14'])
})

test('a member cannot give the firewall many addresses', async () => {
  assert.equal((await allowedFor(Array.from({ length: 150 }, (_, at) => `10.0.1.${at}`))).length, 8)
})
