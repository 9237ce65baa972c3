import assert from 'node:assert/strict'
import { existsSync, mkdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { test } from 'node:test'
import { firstFailure, type Problems } from '../../../../lib/errors/problem.ts'
import { HEADER } from '../../../../lib/resources/files.ts'
import install from '../../../../runbooks/01-install.ts'
import adopt from '../../../../runbooks/17-adopt.ts'
import { conflictingSettings } from '../../../../runbooks/etcd/cluster/conflicting-settings.ts'
import type { ClusterState } from '../../../../runbooks/etcd/cluster/state.ts'
import type { ClusterSpec } from '../../../../runbooks/etcd/inventory/cluster.ts'
import { unitFile } from '../../../../runbooks/etcd/inventory/paths.ts'
import { issue } from '../../../../runbooks/etcd/pki/issue.ts'
import { differsFromInventory, notAdoptable } from '../../../../runbooks/tasks/17-adopt/checks.ts'
import { adviceText } from '../../../simulation/advice.ts'
import { cluster } from '../../../simulation/cluster-spec.ts'
import { type Answers, asked, withData } from '../../../simulation/fake-members.ts'
import { killedRuns, moments } from '../../../simulation/kill.ts'
import { authority, spec as certificateSpec, NOW } from '../../../simulation/pki/fixtures.ts'
import { planOf } from '../../../simulation/plan.ts'
import type { TestSpec } from '../../../simulation/run-spec.ts'
import { slowTest } from '../../../simulation/slow.ts'
import {
  DEBIAN,
  discovery,
  KUBESPRAY,
  OLD_UNIT,
  outputsOf,
  type Setup,
  unmanaged,
  withVariables,
} from './fixture.ts'

test('--from writes an inventory for kubespray, and never replaces an edited entry', async () => {
  const { run, clusters, folder, file, text } = discovery(unmanaged(KUBESPRAY))
  await run()
  const { name, members, etcd, pki, install } = clusters()[0]!
  assert.deepEqual([name, pki.from, install.from], ['etcd', `${folder}/pki/etcd/adopted`, 'release'])
  assert.equal(
    members.map(one => `${one.name} ${one.address}`).join(),
    'etcd1 10.0.0.11,etcd2 10.0.0.12,etcd3 10.0.0.13',
  )
  assert.deepEqual(etcd.config, {
    'auto-compaction-retention': '8',
    'election-timeout': 5000,
    'heartbeat-interval': 250,
    metrics: 'basic',
  })
  assert.equal(await run(), 0)
  writeFileSync(file, text().replace('5000', '4000'))
  await assert.rejects(run(), /Cannot add the cluster etcd/)
})

test('--from first advises a checksum if none is pinned for the version and the architecture', async () => {
  const advice = async (machine: string) => {
    const w = unmanaged(KUBESPRAY, { 'uname -m': machine })
    await discovery(w).run()
    return adviceText(w.next())
  }
  assert.match(await advice('aarch64'), /SHA256SUMS.*3.5.33-linux-arm64.*sha256: \{ arm64:.*--dry-run/s)
  assert.doesNotMatch(await advice('x86_64'), /sha256/)
})

test('--from copies the keys, but not into the folder of another cluster', async () => {
  const { run, folder } = discovery(unmanaged(KUBESPRAY))
  await run()
  assert.match(
    readFileSync(`${folder}/pki/etcd/adopted/etcd2-peer-key.pem`, 'utf8'),
    /^etcd2 .*node2-key.pem/,
  )
  assert.equal(statSync(`${folder}/pki/etcd/adopted/etcd2-peer-key.pem`).mode & 0o777, 0o600)
  writeFileSync(`${folder}/pki/etcd/adopted/client-ca.pem`, 'CA 2\n')
  await assert.rejects(run(), /has certificates of another CA/)
})

test('--from copies no key from a host whose sudo logs its output', async () => {
  const { run, folder } = discovery(unmanaged(KUBESPRAY, {}, { sudoLogs: { input: false, output: true } }))
  await assert.rejects(run(), { exit: 5, message: /I\/O log/ })
  assert.ok(!existsSync(`${folder}/pki`))
})

test('--from keeps the Debian package, compaction by revision and a linked data directory, and warns of changes', async () => {
  const setup = withVariables(DEBIAN, { AUTO_COMPACTION_MODE: 'revision', AUTO_COMPACTION_RETENTION: '1000' })
  const w = unmanaged(setup, { 'readlink -f /var/lib': '/srv/etcd' })
  const { run, clusters } = discovery(w)
  await run()
  const { etcd, install } = clusters()[0]!
  assert.deepEqual([install.from, etcd.dataBase, w.log], ['package', '/srv/etcd', []])
  assert.deepEqual(etcd.config, { 'auto-compaction-mode': 'revision', 'auto-compaction-retention': '1000' })
  const shown = JSON.stringify(w.events).replaceAll('"', '')
  assert.match(shown, /node1,10.0.0.11,3.5.33,leader,20 kB,\/srv\/etcd,variables,plain http/)
  assert.match(shown, /10.0.0.11, 10.0.0.12, 10.0.0.13: the v2 API will be turned off/)
  assert.match(shown, /inventory address instead of http:..0.0.0.0:2379/)
})

test('--from finds a member that advertises localhost by its peer URL, and needs every member', async () => {
  const advertising = (url: string) => unmanaged(withVariables(DEBIAN, { ADVERTISE_CLIENT_URLS: url }))
  assert.equal(await discovery(advertising('http://localhost:2379')).run(), 1)
  await assert.rejects(
    discovery(advertising('http://10.0.0.12:2379')).run(),
    /Not every member was found: node3/,
  )
  await assert.rejects(discovery(advertising('http://10.0.0.99:2379')).run(), { exit: 3 })
})

test('--from appends to an inventory, and leaves it unchanged if that is impossible', async () => {
  const { run, folder, file, text, clusters } = discovery()
  const block = '# A comment.\nclusters:\n    demo:\n        members: { a1: 10.1.0.1 }\n'
  mkdirSync(folder)
  writeFileSync(file, block)
  await run()
  assert.deepEqual([text().startsWith(block), clusters()[1]?.name], [true, 'etcd'])
  const flow = 'clusters: { demo: { members: { a1: 10.1.0.1 } } }\n'
  writeFileSync(file, flow)
  await assert.rejects(run(), /Cannot add the cluster etcd/)
  assert.equal(text(), flow)
})

test('Patroni is found at the endpoint of the unmanaged etcd', async () => {
  const w = unmanaged(DEBIAN, {
    'client_keys /service/ etcdctl_with': '/service/pg/initialize\n/service/pg/config\ncomplete',
    'patroni_values /service/pg/ etcdctl_with': '{}\n{"kvs":[{}]}',
  })
  await w.run(adopt, ['--dry-run'])
  assert.match(JSON.stringify(w.events), /can demote PostgreSQL/)
})

test('programs of the old etcd at the managed paths are replaced by links', async () => {
  const w = unmanaged()
  const path = `${w.spec.install.bin}/etcd`
  w.write('etcd1', path, 'theirs')
  await w.run(adopt)
  assert.ok(w.log.includes(`etcd1: keep_before ${path}`))
})

test('members are adopted one at a time with the leader last, also after a kill', slowTest(), async () => {
  const whole = unmanaged()
  const plan = await planOf(whole, () => whole.run(adopt, ['--dry-run']))
  assert.match(plan.join('\n'), /snapshot save.*systemctl stop etcd.service.*systemctl restart/s)
  assert.equal(whole.log.length, 0)
  await whole.run(adopt)
  assert.match(whole.log.join('\n'), /: with_steady_sync (\S+)\.part .* snapshot save \1$/m)
  const order = whole.log.flatMap(
    line => /^(\w+).*(snapshot save|move-leader|move_data|_ids)/.exec(line)?.slice(1) ?? [],
  )
  assert.equal(
    order.join(' '),
    'etcd2 snapshot save etcd2 move_data etcd2 _ids etcd3 move_data etcd3 _ids etcd1 move-leader etcd1 move_data etcd1 _ids',
  )
  assert.equal(whole.counts.leastUp, 2)

  const points = moments(whole.log.length, 11)
  for await (const { w, at } of killedRuns(points, unmanaged, w => w.run(adopt))) {
    if (w.state().includes('.etcd.restoring"')) await assert.rejects(w.run(install), /17-adopt/)
    await w.run(adopt)
    assert.equal(await w.run(adopt), 0, `killed after ${at} commands`)
    for (const { files, runs } of w.machines.values()) {
      assert.ok(runs && [...files.keys()].some(path => /etcd\d\.etcd\/member$/.test(path)))
      assert.ok(![...files.keys()].some(path => /restoring|kept|default/.test(path)))
    }
  }
})

test('an adoption needs --yes, and records that the cluster exists', async () => {
  const w = unmanaged()
  w.closeTerminal()
  await assert.rejects(w.run(adopt), { exit: 2 })
  assert.deepEqual(w.log, [])
  await w.run(adopt, ['--yes'])
  assert.ok(existsSync(`${w.fetchTo}/bootstrapped`))
})

test('the old and new settings are shown before the question', async () => {
  const w = unmanaged()
  w.closeTerminal()
  await assert.rejects(w.run(adopt), { exit: 2 })
  assert.match(JSON.stringify(w.events.filter(({ event }) => event === 'plan')), /-enable-v2=true/)
})

test('a member that stops during the question keeps its unit and data', async () => {
  const w = unmanaged()
  w.onAsked(() => w.crash('etcd3'))
  await assert.rejects(w.run(adopt), { exit: 5, message: /runs no etcd on etcd3/ })
  assert.doesNotMatch(w.log.join(), /move_data|etcd.service/)
})

const running = (setup: Setup, outputs = {}, version?: string): Answers => ({
  unit: { ActiveState: 'active', MainPID: '7' },
  outputs: { ...outputsOf(setup, 1, version), ...outputs },
})
const refusal = async (
  answers: Answers,
  check: (state: ClusterState) => Problems,
  spec: TestSpec = cluster(),
) => {
  const problem = await asked({ runState: { adopting: true }, ...spec }, [answers], state =>
    firstFailure(check(state)),
  )
  return problem
    ? [problem.message, problem.details.because, adviceText(problem.details.next)].join('\n')
    : ''
}
const WITH_DATA = { texts: { [unitFile]: OLD_UNIT }, files: withData(cluster(), 0) }

const refusals: [Answers, RegExp][] = [
  [running(n => ({ ...KUBESPRAY(n), user: 'nobody' })), /runs etcd as nobody/],
  [running(withVariables(KUBESPRAY, { FORCE_NEW_CLUSTER: 'true' })), /force-new-cluster/],
  [running(withVariables(KUBESPRAY, { TRUSTED_CA_FILE: '' })), /TLS only partly/],
  [running(KUBESPRAY, {}, '3.5.1'), /runs etcd 3.5.1/],
  [running(KUBESPRAY, { 'endpoint status': '' }), /is not serving/],
  [
    running(DEBIAN, { v2_keys: '/service/main/leader' }),
    /keys in the v2 API.*main.leader.*etcd3:.*patroni@15-main.*enable-v2/s,
  ],
  [running(withVariables(DEBIAN, { ENABLE_V2: 'True' }), { v2_keys: '/a' }), /has keys in the v2 API/],
  [running(DEBIAN, { v2_keys: 'Error: 110: denied' }), /Cannot read the v2 API.*110: denied/s],
  [
    running(DEBIAN, { 'endpoint status': 'Error: etcdserver: user name is empty' }),
    /^etcd1 has authentication on.*Patroni may not start.*ssh -t.*--user=root auth disable/s,
  ],
  [
    running(KUBESPRAY, {
      'role list': 'Error: etcdserver: permission denied',
      find_etcdctl: '/opt/bin/etcdctl',
    }),
    /has authentication on.* \/opt\/bin\/etcdctl --endpoints/s,
  ],
  [
    running(KUBESPRAY, { 'endpoint status': '{"error":"remote error: tls: bad certificate"}\nError' }),
    /^Cannot connect to etcd1.*tls: bad certificate(?!.*clientAuth).*journalctl/s,
  ],
  [
    running(KUBESPRAY, { 'endpoint status': 'x509: certificate has expired or is not yet valid' }),
    /has expired.*files on all members. Do not restart/s,
  ],
  [
    running(KUBESPRAY, { 'endpoint status': 'x509: certificate is valid for 127.0.0.1, not 10.0.0.11' }),
    /name the member as its certificate does/,
  ],
  [{ texts: { [unitFile]: HEADER } }, /already managed.*copied that unit by hand, delete that line/s],
  [WITH_DATA, /runs no etcd.*systemctl start etcd.service/s],
  [{ texts: { '/etc/kubernetes/manifests/etcd.yaml': '' } }, /kubeadm.*restore.md/s],
]
for (const [answers, expected] of refusals)
  test(`a member is refused: ${expected.source}`, async () =>
    assert.match(await refusal(answers, ({ members }) => notAdoptable(members[0]!)), expected))

test('a certificate only for servers is named as the cause, also if etcdctl only times out', async () => {
  const { certificate } = await issue(certificateSpec({ purposes: ['serverAuth'] }), await authority(), NOW)
  const answers = {
    ...running(KUBESPRAY, { 'endpoint status': 'context deadline exceeded' }),
    texts: { '/etc/ssl/etcd/ssl/member-node1.pem': certificate },
  }
  assert.match(
    await refusal(answers, ({ members }) => notAdoptable(members[0]!)),
    /^Cannot connect to etcd1.*member-node1.pem lacks clientAuth.*reissue/s,
  )
})

test('an expired certificate gets no advice to restart, also if etcdctl only times out', async t => {
  const purposes = ['serverAuth' as const, 'clientAuth' as const]
  const { certificate } = await issue(certificateSpec({ purposes }), await authority(), NOW)
  t.mock.timers.enable({ apis: ['Date'], now: new Date('2050-01-01') })
  const answers = {
    ...running(KUBESPRAY, { 'endpoint status': 'context deadline exceeded' }),
    texts: { '/etc/ssl/etcd/ssl/member-node1.pem': certificate },
  }
  assert.match(
    await refusal(answers, ({ members }) => notAdoptable(members[0]!)),
    /member-node1.pem expired on.*Do not restart/s,
  )
})

const mismatches: [ClusterSpec, Setup, RegExp][] = [
  [cluster(), KUBESPRAY, /uses TLS, .* pki.from/],
  [cluster({ clientPort: 4001 }), DEBIAN, /port 2379, .* etcd.clientPort/],
  [cluster({ walBase: '/wal' }), DEBIAN, /write-ahead log .* etcd.walBase/],
  [cluster({}, cluster().members.slice(0, 2)), DEBIAN, /node3 that the inventory does not list/],
]
for (const [spec, setup, expected] of mismatches)
  test(`an inventory is refused: ${expected.source}`, async () =>
    assert.match(await refusal(running(setup), differsFromInventory, spec), expected))

test('an unmanaged member has no managed settings, so a new CA does not restart it', async () => {
  const answers = [{ ...running(KUBESPRAY), ...WITH_DATA }]
  assert.equal(
    await asked({ ...cluster(), runState: { adopting: true } }, answers, state => state.members[0]!.settings),
    undefined,
  )
})

test('a drop-in that starts the unmanaged etcd must move into the unit before it is removed', async () => {
  const dropIn = '\n== /etc/systemd/system/etcd.service.d/a.conf\nExecStart=/usr/bin/etcd --name=x\n'
  const answers = running(DEBIAN, { 'systemctl show -p Environment': dropIn })
  const advice = (adopting: boolean) =>
    refusal(answers, state => conflictingSettings(state.members), { ...cluster(), runState: { adopting } })
  assert.match(await advice(true), /into the unit/)
  assert.match(await advice(false), /inventory/)
})

for (const [suites, algorithm] of [
  ['TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256', 'rsa-2048'],
  ['TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256', 'ecdsa-p256'],
])
  test(`--from chooses ${algorithm} for the cipher suites ${suites}`, async () => {
    const { run, clusters } = discovery(unmanaged(withVariables(DEBIAN, { CIPHER_SUITES: suites! })))
    await run()
    assert.equal(clusters()[0]!.pki.algorithm, algorithm)
  })
