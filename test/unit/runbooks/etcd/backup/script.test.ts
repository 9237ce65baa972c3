import assert from 'node:assert/strict'
import { spawn, spawnSync } from 'node:child_process'
import { X509Certificate } from 'node:crypto'
import { once } from 'node:events'
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { parseManifest } from '../../../../../runbooks/etcd/backup/manifest.ts'
import { backupProgramValues } from '../../../../../runbooks/etcd/backup/service.ts'
import { template } from '../../../../../runbooks/etcd/config/template.ts'
import { host, SHELLS } from '../../../../simulation/backups.ts'
import { cluster } from '../../../../simulation/cluster-spec.ts'
import { installed, needs } from '../../../../simulation/needs.ts'
import { openssl } from '../../../../simulation/pki/openssl.ts'
import { slowTest } from '../../../../simulation/slow.ts'
import { modeOf, temporaryFolder } from '../../../../simulation/temporary-folder.ts'

const NAME = /^demo-etcd1-\d{8}T\d{6}Z\.(db|json)$/
const manifestIn = (directory: string, files: string[]) =>
  parseManifest(readFileSync(join(directory, files.find(name => name.endsWith('.json'))!), 'utf8'))

for (const shell of installed(...SHELLS))
  test(`in ${shell.join(' ')}, a snapshot is saved, verified, described and readable by its owner alone`, () => {
    const { run, files, directory, bin, has } = host()
    const result = run([], shell)
    assert.equal(result.status, 0, result.stderr)
    assert.equal(result.stderr, '')
    assert.equal(files().length, 2)
    for (const name of files()) {
      assert.match(name, NAME)
      assert.equal(modeOf(join(directory, name)), '600')
    }
    const manifest = manifestIn(directory, files())
    assert.ok(manifest, result.stdout)
    assert.match(result.stdout, /^saved .*: revision 4, 4128 bytes, test-restored; 1 kept\n$/)
    assert.ok(has(manifest.file))
    const { file, at, sha256, ...rest } = manifest
    assert.equal(file, `demo-etcd1-${at.replace(/[-:]/g, '')}.db`)
    assert.equal(sha256, readFileSync(join(directory, file)).subarray(-32).toString('hex'))
    assert.deepEqual(rest, {
      format: 1,
      authentication: false,
      cluster: 'demo',
      clusterId: 'cdf818194e3a8c32',
      member: 'etcd1',
      address: '127.0.0.1',
      schemes: 'http',
      version: '3.5.33',
      revision: 4,
      keys: 3,
      hash: 'bc50e397',
      size: 4128,
      restored: true,
    })
    const calls = readFileSync(join(bin, 'calls'), 'utf8')
    assert.match(calls, /^etcdctl --endpoints=http:\/\/127\.0\.0\.1:2379 .*snapshot save \.working\//m)
    assert.match(calls, /^etcdutl snapshot restore .* --data-dir \.working\//m)
  })

const refusals: [string, string, number, RegExp][] = [
  ['a flipped byte', 'flips', 5, /expected sha256.*\n.*is corrupt and was deleted/],
  ['a snapshot cut short', 'cuts', 5, /4096 bytes is not a valid size/],
  ['one that cannot be restored', 'unrestorable', 5, /invalid freelist page[\s\S]*could not be restored/],
  ['a test without memory', 'crashes', 5, /^fatal error: out of memory\n.*was deleted, because/],
  ['a member that is down', 'down', 3, /deadline exceeded\n[\s\S]*does not answer at 127\.0\.0\.1:2379/],
  ['a save that fails', 'refuses', 3, /no space left[\s\S]*nothing was saved/],
]
for (const [what, name, code, words] of refusals)
  test(`${what} is detected, leaves nothing behind and costs no older backup`, () => {
    const { run, files, behave, seed } = host({ keepHourly: 1, keepDaily: 1 })
    for (const stamp of ['20200101T000000Z', '20200101T000001Z', '20200301T000000Z', '20200401T000000Z'])
      seed(stamp)
    const before = files()
    behave(name)
    const result = run()
    assert.equal(result.status, code, result.stderr)
    assert.match(result.stderr, words)
    assert.equal(result.stdout, '')
    assert.deepEqual(files(), before)
  })

test('too little space is refused before anything is saved', () => {
  const { run, files, tool } = host()
  tool('df', 'echo Avail; echo 100000000')
  const result = run()
  assert.equal(result.status, 4)
  assert.match(result.stderr, /has 100 MB for this backup, but needs 256 MB.*Free some space/s)
  assert.deepEqual(files(), [])
})

test(
  'even a failed backup exports the backup age and certificate expiry for node_exporter',
  needs('openssl'),
  () => {
    const textfiles = join(temporaryFolder(), 'textfiles')
    const { run, writeMetrics, ssl, files, directory, behave } = host({}, of => {
      of.monitoring.textfiles = textfiles
    })
    assert.equal(run().status, 0)
    assert.equal(writeMetrics().status, 0)
    assert.equal(existsSync(textfiles), false)

    mkdirSync(textfiles)
    mkdirSync(join(ssl, 'server'), { recursive: true })
    // Times before and after 2050 are written in two ways, and a name may look like one.
    const ends = [30, 30_000].map((days, at) => {
      const file = join(ssl, ['server/tls.crt', 'client-ca.crt'][at]!)
      openssl(
        ...`req -x509 -newkey ed25519 -nodes -days ${days} -subj /CN=301231235959Z -keyout /dev/null -out ${file}`.split(
          ' ',
        ),
      )
      return Date.parse(new X509Certificate(readFileSync(file)).validTo) / 1000
    })
    writeFileSync(join(ssl, 'peer-ca.crt'), 'nonsense')
    const manifest = join(directory, files().find(name => name.endsWith('.json'))!)
    utimesSync(manifest, 1_700_000_000, 1_700_000_000)
    behave('down')
    assert.equal(run().status, 3)
    assert.equal(writeMetrics().status, 0)
    assert.deepEqual(readdirSync(textfiles), ['etcd.prom'])
    assert.equal(modeOf(join(textfiles, 'etcd.prom')), '644')
    assert.equal(
      readFileSync(join(textfiles, 'etcd.prom'), 'utf8'),
      `etcd_backup_last_success_timestamp_seconds{cluster="demo",etcd_cluster="demo",member="etcd1"} 1700000000
etcd_certificate_not_after_timestamp_seconds{cluster="demo",etcd_cluster="demo",member="etcd1",certificate="server/tls.crt"} ${ends[0]}
etcd_certificate_not_after_timestamp_seconds{cluster="demo",etcd_cluster="demo",member="etcd1",certificate="client-ca.crt"} ${ends[1]}
`,
    )
  },
)

test('the owner of the textfile directory cannot redirect the metrics with a link', slowTest(), () => {
  const place = temporaryFolder()
  const [textfiles, canary] = [join(place, 'textfiles'), join(place, 'canary')]
  writeFileSync(canary, 'secret', { mode: 0o600 })
  mkdirSync(textfiles)
  symlinkSync(textfiles, join(place, 'link'))
  const exportTo = (path: string) => {
    const { run, writeMetrics } = host({}, of => Object.assign(of.monitoring, { textfiles: path }))
    run()
    return writeMetrics().stderr
  }
  assert.match(exportTo(join(place, 'link')), /Set monitoring.textfiles to a path without links/)
  assert.deepEqual(readdirSync(textfiles), [])

  for (const name of ['etcd.prom', 'etcd.prom.part']) symlinkSync(canary, join(textfiles, name))
  exportTo(textfiles)
  assert.deepEqual([readFileSync(canary, 'utf8'), modeOf(canary)], ['secret', '600'])
  assert.match(readFileSync(join(textfiles, 'etcd.prom'), 'utf8'), /^etcd_backup_last_success/)
})

test('a member with TLS takes no backup from a program that answers over http', () => {
  const { run, files, listenOn } = host()
  listenOn('https://127.0.0.1:2379')
  assert.deepEqual([run().status, files()], [3, []])
})

test('two backups never run at the same time', slowTest(), async () => {
  const { run, directory, files } = host()
  const holder = spawn('flock', [join(directory, '.lock'), 'sh', '-c', 'echo held; read -r _'])
  await once(holder.stdout, 'data')
  const result = run()
  holder.stdin.end()
  await once(holder, 'exit')
  assert.equal(result.status, 75)
  assert.match(result.stderr, /another backup is running on this host/)
  assert.deepEqual(files(), [])
  assert.equal(run().status, 0)
})

test(
  'the copy command gets both files but not the lock, and its failure keeps the snapshot',
  slowTest(),
  () => {
    const good = host({
      copy: `cp "$SNAPSHOT" "$MANIFEST" .. && echo "it's" copied && { sleep 5 >/dev/null 2>&1 & }`,
    })
    const result = good.run()
    assert.equal(result.status, 0, result.stderr)
    assert.equal(result.stderr, "it's copied\n")
    assert.ok(manifestIn(good.directory, good.files()))
    assert.equal(spawnSync('flock', ['-n', join(good.directory, '.lock'), 'true']).status, 0)
    assert.deepEqual(
      JSON.parse(readFileSync(join(good.directory, '.copied'), 'utf8')),
      manifestIn(good.directory, good.files()),
    )
    const bad = host({ copy: 'echo no route to host >&2; exit 9' })
    const failed = bad.run()
    assert.equal(failed.status, 6)
    assert.match(failed.stderr, /no route to host\n.*is good and stays in .*, but backup\.copy failed/)
    assert.equal(bad.files().length, 2)
    assert.ok(manifestIn(bad.directory, bad.files()))
    assert.ok(!existsSync(join(bad.directory, '.copied')))
  },
)

test('the backup uses TLS only if the member does, even if certificates exist', slowTest(), () => {
  const tls = host()
  mkdirSync(join(tls.ssl, 'client'), { recursive: true })
  writeFileSync(join(tls.ssl, 'client', 'tls.key'), '')
  const calls = () => readFileSync(join(tls.bin, 'calls'), 'utf8')
  assert.equal(tls.run().status, 0)
  assert.match(calls(), /--endpoints=http:.* snapshot save/)
  tls.behave('tls')
  writeFileSync(join(tls.bin, 'calls'), '')
  assert.equal(tls.run().status, 0)
  assert.match(calls(), /--endpoints=https:.* --cacert=\S+client-ca\.crt --cert=\S+ --key=\S+ snapshot save/)
  assert.doesNotMatch(calls(), /--endpoints=http:/)
})

test('a manifest records the schemes of the client port', slowTest(), () => {
  for (const schemes of ['https', 'http,https']) {
    const { run, files, directory, ssl, behave, listenOn } = host()
    mkdirSync(join(ssl, 'client'), { recursive: true })
    writeFileSync(join(ssl, 'client', 'tls.key'), '')
    behave('tls')
    listenOn(schemes.replace(/\w+/g, '$&://127.0.0.1:2379'))
    run()
    assert.equal(manifestIn(directory, files())?.schemes, schemes)
  }
})

test('ETCDCTL variables of the caller are ignored', () => {
  const { run, bin } = host()
  writeFileSync(
    join(bin, 'etcdutl'),
    `#!/bin/sh\nenv >>"$0.env"\n[ "$2" = restore ] && mkdir -p "$5" || echo '{}'\n`,
  )
  run([], ['dash'], { ETCDCTL_ENDPOINTS: 'h:1', ETCDCTL_USER: 'root:secret' })
  const env = readFileSync(join(bin, 'etcdutl.env'), 'utf8')
  // 3.6 complains about it, and those before take 3 for granted.
  assert.doesNotMatch(env, /^ETCDCTL_API=/m)
  assert.doesNotMatch(env, /ENDPOINTS|secret/)
})

test('bad usage and a missing backup directory exit with code 2', () => {
  const { run, directory } = host()
  assert.equal(run(['--now']).status, 2)
  spawnSync('rm', ['-r', directory])
  const result = run()
  assert.equal(result.status, 2)
  assert.match(result.stderr, /cannot enter .* Run this as root, after runbook 08/)
})

test('etcd 3.4 restores with etcdctl, because it has no etcdutl', () => {
  const of = cluster({ version: '3.4.37' })
  assert.match(
    template('etcd-backup.sh', backupProgramValues(of, of.members[0]!)),
    /^RESTORER=\S+\/3\.4\.37\/etcdctl$/m,
  )
})

test('without etcdutl, only a member that still has etcd 3.4 takes a backup', () => {
  for (const [version, status] of Object.entries({ '3.4.23': 0, '3.6.14': 2 })) {
    const { run, bin } = host()
    rmSync(join(bin, 'etcdutl'))
    writeFileSync(join(bin, 'etcdctl'), `[ $1 != version ] || echo etcdctl version: ${version}`, {
      flag: 'a',
    })
    assert.equal(run().status, status)
  }
})

for (const step of ['save', 'restore'])
  test(`a timeout of snapshot ${step} names the setting, and is not reported as corruption`, () => {
    const { run, tool, files } = host()
    tool('timeout', `case "$*" in *'snapshot ${step}'*) exit 124 ;; esac; shift 3; exec "$@"`)
    const { status, stderr } = run()
    assert.deepEqual([status, files()], [7, []])
    assert.match(stderr, /^.* within 1800 s\. Raise etcd\.dataTimeoutSeconds .*\n$/)
  })

test('a manifest records authentication without `auth status`, which crashes members with etcd 3.4', () => {
  const { run, files, directory, bin } = host()
  writeFileSync(join(bin, 'auth'), '')
  run([])
  assert.equal(manifestIn(directory, files())?.authentication, true)
  assert.doesNotMatch(readFileSync(join(bin, 'calls'), 'utf8'), /auth status/)
})

test('a very long first key does not stall a backup', () => {
  const { behave, run, files, directory } = host()
  behave('long-key')
  // The limit is on processor time, so other processes do not matter.
  assert.equal(run([], ['prlimit', '--cpu=5', 'dash']).status, 0)
  const manifest = files().find(name => name.endsWith('.json'))!
  assert.match(readFileSync(join(directory, manifest), 'utf8'), /"keys":3,/)
})

test('with many keys, a backup takes their number from the metrics, because a count would delay writes', () => {
  for (const [reported, keys] of [
    ['5.020375e+06', 5_020_375],
    ['499999', 3],
  ] as const) {
    const { tool, run, files, directory, bin } = host()
    tool('bash', `echo etcd_debugging_mvcc_keys_total ${reported}`)
    assert.equal(run().status, 0)
    const manifest = files().find(name => name.endsWith('.json'))!
    assert.equal(JSON.parse(readFileSync(join(directory, manifest), 'utf8')).keys, keys)
    assert.equal(readFileSync(join(bin, 'calls'), 'utf8').includes('--prefix'), keys === 3)
  }
})
