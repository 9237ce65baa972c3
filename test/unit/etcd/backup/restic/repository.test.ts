import assert from 'node:assert/strict'
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import type { Problem } from '../../../../../lib/errors/problem.ts'
import { compare } from '../../../../../lib/steps/ensure.ts'
import certificates from '../../../../../runbooks/05-pki.ts'
import backUp from '../../../../../runbooks/08-backup.ts'
import { listManifests } from '../../../../../runbooks/etcd/backup/manifest.ts'
import {
  environmentOf,
  requireOwnPkiPassword,
} from '../../../../../runbooks/etcd/backup/restic/credentials.ts'
import { backUpPki } from '../../../../../runbooks/etcd/backup/restic/pki.ts'
import {
  createRepository,
  repositoryExists,
  restic,
} from '../../../../../runbooks/etcd/backup/restic/repository.ts'
import { copyServiceResources } from '../../../../../runbooks/etcd/backup/restic/service.ts'
import { binary, copyService, copyState } from '../../../../../runbooks/etcd/inventory/paths.ts'
import type { Elsewhere } from '../../../../../runbooks/etcd/inventory/schema/elsewhere.ts'
import { restorable } from '../../../runbooks/09-restore/restorable.ts'
import { adviceText } from '../../../simulation/advice.ts'
import { asked } from '../../../simulation/fake-members.ts'
import { simulate } from '../../../simulation/simulation.ts'
import { CHAIN, PLAINTEXT, withConfig } from '../../../simulation/started.ts'
import { temporaryFolder } from '../../../simulation/temporary-folder.ts'
import { demo, statusWith } from '../../health/status/fixture.ts'
import { loaded, withLines } from '../../inventory/helper.ts'
import { runningCluster } from '../../pki/running-cluster.ts'
import { manifestAt, snapshotOf } from '../fixture.ts'

// test/e2e/restic.bats uses the real restic.

const put = (name: string, text: string, mode = 0o600) => {
  const path = join(temporaryFolder(), name)
  writeFileSync(path, text, { mode })
  return path
}
const settings = (more: Partial<Elsewhere> = {}): Elsewhere => ({
  repository: 'rest:https://store/etcd',
  passwordFile: put('password', 'hunter2\n'),
  keepDaily: 30,
  prune: true,
  ...more,
})

/** Settings whose PATH starts with this script as restic. */
const fake = (script: string, version = '0.14.0') => {
  const directory = join(
    put('restic', `#!/bin/sh\n[ $1 != version ] || exec echo restic ${version}\n${script}`, 0o700),
    '..',
  )
  return settings({ environmentFile: put('env', `PATH=${directory}:/usr/bin:/bin`) })
}
const WRONG_PASSWORD = 'echo "Fatal: wrong password or no key found" >&2; exit 1'
const MISSING = 'echo "Fatal: unable to open config file: Lstat: file does not exist" >&2; exit 1'
const holding = (...snapshots: ReturnType<typeof snapshotOf>[]) => {
  const list = snapshots.map(({ path, manifest }) => ({
    id: path,
    time: manifest.at,
    tags: ['verified', `manifest=${btoa(JSON.stringify(manifest))}`],
  }))
  return `case $1 in snapshots) echo '${JSON.stringify(list)}' ;; dump) cat "$3" ;; esac`
}
const withRepository = (script: string, spec = withConfig()) => ({
  ...spec,
  backup: { ...spec.backup, elsewhere: fake(script) },
})
const restoring = (script: string) => restorable(3, of => Object.assign(of, withRepository(script, of)))
const LATEST = ['--snapshot', 'latest']

test('the inventory refuses incomplete or unsafe repositories', () => {
  for (const [keys, message] of [
    ['repository: rest:https://me:hunter2@store/', /has a password/],
    ['repository: backups', /is not a restic repository/],
    ['repository: sftp:-oProxyCommand=x:/a', /is not an SFTP repository/],
    ['repository: sftp:me@store:/a', /Add both `identityFile` and `knownHostsFile`/],
    ['repository: s3:a/b, pki: { repository: s3:a/b, passwordFile: b }', /needs its own repository/],
  ] as const)
    assert.throws(() => loaded(withLines(`backup: { elsewhere: { passwordFile: a, ${keys} } }`)), message)
})

test('credentials must be private and valid, and the CAs need their own password', () => {
  for (const [more, message] of [
    [{ passwordFile: '/etc/passwd' }, /can be read by others/],
    [{ passwordFile: put('a', '\n') }, /is empty/],
    [{ environmentFile: put('a', 'hunter2') }, /not NAME=value$/],
    [{ environmentFile: put('a', 'RESTIC_PASSWORD_FILE=a') }, /sets RESTIC_PASSWORD_FILE/],
  ] as const)
    assert.throws(() => environmentOf(settings(more)), { exit: 2, message })
  assert.throws(() => requireOwnPkiPassword(settings({ pki: settings() })), /needs its own password/)
})

test('the login of a REST server goes into the URL', () => {
  const environmentFile = put('a', '# REST\nexport RESTIC_REST_USERNAME=me\nRESTIC_REST_PASSWORD="a/$&"')
  const url = new Map(environmentOf(settings({ environmentFile }))).get('RESTIC_REPOSITORY')
  assert.equal(String(url?.reveal()), 'rest:https://me:a%2F%24%26@store/etcd')
})

test('a missing restic and a silent server are explained', async () => {
  const options = { timeout: 0.1, onTimeout: 'wait' }
  await assert.rejects(
    restic(settings({ environmentFile: put('a', 'PATH=/none') }), [], options),
    /not installed/,
  )
  await assert.rejects(
    restic(fake('sleep 99'), ['cat'], options),
    ({ details }: Problem) => adviceText(details.next) === 'wait',
  )
})

test('a private CA and a lock are named as causes, also if restic retries until its timeout', async () => {
  for (const [script, next] of [
    ['echo x509: certificate signed by unknown authority >&2; exit 1', /Trust a private CA/],
    ['echo x509: certificate signed by unknown authority >&2; sleep 99', /Trust a private CA/],
    ['echo x509: certificate has expired or is not yet valid >&2; exit 1', /server's certificate/],
    ['echo repository is already locked >&2; exit 1', /Remove a lock/],
  ] as const)
    await assert.rejects(
      restic(fake(script), ['init'], { timeout: 1, onTimeout: '' }),
      ({ details }: Problem) => next.test(adviceText(details.next)),
    )
})

test('restic runs with little memory', async () => {
  assert.equal(await restic(fake('echo $GOGC'), ['cat'], { timeout: 60, onTimeout: '' }), '20\n')
})

test('a missing bucket is a missing repository, although restic retries', async () => {
  const retry = 'Stat(<config/>) returned error, retrying after 1s: Stat: The specified bucket does not exist'
  assert.equal(await repositoryExists(fake(`echo '${retry}' >&2; sleep 99`)), false)
})

test('clusters that share a repository create it once', async () => {
  const calls = put('calls', '')
  const shared = fake(`[ $1 != init ] || echo init >>${calls}; [ -s ${calls} ] && exit; ${MISSING}`)
  await Promise.all([shared, shared].map(createRepository))
  assert.equal(readFileSync(calls, 'utf8'), 'init\n')
})

test('no empty cluster starts while the repository has copies or cannot be read', async () => {
  for (const [script, next] of [
    [holding(snapshotOf(40)), /--snapshot latest/],
    [WRONG_PASSWORD, /^correct .*password/],
    ['echo Access Denied >&2; sleep 99', /^correct .*env/],
  ] as const) {
    const w = simulate(withRepository(script))
    await assert.rejects(
      w.run(CHAIN, PLAINTEXT),
      ({ exit, details }: Problem) => exit === 5 && next.test(adviceText(details.next)),
    )
    assert.doesNotMatch(w.log.join('\n'), /: (start|mark)_/)
  }
  await simulate(withRepository(MISSING)).run(CHAIN, PLAINTEXT)
})

test('an old restic is refused before any change', async () => {
  for (const [local, outputs, message] of [
    ['0.9.6', {}, /^restic 0.9.6 on this machine is too old/],
    [
      '0.18.1',
      { 'restic version': 'restic 0.11.0 compiled with go1.15.9' },
      /^restic 0.11.0 on etcd1 is too old/,
    ],
    ['0.18.1', { package_version: '0.12.1-2' }, /^restic 0.12.1 in the packages of etcd1 is too old/],
    // A new machine has no package lists.
    ['0.18.1', {}, /^restic 0.11 in the packages of etcd1 is too old/],
  ] as const) {
    const spec = withConfig()
    const w = simulate(
      { ...spec, backup: { ...spec.backup, elsewhere: fake('', local) } },
      { output: (_, script) => Object.entries<string>(outputs).find(([part]) => script.includes(part))?.[1] },
    )
    for (const { name } of spec.members) w.write(name, binary(spec, 'etcd'), '', '0755')
    w.write('etcd1', '/etc/os-release', 'ID=debian\nVERSION_ID="11"\n')
    await assert.rejects(w.run(backUp), { exit: 5, message })
    assert.deepEqual(w.log, [])
  }
  await assert.rejects(
    repositoryExists(fake('echo config cannot be loaded: unsupported repository version >&2; exit 1')),
    ({ details }: Problem) => /usr.local.bin.restic/.test(adviceText(details.next)),
  )
})

test('new settings for the copy program clear its last failure, and restart a running copy', async () => {
  const spec = withRepository('')
  const scripts = await asked(spec, [], async ({ members: [member] }) => {
    const changes = await compare(member!, copyServiceResources(member!, spec.backup.elsewhere).slice(-3, -2))
    return JSON.stringify(changes.map(({ resource, script }) => [resource, script]))
  })
  assert.match(scripts, /libexec.etcd-backup-copy.*reset-failed.*put_file.*try-restart/)
})

test('a copy is restored by its name, or as latest', async () => {
  const copy = snapshotOf(41)
  for (const name of [copy.manifest.file, 'latest']) {
    const w = restoring(holding(copy))
    await w.restore(['--snapshot', name])
    assert.deepEqual([w.holds(copy.manifest), w.asked.length], [true, 1])
  }
})

test('a restore changes nothing after a wrong password, a damaged copy, or a copy of an empty cluster', async () => {
  for (const [script, message] of [
    [WRONG_PASSWORD, /Cannot use the restic repository/],
    [holding(snapshotOf(42)).replace('cat', 'tr m M <'), /is damaged/],
    [
      holding(snapshotOf(42, { keys: 9 }), snapshotOf(43, { clusterId: 'f', keys: 0 })),
      /after keys were deleted/,
    ],
  ] as const) {
    const w = restoring(script)
    await assert.rejects(w.restore(LATEST), message)
    const fetched = readdirSync(w.cluster.backup.fetchTo).filter(name => name !== '.gitignore')
    assert.deepEqual([w.log, fetched], [[], []])
  }
})

/** Production has the ID f. It keeps saving after a drill has started with the ID d. */
const production = snapshotOf(53, { clusterId: 'f', revision: 50, keys: 45 })
const drill = snapshotOf(52, { clusterId: 'd', revision: 900, keys: 30 })
const withDrill = holding(snapshotOf(51, { clusterId: 'f', keys: 30 }), drill, production)
const offers =
  (options = '') =>
  ({ exit, details }: Problem) => {
    const commands = adviceText(details.next).match(/(?<=09-restore.ts --snapshot )demo.*/g)
    assert.deepEqual(
      [exit, commands],
      [5, [production, drill].map(({ manifest }) => manifest.file + options)],
    )
    return true
  }

test('latest is refused if two cluster IDs were in use at the same time', async () => {
  const w = restoring(withDrill)
  await assert.rejects(w.restore(LATEST), offers())
  await assert.rejects(w.restore([...LATEST, '--set-up']), offers(' --set-up'))
  await w.restore(['--snapshot', 'list'])
  assert.doesNotMatch(JSON.stringify(w.events), /latest is demo/)
  assert.deepEqual(w.log, [])
  await w.restore(['--snapshot', production.manifest.file])
  assert.ok(w.holds(production.manifest))
})

test("latest is refused if a member has the drill's backups", async () => {
  const w = restoring(withDrill)
  w.addBackup('etcd1', drill)
  await assert.rejects(w.restore(LATEST), offers())
})

test('--from-survivor does not choose between newer backups of two cluster IDs', async () => {
  const w = restoring(withDrill)
  for (const name of ['etcd2', 'etcd3']) {
    const machine = w.machines.get(name)!
    machine.runs = false
    for (const path of machine.files.keys()) if (path.includes('.etcd/member')) machine.files.delete(path)
  }
  await assert.rejects(w.restore(['--from-survivor']), offers())
  assert.equal(w.keysOf(w.cluster.members[0]!), 'old')
})

test('a backup with a time in the future does not put its cluster ID first', async () => {
  const future = snapshotOf(54, { clusterId: 'd', at: '2999-01-01T00:00:00Z' })
  const w = restoring(holding(snapshotOf(51, { clusterId: 'f', keys: 30 }), drill, production, future))
  await assert.rejects(w.restore(LATEST), offers())
})

test("a drill does not block the latest backup on production's members", async () => {
  const w = restoring(withDrill)
  w.addBackup('etcd1', production)
  await w.restore(LATEST)
  assert.ok(w.holds(production.manifest))
})

test('the advice for empty members names a backup of each cluster ID', async () => {
  const w = simulate(withRepository(withDrill))
  await assert.rejects(w.run(CHAIN, PLAINTEXT), offers())
})

/** A staging copy has the member's name of production, and keeps saving after production is lost. */
const ON_OLD = { clusterId: 'f', address: '10.0.0.1' }
const ON_SPARE = { clusterId: 'd', address: '10.9.9.9' }
const adviceFor = async (w: ReturnType<typeof restoring>) =>
  adviceText((await w.restore(LATEST).catch(error => error)).details?.next)

test('latest is refused if its cluster ID is new and has other machines, and the advice has the addresses', async () => {
  const staging = [snapshotOf(31, ON_SPARE), snapshotOf(33, { ...ON_SPARE, clusterId: 'e' })]
  for (const copies of [staging.slice(0, 1), staging, [snapshotOf(32, ON_OLD), staging[0]!]])
    assert.match(
      await adviceFor(restoring(holding(snapshotOf(30, ON_OLD), ...copies))),
      /not a recommendation.*\nID f, saved .* on etcd1 at 10.0.0.1,.*\nID [de], .* at 10.9.9.9,/s,
    )
})

test('latest follows a restore on the same machines, and new machines after a week', async () => {
  for (const earlier of [{ address: ON_SPARE.address }, { at: '2026-11-13T10:00:00Z' }]) {
    const current = snapshotOf(35, ON_SPARE)
    const w = restoring(holding(snapshotOf(34, { ...ON_OLD, ...earlier }), current))
    await w.restore(LATEST)
    assert.match(w.asked.join(), /saved 2026-11-21 10:35 UTC on etcd1 at 10.9.9.9/)
  }
})

test('the ID of the running cluster is marked, and comes first', async () => {
  const running = snapshotOf(37, { ...ON_OLD, clusterId: '1' })
  const w = restoring(holding(snapshotOf(36, ON_SPARE), running, snapshotOf(38, ON_SPARE)))
  assert.match(await adviceFor(w), /\nID 1 \(running on your members\), .*\nID d, /s)
  await w.restore(['--snapshot', 'list'])
  assert.match(JSON.stringify(w.events), /running on your members/)
})

test("a broken repository does not block a member's backup, but a newer copy does", async () => {
  const [broken, ahead] = [restoring(WRONG_PASSWORD), restoring(holding(snapshotOf(45, { revision: 6 })))]
  for (const w of [broken, ahead]) w.addBackup('etcd1', snapshotOf(44))
  await broken.restore(LATEST)
  assert.match(JSON.stringify(broken.events), /copies are left out.*password is wrong/)
  await assert.rejects(ahead.restore(LATEST), /restic repository has a backup with a higher revision/)
})

test('status warns if no member has a recent copy', async () => {
  for (const [record, kinds] of [
    [{}, ['no-copy']],
    [manifestAt('06:59'), ['old-copy']],
    [manifestAt('07:01'), []],
  ]) {
    const etcd2 = { texts: { [`${copyState}/copied`]: JSON.stringify(record) } }
    const { findings } = await statusWith({ etcd2 }, withRepository('', demo))
    assert.deepEqual(
      findings.map(({ kind }) => kind).filter(kind => kind.includes('copy')),
      kinds,
    )
  }
})

test('status warns about a failed copy also after a reboot, when systemd has no result', async () => {
  const isFailed = async (copied: string, units = {}) => {
    const etcd2 = {
      texts: { [`${copyState}/copied`]: JSON.stringify(manifestAt(copied)) },
      outputs: { [listManifests(demo)]: JSON.stringify(manifestAt('08:30')) },
      units,
    }
    const { findings } = await statusWith({ etcd2 }, withRepository('', demo))
    return findings.some(({ kind }) => kind === 'copy-failed')
  }
  assert.equal(await isFailed('07:30'), true)
  assert.equal(await isFailed('08:30'), false)
  assert.equal(await isFailed('07:30', { [copyService]: { ActiveState: 'activating' } }), false)
})

test('another password for the copy of the CAs is tested by the next run', async () => {
  const directory = join(put('client-ca.key', 'key'), '..')
  const passwordFile = put('password', 'right')
  const { backup, pki, ...spec } = withConfig()
  const elsewhere = fake(`[ $RESTIC_PASSWORD = right ] || { ${WRONG_PASSWORD}; }
[ $1 != restore ] || cp ${directory}/*.key ${directory}.part`)
  const w = simulate({
    ...spec,
    pki: { ...pki, directory },
    backup: { ...backup, elsewhere: { ...elsewhere, pki: { repository: 'rest:pki', passwordFile } } },
  })
  assert.deepEqual([await w.run(backUpPki), await w.run(backUpPki)], [1, 0])
  writeFileSync(passwordFile, 'wrong')
  await assert.rejects(
    w.run(backUpPki),
    ({ details }: Problem) => details.because === 'the password is wrong',
  )
})

test('a fetch that does not help is not advised again', async () => {
  const { w, demo } = await runningCluster()
  const oldCopy = `case $1 in snapshots) echo '[{"id":"a","time":"2026-01-01"}]' ;; restore) touch "\${4#*=}/serials" ;; esac`
  for (const [script, next] of [
    [MISSING, /^restic has no copy of pki\/ yet.*08-backup/s],
    [oldCopy, /^The newest copy in restic is old too.*08-backup/s],
  ] as const)
    for (const words of [[], ['--fetch']]) {
      const elsewhere = {
        ...fake(script),
        pki: { repository: 'rest:pki', passwordFile: put('pki', 'other') },
      }
      const pki = { ...demo.pki, directory: join(temporaryFolder(), 'demo') }
      const clone = { ...demo, pki, backup: { ...demo.backup, elsewhere } }
      const { exit, details }: Problem = await w.run(certificates, words, clone).catch(error => error)
      assert.equal(exit, 5)
      assert.match(adviceText(details.next), next)
      assert.doesNotMatch(adviceText(details.next), /--fetch/)
    }
})
