import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { parse, stringify } from 'yaml'
import { HEADER } from '../../../../lib/resources/files.ts'
import preflight from '../../../../runbooks/00-preflight.ts'
import haproxyRunbook from '../../../../runbooks/07-haproxy.ts'
import monitoring from '../../../../runbooks/15-monitoring.ts'
import all from '../../../../runbooks/all.ts'
import type { ClusterSpec } from '../../../../runbooks/etcd/inventory/cluster.ts'
import { haproxyConfig } from '../../../../runbooks/etcd/inventory/paths.ts'
import { dashboard } from '../../../../runbooks/tasks/15-monitoring/grafana.ts'
import { clusterOf } from '../../../simulation/cluster-spec.ts'
import { commandsOf, killedRuns, moments, rewinding } from '../../../simulation/kill.ts'
import { inventory, simulateServices } from '../../../simulation/load-balancers.ts'
import { needs } from '../../../simulation/needs.ts'
import { simulate } from '../../../simulation/simulation.ts'
import { slowTest } from '../../../simulation/slow.ts'
import { CHAIN, PLAINTEXT } from '../../../simulation/started.ts'
import { temporaryFolder } from '../../../simulation/temporary-folder.ts'
import { secured } from '../../promises/fixture.ts'

/** Runs 15 without the runbooks that it includes, and returns its changes. */
const written = async (directory: string, from: string[] = [], more: Partial<ClusterSpec> = {}) => {
  const cluster = { ...clusterOf(3), ...more }
  cluster.inventory = { directory, file: '/srv/prod.yaml' }
  cluster.monitoring.from = from
  const w = simulate(cluster)
  w.write('etcd1', '/var/lib/etcd/etcd1.etcd/member', '')
  for (const { name } of cluster.loadBalancers) w.write(name, haproxyConfig, HEADER)
  await w.run(run => monitoring.script({ ...run, include: async () => {} }))
  assert.equal(JSON.stringify(w.events).includes('serve metrics only on 127.0.0.1'), !from.length)
  return w.events
    .flatMap(event => (event.event === 'step-end' ? event.changes : []))
    .map(({ what, how, diff }) => `${how} ${what}${diff ? `\n${diff}` : ''}`)
}
const read = (directory: string, name: string) =>
  readFileSync(join(directory, 'monitoring', 'demo', name), 'utf8')

test('the files are written once, and changes are shown', async () => {
  const folder = temporaryFolder()
  const names = ['targets.json', 'load-balancers.json', 'prometheus.yml', 'alerts.yml', 'dashboard.json']
  assert.deepEqual(
    await written(folder, ['10.0.0.5']),
    names.map(name => `create file monitoring/demo/${name}`),
  )
  assert.deepEqual(await written(folder, ['10.0.0.5']), [])
  writeFileSync(join(folder, 'monitoring/demo/targets.json'), '[]\n')
  const [targets, ...others] = await written(folder, ['10.0.0.5'])
  assert.match(targets!, /^update file monitoring\/demo\/targets\.json\n[\s\S]*^-\[\]$/m)
  assert.deepEqual(others, [])
})

test('targets have the members’ names, and addresses for Prometheus or a local agent', async () => {
  const folder = temporaryFolder()
  await written(folder, ['10.0.0.5'])
  const targets = JSON.parse(read(folder, 'targets.json'))
  assert.equal(targets.length, 3)
  assert.deepEqual(targets[1], {
    targets: ['10.0.0.12:2381'],
    labels: { cluster: 'demo', instance: 'etcd2' },
  })
  await written(folder)
  assert.deepEqual(JSON.parse(read(folder, 'targets.json'))[1].targets, ['127.0.0.1:2381'])
  assert.match(read(folder, 'prometheus.yml'), /only an agent on a member itself/)
})

const { loadBalancers, virtualAddress, haproxy: settings } = inventory()
const BALANCED = { loadBalancers, virtualAddress, haproxy: settings }

test('the load balancers and the virtual IP are targets, and have alerts, only if their exporter is open', async () => {
  const folder = temporaryFolder()
  const covered = async (from: string[], more = {}) => {
    await written(folder, from, { ...BALANCED, ...more })
    const targets: { targets: string[] }[] = JSON.parse(read(folder, 'load-balancers.json'))
    return [...targets.flatMap(one => one.targets), read(folder, 'alerts.yml').includes('haproxy_')]
  }
  assert.deepEqual(await covered(['10.0.0.5']), ['10.0.0.21:8404', '10.0.0.22:8404', '10.0.0.20:8404', true])
  assert.deepEqual(await covered([]), [false])
  assert.deepEqual(await covered(['10.0.0.5'], { haproxy: { ...inventory().haproxy, statsPort: 0 } }), [
    false,
  ])
})

type Alert = { alert: string; annotations: { summary: string; description: string } }

test('each alert names the cluster, and ends with a command that there is', async () => {
  const folder = temporaryFolder()
  await written(folder, ['10.0.0.5'], BALANCED)
  const rules: Alert[] = parse(read(folder, 'alerts.yml')).groups[0].rules
  for (const { alert, annotations } of rules) {
    assert.match(annotations.summary, /\betcd demo\b/, alert)
    const [, last = ''] =
      /(npx zx runbooks\/[\s\S]*) --hosts prod.yaml --cluster demo$/.exec(annotations.description) ?? []
    const books = last.match(/[\w-]+\.ts/g) ?? []
    assert.ok(books.length, alert)
    for (const book of books) assert.ok(existsSync(`runbooks/${book}`), book)
  }
})

test('panels are side by side, and query only the selected cluster', () => {
  const places = new Set<string>()
  for (const { title, gridPos, targets } of dashboard.panels) {
    places.add(`${gridPos.x} ${gridPos.y}`)
    assert.ok(gridPos.x + gridPos.w <= 24, title)
    assert.match(targets[0]!.expr, /\{(etcd_)?cluster="\$cluster"/, title)
    assert.doesNotMatch(targets[0]!.expr, /\{C/, title)
  }
  assert.equal(places.size, dashboard.panels.length)
})

test('no panel divides by a disabled quota, which etcd reports as -1', () => {
  const uses = JSON.stringify(dashboard).match(/etcd_server_quota_backend_bytes( > 0)?/g)
  assert.deepEqual(uses, ['etcd_server_quota_backend_bytes > 0'])
})

const on = (metric: string, member: number) =>
  `${metric}{job="etcd", cluster="demo", instance="etcd${member}"}`
const HAS_LEADER = 'etcd_server_has_leader'
const ELECTIONS = 'etcd_server_leader_changes_seen_total'
const SIZE = 'etcd_mvcc_db_total_size_in_bytes'

/** Three healthy members, with one value each minute. `_` is a missing value. */
const WELL: Record<string, string> = {}
for (const member of [1, 2, 3]) {
  for (const metric of ['up', HAS_LEADER, ELECTIONS]) WELL[on(metric, member)] = '1x60'
  WELL[on(SIZE, member)] = '10x60'
  WELL[on('etcd_server_quota_backend_bytes', member)] = '100x60'
}
const BACKUP =
  'etcd_backup_last_success_timestamp_seconds{cluster="other", etcd_cluster="demo", member="etcd1"}'
WELL[BACKUP] = '0x60'
const haproxy = (instance: string, up: string, members: string) => ({
  [`up{job="etcd-haproxy", cluster="demo", instance="${instance}"}`]: up,
  [`haproxy_backend_active_servers{job="etcd-haproxy", cluster="demo", instance="${instance}", proxy="etcd"}`]:
    members,
})
for (const instance of ['lb1', 'lb2', 'virtual IP']) Object.assign(WELL, haproxy(instance, '1x60', '3x60'))
const CERTIFICATE =
  'etcd_certificate_not_after_timestamp_seconds{cluster="other", etcd_cluster="demo", member="etcd1", certificate="server/tls.crt"}'

/** A scenario, and the alerts that fire after this many minutes. */
const CASES: [what: string, series: Record<string, string>, minute: number, alerts: string[]][] = [
  ['all is well', { [BACKUP]: '0x60', [CERTIFICATE]: '9999999x60' }, 59, []],
  [
    'each member restarts, the leader last',
    Object.fromEntries(
      [1, 2, 3].flatMap(member => [
        [on('up', member), `1x${member * 2} 0 1x50`],
        [on(HAS_LEADER, member), `1x${member * 2} _ 0 1x50`],
        [on(ELECTIONS, member), `3x${member * 2} _ 1 2x50`],
      ]),
    ),
    10,
    [],
  ],
  ['a member has been down for four minutes', { [on('up', 2)]: '0x60' }, 4, []],
  ['a member has been down for six minutes', { [on('up', 2)]: '0x60' }, 6, ['EtcdMemberDown']],
  ['two have no leader', { [on(HAS_LEADER, 1)]: '0x60', [on(HAS_LEADER, 2)]: '0x60' }, 2, ['EtcdNoQuorum']],
  ['the virtual IP is silent', haproxy('virtual IP', '1 0x59', '3 stale'), 4, ['EtcdUnreachable']],
  ['the virtual IP moves during a scrape', haproxy('virtual IP', '1 0 1x58', '3 stale 3x58'), 2, []],
  ['a load balancer is dead', haproxy('lb2', '1 0x59', '3 stale'), 5, ['EtcdLoadBalancerDown']],
  ['a load balancer has no member', haproxy('lb2', '1x60', '3 0x59'), 5, ['EtcdLoadBalancerDown']],
  ['a load balancer reboots', haproxy('lb2', '1 0 0 0 1x56', '3 stale _ _ 3x56'), 3, []],
  ['a member fills up', { [on(SIZE, 3)]: '85x60' }, 6, ['EtcdNearlyFull']],
  ['it is full', { [on(SIZE, 3)]: '96x60' }, 6, ['EtcdFull', 'EtcdNearlyFull']],
  [
    'it refuses writes, whatever its size',
    {
      'grpc_server_handled_total{cluster="demo", instance="etcd1", grpc_method="Put", grpc_code="ResourceExhausted"}':
        '0+5x60',
    },
    5,
    ['EtcdFull'],
  ],
  ['a certificate ends in 13 days', { [CERTIFICATE]: '1123200x60' }, 6, ['EtcdCertificateExpiring']],
  [
    'a CA expires in 364 days',
    { [CERTIFICATE.replace('server/tls.crt', 'peer-ca.crt')]: '31449600x60' },
    6,
    ['EtcdCertificateExpiring'],
  ],
  ['node_exporter is not scraped', { [BACKUP]: '_x60' }, 6, ['EtcdNoBackupMetrics']],
  ['the last backup was three hours ago', { [BACKUP]: '-10800x60' }, 6, ['EtcdNoBackup']],
  [
    'a backup from the future hides an old backup, and is the only copy',
    {
      [BACKUP]: '-10800x130',
      [BACKUP.replace('etcd1', 'etcd2')]: '172800x130',
      [BACKUP.replace('success', 'copy')]: '172800x130',
      ...Object.fromEntries(
        Object.entries(WELL).map(([name, values]) => [name, values.replace('x60', 'x130')]),
      ),
    },
    127,
    ['EtcdNoBackup', 'EtcdNoBackupCopy'],
  ],
  [
    'the last copy was three hours ago',
    { [BACKUP.replace('success', 'copy')]: '-10800x60' },
    6,
    ['EtcdNoBackupCopy'],
  ],
  [
    'members have different data',
    { 'etcd_debugging_server_alarms{cluster="demo", alarm_type="CORRUPT"}': '1x60' },
    2,
    ['EtcdCorrupt'],
  ],
  [
    'etcd 3.5 refuses writes, because members have different data',
    { 'grpc_server_handled_total{cluster="demo", grpc_method="Txn", grpc_code="DataLoss"}': '0+5x60' },
    5,
    ['EtcdCorrupt'],
  ],
  [
    'one write in ten to the log takes a second',
    {
      'etcd_disk_wal_fsync_duration_seconds_bucket{cluster="demo", instance="etcd1", le="0.1"}': '0+90x60',
      'etcd_disk_wal_fsync_duration_seconds_bucket{cluster="demo", instance="etcd1", le="1"}': '0+100x60',
      'etcd_disk_wal_fsync_duration_seconds_bucket{cluster="demo", instance="etcd1", le="+Inf"}': '0+100x60',
    },
    20,
    ['EtcdSlowDisk'],
  ],
  ...(
    [
      ['each fsync takes 200 ms', '0x60', ['EtcdSlowDisk']],
      ['each fsync takes 50 ms', '0+100x60', []],
    ] as [string, string, string[]][]
  ).map(([name, faster, alerts]): (typeof CASES)[number] => {
    const bucket = (le: string) =>
      `etcd_disk_wal_fsync_duration_seconds_bucket{cluster="demo", instance="etcd1", le="${le}"}`
    const [all, none] = ['0+100x60', '0x60']
    const buckets = Object.entries({
      '0.032': none,
      '0.064': faster,
      '0.128': faster,
      '0.256': all,
      '+Inf': all,
    })
    return [name, Object.fromEntries(buckets.map(([le, values]) => [bucket(le), values])), 20, alerts]
  }),
  [
    'a client leaks connections',
    { [on('process_open_fds', 2)]: '50000x60', [on('process_max_fds', 2)]: '65536x60' },
    6,
    ['EtcdOpenFiles'],
  ],
  ['the leader changes each minute', { [on(ELECTIONS, 1)]: '0+1x60' }, 30, ['EtcdLeaderChanges']],
]

test('alerts fire only when an operator must act', needs('promtool'), async () => {
  const folder = temporaryFolder()
  await written(folder, ['10.0.0.5'], BALANCED)
  const file = join(folder, 'tests.yml')
  const tests = CASES.map(([name, series, minute, alerts]) => ({
    name,
    interval: '1m',
    input_series: Object.entries({ ...WELL, ...series }).map(([series, values]) => ({ series, values })),
    promql_expr_test: [
      {
        expr: 'max by (alertname) (ALERTS{alertstate="firing"})',
        eval_time: `${minute}m`,
        exp_samples: alerts.map(alertname => ({ labels: `{alertname="${alertname}"}`, value: 1 })),
      },
    ],
  }))
  writeFileSync(file, stringify({ rule_files: ['monitoring/demo/alerts.yml'], tests }))
  const { stdout, stderr } = spawnSync('promtool', ['test', 'rules', file], { encoding: 'utf8' })
  assert.match(stdout, /SUCCESS/, stderr + stdout)
})

test(
  'the metrics port opens on every member after a kill at any command, and quorum stays',
  slowTest(),
  async () => {
    const [closed, open] = ['', 'monitoring: { from: 10.0.0.5 }'].map(line =>
      inventory(`firewall: nftables\n    hostsFile: false\n    ${line}`),
    )
    const w = simulateServices(closed!)
    await w.run([preflight, ...CHAIN], PLAINTEXT)
    await w.run(haproxyRunbook)
    const rewind = rewinding(w)
    // 08-backup has its own test.
    const withoutBackup: typeof monitoring = {
      ...monitoring,
      options: Object.assign({}, ...CHAIN.map(({ options }) => options)),
      script: run =>
        monitoring.script({
          ...run,
          include: async part => (part.number === '08' ? undefined : run.include(part)),
        }),
    }
    const run = (directory = temporaryFolder()) =>
      w.run(withoutBackup, PLAINTEXT, { ...open!, inventory: { directory, file: '/srv/prod.yaml' } })
    const count = await commandsOf(w, () => run())
    const state = w.state()
    assert.match(state, /10\.0\.0\.5 tcp dport 2381 accept/)
    assert.match(state, /10\.0\.0\.5 tcp dport 8404 accept.{0,40}tcp dport 8404 counter drop/)
    assert.match(state, /acl prometheus src 10\.0\.0\.5\\n +tcp-request connection reject unless prometheus/)
    for await (const { at } of killedRuns(moments(count, 11), rewind, () => run())) {
      const folder = temporaryFolder()
      await run(folder)
      assert.deepEqual(
        [w.state(), w.counts.leastUp, await run(folder)],
        [state, 2, 0],
        `killed after ${at} commands`,
      )
      assert.match(read(folder, 'targets.json'), /10\.0\.0\.13:2381/)
    }
  },
)

test(
  'the check for drift fails while the targets lack a member, and all.ts writes them',
  slowTest(),
  async () => {
    const w = await secured(['firewall: { tool: nftables }', 'monitoring: { from: [10.0.0.5] }'])
    await w.run(run => monitoring.script({ ...run, include: async () => {} }))
    const { directory } = w.demo.inventory
    const targets = read(directory, 'targets.json')
    writeFileSync(join(directory, 'monitoring/demo/targets.json'), '[]')
    assert.equal(await w.run(all, ['--dry-run']), 1)
    await w.run(all)
    assert.deepEqual([read(directory, 'targets.json'), await w.run(all, ['--dry-run'])], [targets, 0])
  },
)
