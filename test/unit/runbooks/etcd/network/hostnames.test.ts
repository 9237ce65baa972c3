import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { ClusterSpec } from '../../../../../runbooks/etcd/inventory/cluster.ts'
import { hostname, hostsEntries } from '../../../../../runbooks/etcd/network/hostnames.ts'
import { fakeCluster } from '../../../../simulation/fake-hosts.ts'
import { loaded } from '../../../../simulation/inventory.ts'
import { sandbox } from '../../../../simulation/sandbox.ts'

const demo = (text: string) => loaded(`clusters: { demo: { ${text} } }`)[0]!
/** The lines that are added to /etc/hosts, without the markers. */
const linesOf = async (cluster: ClusterSpec) => {
  const host = (await fakeCluster(cluster, () => () => undefined)).members[0]!
  const change = await hostsEntries(host)[0]?.(host)
  return [...(change?.diff?.match(/(?<=^\+)[^#].*/gm) ?? [])]
}

test('/etc/hosts names every host: full name, name, own host name; one line for an address', async () => {
  const named = demo(`domain: example.com, haproxy: { port: 12379 },
    members: { etcd1: { address: 10.0.0.11, hostname: vm-11 }, etcd2: etcd2.example.net, etcd3: 10.0.0.13 },
    loadBalancers: { lb1: 10.0.0.11 }`)
  assert.deepEqual(await linesOf(named), [
    '10.0.0.11 etcd1.example.com etcd1 vm-11 lb1.example.com lb1',
    '10.0.0.13 etcd3.example.com etcd3',
  ])
})

test('the virtual IP gets no name, and a cluster of DNS names needs no block', async () => {
  assert.deepEqual(
    (
      await linesOf(
        demo(
          'members: { etcd1: 10.0.0.11 }, loadBalancers: { lb1: 10.0.0.21, lb2: 10.0.0.22 }, virtualAddress: 10.0.0.100',
        ),
      )
    ).map(line => line.split(' ')[0]),
    ['10.0.0.11', '10.0.0.21', '10.0.0.22'],
  )
  const dns = demo('members: { etcd1: etcd1.example.com }')
  assert.deepEqual(await linesOf(dns), [])
})

test('the host name is set with a read-only /proc/sys, and also without the program hostname', async t => {
  const host = (await fakeCluster(demo('members: { etcd1: 10.0.0.11 }'), () => () => undefined)).members[0]!
  const { script } = (await hostname('vm-11')[1]!(host))!
  const container = sandbox(t, { '/proc/sys/kernel': 'missing' })
  container.stub('hostname', `echo "$1" >${container.at('name')}`)
  assert.deepEqual([(await container.run([script!])).code, container.read('name')], [0, 'vm-11\n'])
  const minimal = sandbox(t, { '/proc/sys/kernel': 'work' })
  minimal.stub('hostname', 'exit 127')
  assert.deepEqual([(await minimal.run([script!])).code, minimal.read('work/hostname')], [0, 'vm-11\n'])
})
