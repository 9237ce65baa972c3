import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { ClusterSpec } from '../../../lib/inventory/cluster.ts'
import { uncoveredSourceAddress } from '../../../lib/pki/host-certificates.ts'
import { localAddress, verifiedName } from '../../../lib/pki/provided.ts'
import { memberWith } from './fixtures.ts'
import { BOTH, complete, covering, externalCertificates, NO_CA } from './workshop.ts'

const reached = (names: string[]) => {
  const { shop, demo } = externalCertificates()
  complete(shop)
  shop.make('etcd1', { by: 'ca', extensions: [NO_CA, BOTH, covering('10.0.0.11', ...names)] })
  const cluster: ClusterSpec = { ...demo(), domain: 'example.net' }
  return [localAddress(cluster, cluster.members[0]!), verifiedName(cluster, cluster.members[0]!)]
}

test('a member is asked on its own host, and recognised by HAProxy, by what its certificate covers', async () => {
  assert.deepEqual(await reached(['etcd1', '127.0.0.1']), ['127.0.0.1', 'etcd1'])
  assert.deepEqual(await reached(['localhost', '*.example.net']), ['localhost', 'etcd1.example.net'])
  assert.deepEqual(await reached([]), ['10.0.0.11', undefined])
})

test('certificates that are issued here cover loopback and the member’s name', () => {
  const { demo } = externalCertificates()
  const cluster = demo({ from: undefined })
  assert.deepEqual(
    [localAddress(cluster, cluster.members[0]!), verifiedName(cluster, cluster.members[0]!)],
    ['127.0.0.1', 'etcd1'],
  )
})

test('a provided peer certificate must cover the source address of its member', async () => {
  const { shop, demo } = externalCertificates()
  complete(shop)
  const from = async (source: string) =>
    uncoveredSourceAddress(await memberWith(demo(), { output: `10.0.0.13 dev eth0 src ${source} uid 0` }))
  assert.equal(await from('10.0.0.11'), undefined)
  const problem = await from('10.9.0.12')
  assert.equal(problem?.exit, 5)
  assert.equal(problem?.message, 'etcd1: its peer certificate certs/etcd1.pem does not cover 10.9.0.12')
  assert.match(problem?.details.next ?? '', /10\.9\.0\.12/)
})
