import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { parse, stringify } from 'yaml'
import { HEADER } from '../../../../../lib/resources/files.ts'
import { type Settings, TLS_PHASES, wantedSettings } from '../../../../../runbooks/etcd/config/etcd-yaml.ts'
import { renderConfig } from '../../../../../runbooks/etcd/config/formats.ts'
import { STYLES } from '../../../../../runbooks/etcd/config/styles.ts'
import { configProblems, keysOf } from '../../../../../runbooks/etcd/inventory/etcd-keys.ts'
import { awkward } from '../../../../simulation/any-settings.ts'
import { cluster, member, phaseOfFile } from '../../../../simulation/cluster-spec.ts'
import { slowTest } from '../../../../simulation/slow.ts'
import { VERSIONS } from './fixture.ts'

const render = (of: ReturnType<typeof cluster>, phase: (typeof TLS_PHASES)[number], index = 0) =>
  renderConfig({ cluster: of, member: of.members[index]!, phase })

test('a plain member has exactly this configuration', () => {
  assert.equal(
    render(cluster({ version: '3.4.23', config: { 'snapshot-count': 5000 } }), 'plain'),
    `${HEADER}
# Put your own settings under etcd.config in the inventory.

# This member. Its data directory holds the database and the write-ahead log.
name: etcd1
data-dir: /var/lib/etcd/etcd1.etcd

# Clients. etcd binds to the listen URLs, and publishes the advertised URLs.
listen-client-urls: http://10.0.0.11:2379,http://127.0.0.1:2379
advertise-client-urls: http://10.0.0.11:2379

# Peers. The members elect a leader and replicate each write over this port.
listen-peer-urls: http://10.0.0.11:2380
initial-advertise-peer-urls: http://10.0.0.11:2380

# Metrics and health. Plain http also answers when certificates are broken.
listen-metrics-urls: http://127.0.0.1:2381

# Bootstrap. etcd reads these keys only if the data directory is empty.
initial-cluster: etcd1=http://10.0.0.11:2380,etcd2=http://10.0.0.12:2380,etcd3=http://10.0.0.13:2380
initial-cluster-state: new
initial-cluster-token: demo-1

# Storage. At the quota, writes fail. Compaction removes old revisions of keys.
quota-backend-bytes: 2147483648
auto-compaction-mode: periodic
auto-compaction-retention: 1h

# Refuse to add or remove a member if the cluster would lose quorum.
strict-reconfig-check: true

# A returning member forces no election. It is the default since 3.5.
pre-vote: true

# The HTTP gateway, for curl and Patroni. It is the default since 3.5.
enable-grpc-gateway: true

# Logs. systemd sends them to the journal: journalctl -u etcd
logger: zap
log-outputs:
  - stderr

# From the inventory.
snapshot-count: 5000
`,
  )
})

test('a TLS member of an IPv6 cluster with its own log disk has exactly this configuration', () => {
  const six = cluster(
    { version: '3.6.14', walBase: '/mnt/wal', config: { 'auto-compaction-retention': '8h' } },
    [
      member('a', 'fd00::1', { peerAddress: 'fd00:1::1' }),
      member('b', 'fd00::2', { peerAddress: 'fd00:1::2' }),
    ],
  )
  assert.equal(
    render(six, 'tls'),
    `${HEADER}
# Put your own settings under etcd.config in the inventory.

# This member. Its data directory holds the database and the write-ahead log.
name: a
data-dir: /var/lib/etcd/a.etcd
wal-dir: /mnt/wal/a.wal/wal

# Clients. etcd binds to the listen URLs, and publishes the advertised URLs.
listen-client-urls: https://[fd00::1]:2379,https://127.0.0.1:2379
advertise-client-urls: https://[fd00::1]:2379

# Peers. The members elect a leader and replicate each write over this port.
listen-peer-urls: https://[fd00:1::1]:2380
initial-advertise-peer-urls: https://[fd00:1::1]:2380

# Metrics and health. Plain http also answers when certificates are broken.
listen-metrics-urls: http://127.0.0.1:2381

# TLS for clients. Each client needs a certificate from the client CA.
client-transport-security:
  cert-file: /etc/etcd/ssl/server/tls.crt
  key-file: /etc/etcd/ssl/server/tls.key
  trusted-ca-file: /etc/etcd/ssl/client-ca.crt
  client-cert-auth: true

# TLS between members. Each member needs a certificate from the peer CA.
peer-transport-security:
  cert-file: /etc/etcd/ssl/peer/tls.crt
  key-file: /etc/etcd/ssl/peer/tls.key
  trusted-ca-file: /etc/etcd/ssl/peer-ca.crt
  client-cert-auth: true

# Revoked certificates. Without this file, etcd refuses every connection.
ClientTLSInfo:
  CRLFile: /etc/etcd/ssl/revoked.crl
PeerTLSInfo:
  CRLFile: /etc/etcd/ssl/revoked.crl

# Bootstrap. etcd reads these keys only if the data directory is empty.
initial-cluster: a=https://[fd00:1::1]:2380,b=https://[fd00:1::2]:2380
initial-cluster-state: new
initial-cluster-token: demo-1

# Storage. At the quota, writes fail. Compaction removes old revisions of keys.
quota-backend-bytes: 2147483648
auto-compaction-mode: periodic
auto-compaction-retention: 8h

# Refuse to add or remove a member if the cluster would lose quorum.
strict-reconfig-check: true

# Logs. systemd sends them to the journal: journalctl -u etcd
logger: zap
log-outputs:
  - stderr
`,
  )
})

test('a member with the same settings in another order, and without comments, needs no restart', () => {
  const text = render(cluster(), 'tls')
  const sorted = stringify(parse(text), { sortMapEntries: true })
  assert.equal(STYLES.file.effective(sorted), STYLES.file.effective(text))
})

test('discovery replaces initial-cluster, and a member that joins gets the list of the running cluster', () => {
  const of = cluster()
  const settings = (joining: Settings) =>
    wantedSettings({ cluster: of, member: of.members[0]!, phase: 'tls', joining })
  const discovering = settings({ 'discovery-srv': 'example.org' })
  assert.deepEqual([discovering['discovery-srv'], 'initial-cluster' in discovering], ['example.org', false])
  const joining = { 'initial-cluster': 'a=https://a:2380', 'initial-cluster-state': 'existing' }
  assert.deepEqual(settings(joining), { ...settings(joining), ...joining })
})

test('on the way to TLS the client port answers both schemes, loopback too, and peers change last', () => {
  const both = parse(render(cluster(), '1-client-tls'))
  assert.equal(
    both['listen-client-urls'],
    'http://10.0.0.11:2379,http://127.0.0.1:2379,https://10.0.0.11:2379,https://127.0.0.1:2379',
  )
  assert.equal(both['advertise-client-urls'], 'http://10.0.0.11:2379,https://10.0.0.11:2379')
  assert.equal(both['listen-peer-urls'], 'http://10.0.0.11:2380')
  assert.ok(both['peer-transport-security'])
  const peer = parse(render(cluster(), '2-peer-tls'))
  assert.equal(peer['listen-peer-urls'], 'https://10.0.0.11:2380')
  assert.equal(peer['initial-advertise-peer-urls'], 'https://10.0.0.11:2380')
  assert.equal(peer['listen-client-urls'], both['listen-client-urls'])
})

test('a name is advertised but never bound, and no port is bound twice', () => {
  const named = parse(render(cluster({}, [member('m', 'm.example.org')]), 'tls'))
  assert.equal(named['listen-client-urls'], 'https://0.0.0.0:2379')
  assert.equal(named['listen-peer-urls'], 'https://0.0.0.0:2380')
  assert.equal(named['advertise-client-urls'], 'https://m.example.org:2379')
  const loop = parse(render(cluster({}, [member('m', '127.0.0.1')]), 'plain'))
  assert.equal(loop['listen-client-urls'], 'http://127.0.0.1:2379')
})

test('etcd.config overrides defaults in place, and merges into TLS sections', () => {
  const config = {
    'quota-backend-bytes': 8589934592,
    'auto-compaction-mode': 'revision',
    'auto-compaction-retention': '10000',
    'peer-transport-security': { 'allowed-cn': ['etcd-peer'] },
  }
  const text = render(cluster({ version: '3.6.14', config }), 'tls')
  const parsed = parse(text)
  assert.equal(parsed['quota-backend-bytes'], 8589934592)
  assert.equal(parsed['auto-compaction-retention'], '10000')
  assert.deepEqual(parsed['peer-transport-security']['allowed-cn'], ['etcd-peer'])
  assert.equal(parsed['peer-transport-security']['client-cert-auth'], true)
  assert.doesNotMatch(text, /From the inventory/)
  assert.equal(parse(render(cluster({ config }), 'plain'))['peer-transport-security'], undefined)
})

test('every key written exists in the version it is written for', slowTest(), () => {
  for (const version of VERSIONS)
    for (const phase of TLS_PHASES)
      for (const key of Object.keys(parse(render(cluster({ version, walBase: '/w' }), phase))))
        assert.ok([...keysOf(version), 'ClientTLSInfo', 'PeerTLSInfo'].includes(key), `${key} in ${version}`)
})

test('a configuration of no known phase has none', () => {
  const plain = render(cluster(), 'plain')
  const tls = render(cluster(), 'tls')
  assert.equal(phaseOfFile(plain.replace('listen-peer-urls: http:', 'listen-peer-urls: https:')), undefined)
  assert.equal(phaseOfFile(tls.replaceAll('trusted-ca-file', 'trusted-ca-fil')), undefined)
  assert.equal(phaseOfFile(tls.replace('peer-transport-security', 'x')), undefined)
  assert.equal(phaseOfFile(plain.replace('http:', 'unix:')), undefined)
  assert.equal(phaseOfFile(plain.replace(/listen-peer-urls.*/, '')), undefined)
  for (const text of ['', 'x', '[]', '- a', 'a: [', '\t', 'name: x', `${plain}broken: [`])
    assert.equal(phaseOfFile(text), undefined, text)
})

test('metrics stay on loopback without monitoring.from', () => {
  const of = cluster({}, [member('etcd1', '10.0.0.11'), member('etcd2', 'etcd2.example.com')])
  of.monitoring.from = ['10.0.0.5']
  const urls = (index: number) => parse(render(of, 'tls', index))['listen-metrics-urls']
  assert.equal(urls(0), 'http://10.0.0.11:2381,http://127.0.0.1:2381')
  assert.equal(urls(1), 'http://0.0.0.0:2381')
})

test('any string survives a round trip through etcd.yaml', slowTest(), async () => {
  const text = fc.oneof(fc.string(), awkward, awkward)
  await fc.assert(
    fc.property(text, text, fc.constantFrom(...VERSIONS), (token, value, version) => {
      const parsed = parse(render(cluster({ version, token, config: { metrics: value } }), 'tls'))
      assert.equal(parsed['initial-cluster-token'], token)
      assert.equal(parsed.metrics, value)
    }),
    { numRuns: 300 },
  )
})

test('the defaults pass the check that user settings must pass, apart from keys the runbooks own', () => {
  for (const version of VERSIONS) {
    const config = parse(render(cluster({ version }), 'plain'))
    const problems = configProblems({ ...cluster({ version }).etcd, config })
    assert.deepEqual(
      problems.map(({ key }) => key),
      [
        ...['name', 'data-dir', 'listen-client-urls', 'advertise-client-urls', 'listen-peer-urls'],
        ...['initial-advertise-peer-urls', 'listen-metrics-urls', 'initial-cluster', 'initial-cluster-state'],
        'initial-cluster-token',
        'strict-reconfig-check',
      ],
    )
  }
})
