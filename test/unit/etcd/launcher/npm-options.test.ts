import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { temporaryFolder } from '../../simulation/temporary-folder.ts'

const root = fileURLToPath(new URL('../../../../', import.meta.url))
const cwd = temporaryFolder()
const scripts = { apply: `"${root}bin/zx" runbooks/04-cluster.ts --yes` }
writeFileSync(join(cwd, 'package.json'), JSON.stringify({ scripts }))

const npmRun = (words: string) =>
  spawnSync('npm', ['run', 'apply', ...words.split(' ')], { cwd, encoding: 'utf8' })

for (const option of ['--dry-run', '-n', '--check', '--limit=etcd1', '--restart'])
  test(`a runbook does not start if npm has taken ${option}`, () => {
    const { status, stderr } = npmRun(option)
    assert.equal(status, 2)
    assert.ok(stderr.includes(`npm has taken ${option.split('=')[0]},`), stderr)
  })

test('npm can have its own options, and passes the options after --', () =>
  assert.match(npmRun('--yes --silent -- --limit etcd1').stderr, /hosts.yaml does not exist/))
