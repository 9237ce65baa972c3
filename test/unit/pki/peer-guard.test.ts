import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { ClusterSpec } from '../../../lib/inventory/cluster.ts'
import { peerGuard, requirePeerGuard } from '../../../lib/pki/peer-guard.ts'
import { BOTH, CLIENT, covering, externalCertificates, NO_CA, type Workshop } from './workshop.ts'

type Names = { subject: string; dns?: string }

const arranged = (
  shop: Workshop,
  peers: (n: number) => Names,
  clients: Names = { subject: '/CN=somebody' },
): void => {
  shop.ca('ca')
  for (const n of [1, 2, 3]) {
    const { subject, dns } = peers(n)
    const extensions = [NO_CA, BOTH, covering(`10.0.0.1${n}`, ...(dns ? [dns] : []))]
    shop.make(`etcd${n}`, { by: 'ca', subject, extensions })
  }
  const dns = clients.dns ? [`subjectAltName=DNS:${clients.dns}`] : []
  for (const name of ['admin', 'haproxy-check'])
    shop.make(name, { by: 'ca', subject: clients.subject, extensions: [NO_CA, CLIENT, ...dns] })
}

/** The guard of a cluster whose members and clients have certificates of these names from one CA. */
const guard = (
  peers: (n: number) => Names,
  clients?: Names,
  etcd: Partial<ClusterSpec['etcd']> = {},
  spoil: (shop: Workshop) => void = () => {},
) => {
  const { shop, demo } = externalCertificates()
  arranged(shop, peers, clients)
  spoil(shop)
  const cluster = demo()
  cluster.etcd = { ...cluster.etcd, version: '3.5.33', style: 'file', config: {}, ...etcd }
  requirePeerGuard(cluster)
  return peerGuard(cluster)
}

test('a common name that all members have and no client has tells them apart', () => {
  assert.deepEqual(
    guard(() => ({ subject: '/CN=members' })),
    { 'allowed-cn': ['members'] },
  )
})

test('without one, a DNS name does that all their certificates cover and no client’s', () => {
  const found = guard(n => ({ subject: `/CN=etcd${n}`, dns: 'peers.example.org' }))
  assert.deepEqual(found, { 'allowed-hostname': ['peers.example.org'] })
  const taken = guard(() => ({ subject: '/O=mkcert', dns: 'one' }), {
    subject: '/O=mkcert',
    dns: 'two',
  })
  assert.deepEqual(taken, { 'allowed-hostname': ['one'] })
})

test('where nothing tells them apart it is refused', () => {
  assert.throws(
    () =>
      guard(n => ({ subject: `/CN=etcd${n}`, dns: `etcd${n}` }), {
        subject: '/CN=a',
        dns: 'etcd.example.org',
      }),
    { exit: 2, message: 'etcd cannot distinguish the peer certificates from client certificates' },
  )
  assert.throws(
    () => guard(() => ({ subject: '/CN=same' }), { subject: '/CN=same', dns: 'etcd.example.org' }),
    /cannot distinguish/,
  )
})

test('what the inventory says itself is left to it', () => {
  const config = { 'peer-transport-security': { 'allowed-cn': ['a', 'b', 'c'] } }
  assert.deepEqual(
    guard(n => ({ subject: `/CN=${n}` }), undefined, { config }),
    {},
  )
})

test('a release that reads the key from no file is refused with the reason', () => {
  for (const version of ['3.4.45', '3.5.13'])
    assert.throws(() => guard(() => ({ subject: '/CN=members' }), undefined, { version }), {
      exit: 2,
      message: `etcd ${version} cannot read peer-cert-allowed-cn from a configuration file`,
    })
  guard(() => ({ subject: '/CN=members' }), undefined, { version: '3.4.45', style: 'flags' })
})

test('with a CA each nothing is needed', () => {
  const found = guard(
    n => ({ subject: `/CN=etcd${n}` }),
    undefined,
    {},
    shop => {
      shop.ca('peer-ca')
      for (const n of [1, 2, 3])
        shop.make(`etcd${n}-peer`, { by: 'peer-ca', extensions: [NO_CA, BOTH, covering(`10.0.0.1${n}`)] })
    },
  )
  assert.deepEqual(found, {})
})

test('one CA of one’s own for both signs peers under one name, which is the guard', () => {
  const { shop, demo } = externalCertificates()
  shop.ca('company')
  const pair = { certificate: shop.at('company.pem'), key: shop.at('company-key.pem') }
  const cluster = demo({ from: undefined, clientCa: pair, peerCa: pair })
  cluster.etcd = { ...cluster.etcd, version: '3.5.33', style: 'file', config: {} }
  requirePeerGuard(cluster)
  assert.deepEqual(peerGuard(cluster), { 'allowed-cn': ['demo etcd peer'] })
  assert.deepEqual(peerGuard({ ...cluster, pki: demo({ from: undefined }).pki }), {})
})
