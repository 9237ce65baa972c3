import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { sampleOf } from '../../../../simulation/kill.ts'
import { slowTest } from '../../../../simulation/slow.ts'
import { temporaryFolder } from '../../../../simulation/temporary-folder.ts'

const root = fileURLToPath(new URL('../../../../../', import.meta.url))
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
    test(`${name} refuses ${before} before the script, and prints the corrected command`, slowTest(), () =>
      assertCorrected(zx, before, 'runbooks/04-cluster.ts', ' --yes'),
    )

  test(`${name} passes its own options to the runbook if they come after the script`, slowTest(), () => {
    const { status, stderr } = start(zx, 'runbooks/status.ts --verbose --install')
    assert.equal(status, 2)
    assert.match(stderr, /--install is not an option of this runbook/)
  })

  test(`with ${name}, an imported runbook does not run, even if an argument names it`, slowTest(), () => {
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

const team = temporaryFolder()
const SHOW =
  'console.log(JSON.stringify([argv, $.quiet, $.verbose, $.cwd, $.shell, $.prefix, $.preferLocal, process.env.A]))'
for (const [name, text] of Object.entries({
  'package.json': '{ "type": "module" }',
  '.env': 'A=1',
  deploy: SHOW,
  'deploy.ts': SHOW,
  'mine.ts':
    "import { runbook } from 'etcd-runbooks'\nrunbook(import.meta, { title: 'Mine' }, async () => {})",
  'kit.ts': "import 'etcd-runbooks'",
}))
  writeFileSync(join(team, name), text)
const inTeam = ([zx]: string[], line: string) => {
  const { status, stdout, stderr } = spawnSync(process.execPath, [root + zx, ...line.split(' ')], {
    cwd: team,
    // No test may reach a registry.
    env: { ...env, npm_config_offline: 'true' },
    input: 'console.log("input")',
    encoding: 'utf8',
  })
  return { status, output: stdout + stderr }
}

const ZX_LINES = [
  '--quiet deploy.ts all --dry-run',
  `--verbose --cwd ${team} --env .env deploy.ts runbooks/all.ts`,
  '--shell /bin/sh --prefix=: -l -i deploy.ts -- a',
  '--ext ts deploy status',
  '--eval console.log(argv._) deploy.ts',
]
for (const line of sampleOf(ZX_LINES, 3))
  test(
    `a script that is not a runbook runs as with a plain zx: ${line.replace(team, 'DIRECTORY')}`,
    slowTest(),
    () => assert.deepEqual(inTeam(OWN, line), { ...inTeam(PLAIN, line), status: 0 }),
  )

test('--prefer-local does not take the script for its directory', () =>
  assert.match(
    inTeam(OWN, '--env .env --prefer-local deploy.ts -l deploy').output,
    /"l":"deploy".*true,"1"\]/,
  ))

for (const [line, expected] of [
  ['--quiet --dry-run deploy.ts a', ' zx --quiet deploy.ts --dry-run a\n'],
  ['-e a=1 mine.ts', ' zx mine.ts -e a=1\n'],
  ['--cluster all --dry-run status', ' zx status --cluster all --dry-run\n'],
  ['--dry-run runbooks/statsu.ts', 'Did you mean:\nzx runbooks/status.ts\n'],
  ['--install kit.ts', '--install cannot install etcd-runbooks'],
] as const)
  test(`bin/zx refuses ${line}`, slowTest(), () => {
    const { status, output } = inTeam(OWN, line)
    assert.equal(status, 2)
    assert.ok(output.includes(expected), output)
  })

test('the refusal is an event if --json is before the script', () => {
  for (const zx of sampleOf([OWN, PLAIN], 2))
    assert.match(start(zx, '--json --quiet runbooks/status.ts').stdout, /^\{.*"event":"error".*"exit":2/)
})

test('options without a script are exit 2', () => {
  for (const line of sampleOf(['--dry-run', '--limit etcd1', '--version 3.6'], 3)) {
    const { status, stderr } = start(OWN, line)
    assert.equal(status, 2)
    assert.ok(stderr.startsWith(`There is no script in ${line} `), stderr)
  }
})
