import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type OpenPort, openPorts, sshPorts } from '../../../lib/firewall/open-ports.ts'
import { renderNftables, renderUfw } from '../../../lib/firewall/rules.ts'
import { guarded } from './fixture.ts'

const rules = (text: string) => text.split('\n').flatMap(line => (/^ {4}/.test(line) ? [line.trim()] : []))

test('nftables: ssh and open connections come before the filtered ports', () => {
  const text = renderNftables(sshPorts(guarded(), 'port 22\nport 2222'), openPorts(guarded(), 'etcd2'))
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
  const text = renderNftables([], openPorts(guarded(), 'etcd2'))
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
  assert.deepEqual(rules(renderNftables([], openings)).slice(-4), [
    'ip6 saddr 2001:db8::/32 tcp dport 2379 accept comment "clients: listed"',
    'tcp dport 2379 counter drop',
    'ip saddr 10.0.0.22 meta l4proto vrrp accept comment "VRRP: lb2"',
    'meta l4proto vrrp counter drop',
  ])
})

test('ufw: ssh comes first, and every rule has a comment', () => {
  const cluster = guarded(
    { tool: 'ufw' },
    { virtualAddress: { address: '10.0.0.20', prefix: 32, routerId: 20 } },
  )
  const text = renderUfw(sshPorts(cluster), openPorts(cluster, 'lb1'))
  assert.deepEqual(text.trimEnd().split('\n').slice(2), [
    "allow 22/tcp comment 'etcd-runbooks: ssh'",
    "allow 2379/tcp comment 'etcd-runbooks: HAProxy'",
    "allow from 10.0.0.22 proto vrrp comment 'etcd-runbooks: VRRP: lb2'",
  ])
  assert.match(
    renderUfw([], openPorts(cluster, 'etcd3')),
    /^allow from 10\.0\.0\.11 to any port 2380 proto tcp comment 'etcd-runbooks: peers: etcd1'\n/m,
  )
})
