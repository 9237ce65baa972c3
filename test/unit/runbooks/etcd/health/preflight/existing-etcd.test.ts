import assert from 'node:assert/strict'
import { test } from 'node:test'
import { MANAGED } from '../../../../../../lib/resources/files.ts'
import { adviceText } from '../../../../../simulation/advice.ts'
import { brief, cluster, listens, type Machine, NO_UNIT, onlyFinding } from './machines.ts'

const unit = (rest: object) => ({ 'etcd.service': { ...NO_UNIT, LoadState: 'loaded', ...rest } })
const FRAGMENT = '/etc/systemd/system/etcd.service'
/** The host has a managed member. */
const settled: Machine = {
  files: { '/var/lib/etcd/etcd1.etcd/member': true },
  texts: { [FRAGMENT]: `# ${MANAGED}\n` },
  units: unit({ MainPID: '2520', ActiveState: 'active', FragmentPath: FRAGMENT }),
}
const on = (etcd1: Machine, inventory?: ReturnType<typeof cluster>) => brief({ etcd1 }, inventory)

test('a port in use is refused once, with the name and PID of its process', async () => {
  const found = await onlyFinding({ etcd1: { prints: listens('0.0.0.0', 2379, 'sshd', 458) } })
  assert.equal(found.message, 'port 2379 is taken by sshd (pid 458)')
  assert.match(adviceText(found.next), /^ssh 10.0.0.11 systemctl status 458$/m)
})

test('a socket on another address is not a conflict', async () => {
  const at = async (address: string) => (await on({ prints: listens(address, 2381, 'x', 1) })).length
  assert.equal(await at('10.0.0.11'), 0)
  assert.equal(await at('127.0.0.1'), 1)
  assert.equal(await at('*'), 1)
  assert.equal(await at('[::ffff:127.0.0.1]'), 1)
  assert.equal(await at('[::]'), 0, 'only IPv6: ss shows a socket of both as *')
})

test('HAProxy needs its port on all addresses, and its statistics port on loopback', async () => {
  const own = cluster({ haproxy: { ...cluster().haproxy, statsPort: 8404 } })
  const held = (address: string, port: number) =>
    brief({ lb1: { prints: listens(address, port, 'nginx', 9) } }, own)
  assert.deepEqual(await held('10.0.0.21', 2379), ['lb1 fail: port 2379 is taken by nginx (pid 9)'])
  assert.deepEqual(await held('10.0.0.21', 8404), [])
  assert.deepEqual(await held('127.0.0.1', 8404), ['lb1 fail: port 8404 is taken by nginx (pid 9)'])
})

test('only a managed HAProxy may have its port', async () => {
  const lb1 = {
    prints: listens('*', 2379, 'haproxy', 91),
    units: { 'haproxy.service': { ...NO_UNIT, ActiveState: 'active' } },
  }
  const ours = { ...lb1, texts: { '/etc/haproxy/haproxy.cfg': MANAGED } }
  assert.deepEqual(await brief({ lb1: ours }), [])
  assert.deepEqual(await brief({ lb1 }), ['lb1 fail: port 2379 is taken by haproxy (pid 91)'])
})

test('an etcd on its ports is not reported as a port conflict', async () => {
  const prints = listens('10.0.0.11', 2379, 'etcd', 77)
  assert.deepEqual(await on({ ...settled, prints }), [])
  assert.deepEqual(await on({ prints, units: unit({ ActiveState: 'active' }) }), [])
})

test('an unmanaged etcd is refused, as a process and in Kubernetes', async () => {
  const etcd1 = {
    prints: { 'ns/net': 'net:1\n463 net:1 /usr/bin/etcd 0::/system.slice/etcd-member.service' },
    files: { '/etc/kubernetes/manifests/etcd.yaml': true },
  } as const
  assert.deepEqual(await brief({ etcd1, lb1: etcd1 }), [
    'etcd1 fail: another etcd runs there (pid 463, /usr/bin/etcd, etcd-member.service)',
    'etcd1 fail: kubeadm runs an etcd here as a static pod',
  ])
})

test('an etcd in another network namespace is accepted', async () => {
  const prints = { 'ns/net': 'net:1\n88 net:2 /usr/local/bin/etcd 0::/docker/abc' }
  assert.deepEqual(await on({ ...settled, prints }), [])
})

test('a stopped unmanaged etcd.service is a warning, except with install.from: package', async () => {
  const units = unit({ FragmentPath: '/lib/systemd/system/etcd.service' })
  assert.deepEqual(await on({ units }), ['etcd1 warn: there is an unmanaged etcd.service'])
  const wanted = cluster({ install: { ...cluster().install, from: 'package' } })
  assert.deepEqual(await on({ units }, wanted), [])
})

test('a second active firewall is refused', async () => {
  const found = (tool: 'off' | 'nftables' | 'ufw', firewalld: string) =>
    on({ prints: { firewalld } }, cluster({ firewall: { tool, ssh: [] } }))
  assert.deepEqual(await found('nftables', 'ufw'), ['etcd1 fail: ufw is on'])
  assert.deepEqual(await found('ufw', 'firewalld\nufw'), ['etcd1 fail: firewalld is on'])
  assert.deepEqual(await found('ufw', 'ufw'), [])
  assert.deepEqual(await found('off', 'firewalld\nufw'), [], 'nobody asks')
})

test('no advice removes binaries, which may belong to a package', async () => {
  const inventory = cluster({ install: { ...cluster().install, bin: '/opt/etcd/bin' } })
  const { message, next } = await onlyFinding({ etcd1: { files: { '/usr/bin/etcd': true } } }, inventory)
  assert.equal(message, 'PATH has other etcd binaries: /usr/bin/etcd')
  assert.match(next, /^use the full path.*Never remove the package/)
})
