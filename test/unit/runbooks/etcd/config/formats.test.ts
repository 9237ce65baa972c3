import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { HEADER } from '../../../../../lib/resources/files.ts'
import {
  asYaml,
  commandOf,
  environmentValue,
  execWord,
  execWords,
  flagsOf,
  parseEnvironment,
  readEnvironment,
  readFlags,
  renderEnvironment,
  renderFlags,
  unitLines,
} from '../../../../../runbooks/etcd/config/formats.ts'
import { awkward } from '../../../../simulation/any-settings.ts'
import { loaded } from '../../../../simulation/inventory.ts'
import { input } from './fixture.ts'

test('a generated inventory can have names with x-', () => {
  const text = asYaml(JSON.stringify({ clusters: { 'x-ray': { members: { 'x-1': '10.0.0.11' } } } }))
  assert.equal(loaded(text)[0]!.members[0]!.name, 'x-1')
})

test('words for ExecStart are escaped and quoted', () => {
  assert.equal(execWord('--name=etcd1'), '--name=etcd1')
  assert.equal(execWord('--x=50%'), '--x=50%%')
  assert.equal(execWord('--x=$HOME'), '--x=$$HOME')
  assert.equal(execWord('--x=a b'), '"--x=a b"')
  assert.equal(execWord('--x={"a": "\\"}'), '"--x={\\"a\\": \\"\\\\\\"}"')
})

test('any words survive a round trip through ExecStart', async () => {
  await fc.assert(
    fc.property(fc.array(awkward), words => {
      assert.deepEqual(execWords(words.map(execWord).join(' ')), words)
      const [line] = unitLines(`ExecStart=${['/x', ...words.map(execWord)].join(' \\\n  ')}\n`)
      assert.deepEqual(commandOf(line!), ['/x', ...words])
    }),
  )
})

test('any value survives a round trip through an EnvironmentFile', async () => {
  await fc.assert(
    fc.property(awkward, awkward, (a, b) => {
      const text = `# x\nETCD_A=${environmentValue(a)}\n; y\nLANG=C\nETCD_B_C=${environmentValue(b)}\n`
      assert.deepEqual(readEnvironment(text), { a, 'b-c': b })
    }),
  )
})

test('a value of an EnvironmentFile is read as systemd reads it', () => {
  const VALUES = [
    ['a"b"c #d ', 'a"b"c #d'],
    [String.raw`a\b\\c`, String.raw`ab\c`],
    [String.raw` "a\b\$" 'c\' d"e"`, String.raw`a\b$c\d"e"`],
    ['"a"\r', 'a'],
  ]
  for (const [raw, value] of VALUES) {
    const text = `# ETCD_B=1\n ETCD_A =${raw}\nC=\n`
    assert.deepEqual(parseEnvironment(text), { ETCD_A: value, C: '' })
    assert.deepEqual(readEnvironment(text), { a: value })
  }
})

test('flags are read as Go reads them', () => {
  const command = execWords("/bin/etcd -name x --a=b --on --c 'd e' --last")
  assert.deepEqual(readFlags(command), { name: 'x', a: 'b', on: 'true', c: 'd e', last: 'true' })
})

test('a plain 3.4 member has exactly these variables', () => {
  const config = { 'grpc-keepalive-interval': 90e9, 'log-package-levels': 'a "b" $c\\' }
  assert.equal(
    renderEnvironment(input({ version: '3.4.23', style: 'env', config }, 'plain')),
    `${HEADER}
# Put your own settings under etcd.config in the inventory.

# This member. Its data directory holds the database and the write-ahead log.
ETCD_NAME="etcd1"
ETCD_DATA_DIR="/var/lib/etcd/etcd1.etcd"

# Clients. etcd binds to the listen URLs, and publishes the advertised URLs.
ETCD_LISTEN_CLIENT_URLS="http://10.0.0.11:2379,http://127.0.0.1:2379"
ETCD_ADVERTISE_CLIENT_URLS="http://10.0.0.11:2379"

# Peers. The members elect a leader and replicate each write over this port.
ETCD_LISTEN_PEER_URLS="http://10.0.0.11:2380"
ETCD_INITIAL_ADVERTISE_PEER_URLS="http://10.0.0.11:2380"

# Metrics and health. Plain http also answers when certificates are broken.
ETCD_LISTEN_METRICS_URLS="http://127.0.0.1:2381"

# Bootstrap. etcd reads these keys only if the data directory is empty.
ETCD_INITIAL_CLUSTER="etcd1=http://10.0.0.11:2380,etcd2=http://10.0.0.12:2380,etcd3=http://10.0.0.13:2380"
ETCD_INITIAL_CLUSTER_STATE="new"
ETCD_INITIAL_CLUSTER_TOKEN="demo-1"

# Storage. At the quota, writes fail. Compaction removes old revisions of keys.
ETCD_QUOTA_BACKEND_BYTES="2147483648"
ETCD_AUTO_COMPACTION_MODE="periodic"
ETCD_AUTO_COMPACTION_RETENTION="1h"

# Refuse to add or remove a member if the cluster would lose quorum.
ETCD_STRICT_RECONFIG_CHECK="true"

# A returning member forces no election. It is the default since 3.5.
ETCD_PRE_VOTE="true"

# The HTTP gateway, for curl and Patroni. It is the default since 3.5.
ETCD_ENABLE_GRPC_GATEWAY="true"

# Logs. systemd sends them to the journal: journalctl -u etcd
ETCD_LOGGER="zap"
ETCD_LOG_OUTPUTS="stderr"

# From the inventory.
ETCD_GRPC_KEEPALIVE_INTERVAL="90s"
ETCD_LOG_PACKAGE_LEVELS="a \\"b\\" \\$c\\\\"
`,
  )
})

test('a 3.6 member with TLS has exactly these flags', () => {
  const config = { 'feature-gates': 'CompactHashCheck=true', 'host-whitelist': 'a b,50%,$x' }
  assert.deepEqual(renderFlags(input({ version: '3.6.14', style: 'flags', config })), [
    '--name=etcd1',
    '--data-dir=/var/lib/etcd/etcd1.etcd',
    '--listen-client-urls=https://10.0.0.11:2379,https://127.0.0.1:2379',
    '--advertise-client-urls=https://10.0.0.11:2379',
    '--listen-peer-urls=https://10.0.0.11:2380',
    '--initial-advertise-peer-urls=https://10.0.0.11:2380',
    '--listen-metrics-urls=http://127.0.0.1:2381',
    '--cert-file=/etc/etcd/ssl/server/tls.crt',
    '--key-file=/etc/etcd/ssl/server/tls.key',
    '--trusted-ca-file=/etc/etcd/ssl/client-ca.crt',
    '--client-cert-auth=true',
    '--peer-cert-file=/etc/etcd/ssl/peer/tls.crt',
    '--peer-key-file=/etc/etcd/ssl/peer/tls.key',
    '--peer-trusted-ca-file=/etc/etcd/ssl/peer-ca.crt',
    '--peer-client-cert-auth=true',
    '--client-crl-file=/etc/etcd/ssl/revoked.crl',
    '--peer-crl-file=/etc/etcd/ssl/revoked.crl',
    '--initial-cluster=etcd1=https://10.0.0.11:2380,etcd2=https://10.0.0.12:2380,etcd3=https://10.0.0.13:2380',
    '--initial-cluster-state=new',
    '--initial-cluster-token=demo-1',
    '--quota-backend-bytes=2147483648',
    '--auto-compaction-mode=periodic',
    '--auto-compaction-retention=1h',
    '--strict-reconfig-check=true',
    '--logger=zap',
    '--log-outputs=stderr',
    '--feature-gates=CompactHashCheck=true',
    '"--host-whitelist=a b,50%%,$$x"',
  ])
})

test('a setting from a host has no line break in its key or its value', () => {
  const settings = { 'a\nb': ['c\nd'], 'peer-transport-security': { 'cert-file': '/x\r\ny' } }
  assert.deepEqual(flagsOf(settings), { 'a b': 'c d', 'peer-cert-file': '/x y' })
})
