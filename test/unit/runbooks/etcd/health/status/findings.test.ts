import assert from 'node:assert/strict'
import { X509Certificate } from 'node:crypto'
import { test } from 'node:test'
import { noRoot } from '../../../../../../lib/ssh/login-errors.ts'
import * as paths from '../../../../../../runbooks/etcd/inventory/paths.ts'
import { adviceText } from '../../../../../simulation/advice.ts'
import { manifestAt } from '../../../../../simulation/backups.ts'
import { authority } from '../../../../../simulation/pki/fixtures.ts'
import {
  config,
  DOWN,
  demo,
  entry,
  type Hosts,
  NO_SSH,
  type Overrides,
  onAllMembers,
  statusWith,
  TLS,
} from './fixture.ts'

/** Compares all findings but the missing backup with one pattern each: `level kind host: message → next`. */
const finds = (title: string, hosts: Hosts, ...patterns: RegExp[]) =>
  test(`status findings: ${title}`, async () => {
    const lines = (await statusWith(hosts)).findings
      .filter(({ kind }) => kind !== 'no-backup')
      .map(
        ({ level, kind, host = '-', message, next }) =>
          `${level} ${kind} ${host}: ${message} → ${adviceText(next)}`,
      )
    assert.equal(lines.length, patterns.length, lines.join('\n'))
    for (const [at, pattern] of patterns.entries()) assert.match(lines[at]!, pattern)
  })
/** The same, where only etcd2 differs from a healthy member. */
const onMember = (title: string, etcd2: Hosts[string], ...patterns: RegExp[]) =>
  finds(title, { etcd2 }, ...patterns)

const service = (ActiveState: string, Result = 'success', NRestarts = '0', log = ''): Overrides => ({
  ...DOWN,
  units: { [paths.UNIT]: { ActiveState, Result, NRestarts } },
  outputs: { last_etcd_errors: log },
})
const PANIC = 'failed to open database: permission denied'
const crashing = (log: string, NRestarts = '1'): Overrides => ({
  ...service('activating', 'exit-code', NRestarts, log),
  units: {
    [paths.UNIT]: { ActiveState: 'activating', SubState: 'auto-restart', Result: 'exit-code', NRestarts },
  },
})

onMember(
  'no sudo',
  noRoot('etcd2', { host: '10.0.0.12' }, 'no password', ''),
  /etcd2: Cannot become root on etcd2: no password/,
)
onMember(
  'no ssh',
  NO_SSH,
  /^fail host-unreachable etcd2: .* over ssh: nothing answered → start it\nIf it is gone .*\n.*11-members.ts$/,
)
onMember(
  'stopped',
  service('inactive'),
  /^fail member-down etcd2: .* not running → zx \S+04-cluster.ts\nIf nothing else helps.*\n.* --replace etcd2$/,
)
onMember('failed', service('failed', 'exit-code', '5'), /failed \(exit-code\) → ssh 10.0.0.12 journalctl/)
onMember(
  'crashed',
  service('failed', 'exit-code', '5', PANIC),
  /failed .exit-code.*: failed to open database: perm/,
)
onMember(
  'killed by a restore',
  { ...service('failed', 'signal', '0', PANIC), texts: { '/var/lib/etcd/etcd2.etcd.restoring': '{}' } },
  /09-restore is not finished/,
)
onMember('crash loop', crashing(PANIC), /crashing: .*permission denied/)
onMember('first crash', crashing(PANIC, '0'), /keeps crashing: failed to open database/)
onMember(
  'first crash, and systemd restarts etcd during the reading',
  { ...crashing(PANIC, '0'), outputs: { last_etcd_errors: PANIC, startup_task: 'loading' } },
  /keeps crashing: failed to open database/,
)
onMember('error of systemd', crashing(`${PANIC}\netcd.service: no dir`), /crashing: etcd.service: no dir/)
onMember('starting, with an old error', service('activating', 'success', '0', PANIC), /not joined yet/)
onMember(
  'loading',
  { ...service('activating', 'success', '0'), outputs: { startup_task: 'loading' } },
  /does not serve yet: etcd is loading → a restart would/,
)
onMember('silent port', { error: 'dial tcp: i/o timeout' }, /member-down .*answer: dial tcp: i\/o timeout/)
onMember('member list fails', { list: false }, /^fail unhealthy etcd2/)
onMember('etcd 3.4 is unhealthy', { health: '[{"health":false}]' }, /^fail unhealthy etcd2/)
onMember('hung disk', { outputs: { probe_commit: 'stalled' } }, /^fail stalled etcd2/)
onMember('restarts', { units: service('active', 'success', '3').units }, /^warn restarts .* 3 times/)

/** etcdctl fails as in version 3.5.30, but the health page answers. */
const tlsError = (reason: string): Overrides => ({
  error: `{"level":"warn","error":"rpc error: connection error: desc = \\"${reason}\\""}\nFailed to get the status`,
  outputs: { health_pages: 'HTTP/1.0 200 OK\r\n\r\n{"health":"true","reason":""}' },
})
const REJECTED = tlsError('error reading server preface: remote error: tls: unknown certificate authority')
const caWrittenAt = (modified: number): Overrides => ({
  ...REJECTED,
  texts: { [paths.configFile]: config(TLS.replace('/a', paths.clientCaFile)) },
  files: { [paths.startedLink]: { modified: 100 }, [paths.clientCaFile]: { modified } },
})

onMember(
  'untrusted server',
  tlsError('tls: failed to verify certificate: x509: certificate signed by unknown authority'),
  /^fail member-unasked .* rejects its certificate: certificate signed by unknown authority → .*\n.*05-pki.ts\nIf nothing else helps/,
)
onMember(
  'untrusted admin',
  caWrittenAt(99),
  /admin certificate: unknown certificate authority → .*\n.*05-pki/,
)
onMember('CA not loaded', caWrittenAt(101), /started before .* replaced → .*\n.*05-pki/, /pending-restart/)
onMember('closed connection', tlsError('failed to write client preface'), /it closes the connection/)
onMember('no admin certificate', tlsError('error reading server preface: EOF'), /no admin certificate/)
onMember(
  'an unmanaged etcd with TLS only times out, and is not called down',
  { error: 'context deadline exceeded', texts: { [paths.unitFile]: '[Service]' } },
  /^fail unmanaged-etcd/,
  /^fail member-unasked etcd2: etcd2 runs, but it is unmanaged/,
)
onMember('no etcdctl', { ...REJECTED, error: 'there is no etcdctl on this host' }, /no etcdctl.*01-install/)
onMember(
  'starts between two reads',
  { ...REJECTED, error: '' },
  /port 2379 was closed.* → zx \S+status.ts\nIf nothing else helps/,
)
onMember(
  'unmanaged',
  { ...REJECTED, texts: { [paths.unitFile]: '[Service]' } },
  /^fail unmanaged-etcd/,
  /but it is unmanaged.*17-adopt.ts --from/s,
)

const FULL = { status: { errors: ['memberID:2 alarm:NOSPACE '], dbSize: 1_100_000 } }
const hash = (value: number, revision = 42) => ({
  outputs: { hashkv: `"compact_revision":${revision},"hash":${value}` },
})
const corrupt = (etcd2: Overrides, etcd3: Hosts[string]) => ({
  etcd1: { ...hash(1), status: { errors: ['alarm:CORRUPT '] } },
  etcd2,
  etcd3,
})
const NO_SUSPECT = /^fail alarm-corrupt .* unknown member.* → .*\nssh .*etcdctls endpoint hashkv/

finds('NOSPACE', onAllMembers(FULL), /^fail alarm-nospace -: Alarm NOSPACE by etcd2: .*14-maintenance.ts$/)
finds(
  'CORRUPT, one hash differs: replace that member, then disarm',
  corrupt(hash(1), hash(2)),
  /CORRUPT.*\n.*\nzx \S+11-members.ts --replace etcd3\n.*\nssh 10.0.0.11 \S+etcdctls alarm disarm\n.*\n.*--keep etcd3$/,
)
const BLAMES_ETCD2 = { errors: ['memberID:2 alarm:CORRUPT '] }
for (const [size, status, ...more] of [
  ['small', BLAMES_ETCD2],
  ['large', { ...BLAMES_ETCD2, dbSize: 2e8, dbSizeInUse: 2e8 }, /quota/],
] as const)
  finds(
    `CORRUPT, a corrupt leader with a ${size} database blames a good member`,
    { etcd1: { ...hash(2), status }, etcd2: hash(1), etcd3: hash(1) },
    /CORRUPT.* --replace etcd1\n/s,
    ...more,
  )
onMember('CORRUPT, the ID in the alarm does not choose a member', { status: BLAMES_ETCD2 }, NO_SUSPECT)
const differs = (status = {}) => ({ etcd1: hash(1), etcd2: hash(1), etcd3: { ...hash(2), status } })
finds(
  'one hash differs without an alarm',
  differs(),
  /^fail different-data .*must choose.*only on etcd3:\n\S+ \S+ --replace etcd3\n.*only on etcd1, etcd2:\n.*--keep etcd3$/s,
)
finds('a large database is not hashed', differs({ dbSize: 2e8, dbSizeInUse: 2e8 }), /quota/)
const compacted = (hash: number, revision = 9, previous = 5) => ({
  status: { dbSize: 2e8, dbSizeInUse: 2e8 },
  outputs: {
    hashkv: '',
    last_compaction_hash: `"hash":${hash},"revision":${revision},"compact-revision":${previous}`,
  },
})
const large = (etcd3: object) => ({ etcd1: compacted(1), etcd2: compacted(1), etcd3 })
finds('the hash of a compaction differs', large(compacted(2)), /^fail different-data .*, or etcd3 /, /quota/)
finds(
  'CORRUPT, a new hash of a large database times out',
  large({ ...compacted(2), status: { ...compacted(2).status, errors: ['alarm:CORRUPT '] } }),
  /alarm-corrupt .*, or etcd3 /,
  /quota/,
)
const NOT_COMPARED = /^warn not-compared .*14-maintenance.ts --compare$/s
finds('one member has compacted further', large(compacted(2, 12)), /quota/, NOT_COMPARED)
finds('one member has missed a compaction', large(compacted(2, 9, 3)), /quota/, NOT_COMPARED)
finds('hashes of two versions are not compared', differs({ version: '3.5.30' }), /^warn version/)
onMember(
  'slow fsyncs',
  { outputs: { slowness_in_log: '2027-01-09T10:00:00Z slow-fsync\n'.repeat(5) } },
  /^warn slow-disk etcd2: 5 fsyncs/,
)
finds('CORRUPT, no hash differs', corrupt(hash(1), hash(1)), NO_SUSPECT)
finds(
  'CORRUPT, all hashes differ',
  corrupt(hash(2), hash(3)),
  /^(?!.*--replace).*--keep etcd1.*--keep etcd2.*--keep etcd3$/s,
)
finds('CORRUPT, compactions differ', corrupt(hash(1), hash(2, 41)), NO_SUSPECT)
finds('CORRUPT, a hash is missing', corrupt(hash(1), {}), NO_SUSPECT)
finds(
  'CORRUPT, a host is unreachable',
  corrupt(hash(2), NO_SSH),
  /unreachable/,
  /--keep etcd1 --without etcd3.*--keep etcd2 --without etcd3$/s,
)

const database = (dbSize: number) => ({ status: { dbSize, dbSizeInUse: dbSize } })
const disk = (percent: number) => ({ outputs: { 'df -Pk': `overlay 100 1 1 ${percent}% /` } })
const raft = (raftIndex: number, raftAppliedIndex = raftIndex) => ({
  status: { raftIndex, raftAppliedIndex },
})

onMember('80 % of the quota', database(800_000))
onMember('81 % of the quota', database(810_000), /^warn quota etcd2/)
onMember('96 % of the quota', database(960_000), /^fail quota .* 96 % of its quota \(960 kB of 1.0 MB\)/)
test('a full database without compaction gets the advice to turn it on', async () => {
  const adopted = { ...demo, etcd: { ...demo.etcd, config: { 'auto-compaction-retention': '0' } } }
  const adviceFor = async (kind: string, etcd2: Overrides, spec = adopted as typeof demo) =>
    adviceText((await statusWith({ etcd2 }, spec)).findings.find(finding => finding.kind === kind)!.next)
  assert.match(await adviceFor('quota', database(960_000)), /^compaction is off/)
  assert.match(
    await adviceFor('alarm-nospace', { status: { errors: ['alarm:NOSPACE '] } }),
    /14-maint.*compaction is off/s,
  )
  assert.doesNotMatch(await adviceFor('quota', database(960_000), demo), /compaction/)
})
onMember('disk at 89 %', disk(89))
onMember('disk at 90 %', disk(90), /^warn disk/)
onMember('disk at 97 %', disk(97), /^fail disk/)
finds('lag', { etcd1: raft(9000), etcd3: raft(9000, 900) }, /^fail apply-lag etcd3/, /^warn .*etcd2 is 8900/)

const runs = (version: string) => ({ status: { version } })
const etcd2 = demo.members[1]!

finds(
  'other members',
  { etcd1: { list: [1, 2, 9].map(entry) } },
  /^fail unknown-member .*git pull.*11-members/s,
  /^fail missing-member etcd3/,
)
onMember(
  'a member without a leader has the keys of another cluster',
  {
    status: { leaderId: '0' },
    outputs: { log_header: '08 01 10 05 1a 04 08 09 10 08', current_revision: '5' },
  },
  /^fail different-data .*etcd2 \(revision 5, no leader.*--keep etcd2/s,
)
onMember(
  'split cluster',
  { status: { clusterId: '8' } },
  /^fail .* 2 different clusters. You must choose.*--replace etcd2\n.*--keep etcd2$/s,
)
onMember(
  'the marker file of a restore picks no winner',
  {
    status: { clusterId: '8' },
    texts: {
      [paths.restoredMarker(demo, etcd2)]:
        '{"format":1,"again":"09-restore.ts","stage":"exchanged","timestamp":"20261121T080000Z"}',
    },
  },
  /^(?!.*last restore).*--replace etcd2\n.*--keep etcd2$/s,
)
onMember('other patch', runs('3.5.16'), /^warn version .*etcd2 runs 3.5.16 .*\n.*all.ts --dry-run\n.*all.ts$/)
finds('other minor', onAllMembers(runs('3.6.14')), /^warn version .* set etcd.version to 3.6.14/)
onMember('half an upgrade', runs('3.6.14'), /half done.* → .*3.6.14.*3.5.33.*--back/s)
onMember(
  'an unfinished restore comes first',
  {
    ...DOWN,
    texts: {
      [paths.operationMarker(demo, etcd2)]:
        '{"format":1,"again":"09-restore.ts --without etcd3","stage":"stopping","timestamp":"20261121T080000Z"}',
    },
  },
  /^fail interrupted .* → zx runbooks\/09-restore.ts --without etcd3\nIf nothing else/,
  /member-down/,
)
onMember(
  'a member that an unfinished runbook has stopped must not be started',
  {
    ...service('inactive'),
    texts: {
      [paths.operationMarker(demo, etcd2)]:
        '{"format":1,"again":"19-remove.ts","stage":"stopping","timestamp":"20261121T080000Z"}',
    },
  },
  /^fail interrupted .* → zx runbooks\/19-remove.ts$/,
)
onMember(
  'unverified change',
  { files: { [`/var/lib/etcd-runbooks/kept/${paths.UNIT}/.paths`]: {} } },
  /^warn pending-restart .*04-cluster/,
)
onMember('bootstrap marker', { texts: { [paths.bootstrapMarker(demo, etcd2)]: '' } }, /^warn .*04-cluster/)

test('a member that listens with and without TLS counts as plain http', async () => {
  const texts = { [paths.configFile]: 'listen-client-urls: https://10.0.0.12:2379,http://10.0.0.12:2379' }
  const { findings } = await statusWith({ etcd2: { texts } })
  assert.match(
    findings.find(({ kind }) => kind === 'plain-http')!.message,
    /^The settings of etcd2 allow plain http/,
  )
})

finds('HAProxy is not set up', { lb1: { texts: { [paths.haproxyConfig]: '' } } }, /^warn balancer-not-set-up/)
finds('HAProxy is down', { lb1: { units: { 'haproxy.service': {} } } }, /^fail balancer-down/)
finds(
  'a serving member fails its health check',
  { etcd3: DOWN, lb1: { outputs: { haproxy_backends: 'etcd1 UP\netcd2 DOWN\netcd3 DOWN' } } },
  /member-down etcd3/,
  /^fail backend-down lb1: etcd2 serves/,
)
finds(
  'a member is drained',
  { lb1: { outputs: { haproxy_backends: 'etcd1 UP\netcd2 DRAIN\netcd3 UP' } } },
  /^warn backend-drained lb1: etcd2.*07-haproxy/,
)

const backups = (...all: object[]) => ({
  outputs: { '*.json': all.map(one => JSON.stringify(one)).join('\n') },
})
const FAILED_TIMER = { [paths.backupService]: { LoadState: 'loaded', Result: 'exit-code' } }

onMember('one backup was missed', backups(manifestAt('07:01')))
onMember('two backups were missed', backups(manifestAt('06:59')), /^warn old-backup/)
onMember('the last backup failed', { ...backups(manifestAt('08:10')), units: FAILED_TIMER }, /backup-failed/)

const backupDisk = (device: string, kilobytes: number) => ({
  texts: { '/proc/mounts': `/dev/sda / ext4 rw\n${device} /backups ext4 rw` },
  outputs: { free_space: `Avail\n9999999 0 0 /\n9999999 0 0 /\n${kilobytes} 0 0 /backups` },
})
const SAVING = { [paths.backupService]: { ActiveState: 'activating' } }

onMember('backups fit their own disk', backupDisk('/dev/sdb', 200_000))
onMember('few backups fit', backupDisk('/dev/sdb', 125_100), /^warn backup-retention.*room for 3 backups/)
onMember('a backup would take the room of etcd', backupDisk('/dev/sda', 200_000), /^fail backup-space etcd2/)
onMember('a running backup takes space', { ...backupDisk('/dev/sda', 200_000), units: SAVING })

test('the newest test-restored backup is shown, and one member with a backup is enough', async () => {
  const untested = manifestAt('08:59', { restored: false })
  const etcd1 = backups(manifestAt('08:30'), manifestAt('08:50'), untested)
  const { members, findings } = await statusWith({ etcd1, etcd2: backups(untested) })
  assert.deepEqual(members[0]?.backup, { file: manifestAt('08:50').file, ageSeconds: 600, restored: true })
  assert.deepEqual([members[1]?.backup, findings], [undefined, []])
  assert.match((await statusWith({ etcd2: NO_SSH })).findings[1]!.message, /backup on the reachable members/)
})

const PEM = (await authority()).certificate
const SERVER = paths.pair('server').certificate

onMember('one CA', { texts: { [paths.clientCaFile]: PEM } })
onMember(
  'two CAs',
  { texts: { [paths.clientCaFile]: PEM + (await authority()).certificate } },
  /^warn ca-replaced -: The client CA .*\n.*12-rotate/,
)
onMember('text before a certificate', { texts: { [SERVER]: `subject=CN=etcd1\n${PEM}` } })
onMember('damaged certificate', { texts: { [SERVER]: 'damaged' } }, /^fail .* server .* cannot be read/)

test('the advice for an expired certificate depends on its issuer', async () => {
  const later = new Date(Date.parse(new X509Certificate(PEM).validTo) + 1000)
  const next = async (from?: string) => {
    const spec = { ...demo, pki: { ...demo.pki, from } }
    return adviceText(
      (await statusWith({ etcd1: { texts: { [SERVER]: PEM } } }, spec, later)).findings[0]!.next,
    )
  }
  assert.match(await next(), /^reissue it .*\nzx runbooks\/05-pki.ts/)
  assert.match(await next('/certificates'), /^put a new certificate from your CA into \/certificates/)
})

const NO_QUOTA = { [paths.configFile]: config().replace('1000000', '-1') }
const HALF_FREE = { texts: NO_QUOTA, status: { dbSize: 5e6, dbSizeInUse: 2e6 } }
onMember('a small database without a quota', HALF_FREE)
onMember('a stopped member without a quota', { ...service('inactive'), texts: NO_QUOTA }, /member-down/)

test('a disabled quota is -1 in the status, because JSON has no infinity', async () => {
  const { members } = await statusWith({ etcd2: HALF_FREE, etcd3: { ...DOWN, texts: NO_QUOTA } })
  assert.deepEqual(
    members.map(({ quota }) => quota),
    [1_000_000, -1, -1],
  )
})
