import assert from 'node:assert/strict'
import { test } from 'node:test'
import { names } from '../../../../../lib/util/text.ts'
import { clientCaFile, pair } from '../../../../../runbooks/etcd/inventory/paths.ts'
import { issue } from '../../../../../runbooks/etcd/pki/issue.ts'
import { leaderLast, transferLeadership } from '../../../../../runbooks/etcd/service/restart.ts'
import { notConnected, quorumWouldBeLost } from '../../../../../runbooks/etcd/service/restart-checks.ts'
import { unusableCertificate } from '../../../../../runbooks/etcd/service/start-checks.ts'
import { adviceText } from '../../../../simulation/advice.ts'
import { clusterOf } from '../../../../simulation/cluster-spec.ts'
import { type Answers, asked, listOf, serving } from '../../../../simulation/fake-members.ts'
import { authority, later, NOW, spec } from '../../../../simulation/pki/fixtures.ts'
import { started } from '../../../../simulation/started.ts'

/** `size` members of which the last `down` do not serve. */
const some = (size: number, down: number): Answers[] =>
  Array.from({ length: size }, (_, at) => (at < size - down ? serving(at + 1, size) : {}))

const refusal = (size: number, down: number, allowDowntime = false, at = 0) =>
  asked(clusterOf(size), some(size, down), ({ members }) => quorumWouldBeLost(members[at]!, allowDowntime))

// Whether a serving member may go, by how many others are down already.
const tables: [number, boolean[]][] = [
  [1, [false]],
  [2, [false, false]],
  [3, [true, false, false]],
  [4, [true, false, false, false]],
  [5, [true, true, false, false, false]],
  [7, [true, true, true, false, false, false, false]],
]
for (const [size, allowed] of tables)
  test(`of ${size} members a serving one may restart only while the others keep quorum`, async () => {
    for (const [down, may] of allowed.entries())
      assert.equal((await refusal(size, down)) === undefined, may, `${down} down`)
  })

test('the refusal counts the members, and gives advice', async () => {
  const one = await refusal(3, 1)
  assert.equal(one?.exit, 5)
  assert.equal(
    one.message,
    'Not restarting etcd1: etcd3 is down, and without etcd1 only 1 of 3 members would be left (2 needed).',
  )
  assert.match(adviceText(one.details.next), /bring etcd3 back first/)
  assert.match((await refusal(5, 2))?.message ?? '', /etcd4, etcd5 are down, and without etcd1 only 2 of 5/)
  assert.match(adviceText((await refusal(1, 0))?.details.next), /--allow-downtime/)
})

test('--allow-downtime lets one or two members restart, and never more', async () => {
  assert.equal(await refusal(1, 0, true), undefined)
  assert.equal(await refusal(2, 0, true), undefined)
  assert.ok(await refusal(3, 1, true))
})

test('a stopped member may always restart', async () => {
  for (const down of [1, 2, 3]) assert.equal(await refusal(3, down, false, 2), undefined)
})

test('members that all reject etcdctl can restart, because that can be the cure', async () => {
  const problem = (etcdctl_error: string) => {
    const outputs = { probe_commit: 'unknown', etcdctl_error }
    const answers = [1, 2, 3].map(n => serving(n, 3, { list: '', outputs }))
    return asked(clusterOf(3), answers, ({ members }) => quorumWouldBeLost(members[0]!))
  }
  assert.equal(await problem('remote error: tls: unknown certificate authority'), undefined)
  assert.match(String(await problem('')), /etcd2, etcd3 did not pass the health check/)
})

test('quorum is counted from the voters in the member list', async () => {
  const allowed = async (size: number, learners: number) => {
    const list = Array.from({ length: size }, (_, at) => `etcd${at + 1}`)
    const answers = [serving(1, 3, { list: listOf(list, { learners }) }), ...some(3, 0).slice(1)]
    return !(await asked(clusterOf(3), answers, ({ members }) => quorumWouldBeLost(members[0]!)))
  }
  assert.equal(await allowed(5, 2), true)
  assert.equal(await allowed(5, 0), false, 'two of five are unknown here and must count as down')
})

test('the leader restarts last, and its successor is the follower that has applied most', async () => {
  const answers = [serving(1, 4), serving(2, 4), {}, serving(4, 4)]
  const { members } = await asked(clusterOf(4), answers, state => state)
  assert.equal(names(leaderLast(members)), 'etcd3, etcd2, etcd4, etcd1')
  const w = await started(undefined, {
    output: (m, script, { name }) =>
      m.runs && script.startsWith('member_status')
        ? serving(Number(name.at(-1)), 3).outputs!.member_status
        : undefined,
  })
  await w.run(run => run.change('Transfer', run.members, transferLeadership))
  assert.deepEqual(w.log, ['etcd1: etcdctl move-leader 3'])
})

test('a restarted member must be connected to all serving peers', async () => {
  const isolated = serving(2, 3)
  isolated.outputs!.member_status = isolated.outputs!.member_status!.replace('link 1', '')
  const problem = (answers: Answers[]) =>
    asked(clusterOf(3), answers, cluster => notConnected(cluster.members[0]!))
  assert.equal(await problem(some(3, 0)), undefined)
  assert.match(
    String(await problem([serving(1, 3), isolated, serving(3, 3)])),
    /etcd1 and etcd2 cannot connect to each other/,
  )
  assert.match(String(await problem([{}, serving(2, 3)])), /etcd1 has no leader yet/)
})

test('an untrusted, expired or mismatched certificate blocks a restart', async () => {
  const ca = await authority()
  const { certificate } = await issue(spec(), ca, NOW)
  const { directory, certificate: path, key: keyPath } = pair('server')
  const sum = 'a'.repeat(64)
  const sums = { [`${directory}/.sums`]: `${sum}  tls.crt\n${sum}  tls.key\n` }
  const found = (now: Date, trusted: string, key = sum) => {
    const texts = { [path]: certificate, [clientCaFile]: trusted, ...sums }
    const files = { [path]: { sha256: sum }, [keyPath]: { sha256: key } }
    return asked(clusterOf(1), [{ texts, files }], ({ members }) => unusableCertificate(members[0]!, now))
  }
  assert.equal(await found(NOW, ca.certificate), undefined)
  assert.match((await found(NOW, (await authority()).certificate))!.message, /was issued by/)
  assert.match((await found(later(366), ca.certificate))!.message, /certificate expired on/)
  assert.match((await found(NOW, ca.certificate, 'b'.repeat(64)))!.message, /changed after the installation/)
})

test('the refusal for an expired CA of the operator names the guide for an expired issuer', async () => {
  const ca = await authority()
  const { certificate } = await issue(spec(), ca, NOW)
  const texts = { [pair('server').certificate]: certificate, [clientCaFile]: ca.certificate }
  const cluster = clusterOf(1)
  const external = { ...cluster, pki: { ...cluster.pki, clientCa: { certificate: 'ca.pem', key: 'ca.key' } } }
  const refusal = await asked(external, [{ texts }], ({ members }) =>
    unusableCertificate(members[0]!, later(4000)),
  )
  assert.match(JSON.stringify(refusal!.details.next), /“When an issuer expires”/)
})

test('a dry run does not refuse a certificate that it would have replaced', async () => {
  const ca = await authority()
  const texts = {
    [pair('server').certificate]: (await issue(spec(), ca, NOW)).certificate,
    [clientCaFile]: ca.certificate,
  }
  const afterPlanning = (planned: string) =>
    asked(clusterOf(1), [{ texts }], ({ members }) =>
      unusableCertificate({ ...members[0]!, wouldChange: resource => resource === planned }, NOW),
    )
  assert.match((await afterPlanning('pair /etc/etcd/ssl/peer'))!.message, /changed after the installation/)
  assert.equal(await afterPlanning('pair /etc/etcd/ssl/server'), undefined)
})
