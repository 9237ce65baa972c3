import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { test } from 'node:test'
import { template } from '../../../../../../runbooks/etcd/config/template.ts'
import type { ClusterSpec } from '../../../../../../runbooks/etcd/inventory/cluster.ts'
import {
  type OpenPort,
  openPorts,
  PRINT_SSH,
  sshPorts,
} from '../../../../../../runbooks/etcd/network/firewall/open-ports.ts'
import { ruleValues } from '../../../../../../runbooks/etcd/network/firewall/rules.ts'
import { cluster, loadBalancer, member } from '../../../../../simulation/cluster-spec.ts'

const VIRTUAL = { virtualAddress: { address: '10.0.0.20', prefix: 32, routerId: 20 } }

/** Three members and two balancers with this firewall. */
const guarded = (
  firewall: Partial<ClusterSpec['firewall']> = {},
  rest: Partial<ClusterSpec> = {},
): ClusterSpec => ({
  ...cluster(),
  loadBalancers: [loadBalancer('lb1', '10.0.0.21'), loadBalancer('lb2', '10.0.0.22')],
  firewall: { tool: 'nftables', ssh: [], ...firewall },
  ...rest,
})

const brief = (opening: OpenPort) => {
  const from = opening.from?.map(({ address }) => address).join(' ') ?? 'anywhere'
  return `${opening.purpose} ${opening.port ?? 'vrrp'} from ${from}`
}
const of = (cluster: ClusterSpec, machine: string) => openPorts(cluster, machine).map(brief)

test('only members reach the peer port, and the client port is open by default', () => {
  assert.deepEqual(of(guarded(), 'etcd2'), [
    'peers 2380 from 10.0.0.11 10.0.0.13',
    'clients 2379 from anywhere',
    'metrics 2381 from ',
  ])
})

test('only monitoring.from reaches the metrics port', () => {
  const monitoring = { ...guarded().monitoring, from: ['192.0.2.5'] }
  assert.equal(of(guarded({}, { monitoring }), 'etcd1')[2], 'metrics 2381 from 192.0.2.5')
})

test('firewall.clients limits the client port to these clients and the cluster', () => {
  const clients = ['192.0.2.0/24']
  assert.deepEqual(
    of(guarded({ clients }), 'etcd1')[1],
    'clients 2379 from 10.0.0.12 10.0.0.13 10.0.0.21 10.0.0.22 192.0.2.0/24',
  )
  assert.deepEqual(of(guarded({ clients: [] }), 'lb1'), [
    'HAProxy 2379 from 10.0.0.11 10.0.0.12 10.0.0.13 10.0.0.22',
  ])
})

test('the nodes of a client reach only the client port, on members and on load balancers', () => {
  const access = { pg: { write: [], read: [], all: true, nodes: ['10.0.0.41', 'etcd2'] } }
  const limited = guarded({ clients: [] }, { access })
  assert.deepEqual(of(limited, 'etcd1'), [
    'peers 2380 from 10.0.0.12 10.0.0.13',
    'clients 2379 from 10.0.0.41 10.0.0.12 10.0.0.13 10.0.0.21 10.0.0.22',
    'metrics 2381 from ',
  ])
  assert.match(of(limited, 'lb1')[0]!, /^HAProxy 2379 from 10\.0\.0\.41 /)
  assert.equal(of(guarded({}, { access }), 'etcd1')[1], 'clients 2379 from anywhere')
})

test('a virtual IP allows VRRP between load balancers, and is a source itself', () => {
  assert.deepEqual(of(guarded(), 'lb1'), ['HAProxy 2379 from anywhere'])
  const virtual = guarded({ clients: [] }, VIRTUAL)
  assert.deepEqual(of(virtual, 'lb2').at(-1), 'VRRP vrrp from 10.0.0.21')
  assert.match(of(virtual, 'etcd1')[1]!, / 10\.0\.0\.20$/)
  const alone = { ...virtual, loadBalancers: [loadBalancer('lb1', '10.0.0.21')] }
  assert.equal(of(alone, 'lb1').length, 1)
})

test('a machine with two roles opens the ports of both', () => {
  const lb = { ...loadBalancer('lb1', '10.0.0.11'), machine: 'etcd1' }
  const shared = guarded({ clients: [] }, { loadBalancers: [lb] })
  assert.deepEqual(of(shared, 'etcd1'), [
    'peers 2380 from 10.0.0.12 10.0.0.13',
    'clients 2379 from 10.0.0.12 10.0.0.13',
    'metrics 2381 from ',
    'HAProxy 2379 from 10.0.0.12 10.0.0.13',
  ])
})

test('all IP addresses of a member are sources, except loopback', () => {
  const far = member('etcd3', 'etcd3.example.com', {
    peerAddress: '10.1.0.13',
    addresses: ['127.0.0.1', 'x.example', '2001:db8::3'],
  })
  const cluster = guarded({}, { members: [member('etcd1', '10.0.0.11'), far] })
  assert.equal(of(cluster, 'etcd1')[0], 'peers 2380 from 10.1.0.13 2001:db8::3')
})

test('ssh ports come from the connection and from sshd', () => {
  const ports = (output: string) => sshPorts(guarded(), output, 2200).map(({ port }) => port)
  assert.deepEqual(ports('connection 198.51.100.7 40106 10.0.0.11 2222\nport 22\nport 2222\n'), [22, 2222])
  assert.deepEqual(ports('\n'), [2200])
})

test('the connection is found although sudo drops SSH_CONNECTION', () => {
  const env = { PATH: process.env.PATH, SSH_CONNECTION: '192.0.2.1 1 192.0.2.2 22', PRINT_SSH }
  const sudo = 'env -u SSH_CONNECTION dash -c "$PRINT_SSH"; :'
  const { stdout } = spawnSync('sh', ['-c', sudo], { encoding: 'utf8', env })
  assert.equal(stdout.split('\n')[0], 'connection 192.0.2.1 1 192.0.2.2 22')
})

test('firewall.ssh limits ssh, but never excludes the current connection', () => {
  const from = (source: string | undefined, ssh: string[]) =>
    sshPorts(guarded({ tool: 'ufw', ssh }), source && `connection ${source} 1 10.0.0.11 22`)[0]?.from?.map(
      ({ address }) => address,
    )
  assert.equal(from('198.51.100.7', []), undefined)
  assert.deepEqual(from('198.51.100.7', ['10.0.0.0/8']), ['198.51.100.7', '10.0.0.0/8'])
  assert.deepEqual(from('10.9.9.9', ['10.0.0.0/8']), ['10.0.0.0/8'])
  assert.deepEqual(from('fe80::1%eth0', ['10.0.0.1']), ['fe80::1', '10.0.0.1'])
  assert.deepEqual(from(undefined, ['10.0.0.1']), ['10.0.0.1'])
})

const rules = (text: string) => text.split('\n').flatMap(line => (/^ {4}/.test(line) ? [line.trim()] : []))

test('nftables: ssh and open connections come before the filtered ports', () => {
  const text = template(
    'firewall.nft',
    ruleValues(sshPorts(guarded(), 'port 22\nport 2222'), openPorts(guarded(), 'etcd2')),
  )
  assert.deepEqual(rules(text).slice(1), [
    'tcp dport 22 accept comment "ssh"',
    'tcp dport 2222 accept comment "ssh"',
    'iifname "lo" accept',
    'ct state established,related accept',
    'ip saddr 10.0.0.11 tcp dport 2380 accept comment "peers: etcd1"',
    'ip saddr 10.0.0.13 tcp dport 2380 accept comment "peers: etcd3"',
    'tcp dport 2380 counter drop',
    'tcp dport 2379 accept comment "clients"',
    'tcp dport 2381 counter drop',
  ])
})

test('nftables: replaces only its own table, and accepts other traffic', () => {
  const text = template('firewall.nft', ruleValues([], openPorts(guarded(), 'etcd2')))
  assert.doesNotMatch(text, /flush/)
  assert.match(
    text,
    /^table inet etcd_runbooks\ndelete table inet etcd_runbooks\ntable inet etcd_runbooks \{$/m,
  )
  assert.deepEqual(
    text.match(/(delete|table) \w+ \w+/g)?.filter(words => !words.includes('inet')),
    [],
  )
  assert.match(text, /policy accept;/)
})

test('nftables: IPv6 sources and VRRP', () => {
  const openings: OpenPort[] = [
    { purpose: 'clients', port: 2379, from: [{ address: '2001:db8::/32', label: 'listed' }] },
    { purpose: 'VRRP', from: [{ address: '10.0.0.22', label: 'lb2' }] },
  ]
  assert.deepEqual(rules(template('firewall.nft', ruleValues([], openings))).slice(-4), [
    'ip6 saddr 2001:db8::/32 tcp dport 2379 accept comment "clients: listed"',
    'tcp dport 2379 counter drop',
    'ip saddr 10.0.0.22 meta l4proto 112 accept comment "VRRP: lb2"',
    'meta l4proto 112 counter drop',
  ])
})

test('ufw: ssh comes first, and every rule has a comment', () => {
  const cluster = guarded({ tool: 'ufw' }, VIRTUAL)
  const text = template('firewall.ufw', ruleValues(sshPorts(cluster), openPorts(cluster, 'lb1')))
  assert.deepEqual(text.trimEnd().split('\n').slice(2), [
    "allow 22/tcp comment 'etcd-runbooks: ssh'",
    "allow 2379/tcp comment 'etcd-runbooks: HAProxy'",
    "allow from 10.0.0.22 proto vrrp comment 'etcd-runbooks: VRRP: lb2'",
  ])
  assert.match(
    template('firewall.ufw', ruleValues([], openPorts(cluster, 'etcd3'))),
    /^allow from 10\.0\.0\.11 to any port 2380 proto tcp comment 'etcd-runbooks: peers: etcd1'\n/m,
  )
})
