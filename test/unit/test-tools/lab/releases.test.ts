import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { mkdirSync, writeFileSync } from 'node:fs'
import { test } from 'node:test'
import { ROOT } from '../../../lab/paths.ts'
import { architecture } from '../../../lab/releases.ts'
import { needs } from '../../../simulation/needs.ts'
import { temporaryFolder } from '../../../simulation/temporary-folder.ts'

test('no test starts if ETCD_RUNBOOKS_ETCD names a version without an archive', needs('lab'), async () => {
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

for (const [inSid, expected] of Object.entries({ '3.5.36': /^3\.5\.36$/m, '3.6.17': /^needs etcd 3\.5\.26/ }))
  test(`etcd ${inSid} in Debian sid affects only the tests that need a late 3.5`, needs('dpkg'), async () => {
    const [folder, arch] = [temporaryFolder(), await architecture()]
    for (const [suite, version] of Object.entries({ sid: inSid, trixie: '3.5.16' })) {
      mkdirSync(`${folder}/etcd/${suite}-${arch}`, { recursive: true })
      for (const name of ['version', `etcd-v${version}-linux-${arch}.tar.gz`])
        writeFileSync(`${folder}/etcd/${suite}-${arch}/${name}`, version)
    }
    const env = {
      ...process.env,
      ETCD_RUNBOOKS_ETCD: '',
      ETCD_RUNBOOKS_CACHE: folder,
      ETCD_RUNBOOKS_ARCHIVES: folder,
    }
    const script = `import * as lab from './test/lab/releases.ts'
      console.log((await lab.release()).version)
      console.log(await lab.newestPatch('3.5.26').catch(error => error.message))`
    const { stdout } = spawnSync('node', ['--input-type=module', '-e', script], {
      cwd: ROOT,
      env,
    })
    const [usual, late = ''] = String(stdout).split('\n')
    assert.equal(usual, '3.5.16')
    assert.match(late, expected)
  })
