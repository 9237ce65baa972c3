import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { appendFileSync, existsSync, readFileSync } from 'node:fs'
import { describe, test } from 'node:test'
import { parseOptions } from '../../../../lib/cli/options.ts'
import backup from '../../../../runbooks/08-backup.ts'
import { repositoriesOf } from '../../../../runbooks/etcd/backup/restic/credentials.ts'
import { load } from '../../../../runbooks/etcd/inventory/load.ts'
import { forRun } from '../../../../runbooks/etcd/inventory/run-state.ts'
import { prepare } from '../../../../runbooks/etcd/launcher/run-cluster.ts'
import { needs } from '../../../simulation/needs.ts'
import {
  files,
  hostKey,
  init,
  inventory,
  NEW,
  OWN_KNOWN_HOSTS,
  output,
  SSH_CONFIG,
  serve,
  sftp,
  text,
  useEmptyDirectories,
  write,
} from './fixture.ts'

describe('The host key of the SFTP server', needs('ssh'), () => {
  useEmptyDirectories()
  const [first, second] = [hostKey(), hostKey('ecdsa')]
  const SFTP = `${NEW} --backups sftp:restic@store.invalid:etcd`
  const trusted = () => text('secrets/known_hosts')

  test('a key of the own known_hosts is taken, also with a hashed name', async () => {
    write(OWN_KNOWN_HOSTS, `other.invalid ${second.key}\nstore.invalid ${first.key}\n`)
    execFileSync('ssh-keygen', ['-Hf', OWN_KNOWN_HOSTS], { stdio: 'pipe' })
    serve('store.invalid', `store.invalid ${second.key}\n`)
    await init(SFTP)
    assert.equal(trusted(), `store.invalid ${first.key}\n`)
    assert.ok(output().includes(first.fingerprint))
  })

  test('the entry has the name for the members, and the name for the own ssh', async () => {
    appendFileSync(SSH_CONFIG, 'HostKeyAlias alias\n')
    write(OWN_KNOWN_HOSTS, `alias ${first.key}\n`)
    await init(SFTP)
    assert.equal(trusted(), `store.invalid,alias ${first.key}\n`)
  })

  test('an unknown key is shown, and the advice does not have it', async () => {
    serve('store.invalid', `store.invalid ${first.key}\n`)
    const { exit, details } = await init(SFTP).catch(error => error)
    assert.deepEqual([exit, files()], [2, []])
    assert.ok(details.because.includes(first.fingerprint))
    assert.match(JSON.stringify(details.next), /"patroni".*"--fingerprint","FINGERPRINT"/)
  })

  test('only the key of --fingerprint is taken, and nothing else of the answer', async () => {
    serve('fd00::9', `@cert-authority * ${first.key}\n* ${first.key}\n* ${second.key} \x1b[2J\n`, 2222)
    await init(`${NEW} --backups sftp://restic@[fd00::9]:2222//etcd --fingerprint ${second.fingerprint}`)
    assert.equal(trusted(), `[fd00::9]:2222 ${second.key}\n`)
  })

  test('another key than that of --fingerprint is refused, also if it is known', async () => {
    serve('store.invalid', `store.invalid ${first.key}\n`)
    for (const own of ['', `store.invalid ${first.key}\n`]) {
      write(OWN_KNOWN_HOSTS, own)
      await assert.rejects(init(`${SFTP} --fingerprint ${second.fingerprint}`), { exit: 5 })
    }
    await assert.rejects(init(`${NEW} --fingerprint ${first.fingerprint}`), { message: /has no effect/ })
    assert.deepEqual(files(), [])
  })

  test('a revoked key and the key of a CA are never taken', async () => {
    const lines = [`store.invalid ${first.key}`, `@revoked * ${first.key}`, `@cert-authority * ${second.key}`]
    write(OWN_KNOWN_HOSTS, `${lines.join('\n')}\n`)
    serve('store.invalid', `store.invalid ${first.key}\n`)
    for (const more of ['', `--fingerprint ${first.fingerprint}`])
      await assert.rejects(init(`${SFTP} ${more}`), { exit: 3, message: /no usable host key/ })
  })

  test('the server of the CAs needs its own fingerprint', async () => {
    inventory({ ...sftp(), pki: { repository: 'sftp:pki@cas.invalid:pki', passwordFile: 'secrets/pki' } })
    serve('store.invalid', `store.invalid ${first.key}\n`)
    serve('cas.invalid', `cas.invalid ${second.key}\n`)
    const line = `--new-repository --fingerprint ${first.fingerprint}`
    await assert.rejects(init(line), { exit: 5, message: /cas\.invalid/ })
    await init(`${line} --fingerprint ${second.fingerprint}`)
    assert.equal(trusted(), `store.invalid ${first.key}\ncas.invalid ${second.key}\n`)
  })

  test('a run creates the missing file, but not in a dry run, and not for --yes', async () => {
    const run = async (...words: string[]) => {
      const cluster = forRun(load('hosts.yaml')[0]!)
      await prepare(backup, cluster, parseOptions(words, backup))
      return repositoriesOf(cluster).map(({ knownHostsFile }) => readFileSync(knownHostsFile!, 'utf8'))
    }
    inventory(sftp())
    serve('store.invalid', `store.invalid ${first.key}\n`)
    await assert.rejects(run(), { exit: 2, message: /secrets\/restic is missing/ })
    for (const name of ['restic', 'sftp']) write(`secrets/${name}`, 'secret')
    await assert.rejects(run('--yes'), { exit: 2, message: /is not known yet/ })
    write(OWN_KNOWN_HOSTS, `store.invalid ${first.key}\n`)
    assert.deepEqual(new Set(await run('--dry-run')), new Set([`store.invalid ${first.key}\n`]))
    assert.ok(!existsSync('secrets/known_hosts'))
    await run()
    assert.equal(trusted(), `store.invalid ${first.key}\n`)
  })
})
