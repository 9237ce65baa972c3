/** The 99th percentile of a histogram. */
const p99 = (metric: string, by = 'instance') =>
  `histogram_quantile(0.99, sum by (${by}, le) (rate(${metric}_bucket{C}[5m])))`

type Panel = [title: string, unit: string, query: string, legend?: string]
/** The first row. In a query, `{C}` selects the chosen cluster. */
const STATS: Panel[] = [
  ['Members with a leader', 'none', 'sum(etcd_server_has_leader{C})'],
  // A disabled quota is -1.
  [
    'Quota used',
    'percentunit',
    'max(etcd_mvcc_db_total_size_in_bytes{C} / (etcd_server_quota_backend_bytes > 0))',
  ],
  [
    'Age of the newest backup',
    's',
    'time() - max(etcd_backup_last_success_timestamp_seconds{etcd_cluster="$cluster"})',
  ],
  [
    'First certificate expires in',
    's',
    'min(etcd_certificate_not_after_timestamp_seconds{etcd_cluster="$cluster"}) - time()',
  ],
]
const GRAPHS: Panel[] = [
  [
    'Requests',
    'reqps',
    'sum by (grpc_method) (rate(grpc_server_started_total{C, grpc_type="unary"}[5m]))',
    '{{grpc_method}}',
  ],
  [
    'Failed requests',
    'reqps',
    'sum by (grpc_code) (rate(grpc_server_handled_total{C, grpc_type="unary", grpc_code!="OK"}[5m]))',
    '{{grpc_code}}',
  ],
  ['WAL fsync, p99', 's', p99('etcd_disk_wal_fsync_duration_seconds')],
  ['Backend commit, p99', 's', p99('etcd_disk_backend_commit_duration_seconds')],
  ['Database size', 'bytes', 'etcd_mvcc_db_total_size_in_bytes{C}'],
  ['Database size in use', 'bytes', 'etcd_mvcc_db_total_size_in_use_in_bytes{C}'],
  [
    'Peer round trip, p99',
    's',
    p99('etcd_network_peer_round_trip_time_seconds', 'instance, To'),
    '{{instance}} to {{To}}',
  ],
  ['Leader changes in 15 minutes', 'none', 'increase(etcd_server_leader_changes_seen_total{C}[15m])'],
  ['Memory', 'bytes', 'process_resident_memory_bytes{C, job="etcd"}'],
  ['Sent to clients', 'Bps', 'rate(etcd_network_client_grpc_sent_bytes_total{C}[5m])'],
]

const datasource = '$datasource'

const panel = (type: string, [title, unit, query, legendFormat = '{{instance}}']: Panel) => ({
  title,
  type,
  datasource,
  fieldConfig: { defaults: { unit }, overrides: [] },
  targets: [{ refId: 'A', expr: query.replaceAll('{C', '{cluster="$cluster"'), legendFormat }],
})

/** One dashboard for all clusters. It needs Grafana 8 or newer. */
export const dashboard = {
  uid: 'etcd-runbooks',
  title: 'etcd',
  schemaVersion: 30,
  refresh: '30s',
  time: { from: 'now-3h', to: 'now' },
  templating: {
    list: [
      { name: 'datasource', label: 'Prometheus', type: 'datasource', query: 'prometheus' },
      {
        name: 'cluster',
        label: 'Cluster',
        type: 'query',
        datasource,
        query: 'label_values(etcd_server_has_leader, cluster)',
        refresh: 2,
      },
    ],
  },
  panels: [
    ...STATS.map((one, at) => ({
      id: at + 1,
      gridPos: { x: 6 * at, y: 0, w: 6, h: 4 },
      ...panel('stat', one),
    })),
    ...GRAPHS.map((one, at) => ({
      id: at + 5,
      gridPos: { x: 12 * (at % 2), y: 4 + 7 * Math.floor(at / 2), w: 12, h: 7 },
      ...panel('timeseries', one),
    })),
  ],
}
