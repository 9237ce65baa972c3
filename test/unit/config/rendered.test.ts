import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { TlsPhase } from '../../../lib/config/etcd-yaml.ts'
import { renderEnvironment, renderFlags } from '../../../lib/config/formats.ts'
import { STYLES } from '../../../lib/config/styles.ts'
import type { ClusterSpec } from '../../../lib/inventory/cluster.ts'
import { HEADER } from '../../../lib/system/files.ts'
import { cluster } from '../cluster-spec.ts'

const input = (etcd: Partial<ClusterSpec['etcd']>, phase: TlsPhase = 'tls') => {
  const all = cluster(etcd)
  return { cluster: all, member: all.members[0]!, phase }
}

test('a plain 3.4 member has exactly these variables', () => {
  const config = { 'grpc-keepalive-interval': 90e9, 'log-package-levels': 'a "b" $c\\' }
  assert.equal(
    renderEnvironment(input({ version: '3.4.23', style: 'env', config }, 'plain')),
    `${HEADER}
# Put your own settings under etcd.config in the inventory.

ETCD_NAME="etcd1"
ETCD_DATA_DIR="/var/lib/etcd/etcd1.etcd"

# Listen addresses.
ETCD_LISTEN_CLIENT_URLS="http://10.0.0.11:2379,http://127.0.0.1:2379"
ETCD_ADVERTISE_CLIENT_URLS="http://10.0.0.11:2379"
ETCD_LISTEN_PEER_URLS="http://10.0.0.11:2380"
ETCD_LISTEN_METRICS_URLS="http://127.0.0.1:2381"

# Bootstrap. etcd reads these only if the data directory is empty.
ETCD_INITIAL_ADVERTISE_PEER_URLS="http://10.0.0.11:2380"
ETCD_INITIAL_CLUSTER="etcd1=http://10.0.0.11:2380,etcd2=http://10.0.0.12:2380,etcd3=http://10.0.0.13:2380"
ETCD_INITIAL_CLUSTER_STATE="new"
ETCD_INITIAL_CLUSTER_TOKEN="demo-1"

# Storage. At the quota, the cluster refuses writes.
ETCD_QUOTA_BACKEND_BYTES="2147483648"
ETCD_AUTO_COMPACTION_MODE="periodic"
ETCD_AUTO_COMPACTION_RETENTION="1h"

# Safety.
ETCD_STRICT_RECONFIG_CHECK="true"
ETCD_PRE_VOTE="true"
ETCD_ENABLE_GRPC_GATEWAY="true"
ETCD_EXPERIMENTAL_INITIAL_CORRUPT_CHECK="true"

# Logs go to the journal.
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
    '--listen-metrics-urls=http://127.0.0.1:2381',
    '--cert-file=/etc/etcd/ssl/server/tls.crt',
    '--key-file=/etc/etcd/ssl/server/tls.key',
    '--trusted-ca-file=/etc/etcd/ssl/client-ca.crt',
    '--client-cert-auth=true',
    '--client-crl-file=/etc/etcd/ssl/revoked.crl',
    '--peer-cert-file=/etc/etcd/ssl/peer/tls.crt',
    '--peer-key-file=/etc/etcd/ssl/peer/tls.key',
    '--peer-trusted-ca-file=/etc/etcd/ssl/peer-ca.crt',
    '--peer-client-cert-auth=true',
    '--peer-crl-file=/etc/etcd/ssl/revoked.crl',
    '--initial-advertise-peer-urls=https://10.0.0.11:2380',
    '--initial-cluster=etcd1=https://10.0.0.11:2380,etcd2=https://10.0.0.12:2380,etcd3=https://10.0.0.13:2380',
    '--initial-cluster-state=new',
    '--initial-cluster-token=demo-1',
    '--quota-backend-bytes=2147483648',
    '--auto-compaction-mode=periodic',
    '--auto-compaction-retention=1h',
    '--strict-reconfig-check=true',
    '--feature-gates=CompactHashCheck=true,InitialCorruptCheck=true',
    '--logger=zap',
    '--log-outputs=stderr',
    '"--host-whitelist=a b,50%%,$$x"',
  ])
})

test('each style has one command line in the unit, and no second source', () => {
  const unit = (style: ClusterSpec['etcd']['style']) =>
    STYLES.flags
      .render(input({ style }))
      .split('\n')
      .filter(line => /^(ExecStart=|Environment)|^ {2}--/.test(line))
  assert.deepEqual(unit('file'), ['ExecStart=/opt/etcd/3.5.33/etcd --config-file /etc/etcd/etcd.yaml'])
  assert.deepEqual(unit('env'), ['EnvironmentFile=/etc/default/etcd', 'ExecStart=/opt/etcd/3.5.33/etcd'])
  const [first, second, ...rest] = unit('flags')
  assert.equal(first, 'ExecStart=/opt/etcd/3.5.33/etcd \\')
  assert.equal(second, '  --name=etcd1 \\')
  assert.equal(rest.at(-1), '  --log-outputs=stderr')
  assert.ok(rest.slice(0, -1).every(line => line.endsWith(' \\')))
})
