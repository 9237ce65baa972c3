import assert from 'node:assert/strict'
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { failed } from '../../../../lib/errors/problem.ts'
import type { Run, Runbook } from '../../../../lib/steps/run.ts'
import preflight from '../../../../runbooks/00-preflight.ts'
import startCluster from '../../../../runbooks/04-cluster.ts'
import pki from '../../../../runbooks/05-pki.ts'
import restore from '../../../../runbooks/09-restore.ts'
import move from '../../../../runbooks/16-move.ts'
import remove from '../../../../runbooks/19-remove.ts'
import { isPkiCopyOutdated } from '../../../../runbooks/etcd/backup/restic/pki.ts'
import type { UnownedCertificate } from '../../../../runbooks/etcd/health/unowned-certificates.ts'
import { encodeCrl } from '../../../../runbooks/etcd/pki/crl.ts'
import { revokeFormerMembers } from '../../../../runbooks/etcd/service/revoke.ts'
import { put } from '../../../simulation/machine.ts'
import { emptyCluster } from '../../../simulation/pki/running-cluster.ts'
import { running } from '../../../simulation/removal.ts'
import { simulate } from '../../../simulation/simulation.ts'
import { slowTest } from '../../../simulation/slow.ts'
import { CHAIN, withConfig } from '../../../simulation/started.ts'

const CLOSED = '/run/etcd-runbooks/connections-closed'
const part = (script: Runbook['script']): Runbook => ({ ...pki, script })

test('a last step runs once, after all parts, and not after a failure', async () => {
  const w = simulate(withConfig())
  const calls: string[] = []
  const last = (run: Run) => calls.push(`last step, included: ${run.isIncluded}`)
  const adding = part(async run => [run.atEnd(last), calls.push('part')])
  await w.run([adding, adding])
  assert.deepEqual(calls.splice(0), ['part', 'part', 'last step, included: false'])

  await assert.rejects(w.run([adding, part(() => Promise.reject(failed('no')))]))
  assert.deepEqual(calls, ['part'])
})

/** Prepared members without certificates. Their restic keeps one copy of pki/ in `copy`. */
const withRepository = async (t: TestContext) => {
  const { w, demo, folder } = emptyCluster({
    functions: { close_connections: m => put(m, CLOSED, [], { modified: 9e9 }) },
  })
  t.mock.method(preflight, 'script', async () => {})
  await w.run(CHAIN.slice(0, -1))
  const copy = join(folder, 'copy')
  const file = (name: string, text: string) => {
    writeFileSync(join(folder, name), text, { mode: name === 'restic' ? 0o700 : 0o600 })
    return join(folder, name)
  }
  file(
    'restic',
    `#!/bin/sh
case $1 in
  version) echo restic 0.14.0 ;;
  snapshots) echo [] ;;
  backup) cp -r . ${copy} ;;
  restore) cp -r ${copy}/. "\${4#*=}" ;;
esac`,
  )
  demo.backup.elsewhere = {
    repository: 'rest:backups',
    passwordFile: file('password', 'one'),
    environmentFile: file('environment', `PATH=${folder}:/usr/bin:/bin`),
    keepDaily: 30,
    prune: true,
    pki: { repository: 'rest:pki', passwordFile: file('pki-password', 'two') },
  }
  const copiedKeys = () => (existsSync(copy) ? readdirSync(copy).filter(name => name.endsWith('.key')) : [])
  return { w, demo, copy, copiedKeys }
}
const KEYS = ['client-ca.key', 'peer-ca.key']

/** The runbook's definition, with a script that only includes 05-pki. */
const onlyPki = (runbook: Runbook): Runbook => ({ ...runbook, script: run => run.include(pki) })

for (const runbook of [startCluster, onlyPki(move)])
  test(`${runbook.name} copies the CA keys that it has created`, async t => {
    const { w, demo, copiedKeys } = await withRepository(t)
    await w.run(runbook)
    assert.deepEqual([copiedKeys(), isPkiCopyOutdated(demo)], [KEYS, false])
  })

test('04-cluster copies the CA keys of a run that was stopped', async t => {
  const { w, copiedKeys } = await withRepository(t)
  w.quitAt('Write the bootstrap marker files')
  await assert.rejects(w.run(startCluster, ['--confirm']), { exit: 130 })
  assert.deepEqual(copiedKeys(), [])
  await w.run(startCluster)
  assert.deepEqual(copiedKeys(), KEYS)
})

test('a restore writes nothing to restic, also if it has created CAs', async t => {
  const { w, demo, copiedKeys } = await withRepository(t)
  await w.run(onlyPki(restore))
  assert.deepEqual([copiedKeys(), isPkiCopyOutdated(demo)], [[], true])
})

test('a folder that was handed out needs a new copy, or the next fetch would undo that', async t => {
  const { w, demo } = await withRepository(t)
  await w.run(startCluster)
  mkdirSync(`${demo.pki.directory}/access/pg`, { recursive: true })
  writeFileSync(`${demo.pki.directory}/access/pg/handed-out`, '')
  assert.ok(isPkiCopyOutdated(demo))
})

test('a revocation reaches the copy, also in a run that issues no certificate', async t => {
  const { w, demo, copy } = await withRepository(t)
  await w.run(startCluster)
  const former = [{ kind: 'member', name: 'etcd4', serial: '7A01', isRetired: true }] as UnownedCertificate[]
  await w.run(run => revokeFormerMembers(run, former, former))
  assert.deepEqual(
    [readFileSync(`${copy}/revoked-serials`, 'utf8'), isPkiCopyOutdated(demo)],
    ['7A01\n', false],
  )
})

test('19-remove copies the revocations that only the members had', slowTest(), async t => {
  const { w, demo, copy } = await withRepository(t)
  await w.run(startCluster)
  const { pki, backup } = demo
  const old = await running()
  const crl = Buffer.from(encodeCrl(['7A01'])).toString('base64')
  old.forge((_, query, honest) => (query.includes('base64 -w 0') ? crl : honest))
  await old.run(remove, ['--skip-backup'], { ...old.demo, pki, backup })
  assert.equal(readFileSync(`${copy}/revoked-serials`, 'utf8'), '7A01\n')
})
