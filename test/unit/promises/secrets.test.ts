import assert from 'node:assert/strict'
import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, test } from 'node:test'
import { emitter } from '../../../lib/output/events.ts'
import preflight from '../../../runbooks/00-preflight.ts'
import unit from '../../../runbooks/02-unit.ts'
import backup from '../../../runbooks/08-backup.ts'
import all from '../../../runbooks/all.ts'
import { backupDirectory, backupScript, pair, unitFile } from '../../../runbooks/etcd/inventory/paths.ts'
import { modeOf, temporaryFolder } from '../../simulation/temporary-folder.ts'
import { emptyHosts, type Secured, secured, statusOf } from './fixture.ts'

/** The first line of a PEM text after its header. */
const bodyOf = (pem: string) => /PRIVATE KEY-----\n(.*\n.*)/.exec(pem)![1]!.split('\n')[1]!
const caKeys = ({ demo: { pki } }: Secured) =>
  readdirSync(pki.directory).flatMap(name => (name.endsWith('-ca.key') ? join(pki.directory, name) : []))

/** The events as the terminal, --json and the report get them. */
const shown = ({ events }: Secured) => {
  const lines: string[] = []
  events.forEach(emitter([event => void lines.push(JSON.stringify(event))]))
  return lines.join('\n')
}

describe('CA keys stay on your machine', () => {
  test('only the operator can read the CA keys, and no host gets them', async () => {
    const w = emptyHosts()
    let sent = ''
    w.onRequest((_, { text, files }) => {
      sent += [text, ...files.values()].join()
    })
    await w.run(all)
    assert.deepEqual([w.demo.pki.directory, ...caKeys(w)].map(modeOf), ['700', '600', '600'])
    assert.ok(sent.includes(bodyOf(w.on('etcd1').files.get(pair('peer').key)!.text!)))
    for (const path of caKeys(w)) assert.ok(!sent.includes(bodyOf(readFileSync(path, 'utf8'))), path)
  })

  test('all.ts creates no new CA if pki/ is missing', async () => {
    const w = await secured()
    rmSync(w.demo.pki.directory, { recursive: true })
    await assert.rejects(w.run(all), { exit: 5 })
    assert.deepEqual(w.log, [])
  })

  test('all.ts copies new CAs to restic', async () => {
    const folder = temporaryFolder()
    const files = {
      restic: `#!/bin/sh
case $1 in
  version) echo restic 0.14.0 ;;
  snapshots) echo [] ;;
  backup) cp -R . ${folder}/copy ;;
  restore) cp -R ${folder}/copy/. "\${4#--target=}" ;;
esac`,
      environment: `PATH=${folder}:/usr/bin:/bin`,
      first: 'one password',
      second: 'another password',
    }
    for (const [name, text] of Object.entries(files)) writeFileSync(join(folder, name), text, { mode: 0o700 })
    const w = emptyHosts([
      `backup: { elsewhere: { repository: "rest:https://store/etcd", passwordFile: ${folder}/first, environmentFile: ${folder}/environment,
        pki: { repository: "rest:https://store/pki", passwordFile: ${folder}/second } } }`,
    ])
    // The copies of the backups have their own tests.
    const withoutBackups: typeof all = {
      ...all,
      script: run =>
        all.script({
          ...run,
          include: async (part, values) => (part === backup ? undefined : run.include(part, values)),
        }),
    }
    await w.run(withoutBackups)
    assert.deepEqual(
      ['client-ca.key', 'peer-ca.key'].map(name => readFileSync(join(folder, 'copy', name), 'utf8')),
      caKeys(w).map(path => readFileSync(path, 'utf8')),
    )
  })
})

describe('Secrets stay secret', () => {
  test('private keys are in no world-readable file, no command and no event', async () => {
    const w = await secured()
    const keys = [...w.machines.values()].flatMap(({ files }) =>
      [...files].filter(([, { text }]) => text?.includes('PRIVATE KEY')),
    )
    assert.equal(keys.length, 9)
    for (const [path, { mode, text }] of keys) {
      assert.equal(mode, '0600', path)
      assert.ok(!JSON.stringify([w.scripts, w.events]).includes(bodyOf(text!)), path)
    }
  })

  test('only root can read the backups and backup.copy on a member, and only the operator a fetched backup', async () => {
    const w = await secured(['backup: { copy: "upload --key hunter2" }'])
    for (const path of [backupDirectory(w.demo), backupScript(w.demo)]) {
      const { mode, owner } = w.on('etcd1').files.get(path)!
      assert.deepEqual([mode, owner], ['0700', 'root'], path)
    }
    await w.run(backup, ['--now'], { ...w.demo, backup: { ...w.demo.backup, copy: 'upload --key hunter3' } })
    assert.doesNotMatch(w.scripts.join() + shown(w), /hunter\d/)
    const { fetchTo } = w.demo.backup
    const fetched = readdirSync(fetchTo).find(name => name.endsWith('.db'))!
    assert.deepEqual([fetchTo, join(fetchTo, fetched)].map(modeOf), ['700', '600'])
  })

  test('preflight refuses a host whose sudo logs its input or its unencrypted output', async () => {
    const w = emptyHosts([], { sudoLogs: { input: true, output: false } })
    await assert.rejects(w.run(all), { exit: 5 })
    assert.match(shown(w), /sudo logs all input/)
    assert.deepEqual(w.log, [])
    const other = emptyHosts([], { sudoLogs: { input: false, output: true } })
    const refusal = await other.run(preflight).catch(problem => problem)
    assert.equal(refusal.exit, 5)
    assert.match(JSON.stringify([refusal.message, refusal.details]), /sudo logs all output.*install openssl/)
  })

  test('no snapshot is fetched through a logged output, but the member keeps the backup', async () => {
    const sudoLogs = { input: false, output: false }
    const w = await secured([], { sudoLogs })
    sudoLogs.output = true
    w.onRequest((_, { text }) => assert.doesNotMatch(text, /^cat \S+\.db/))
    await assert.rejects(w.run(backup, ['--now']), { exit: 5, message: /a snapshot to its I\/O log/ })
    assert.match(w.log.join(), /systemctl start.* etcd-backup.service/)
  })

  test('the diff of an unmanaged file hides passwords, and is only a checksum if the file is private', async () => {
    const diffOf = async (mode: string) => {
      const w = emptyHosts()
      w.write('etcd1', unitFile, 'Description=mine\nEnvironment=PASSWORD=hunter2\n', mode)
      await w.run(unit, ['--adopt', '--dry-run'])
      return shown(w)
    }
    assert.match(await diffOf('0644'), /Description=mine.*PASSWORD=<hidden-\w+>/)
    assert.doesNotMatch(await diffOf('0640'), /Description=mine|PASSWORD/)
  })

  test('status reports a private key that other users can read', async () => {
    const { findings } = await statusOf({ files: { [pair('peer').key]: { mode: '0644' } } })
    assert.deepEqual(findings, ['cis-1.1.21 etcd2'])
  })
})

describe('Unmanaged files are not overwritten', () => {
  test('an unmanaged file is refused also with --yes, and --adopt keeps a copy before it is replaced', async () => {
    const w = await secured()
    w.write('etcd1', backupScript(w.demo), 'mine')
    await assert.rejects(w.run(backup, ['--yes']), { exit: 5, message: /not written by these runbooks/ })
    assert.deepEqual(w.log, [])
    await w.run(backup, ['--adopt'])
    assert.match(w.log.join('\n'), /^etcd1: keep_before (\S+)\netcd1: put_file \1 /)
  })
})
