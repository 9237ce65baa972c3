import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { sampleOf } from '../../../../simulation/kill.ts'
import { slowTest } from '../../../../simulation/slow.ts'
import { temporaryFolder } from '../../../../simulation/temporary-folder.ts'

const root = fileURLToPath(new URL('../../../../../', import.meta.url))
const cwd = temporaryFolder()
const scripts = {
  apply: `"${root}bin/zx" runbooks/04-cluster.ts --yes`,
  'by-name': 'etcd-runbooks 04-cluster',
}
writeFileSync(join(cwd, 'package.json'), JSON.stringify({ scripts }))
writeFileSync(join(cwd, '.npmrc'), 'yes=false\n')
mkdirSync(join(cwd, 'node_modules/.bin'), { recursive: true })
symlinkSync(`${root}bin/zx`, join(cwd, 'node_modules/.bin/zx'))
symlinkSync(`${root}bin/zx`, join(cwd, 'node_modules/.bin/etcd-runbooks'))

const npmRun = (words: string) =>
  spawnSync('npm', ['run', 'apply', ...words.split(' ')], { cwd, encoding: 'utf8' })

for (const option of sampleOf(['--dry-run', '-n', '--check', '--limit=etcd1', '--restart'], 3))
  test(`a runbook does not start if npm has taken ${option}`, slowTest(), () => {
    const { status, stderr } = npmRun(option)
    const [name] = option.split('=')
    // Since version 12, npm itself refuses an option that it does not know.
    const isUnknownToNpm = stderr.includes('EUNKNOWNCONFIG')
    assert.equal(status, isUnknownToNpm ? 1 : 2)
    assert.ok(stderr.includes(isUnknownToNpm ? `- ${name}\n` : `npm has taken ${name},`), stderr)
  })

test('npm can have its own options, and passes the options after --', slowTest(), () =>
  assert.match(npmRun('--silent -- --limit etcd1').stderr, /hosts.yaml does not exist/),
)

const LINES = [
  ['npx --dry-run zx runbooks/04-cluster.ts', /npm has taken --dry-run/],
  ['npm exec etcd-runbooks 04-cluster -n', /npm has taken -n/],
  ['npm run by-name -n', /npm has taken -n/],
  ['npx --json zx runbooks/04-cluster.ts', /npm has taken --json/],
  ['npm exec zx runbooks/12-rotate-certificates.ts --ca client', /npm has taken --ca/],
  ['npm exec zx runbooks/04-cluster.ts -n', /npm has taken -n/],
  ['npx zx runbooks/04-cluster.ts --sudo-password-fd 3', /npx does not pass file descriptor 3/],
  ['npx --yes zx runbooks/04-cluster.ts --sudo-password-fd 0', /hosts.yaml does not exist/],
] as const
for (const [line, expected] of sampleOf(LINES, 4))
  test(`${line}: ${expected.source}`, slowTest(), () =>
    assert.match(spawnSync(line, { cwd, encoding: 'utf8', shell: true }).stderr, expected),
  )
