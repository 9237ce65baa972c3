import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { mkdirSync, writeFileSync } from 'node:fs'
import { test } from 'node:test'
import { ROOT } from '../../../lab/paths.ts'
import { architecture } from '../../../lab/releases.ts'
import { needs } from '../../simulation/needs.ts'
import { temporaryFolder } from '../../simulation/temporary-folder.ts'

test('no test starts if ETCD_RUNBOOKS_ETCD names a version without an archive', needs('dpkg'), async () => {
  const [folder, arch] = [temporaryFolder(), await architecture()]
  // A cached release of Debian prevents a download.
  mkdirSync(`${folder}/etcd/sid-${arch}`, { recursive: true })
  writeFileSync(`${folder}/etcd/sid-${arch}/version`, '3.5.30\n')
  const env = {
    ...process.env,
    ETCD_RUNBOOKS_ETCD: '3.6.99',
    ETCD_RUNBOOKS_CACHE: folder,
    ETCD_RUNBOOKS_ARCHIVES: folder,
  }
  const { status, stdout, stderr } = spawnSync('bin/zx', ['test/runner/all.ts', 'e2e/chain.bats'], {
    cwd: ROOT,
    env,
    encoding: 'utf8',
  })
  assert.deepEqual({ status, stdout }, { status: 2, stdout: '' })
  assert.match(stderr, /There is no etcd 3\.6\.99 for the lab.*Debian has .*3\.5\.30/s)
  assert.ok(stderr.includes(`put etcd-v3.6.99-linux-${arch}.tar.gz into ${folder}`), stderr)
})
