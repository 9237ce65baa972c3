import assert from 'node:assert/strict'
import { chmodSync, symlinkSync, writeFileSync } from 'node:fs'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { remarkOf } from '../../../../../lib/output/lines.ts'
import type { ClusterSpec } from '../../../../../runbooks/etcd/inventory/cluster.ts'
import { load } from '../../../../../runbooks/etcd/inventory/load.ts'
import { remarkText } from '../../../../simulation/advice.ts'
import { loaded, usageError, withLines } from '../../../../simulation/inventory.ts'
import { temporaryFolder } from '../../../../simulation/temporary-folder.ts'

const folder = temporaryFolder()

const saved = (name: string, content: string | Buffer, mode = 0o600) => {
  const file = join(folder, name)
  writeFileSync(file, content)
  chmodSync(file, mode)
  return file
}

const SMALLEST = 'clusters: { demo: { members: { etcd1: 10.0.0.11, etcd2: 10.0.0.12, etcd3: 10.0.0.13 } } }'

test('The smallest inventory loads without warnings and with every default', () => {
  const file = saved('smallest.yaml', SMALLEST)
  const [cluster] = load(file)
  assert.deepEqual(cluster!.warnings, [])
  assert.deepEqual(cluster!.members[1], {
    name: 'etcd2',
    role: 'member',
    machine: '10.0.0.12:22',
    address: '10.0.0.12',
    peerAddress: '10.0.0.12',
    addresses: [],
    ssh: { host: '10.0.0.12' },
  })
  assert.deepEqual(cluster!.inventory, { file, directory: folder })
  assert.equal(cluster!.etcd.token, 'demo')
  assert.equal(cluster!.etcd.version, '3.7.5')
  assert.equal(cluster!.install.url, 'https://github.com/etcd-io/etcd/releases/download')
  assert.equal(cluster!.install.fallbackUrl, 'https://storage.googleapis.com/etcd')
  assert.equal(cluster!.pki.directory, join(folder, 'pki/demo'))
  assert.equal(cluster!.backup.fetchTo, join(folder, 'backups/demo'))
  assert.equal(cluster!.install.archives, join(folder, 'archives'))
})

test('A host’s ssh options override the cluster’s, and local paths become absolute', () => {
  const text = withLines(
    'ssh: { user: admin, port: 2222, identityFile: ~/.ssh/key, knownHostsFile: keys/known_hosts }',
    'loadBalancers: { lb1: { address: LB.example, ssh: { port: 22, persist: 60 } } }',
  )
  const [cluster] = load(saved('ssh.yaml', text))
  const common = {
    user: 'admin',
    identityFile: join(homedir(), '.ssh/key'),
    knownHostsFile: join(folder, 'keys/known_hosts'),
  }
  assert.deepEqual(cluster!.members[0]!.ssh, { ...common, host: '10.0.0.11', port: 2222 })
  assert.deepEqual(cluster!.loadBalancers[0]!.ssh, { ...common, host: 'lb.example', port: 22, persist: 60 })
  assert.equal(cluster!.members[0]!.machine, '10.0.0.11:2222')
})

test('A host can be a map, and its addresses are normalized', () => {
  const [cluster] = loaded(
    'clusters: { c: { members: { a: { address: "FD00:0:0::1", peerAddress: fd01::1, interface: eth1, addresses: [127.0.0.1, A.example], hostname: node-a } } } }',
  )
  assert.deepEqual(cluster!.members[0], {
    name: 'a',
    role: 'member',
    machine: 'fd00::1:22',
    address: 'fd00::1',
    peerAddress: 'fd01::1',
    interface: 'eth1',
    addresses: ['127.0.0.1', 'a.example'],
    hostname: 'node-a',
    ssh: { host: 'fd00::1' },
  })
})

const SUM = 'a'.repeat(64)
const MIRROR = 'install: { from: mirror, url: http://mirror.example:8080/etcd }'
const BALANCERS = 'loadBalancers: { lb1: 10.0.0.21, lb2: 10.0.0.22 }'
const WRITER = { write: ['/a/'], read: [], all: false }

const VALUES: [lines: string[], actual: (cluster: ClusterSpec) => unknown, expected: unknown][] = [
  [[], c => [c.access, c.firewall], [undefined, { tool: 'off', ssh: [] }]],
  [['ssh:', 'etcd:', '  config:', 'pki:'], c => [c], loaded(withLines())],
  [[MIRROR], c => [c.install.url, c.install.fallbackUrl], ['http://mirror.example:8080/etcd', undefined]],
  [[`etcd: { sha256: ${SUM} }`], c => c.etcd.sha256.s390x, SUM],
  [[`etcd: { sha256: { arm64: ${SUM} } }`], c => c.etcd.sha256, { arm64: SUM }],
  [
    ['etcd: { config: { quota-backend-bytes: 8589934592, pre-vote: true } }'],
    c => c.etcd.config,
    { 'quota-backend-bytes': 8_589_934_592, 'pre-vote': true },
  ],
  [['domain: a.test'], c => c.etcd.discoveryDomain, undefined],
  [['domain: a.test', 'etcd: { discovery: srv }'], c => c.etcd.discoveryDomain, 'a.test'],
  [['domain: a', 'etcd: { discovery: srv, discoveryDomain: b }'], c => c.etcd.discoveryDomain, 'b'],
  [
    ['etcd: { discovery: token, discoveryEndpoints: https://r:2379, discoveryTls: { ca: tls/ca.pem } }'],
    c => c.etcd.discoveryTls,
    { ca: join(process.cwd(), 'tls/ca.pem') },
  ],
  [['access: { a: /a/, b: [/a/], c: { write: /a/ } }'], c => c.access, { a: WRITER, b: WRITER, c: WRITER }],
  [['access: { a: { read: [a/, b/] } }'], c => c.access?.a, { write: [], read: ['a/', 'b/'], all: false }],
  [['firewall: off'], c => c.firewall.tool, 'off'],
  [['firewall: nftables'], c => c.firewall, { tool: 'nftables', ssh: [] }],
  [['firewall: { tool: ufw, ssh: 10.9.0.0/16 }'], c => c.firewall.ssh, ['10.9.0.0/16']],
  [['firewall: { tool: ufw, clients: [] }'], c => c.firewall.clients, []],
  [
    ['firewall: { tool: ufw, clients: [10.0.0.0/08, "2001:DB8:0::/32", 10.0.0.1] }'],
    c => c.firewall.clients,
    ['10.0.0.0/8', '2001:db8::/32', '10.0.0.1'],
  ],
  [
    ['loadBalancers: { a: 10.0.0.11 }', 'haproxy: { port: 12379 }'],
    c => c.loadBalancers[0]!.machine === c.members[0]!.machine,
    true,
  ],
  [
    [BALANCERS, 'virtualAddress: 10.0.0.20'],
    c => c.virtualAddress,
    { address: '10.0.0.20', prefix: 32, routerId: 20 },
  ],
  [
    ['loadBalancers: { lb1: fd00::1:21 }', 'virtualAddress: FD00:0::1:100'],
    c => c.virtualAddress,
    { address: 'fd00::1:100', prefix: 128, routerId: 255 },
  ],
  [
    [BALANCERS, 'virtualAddress: { address: 10.0.0.20, prefix: 24, interface: eth1, routerId: 7 }'],
    c => c.virtualAddress,
    { address: '10.0.0.20', prefix: 24, interface: 'eth1', routerId: 7 },
  ],
]
for (const [lines, actual, expected] of VALUES)
  test(`A cluster loads with ${lines.join(', ') || 'no settings'}`, () =>
    assert.deepEqual(actual(loaded(withLines(...lines))[0]!), expected))

test('A file that cannot be an inventory is refused with the reason', () => {
  symlinkSync('loop', join(folder, 'loop'))
  const files: [file: string, error: RegExp][] = [
    ['none.yaml', /does not exist \(looked for \/.*\nclusters: \{ demo:/s],
    ['hosts.exmple.yaml', /Did you mean --hosts hosts\.example\.yaml\?/],
    [folder, /is a directory.*--hosts /],
    ['/dev/zero', /is not a regular file/],
    [join(folder, 'loop'), /cannot be read \(ELOOP\)/],
    [saved('big', '#'.repeat(4_000_001)), /has 4000001 bytes.*4000000/],
    [saved('deep', '['.repeat(100_000)), /deep:1:1: this is nested more than 50 levels deep/],
    [saved('latin1', Buffer.from('clusters:\n  # Gr\xfc\xdfe\n', 'latin1')), /latin1:2:7: this is not UTF-8/],
    [saved('nul', 'clusters:\n  \u00fc: \0\n'), /nul:2:6: .* control character/],
    [saved('bom', '\uFEFFcluster: {}'), /bom:1:1: .*`clusters`\?/],
  ]
  for (const [file, error] of files)
    assert.match(
      usageError(() => load(file)),
      error,
    )
})

test('A byte order mark and Windows line endings are accepted', () =>
  assert.equal(
    load(saved('windows', `\uFEFF${withLines('').replaceAll('\n', '\r\n')}`))[0]!.members.length,
    3,
  ))

test('A loaded inventory cannot be changed', () => {
  for (const mode of [0o600, 0o664]) {
    const cluster = load(saved(`frozen-${mode}.yaml`, SMALLEST, mode))[0]!
    const { etcd, members, warnings } = cluster
    for (const part of [cluster, etcd, etcd.config, members, members[0]!.ssh, warnings])
      assert.ok(Object.isFrozen(part))
  }
})

test('An inventory that other users can write gets a warning', () => {
  const [warning] = load(saved('open.yaml', SMALLEST, 0o664))[0]!.warnings
  assert.match(
    remarkText(remarkOf(warning!)),
    /open\.yaml can be changed by other users.*\nchmod go-w .*open\.yaml$/,
  )
})

test('clusters do not share the object of a default', () => {
  const [first, second] = [1, 2].map(() => loaded(withLines('etcd: { style: file }'))[0]!)
  assert.notEqual(first!.etcd.config, second!.etcd.config)
})

test('company accounts can log in, also on a jump host', () => {
  for (const user of ['first.last', 'Admin', 'me@corp.example', '4711a']) {
    const { ssh } = loaded(withLines(`ssh: { user: ${user}, proxyJump: "${user}@gate:2222" }`))[0]!
      .members[0]!
    assert.deepEqual([ssh.user, ssh.proxyJump], [user, `${user}@gate:2222`])
  }
})
