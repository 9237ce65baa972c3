import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import type { Problem } from '../../../../../../lib/errors/problem.ts'
import { compare } from '../../../../../../lib/steps/ensure.ts'
import certificates from '../../../../../../runbooks/05-pki.ts'
import backUp from '../../../../../../runbooks/08-backup.ts'
import { listManifests } from '../../../../../../runbooks/etcd/backup/manifest.ts'
import {
  environmentOf,
  requireOwnPkiPassword,
  sshKeysOf,
} from '../../../../../../runbooks/etcd/backup/restic/credentials.ts'
import { backUpPki } from '../../../../../../runbooks/etcd/backup/restic/pki.ts'
import {
  createRepository,
  repositoryId,
  restic,
} from '../../../../../../runbooks/etcd/backup/restic/repository.ts'
import { copyServiceResources } from '../../../../../../runbooks/etcd/backup/restic/service.ts'
import { binary, copyService, copyState } from '../../../../../../runbooks/etcd/inventory/paths.ts'
import { adviceText } from '../../../../../simulation/advice.ts'
import { manifestAt, snapshotOf } from '../../../../../simulation/backups.ts'
import { asked } from '../../../../../simulation/fake-members.ts'
import { loaded, withLines } from '../../../../../simulation/inventory.ts'
import { runningCluster } from '../../../../../simulation/pki/running-cluster.ts'
import { simulate } from '../../../../../simulation/simulation.ts'
import { slowTest } from '../../../../../simulation/slow.ts'
import { CHAIN, PLAINTEXT, withConfig } from '../../../../../simulation/started.ts'
import { temporaryFolder } from '../../../../../simulation/temporary-folder.ts'
import { demo, statusWith } from '../../health/status/fixture.ts'
import { fake, holding, MISSING, put, settings, WRONG_PASSWORD, withRepository } from './fake-restic.ts'

test('the inventory refuses incomplete or unsafe repositories', () => {
  for (const [keys, message] of [
    ['repository: rest:https://me:hunter2@store/', /has a password/],
    ['repository: backups', /is not a restic repository/],
    ['repository: s3://bucket/etcd', /has no server/],
    [
      'repository: s3://store:9000/a, pki: { repository: s3://store:9000/a, passwordFile: b }',
      /needs its own/,
    ],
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
    [{ environmentFile: put('a', 'hunter2') }, /:1: this line is not NAME=value$/],
    [{ passwordFile: put('a', 'h\0u\0n\0t\0') }, /^\S+ is not UTF-8 text$/],
    [{ environmentFile: put('a', 'A\0=\0h\0') }, /^\S+ is not UTF-8 text$/],
    [{ environmentFile: put('a', 'RESTIC_PASSWORD_FILE=a') }, /sets RESTIC_PASSWORD_FILE/],
  ] as const)
    assert.throws(() => environmentOf(settings(more)), { exit: 2, message })
  assert.throws(() => requireOwnPkiPassword(settings({ pki: settings() })), /needs its own password/)
})

test("restic's ssh gets the same key and host keys as the members, also from pasted files", async () => {
  const prints = `for path in $(printf '%s\\n' "$@" | grep -o '/[^"]*/\\(key\\|known\\)'); do cat "$path"; done`
  const pasted = {
    ...fake(prints),
    repository: 'sftp:me@store:etcd',
    identityFile: put('key', 'BEGIN\r\nEND'),
    knownHostsFile: put('known', '\uFEFFstore ssh-ed25519 AAAA'),
  }
  const { identity, knownHosts } = sshKeysOf(pasted)!
  const expected = 'BEGIN\nEND\nstore ssh-ed25519 AAAA\n'
  assert.equal(`${identity.reveal()}${knownHosts.reveal()}`, expected)
  assert.equal(await restic(pasted, ['cat'], { timeout: 30, onTimeout: [] }), expected)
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

test(
  'a private CA and a lock are named as causes, also if restic retries until its timeout',
  slowTest(),
  async () => {
    for (const [script, next, timeout = 60] of [
      ['echo x509: certificate signed by unknown authority >&2; exit 1', /Trust a private CA/],
      ['echo x509: certificate signed by unknown authority >&2; sleep 99', /Trust a private CA/, 3],
      ['echo x509: certificate has expired or is not yet valid >&2; exit 1', /server's certificate/],
      ['echo repository is already locked >&2; exit 1', /Remove a lock/],
    ] as const)
      await assert.rejects(
        restic(fake(script), ['init'], { timeout, onTimeout: '' }),
        ({ details }: Problem) => next.test(adviceText(details.next)),
      )
  },
)

test('restic runs with little memory', async () => {
  assert.equal(await restic(fake('echo $GOGC'), ['cat'], { timeout: 60, onTimeout: '' }), '20\n')
})

test('a missing bucket is a missing repository, although restic retries', async () => {
  const retry = 'Stat(<config/>) returned error, retrying after 1s: Stat: The specified bucket does not exist'
  assert.equal(await repositoryId(fake(`echo '${retry}' >&2; sleep 99`)), undefined)
})

test('clusters that share a repository create it once', async () => {
  const calls = put('calls', '')
  const shared = fake(`[ $1 != init ] || echo init >>${calls}; [ -s ${calls} ] && exit; ${MISSING}`)
  await Promise.all([shared, shared].map(createRepository))
  assert.equal(readFileSync(calls, 'utf8'), 'init\n')
})

test('no empty cluster starts while the repository has copies or cannot be read', slowTest(), async () => {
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
    repositoryId(fake('echo config cannot be loaded: unsupported repository version >&2; exit 1')),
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

test('status warns if no member has a recent copy', slowTest(), async () => {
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

test(
  'status warns about a failed copy also after a reboot, when systemd has no result',
  slowTest(),
  async () => {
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
  },
)

test('another password for the copy of the CAs is tested by the next run', async () => {
  const directory = join(put('client-ca.key', 'key'), '..')
  const passwordFile = put('password', 'right')
  const { backup, pki, ...spec } = withConfig()
  const elsewhere = fake(`[ $RESTIC_PASSWORD = right ] || { ${WRONG_PASSWORD}; }
[ $1 != restore ] || cp ${directory}/*.key "\${4#*=}"`)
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

test('each file in pki/ outdates its copy, except for hidden files', async () => {
  const directory = join(put('client-ca.key', 'key'), '..')
  const { backup, pki, ...spec } = withConfig()
  const elsewhere = {
    ...fake(`[ $1 != restore ] || cp ${directory}/* "\${4#*=}"`),
    pki: { repository: 'rest:pki', passwordFile: put('password', 'other') },
  }
  const w = simulate({ ...spec, pki: { ...pki, directory }, backup: { ...backup, elsewhere } })
  await w.run(backUpPki)
  const copies = { 'revoked-serials': 1, 'peer-ca.rotating': 1, bootstrapped: 1, '.notes.swp': 0 }
  for (const [name, count] of Object.entries(copies)) {
    writeFileSync(join(directory, name), '7A\n')
    assert.equal(await w.run(backUpPki), count, name)
  }
})

test('a fetch that does not help is not advised again', slowTest(), async () => {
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
