import assert from 'node:assert/strict'
import { existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { test } from 'node:test'
import { sh } from '../../../../lib/steps/script.ts'
import install from '../../../../runbooks/01-install.ts'
import adopt from '../../../../runbooks/17-adopt.ts'
import { adviceText } from '../../../simulation/advice.ts'
import { planOf } from '../../../simulation/plan.ts'
import { sandbox } from '../../../simulation/sandbox.ts'
import { DEBIAN, discovery, KUBESPRAY, type Setup, unmanaged, withUnit, withVariables } from './fixture.ts'

const CONFIG = '/etc/etcd/etcd.conf.yml'

/** One member with a configuration file that ends with these lines. */
const withFile = (lines: string) => {
  const w = unmanaged(n => ({ ...withVariables(DEBIAN, { CONFIG_FILE: CONFIG })(n), size: 1 }))
  w.write(
    'etcd1',
    CONFIG,
    `name: node1\ndata-dir: /var/lib/etcd\nlisten-client-urls: http://10.0.0.11:2379\n${lines}`,
  )
  return w
}

/** The inventory that --from writes. `comments` and `shown` are single lines. */
const inventoryOf = async (w: ReturnType<typeof unmanaged>) => {
  const { run, text, clusters } = discovery(w)
  await run()
  return { ...clusters()[0]!, comments: text().replace(/\n *# /g, ' '), shown: JSON.stringify(w.events) }
}

test('a key without a value is absent, as in the sample file of etcd', async () => {
  const { etcd, comments } = await inventoryOf(
    withFile('wal-dir:\ncors:\nclient-transport-security:\n  cert-file:\n'),
  )
  assert.deepEqual([etcd.walBase, etcd.config], [undefined, { 'auto-compaction-retention': '1h' }])
  assert.doesNotMatch(comments, /null/)
})

test('a configuration file is read as YAML 1.1, with anchors and repeated keys', async () => {
  const lines =
    'enable-pprof: yes\nmax-wals: 3\nmax-wals: &five 5\nmax-snapshots: *five\nauto-compaction-retention: 1\n'
  assert.deepEqual((await inventoryOf(withFile(lines))).etcd.config, {
    'enable-pprof': true,
    'max-wals': 5,
    'max-snapshots': 5,
    'auto-compaction-retention': '1',
  })
})

test('a configuration file that broke after the start is refused', async () =>
  assert.rejects(inventoryOf(withFile('  - a: [')), { exit: 5, message: /Cannot read the settings/ }))

test('nested keys are imported, and keys that etcd ignores at the top level are only named', async () => {
  const lines =
    'client-transport-security:\n  allowed-cn: [app]\nsocket-options:\n  reuse-port: true\npeer-cert-allowed-cn: a\n'
  const { etcd, comments } = await inventoryOf(withFile(lines))
  assert.deepEqual(etcd.config, {
    'socket-options': { 'reuse-port': true },
    'client-transport-security': { 'allowed-cn': ['app'] },
    'auto-compaction-retention': '1h',
  })
  assert.match(comments, /Not imported.*peer-cert-allowed-cn at the top level/)
})

test('every setting is imported or named, and the value of an unknown variable is shown nowhere', async () => {
  const variables = {
    INITIAL_ELECTION_TICK_ADVANCE: 'false',
    EXPERIMENTAL_DISTRIBUTED_TRACING_SERVICE_NAME: 'the "shop"',
    PEER_CERT_ALLOWED_CN: 'peer',
    LOG_OUTPUTS: '/var/log/etcd.log',
    LISTEN_CLIENT_HTTP_URLS: 'http://0.0.0.0:2382',
    AUTO_COMPACTION_MODE: 'revision',
    ADMIN_LOGIN: 'hunter2',
  }
  const setup: Setup = n => withVariables(DEBIAN, { ...variables, ...(n === 1 && { MAX_WALS: '9' }) })(n)
  const w = unmanaged(setup)
  const { etcd, comments, shown } = await inventoryOf(w)
  assert.deepEqual(etcd.config, {
    'initial-election-tick-advance': false,
    'experimental-distributed-tracing-service-name': 'the "shop"',
    'peer-transport-security': { 'allowed-cn': ['peer'] },
    'max-wals': 9,
    'auto-compaction-retention': '1h',
  })
  for (const name of [
    'log-outputs',
    'listen-client-http-urls',
    'auto-compaction-mode',
    'admin-login',
    'node2 had no max-wals',
  ])
    assert.ok(comments.includes(name), name)
  assert.match(shown, /instead of http:..0.0.0.0:2382/)
  await w.run(adopt, ['--dry-run'])
  assert.match(JSON.stringify(w.events), /admin-login=…/)
  assert.doesNotMatch(comments + JSON.stringify(w.events), /hunter2/)
})

test('the rotation of a log file is left out with that file, because etcd would not start', async () => {
  const { etcd, comments, shown } = await inventoryOf(
    withFile("log-outputs: [/var/log/etcd.log]\nenable-log-rotation: true\nlog-rotation-config-json: '{}'\n"),
  )
  assert.deepEqual(etcd.config, { 'auto-compaction-retention': '1h' })
  assert.match(comments, /enable-log-rotation/)
  assert.match(shown, /etcd will log to the journal instead of .var.log.etcd.log/)
})

test('settings that hide the log from the runbooks are left out, with a comment', async () => {
  const { etcd, comments } = await inventoryOf(withFile('log-level: error\nlog-format: console\n'))
  assert.deepEqual(etcd.config, { 'auto-compaction-retention': '1h' })
  assert.match(comments, /Not imported: log-level: error.*Not imported: log-format: console/s)
})

test('a new name, and lines that the new unit lacks, get a warning', async () => {
  const w = withUnit('LimitNOFILE=65536\nNice=-10\nExecStartPre=/bin/login --password a', n =>
    withVariables(DEBIAN, { NAME: `etcd-10.0.0.1${n}` })(n),
  )
  const { comments, shown } = await inventoryOf(w)
  assert.match(comments, /etcd2 was named etcd-10.0.0.12/)
  assert.match(shown, /the member etcd-10.0.0.12 will be renamed to etcd2/)
  assert.match(shown, /the new unit does not have Nice=-10 and ExecStartPre=…\./)
})

test('only a higher limit of open files gets a warning', async () => {
  for (const [limit, warns] of Object.entries({ 40000: false, 100000: true, infinity: true }))
    assert.equal(
      (await inventoryOf(withUnit(`LimitNOFILE=${limit}`))).shown.includes('LimitNOFILE'),
      warns,
      limit,
    )
})

test('an adoption always prints a reminder to check old jobs', async () =>
  assert.match((await inventoryOf(unmanaged())).shown, /check your cron jobs and timers/))

test('data in a home directory or in /tmp moves to the default directory', async () => {
  for (const directory of ['/root', '/home/ann', '/tmp']) {
    const w = unmanaged(withVariables(DEBIAN, { DATA_DIR: `${directory}/default.etcd` }))
    assert.equal((await inventoryOf(w)).etcd.dataBase, '/var/lib/etcd')
  }
})

test('no warning advises to keep a chown, and a drop-in with a chown is named', async () => {
  const line = 'ExecStartPre=+chown -R etcd /var/lib/etcd'
  const { shown } = await inventoryOf(withUnit(line))
  assert.doesNotMatch(shown, /drop-in/)
  assert.match(shown, /Do not keep those lines/)

  const w = unmanaged(DEBIAN, { 'systemctl show -p Environment': `\n== /etc/own.conf\n${line}\n` })
  await w.run(adopt, ['--dry-run'])
  assert.match(JSON.stringify(w.events), /a chown in .etc.own.conf/)
})

test('an entry that no inventory accepts is refused with its own error, and not for its file', async () => {
  const w = unmanaged(withVariables(DEBIAN, { WAL_DIR: '/wal' }))
  await assert.rejects(inventoryOf(w), ({ message, details }) => {
    assert.match(`${message} ${details.because} ${details.output}`, /cannot describe this cluster.*walBase/s)
    return !adviceText(details.next).includes('--hosts')
  })
})

test('--from copies no file into the folder of a cluster with the same name', async () => {
  const { run, folder, file } = discovery(unmanaged(KUBESPRAY))
  mkdirSync(folder)
  writeFileSync(file, 'clusters:\n  etcd:\n    members: { a1: 10.1.0.1 }\n')
  await assert.rejects(run(), /Cannot add the cluster etcd/)
  assert.ok(!existsSync(`${folder}/pki`))
})

for (const [setup, path] of [
  [DEBIAN, 'client-ca.key'],
  [KUBESPRAY, 'adopted/admin-key.pem'],
] as const)
  test(`a host cannot choose a name whose folder has ${path} of a cluster in another inventory`, async () => {
    const { run, folder, file } = discovery(unmanaged(setup))
    mkdirSync(`${folder}/pki/etcd/adopted`, { recursive: true })
    writeFileSync(`${folder}/pki/etcd/${path}`, 'key')
    await assert.rejects(run(), { exit: 5, message: /pki.etcd belongs to another cluster/ })
    assert.ok(!existsSync(file))
  })

for (const [owners, expected] of [
  ['/usr/bin/etcd etcd 3.5.33\n/usr/bin/etcdctl etcd 3.5.33', 'package etcd'],
  ['/usr/bin/etcd etcd-server 3.5.33-1', 'package etcd-server etcd-client'],
  ['/usr/bin/etcd etcd-server 3.4.23-4', 'release'],
  ['/usr/bin/etcd etcd 3.5.33', 'release'],
  ['', 'release'],
])
  test(`the owners ${JSON.stringify(owners)} give install.from ${expected}`, async () => {
    const { install } = await inventoryOf(unmanaged(DEBIAN, { package_owners: owners! }))
    assert.equal([install.from, ...install.packages].join(' '), expected)
  })

test('dpkg or rpm names the owner of a file', async t => {
  const { read, run, stub } = sandbox(t)
  stub(
    'dpkg-query',
    `case $* in '-S /a') echo 'etcd:amd64: /a' ;; -W*) echo "\${3%% *} $4 1" ;; *) exit 1 ;; esac`,
  )
  stub(
    'rpm',
    `case $5 in /b) echo '/b other 2' ;; *) echo "file $5 is not owned by any package"; exit 1 ;; esac`,
  )
  await run([sh`package_owners /a /b /c`])
  assert.equal(read('printed'), '/a etcd 1\n/b other 2\n')
})

test('a package that the hosts lack is refused before any change', async () => {
  const w = unmanaged(DEBIAN, { installed_packages: 'manager apt' })
  const inventory = { ...w.spec, install: { ...w.spec.install, from: 'package' as const } }
  for (const words of [['--dry-run'], []])
    await assert.rejects(w.run(adopt, words, inventory), { exit: 5, message: /There is no package of etcd/ })
  assert.deepEqual(w.log, [])
})

test('a member with a new name and the default peer URL is adopted, and its peer port stays on loopback', async () => {
  const setup = withVariables(DEBIAN, { NAME: 'db.example.org', LISTEN_PEER_URLS: 'http://localhost:2380' })
  const w = unmanaged(n => ({ ...setup(n), size: 1 }))
  const inventory = { ...w.spec, members: [{ ...w.spec.members[0]!, peerAddress: '127.0.0.1' }] }
  const plan = await planOf(w, () => w.run(adopt, ['--dry-run', '--allow-downtime'], inventory))
  assert.match(plan.join('\n'), /member update 1 --peer-urls=.*127.0.0.1:2380/)
})

test('an adoption warns if compaction stays off', async () => {
  const w = unmanaged()
  const config = { 'auto-compaction-retention': '0' }
  await w.run(adopt, ['--dry-run'], { ...w.spec, etcd: { ...w.spec.etcd, config } })
  assert.match(JSON.stringify(w.events), /Compaction is off/)
})

test('other runbooks advise the adoption of a hand-made etcd at the managed paths', async () => {
  const w = unmanaged()
  for (const { name } of w.spec.members) w.write(name, `/var/lib/etcd/${name}.etcd/member`, 'data')
  await assert.rejects(w.run(install, [], { ...w.spec, runState: {} }), ({ details }) =>
    adviceText(details.next).includes('17-adopt.ts --from'),
  )
  assert.deepEqual(w.log, [])
})
