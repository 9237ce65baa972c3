import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { ClusterRow, Event } from '../../../../../lib/output/events.ts'
import { layout } from '../../../../../lib/output/screen.ts'
import type { MemberRow } from '../../../../../runbooks/etcd/health/status/table.ts'
import { clusterLines, sharedTerminal } from '../../../../../runbooks/etcd/launcher/clusters-table.ts'

const row = (cluster: string, rest: Partial<ClusterRow> = {}): ClusterRow => ({
  cluster,
  exit: 0,
  health: 'healthy',
  versions: ['3.6.17'],
  certificateDays: 364,
  backupAgeSeconds: 7300,
  news: [],
  ...rest,
})
const lines = (clusters: ClusterRow[], exit: ClusterRow['exit'] = 0, columns = 120) =>
  clusterLines(layout(columns, false, false), { event: 'clusters', at: '', exit, ms: 12_000, clusters })

test('one table shows all clusters, with problems last', () => {
  const clusters = [
    row('gone', { exit: 3, health: 'down', versions: [], certificateDays: undefined, news: ['it is away'] }),
    row('drifts', { exit: 10, news: ['file /etc/etcd/etcd.yaml', 'unit etcd.service'] }),
    row('ill', { health: 'degraded', versions: ['3.5.30', '3.6.17'], certificateDays: -1 }),
    row('well', { backupAgeSeconds: undefined }),
  ]
  assert.deepEqual(lines(clusters, 3), [
    '',
    '  CLUSTER  VERSION         HEALTH    CERTIFICATE  BACKUP   NEWS',
    '  well     3.6.17          healthy   364 days     –        –',
    '  ill      3.5.30, 3.6.17  degraded  expired      2 h ago  –',
    '  drifts   3.6.17          healthy   364 days     2 h ago  file /etc/etcd/etcd.yaml; 1 more',
    '  gone     –               down      –            2 h ago  it is away',
    '',
    '4 clusters in 12 s: 1 would change, 2 need you. (exit 3)',
  ])
})

test('the last line reports success, and a shard may be empty', () => {
  assert.equal(lines([row('a'), row('b')]).at(-1), '2 clusters in 12 s: none needs you.')
  assert.deepEqual(lines([]), ['', '0 clusters in 12 s: none needs you.'])
})

test('the last line names the clusters without a backup off their members', () => {
  const last = (...states: ('yes' | 'no' | 'unknown')[]) =>
    lines(
      states.map((state, at) => row(`c${at}`, { offMembers: { state } })),
      0,
      200,
    )
      .at(-1)!
      .replace(/.* you. /, '')
  assert.equal(last('yes', 'yes'), 'Each has a backup off its members.')
  assert.equal(
    last('no', 'yes', 'unknown'),
    'No backup is off the members of c0. No backup is known to be off the members of c2.',
  )
})

test('a cluster whose status could not be read needs attention', () => {
  assert.equal(lines([row('a', { health: undefined })]).at(-1), '1 cluster in 12 s: 1 needs you.')
})

test('in 80 columns each cluster keeps its row, and long news stand below the table in full', () => {
  const news = ['etcd2 does not answer, because its unit has failed five times in the last ten seconds', 'b']
  const clusters = [row('production-eu', { exit: 1, versions: ['3.5.30', '3.6.17'], news }), row('test')]
  assert.deepEqual(lines(clusters, 1, 80).slice(1, -2), [
    '  CLUSTER        VERSION         HEALTH   CERTIFICATE  BACKUP',
    '  test           3.6.17          healthy  364 days     2 h ago',
    '  production-eu  3.5.30, 3.6.17  healthy  364 days     2 h ago',
    '',
    '  production-eu: etcd2 does not answer, because its unit has failed five times',
    '                 in the last ten seconds; 1 more',
  ])
})

const member: MemberRow = {
  member: 'etcd1',
  role: 'leader',
  version: '3.6.17',
  quota: 1,
  certificates: [{ days: 20 }, { days: 364 }],
  backends: {},
  backup: { ageSeconds: 60, restored: true },
}
const finding = { level: 'fail', kind: '', message: 'etcd2 is down', next: '' } as const
const hear = (...events: Event[]) => {
  const beside = sharedTerminal({ write: () => {} }, 1).one('demo')
  for (const event of events) beside.sink({ ...event, at: '' })
  // The status after the run, unless the run has reported a status.
  beside.status ??= { health: 'degraded', summary: '', members: [], loadBalancers: [], findings: [finding] }
  return beside.row(0)
}

test('a row prefers errors to changes, and changes to the cluster’s status', () => {
  const warning: Event = { event: 'warning', message: 'old' }
  const changes = [{ host: 'etcd1', what: 'unit etcd.service', how: 'start' }]
  const step = { event: 'step-end' as const, runbook: '', n: 1, title: 'Start', hosts: [], ms: 1 }
  const changed: Event = { ...step, status: 'would-change', changes }
  const error: Event = { event: 'error', exit: 1, message: 'failed', details: {} }
  const held: Event = { ...step, status: 'ok', changes: [] }
  assert.deepEqual(hear(warning, held).news, ['etcd2 is down'], 'seen after the run')
  assert.deepEqual(hear(warning, changed, changed).news, ['unit etcd.service'])
  const verification: Event = { ...step, status: 'would-change', changes: [] }
  assert.deepEqual(hear(changed, verification).news, ['unit etcd.service'])
  assert.deepEqual(hear(changed, error).news, ['failed'])
  const status = { health: 'degraded' as const, summary: '', members: [member], loadBalancers: [] }
  assert.deepEqual(hear({ event: 'status', ...status, findings: [finding] }, error), {
    cluster: 'demo',
    exit: 0,
    health: 'degraded',
    versions: ['3.6.17'],
    certificateDays: 20,
    backupAgeSeconds: 60,
    news: ['etcd2 is down'],
  })
})

test('the message after Ctrl-C fits the window', () => {
  let text = ''
  const stream = { write: (part: string) => (text += part), isTTY: true, columns: 80 }
  sharedTerminal(stream, 2, true).say('Finishing the running clusters first. '.repeat(3))
  assert.doesNotMatch(text, /.{81}/)
})

test('an inventory warning is shown without its location', () => {
  const beside = sharedTerminal({ write: () => {} }, 1).one('demo')
  beside.sink({
    event: 'warning',
    message: '/srv/hosts.yaml:3:5: 1 member: when its machine is lost',
    brief: '1 member: when its machine is lost',
    at: '',
  })
  assert.deepEqual(beside.row(0).news, ['1 member: when its machine is lost'])
})

test('a run’s output is printed in one block, before a question or at the end', () => {
  let shown = ''
  const write = (text: string) => {
    shown += text
  }
  const screen = sharedTerminal({ write }, 3)
  const [quiet, loud, asking] = ['quiet', 'loud', 'asking'].map(screen.one)
  for (const one of [quiet, loud, asking]) one!.stream.write('first\n')
  assert.equal(shown, '')
  asking!.sink({ event: 'question', question: 'Restart?', at: '' })
  assert.equal(shown, 'first\n')
  asking!.sink({ event: 'answer', question: 'Restart?', answer: 'y', at: '' })
  quiet!.end(false)
  assert.equal(shown, 'first\n')
  loud!.end(true)
  assert.equal(shown, 'first\n\nfirst\n')
})
