import assert from 'node:assert/strict'
import { createPublicKey } from 'node:crypto'
import { test } from 'node:test'
import { sansOf } from '../../../../../runbooks/etcd/pki/certificate.ts'
import { newKey } from '../../../../../runbooks/etcd/pki/keys.ts'
import {
  caSpec,
  clientSpec,
  HAPROXY_USER,
  peerSpec,
  serverSpec,
} from '../../../../../runbooks/etcd/pki/profiles.ts'
import { cluster, host } from '../../../../simulation/pki/fixtures.ts'

const demo = cluster('/tmp')

test('a server certificate covers its member, loopback, every balancer and the virtual address', () => {
  assert.deepEqual(serverSpec(demo, demo.members[0]!), {
    commonName: 'etcd1 server',
    organization: undefined,
    algorithm: 'ecdsa-p256',
    sans: [
      ...['DNS:etcd.example.org', 'DNS:etcd1', 'DNS:lb1', 'DNS:localhost'],
      ...['IP:10.0.0.11', 'IP:10.0.0.20', 'IP:10.0.0.21', 'IP:127.0.0.1', 'IP:::1'],
    ],
    purposes: ['serverAuth', 'clientAuth'],
    days: 365,
  })
})

test('host name, peer address, further addresses and the domain are covered', () => {
  const more = { peerAddress: '192.168.0.11', hostname: 'db7', addresses: ['203.0.113.1'] }
  const { sans } = serverSpec({ ...demo, domain: 'example.org' }, host('etcd1', 'fd00::11', more))
  const names = ['db7', 'etcd1.example.org', 'db7.example.org', 'lb1.example.org']
  for (const san of sansOf([...names, 'fd00::11', '192.168.0.11', '203.0.113.1']))
    assert.ok(sans.includes(san), san)
  assert.ok(!sans.includes('DNS:example.org'))
})

test('with DNS discovery server and peer certificates cover the domain itself', () => {
  const srv = { ...demo, domain: 'example.org', etcd: { ...demo.etcd, discoveryDomain: 'example.org' } }
  assert.ok(serverSpec(srv, srv.members[0]!).sans.includes('DNS:example.org'))
  assert.ok(peerSpec(srv, srv.members[0]!, []).sans.includes('DNS:example.org'))
})

test('a peer certificate covers the addresses its member dials from, and no balancer', () => {
  const sources = ['172.16.0.9', '10.0.0.12', '172.16.0.9']
  const { commonName, sans, purposes } = peerSpec(demo, demo.members[1]!, sources)
  assert.deepEqual(sans, ['DNS:etcd2', 'IP:10.0.0.12', 'IP:172.16.0.9'])
  assert.deepEqual(purposes, ['serverAuth', 'clientAuth'])
  assert.equal(commonName, peerSpec(demo, demo.members[2]!, []).commonName)
})

test('a client certificate names its user, is for clients only and bound to no address', () => {
  const { commonName, sans, purposes } = clientSpec(demo, HAPROXY_USER)
  assert.deepEqual([commonName, sans, purposes], ['haproxy-check', [], ['clientAuth']])
})

test('no server or peer certificate can match a user, for any member name', () => {
  for (const name of ['root', 'haproxy-check', 'kube-apiserver', 'x'.repeat(63)]) {
    assert.match(serverSpec(demo, host(name, '10.0.0.1')).commonName!, / server$/)
    assert.match(peerSpec({ ...demo, name }, host(name, '10.0.0.1'), []).commonName!, / etcd peer$/)
  }
})

test('CA names differ by kind and key, and no common name exceeds 64 characters', async () => {
  const [one, other] = [await newKey('ecdsa-p256'), await newKey('ecdsa-p256')].map(createPublicKey)
  const long = { ...demo, name: 'n'.repeat(80) }
  const names = [
    caSpec(long, 'client', one!).commonName,
    caSpec(long, 'client', other!).commonName,
    caSpec(long, 'peer', one!).commonName,
  ]
  assert.equal(new Set(names).size, 3)
  for (const name of names) assert.equal(name!.length, 64)
  assert.equal(caSpec(demo, 'peer', one!).days, 3650)
})
