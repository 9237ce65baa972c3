import assert from 'node:assert/strict'
import { test } from 'node:test'
import { sh } from '../../../../../../lib/steps/script.ts'
import type { ClusterSpec } from '../../../../../../runbooks/etcd/inventory/cluster.ts'
import { adviceText } from '../../../../../simulation/advice.ts'
import { inventory } from '../../../../../simulation/load-balancers.ts'
import { sandbox } from '../../../../../simulation/sandbox.ts'
import { slowTest } from '../../../../../simulation/slow.ts'
import { brief, cluster, foundWith, type Machine, onlyFinding } from './machines.ts'

const { loadBalancers, virtualAddress, firewall } = inventory('virtualAddress: 10.0.0.20\n    firewall: ufw')
const VIRTUAL = cluster({ loadBalancers, virtualAddress, firewall })

const has = (name: string, version: string) => ({ prints: { [`package_version ${name}`]: version } })
const release = (id: string, version: string) => ({
  texts: { '/etc/os-release': `ID=${id}\nVERSION_ID="${version}"\n` },
})
const tooOld = async (machine: Machine, spec: ClusterSpec = VIRTUAL) =>
  (await brief({ etcd1: machine, lb1: machine }, spec))
    .flatMap(line => /^(\w+) fail: (.*) is too old$/.exec(line)?.slice(1) ?? [])
    .join(' ')

test('only the packages that a host needs must be new enough', slowTest(), async () => {
  for (const [machine, spec, expected] of [
    [has('haproxy', '1.8.27'), cluster(), 'lb1 haproxy 1.8.27'],
    [has('haproxy', '2.2.9-2+deb11u6'), VIRTUAL, ''],
    [has('haproxy', '2.10'), VIRTUAL, ''],
    [has('keepalived', '1:2.0.19-2'), VIRTUAL, 'lb1 keepalived 2.0.19'],
    [has('keepalived', '1:2.0.19-2'), cluster(), ''],
    [has('ufw', '0.36.1-4ubuntu0.1'), VIRTUAL, 'lb1 ufw 0.36.1'],
    [has('ufw', '0.36-7.1'), VIRTUAL, 'lb1 ufw 0.36'],
    [has('ufw', '0.36.2-1'), VIRTUAL, ''],
    [has('ufw', '0.36-7.1'), cluster({ firewall }), ''],
  ] as const)
    assert.equal(await tooOld(machine, spec), expected)
})

test('without package lists, the release of the distribution decides', async () => {
  assert.equal(await tooOld(release('ubuntu', '22.04')), 'lb1 ufw 0.36.1')
  assert.equal(await tooOld(release('rhel', '8.10')), 'lb1 haproxy 1.8')
  assert.equal(await tooOld(release('rhel', '9.4')), '')
  assert.equal(await tooOld({ ...release('rhel', '8.10'), ...has('haproxy', '2.8.3') }), '')
})

test('the way out of an old ufw is nftables', async () => {
  const found = await foundWith({ lb1: has('ufw', '0.36') }, VIRTUAL)
  assert.match(found.map(({ problem }) => adviceText(problem.details.next)).join(), /nftables/)
})

test('the installed version of a package counts, or else the candidate', async t => {
  const box = sandbox(t)
  const version = async (manager: string) => {
    await box.run([sh`command() { [ "$2" = ${manager} ]; }\npackage_version haproxy`])
    return box.read('printed')?.trim()
  }
  box.stub('apt-cache', 'printf "haproxy:\n  Installed: (none)\n  Candidate: 2.6.12-1\n"')
  box.stub('dnf', 'printf "Available Packages\nhaproxy.x86_64  2.4.22-3.el9  appstream\n"')
  box.stub('dpkg-query', 'echo config-files 2.0.1')
  box.stub('rpm', 'echo package haproxy is not installed; exit 1')
  assert.deepEqual([await version('apt-get'), await version('dnf')], ['2.6.12-1', '2.4.22-3.el9'])
  box.stub('dpkg-query', 'echo installed 2.0.1')
  box.stub('rpm', 'echo 1.8.27')
  assert.deepEqual([await version('apt-get'), await version('dnf')], ['2.0.1', '1.8.27'])
})

test('an /etc/hosts that cloud-init rewrites is a warning, unless hostsFile is off', slowTest(), async () => {
  const etcd1 = { texts: { '/etc/hosts': "# Your system has configured 'manage_etc_hosts' as True.\n" } }
  const { level, message, next } = await onlyFinding({ etcd1 })
  assert.deepEqual([level, message], ['warn', 'cloud-init rewrites /etc/hosts at each boot'])
  assert.match(next, /hostsFile: false/)
  assert.doesNotMatch((await brief({ etcd1 }, cluster({ hostsFile: false }))).join(), /cloud-init/)
})
