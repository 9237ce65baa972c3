import assert from 'node:assert/strict'
import { X509Certificate } from 'node:crypto'
import { test } from 'node:test'
import { statusOf } from '../../../lib/health/status.ts'
import { unreachable } from '../../../lib/show/problem.ts'
import type { Finding } from '../../../lib/show/status.ts'
import { authority } from '../pki/fixtures.ts'
import {
  ACTIVE,
  balancing,
  certificates,
  cluster,
  NOW,
  seen,
  serving,
  status,
  stopped,
  type Told,
} from './fixture.ts'

const CERTIFICATE = (await authority()).certificate
const of = (kind: string, ...all: Parameters<typeof seen>): Finding[] =>
  statusOf(seen(...all), NOW).findings.filter(finding => finding.kind === kind)

/** etcd.service as systemd tells of it, and what its log says. */
const unit = (ActiveState: string, Result: string, NRestarts: number, log = ''): Told => ({
  units: { 'etcd.service': { ActiveState, Result, NRestarts: String(NRestarts) } },
  prints: { 'journalctl -u etcd': log },
})

test('a stopped member comes with the runbook that starts it', () => {
  const looks = { etcd3: unit('inactive', 'success', 0) }
  assert.deepEqual(of('member-down', { etcd3: stopped() }, looks), [
    {
      level: 'fail',
      kind: 'member-down',
      host: 'etcd3',
      message: 'etcd3 does not answer: etcd.service is not running',
      next: 'zx runbooks/04-cluster.ts',
    },
  ])
})

test('a failed unit comes with the command that shows why', () => {
  const looks = { etcd3: unit('failed', 'exit-code', 5) }
  const [finding] = of('member-down', { etcd3: stopped() }, looks)
  assert.equal(finding?.message, 'etcd3 does not answer: etcd.service is failed (exit-code)')
  assert.equal(finding?.next, 'ssh 10.0.0.13 journalctl -u etcd -n 20 --no-pager')
})

test('an etcd that ends again and again is told with the last error of its log', () => {
  const crashing = (log: string, state = 'activating', result = 'exit-code', restarts = 1) =>
    of('member-down', { etcd2: stopped() }, { etcd2: unit(state, result, restarts, log) })[0]?.message
  const panic =
    '{"level":"panic","ts":"2026-12-17T15:20:50.536292Z","caller":"backend/backend.go:211","msg":"failed to open database","path":"/var/lib/etcd/etcd2.etcd/member/snap/db","error":"open /var/lib/etcd/etcd2.etcd/member/snap/db: permission denied","stacktrace":"go.etcd.io/etcd/server/mvcc/backend.newBackend\\n\\tgo.etcd.io"}'
  const denied = 'failed to open database: open /var/lib/etcd/etcd2.etcd/member/snap/db: permission denied'
  const says = 'etcd2 does not answer; its etcd ends again and again: '
  assert.equal(crashing(`${panic}\npanic: failed to open database`), says + denied)
  const systemd = 'etcd.service: Changing to the requested working directory failed: Permission denied'
  assert.equal(crashing(`${panic}\n${systemd}`), says + systemd)
  assert.equal(
    crashing(panic, 'activating', 'exit-code', 0),
    says + denied,
    'before systemd tries it again for the first time',
  )
  assert.equal(crashing(panic, 'failed', 'exit-code', 5), `etcd2 does not answer; its etcd ended: ${denied}`)
  assert.equal(
    crashing(panic, 'activating', 'success', 0),
    'etcd2 does not answer: etcd.service is starting and has not joined yet',
    'what it said before its last good start is history',
  )
})

test('an active unit whose port is silent says what etcdctl said', () => {
  const [finding] = of('member-down', { etcd2: stopped({ said: 'certificate has expired' }) })
  assert.equal(finding?.message, 'etcd2 does not answer: certificate has expired')
})

test('a host out of reach says why, and what ssh would have you do', () => {
  const etcd3 = unreachable('etcd3 can’t be reached', { because: 'nothing answered', next: 'start it' })
  const [finding] = statusOf(seen({}, {}, { lost: { etcd3 } }), NOW).findings
  assert.equal(finding?.message, "etcd3 can't be reached over ssh: nothing answered")
  assert.equal(finding?.next, 'start it')
})

test('a full database is one finding, with the command that frees it', () => {
  const full = ['memberID:162 alarm:NOSPACE ']
  const over = (name: string, id: string) =>
    serving(name, { status: status(id, { errors: full, dbSize: 1_100_000 }) })
  const all = { etcd1: over('etcd1', 'a1'), etcd2: over('etcd2', 'a2'), etcd3: over('etcd3', 'a3') }
  const { findings } = statusOf(seen(all), NOW)
  const urgent = findings.filter(({ level }) => level === 'fail')
  assert.deepEqual(
    urgent.map(({ kind }) => kind),
    ['alarm-nospace'],
  )
  assert.match(urgent[0]?.message ?? '', /^Alarm NOSPACE by etcd2: /)
  assert.equal(urgent[0]?.next, 'zx runbooks/14-maintenance.ts')
  assert.ok(!findings.some(({ kind }) => kind === 'fragmentation'))
})

test('a CORRUPT alarm without a member ID is reported, and only a clear outlier is named', () => {
  const etcd1 = serving('etcd1', { status: status('a1', { errors: ['alarm:CORRUPT '] }) })
  const hash = (value: number, revision = 42) => ({
    prints: { hashkv: `"revision":${revision},"hash":${value}` },
  })
  const look = (etcd2: Told, etcd3: Told) => statusOf(seen({ etcd1 }, { etcd1: hash(1), etcd2, etcd3 }), NOW)
  const { health, summary, findings } = look(hash(1), hash(2))
  assert.equal(health, 'degraded')
  assert.match(summary, /CORRUPT stops writes/)
  assert.match(findings[0]!.next, /^systemctl stop etcd .* # on etcd3/)
  for (const unclear of [
    look(hash(1), hash(1)),
    look(hash(2), hash(3)),
    look(hash(1), hash(2, 41)),
    look(hash(1), {}),
  ])
    assert.match(unclear.findings[0]!.next, /^etcdctls endpoint hashkv/)
})

test('a member that cannot commit writes does not count as serving', () => {
  const { health, summary } = statusOf(seen({}, { etcd2: { prints: { probe_commit: 'stalled' } } }), NOW)
  assert.deepEqual([health, summary], ['degraded', '2 of 3 members serve; one more failure stops writes'])
})

test('status says what it cannot know about a member without ssh', () => {
  const lost = { etcd2: unreachable('no ssh') }
  const { summary, findings } = statusOf(
    seen({ etcd1: serving('etcd1', { links: ['a2'] }) }, {}, { lost }),
    NOW,
  )
  assert.match(summary, /Not counted: etcd2 .*connected to peers/)
  assert.match(findings.find(({ kind }) => kind === 'no-backup')!.message, /on the reachable members/)
})

test('a member with other data than the rest is taken out before the alarm is, and then joins anew', () => {
  const errors = ['memberID:162 alarm:CORRUPT ']
  const [alarm] = of('alarm-corrupt', { etcd2: serving('etcd2', { status: status('a2', { errors }) }) })
  assert.deepEqual(alarm?.next.replaceAll(/ {2,}#.*/g, '').split('\n'), [
    'systemctl stop etcd && mv /var/lib/etcd/etcd2.etcd /var/lib/etcd/etcd2.etcd.corrupt',
    'etcdctls alarm disarm',
    'zx runbooks/11-members.ts',
  ])
})

test('a member that answers but cannot read through quorum is urgent', () => {
  const [silent] = of('unhealthy', { etcd2: serving('etcd2', { members: undefined }) })
  assert.deepEqual([silent?.level, silent?.host], ['fail', 'etcd2'], 'the member list is such a read')
  const [old] = of('unhealthy', {}, { etcd3: { prints: { 'endpoint health': '[{"health":false}]' } } })
  assert.deepEqual([old?.level, old?.host], ['fail', 'etcd3'], 'one that was asked besides')
})

test('a database above 80 % of its quota warns, above 95 % it is urgent, at 80 % it is silent', () => {
  const at = (dbSize: number) =>
    of('quota', { etcd2: serving('etcd2', { status: status('a2', { dbSize }) }) })
  assert.deepEqual(at(800_000), [])
  assert.equal(at(810_000)[0]?.level, 'warn')
  assert.equal(at(960_000)[0]?.level, 'fail')
  assert.match(at(960_000)[0]?.message ?? '', /etcd2 fills 96 % of its quota \(960 kB of 1\.0 MB\)/)
})

test('a member far behind warns, one that cannot apply its log any more is urgent', () => {
  const at = (rest: object) => ({ etcd3: serving('etcd3', { status: status('a3', rest) }) })
  const ahead = {
    etcd1: serving('etcd1', { status: status('a1', { raftIndex: 9_000, raftAppliedIndex: 9_000 }) }),
  }
  const [behind] = of('raft-lag', { ...ahead, ...at({ raftIndex: 7_000, raftAppliedIndex: 7_000 }) })
  assert.equal(behind?.message, 'etcd2 is 8900 entries behind the others')
  assert.deepEqual(of('raft-lag'), [])
  assert.equal(of('apply-lag', at({ raftIndex: 6_000, raftAppliedIndex: 900 }))[0]?.level, 'fail')
})

test('the cluster and the inventory naming different members is urgent, both ways', () => {
  const known = serving('etcd1').members ?? []
  const stranger = {
    id: 'b1',
    name: 'etcd9',
    peerUrls: ['https://10.0.0.19:2380'],
    clientUrls: [],
    isLearner: false,
  }
  const all = { etcd1: serving('etcd1', { members: [known[0]!, known[1]!, stranger] }) }
  assert.match(of('unknown-member', all)[0]?.next ?? '', /11-members/)
  assert.equal(of('missing-member', all)[0]?.host, 'etcd3')
})

test('members of different clusters are told apart by id', () => {
  const all = { etcd3: serving('etcd3', { status: status('a3', { clusterId: 'c2' }) }) }
  assert.match(of('split-clusters', all)[0]?.message ?? '', /2 different clusters: .*etcd3 to c2/)
})

test('different versions, and one that the inventory does not ask for, are warnings', () => {
  const old = serving('etcd2', { status: status('a2', { version: '3.5.16' }) })
  const wording = 'The members run etcd1 3.5.33, etcd2 3.5.16 and etcd3 3.5.33; the inventory says 3.5.33'
  assert.equal(of('version', { etcd2: old })[0]?.message, wording)
  assert.deepEqual(of('version'), [])
})

test('what to type about the version is something that the runbooks do not refuse', () => {
  const runs = (...versions: string[]) =>
    Object.fromEntries(
      versions.map((version, at) => {
        const name = `etcd${at + 1}`
        return [name, serving(name, { status: status(`a${at + 1}`, { version }) })]
      }),
    )
  const next = (...versions: string[]) => of('version', runs(...versions))[0]?.next
  assert.equal(
    next('3.5.30', '3.5.33', '3.5.33'),
    'zx runbooks/01-install.ts --dry-run shows what would change',
  )
  assert.match(
    next('3.6.14', '3.6.14', '3.6.14') ?? '',
    /10-upgrade\.ts --dry-run .* or set etcd\.version to 3\.6\.14$/,
  )
  assert.match(
    next('3.6.14', '3.5.33', '3.6.14') ?? '',
    /^On: etcd\.version 3\.6\.14, .* Back: etcd\.version 3\.5\.33, /,
  )
})

test('a runbook that ended half-way on a member is the first thing told', () => {
  const [first] = of('interrupted', { etcd2: stopped({ restoring: '09-restore.ts --without etcd3' }) })
  assert.equal(first?.level, 'fail')
  assert.equal(first?.next, 'zx runbooks/09-restore.ts --without etcd3')
})

test('what an earlier run left unfinished is a warning with the runbook that finishes it', () => {
  assert.match(
    of('pending-restart', { etcd1: serving('etcd1', { isUnproven: true }) })[0]?.next ?? '',
    /04-cluster/,
  )
  assert.match(
    of('bootstrap-mark', { etcd1: serving('etcd1', { isForming: true }) })[0]?.next ?? '',
    /04-cluster/,
  )
  const half = serving('etcd2', {
    config: 'listen-client-urls: http://10.0.0.12:2379,https://10.0.0.12:2379\n',
  })
  assert.match(of('plain-http', { etcd2: half })[0]?.message ?? '', /^etcd2 answered in plain http/)
})

test('a unit that systemd had to start again, and a disk that fills up, are told', () => {
  const restarted = { etcd2: { units: { 'etcd.service': { ...ACTIVE, NRestarts: '3' } } } }
  assert.match(of('restarts', {}, restarted)[0]?.message ?? '', /etcd on etcd2 again 3 times/)
  const disk = (used: number) =>
    of('disk', {}, { etcd1: { prints: { 'df -Pk': `overlay 100 1 1 ${used}% /` } } })
  assert.deepEqual([disk(89), disk(90)[0]?.level, disk(97)[0]?.level], [[], 'warn', 'fail'])
})

test('a load balancer that is not set up can wait, one that has stopped cannot', () => {
  assert.equal(of('balancer-not-set-up', {}, { lb1: balancing('inactive', '') })[0]?.level, 'warn')
  assert.equal(of('balancer-down', {}, { lb1: balancing('failed') })[0]?.level, 'fail')
})

test('a member that serves while its load balancer turns clients away is urgent', () => {
  const lb1 = { prints: { haproxy_backends: 'etcd1 UP\netcd2 DOWN\netcd3 DOWN' } }
  const found = of('backend-down', { etcd3: stopped() }, { lb1 })
  assert.deepEqual(
    found.map(({ host }) => host),
    ['etcd2'],
  )
})

test('with --limit only what concerns those hosts or the whole cluster is shown and judged', () => {
  const all = seen({ etcd3: stopped() })
  const some = statusOf(all, NOW, all.members.slice(0, 1))
  assert.deepEqual([some.health, some.members.length, some.loadBalancers.length], ['healthy', 1, 0])
  assert.equal(statusOf(all, NOW, all.members.slice(2)).health, 'degraded')
})

test('of each certificate that is there the days are shown; what is in its file besides is nothing to it', () => {
  const all = seen(
    {},
    { etcd1: certificates({ server: `subject=CN=etcd1\n${CERTIFICATE}`, admin: 'damaged' }) },
  )
  const rows = statusOf(all, NOW).members[0]?.certificates
  assert.deepEqual(
    rows?.map(({ name, days }) => [name, days !== undefined]),
    [
      ['server', true],
      ['admin', false],
    ],
  )
})

test('a certificate that ends comes with who can renew it', () => {
  const ended = new X509Certificate(CERTIFICATE)
  const now = new Date(new Date(ended.validTo).getTime() + 1000)
  const next = (from?: string) => {
    const inventory = cluster({ pki: { ...cluster().pki, from } })
    const all = seen({}, { etcd1: certificates({ server: CERTIFICATE }) }, { inventory })
    return statusOf(all, now).findings.find(({ kind }) => kind === 'certificate')?.next
  }
  assert.equal(next(), 'zx runbooks/05-pki.ts issues it anew; nothing restarts')
  assert.match(
    next('/home/me/certificates') ?? '',
    /^have whoever made it issue a new one, put it into \/home\/me\/certificates/,
  )
})

test('an authority that is being replaced is told until the old one is given up', async () => {
  const both = CERTIFICATE + (await authority()).certificate
  const [finding, ...more] = of('ca-replaced', {}, { etcd1: certificates({ ca: both }) })
  assert.equal(finding?.message, 'The client CA is being replaced: members still trust the old one, too')
  assert.match(finding.next, /12-rotate-certificates/)
  assert.deepEqual([...more, ...of('ca-replaced', {}, { etcd1: certificates({ ca: CERTIFICATE }) })], [])
})
