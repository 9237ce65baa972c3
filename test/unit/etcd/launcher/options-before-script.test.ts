import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { sampleOf } from '../../simulation/kill.ts'
import { temporaryFolder } from '../../simulation/temporary-folder.ts'

const root = fileURLToPath(new URL('../../../../', import.meta.url))
const env = { ...process.env, PATH: `${root}bin:${process.env.PATH}` }
const OWN = ['bin/zx']
const PLAIN = ['node_modules/zx/build/cli.js']
const start = (zx: string[], line: string, input = '') =>
  spawnSync(process.execPath, [...zx, ...line.split(' ')], { cwd: root, env, input, encoding: 'utf8' })

const assertCorrected = (zx: string[], before: string, script: string, after = '') => {
  const { status, stdout, stderr } = start(zx, `${before} ${script}${after}`, 'console.log("input")')
  assert.deepEqual({ status, stdout }, { status: 2, stdout: '' })
  assert.match(stderr, /Options must come after the script/)
  assert.ok(stderr.includes(` zx ${script} ${before}${after}\n`), stderr)
}

const OPTIONS = ['--dry-run --verbose', '--hosts=a.yaml --limit=etcd1', '--hosts a.yaml', '--quiet']

for (const [name, zx] of Object.entries({ 'bin/zx': OWN, 'a plain zx': PLAIN })) {
  for (const before of sampleOf(OPTIONS, 4))
    test(`${name} refuses ${before} before the script, and prints the corrected command`, () =>
      assertCorrected(zx, before, 'runbooks/04-cluster.ts', ' --yes'))

  test(`${name} passes its own options to the runbook if they come after the script`, () => {
    const { status, stderr } = start(zx, 'runbooks/status.ts --verbose --install')
    assert.equal(status, 2)
    assert.match(stderr, /--install is not an option of this runbook/)
  })

  test(`with ${name}, an imported runbook does not run, even if an argument names it`, () => {
    const script = join(temporaryFolder(), 'mine.ts')
    writeFileSync(script, `import '${root}runbooks/status.ts'\nconsole.log('mine')`)
    writeFileSync(join(script, '../package.json'), '{ "type": "module" }')
    const { status, stdout, stderr } = start(zx, `${script} runbooks/status.ts --help`)
    assert.deepEqual({ status, stdout, stderr }, { status: 0, stdout: 'mine\n', stderr: '' })
  })
}

// A plain zx never starts the script with these options.
for (const before of sampleOf(['--dry-run', '-n', '-v', '-l etcd1 -i hosts.yaml', '-e a=1', '--help'], 3))
  test(`bin/zx refuses ${before} before the script, although zx would not start that script`, () =>
    assertCorrected(OWN, before, 'runbooks/all.ts'))

test('bin/zx refuses options before a script that is not a runbook', () =>
  assertCorrected(OWN, '--verbose', 'test/lab/lab.ts', ' --help'))

test('the refusal is an event if --json is before the script', () => {
  for (const zx of sampleOf([OWN, PLAIN], 2))
    assert.match(start(zx, '--json --quiet runbooks/status.ts').stdout, /^\{.*"event":"error".*"exit":2/)
})

test('options without a script are exit 2', () => {
  for (const line of sampleOf(['--dry-run', '--dry-run all', '--version 3.6'], 3)) {
    const { status, stderr } = start(OWN, line)
    assert.equal(status, 2)
    assert.ok(stderr.startsWith(`There is no script in ${line} `), stderr)
  }
})
