import assert from 'node:assert/strict'
import { test } from 'node:test'
import { limitHosts, selectClusters } from '../../../../../runbooks/etcd/inventory/cluster.ts'
import { loaded, usageError, withLines } from '../../../../simulation/inventory.ts'

const one = loaded(withLines('loadBalancers: { lb1: 10.0.0.21 }'))
const two = loaded(`${withLines()}\n  prod: { members: { p1: 10.1.0.1 } }`)
const names = (hosts: { name: string }[]) => hosts.map(({ name }) => name)

test('The only cluster is the default', () => assert.deepEqual(names(selectClusters(one)), ['demo']))

test('A name picks its cluster, and all picks every one', () => {
  assert.deepEqual(names(selectClusters(two, 'prod')), ['prod'])
  assert.deepEqual(names(selectClusters(two, 'all')), ['demo', 'prod'])
})

test('With several clusters and none named, the names are listed', () =>
  assert.equal(
    usageError(() => selectClusters(two)),
    'there are several clusters (demo, prod); name one with --cluster NAME, or --cluster all',
  ))

test('A mistyped cluster gets the most similar name', () =>
  assert.equal(
    usageError(() => selectClusters(two, 'prood')),
    '--cluster `prood` is not in the inventory; did you mean `prod`?',
  ))

test('Limited hosts come in inventory order, each once', () =>
  assert.deepEqual(names(limitHosts(one[0]!, ['lb1', 'etcd2', 'lb1'])), ['etcd2', 'lb1']))

test('A mistyped host gets the most similar name', () =>
  assert.equal(
    usageError(() => limitHosts(one[0]!, ['ectd2'])),
    '--limit `ectd2` is not a host of cluster demo; did you mean `etcd2`?',
  ))

test('An unknown host gets the list of hosts', () =>
  assert.equal(
    usageError(() => limitHosts(one[0]!, ['zebra-stripes'])),
    '--limit `zebra-stripes` is not a host of cluster demo; it has: etcd1, etcd2, etcd3, lb1',
  ))

const many = loaded(
  `clusters:\n${Array.from({ length: 5 }, (_, at) => `  c${at}: { members: { m: 10.1.0.${at} } }`).join('\n')}`,
)

test('Some names pick their clusters, in the order of the inventory', () => {
  assert.deepEqual(names(selectClusters(many, 'c3, c0')), ['c0', 'c3'])
  assert.match(
    usageError(() => selectClusters(many, 'c0,zebra')),
    /--cluster `zebra` is not in/,
  )
})

test('Shards have every cluster once, also where there are more shards than clusters', () => {
  for (const count of [1, 2, 5, 7]) {
    const shards = Array.from({ length: count }, (_, at) => names(selectClusters(many, `${at + 1}/${count}`)))
    assert.deepEqual(shards.flat().sort(), ['c0', 'c1', 'c2', 'c3', 'c4'])
  }
  for (const wrong of ['0/3', '4/3', '1/0'])
    assert.match(
      usageError(() => selectClusters(many, wrong)),
      /`\d\/\d`/,
    )
})
