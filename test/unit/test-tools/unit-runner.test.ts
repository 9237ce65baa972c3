import assert from 'node:assert/strict'
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { ROOT } from '../../lab/paths.ts'
import { textOf } from '../../runner/bats.ts'
import { skipsIn, unitFailures } from '../../runner/failures.ts'
import { temporaryFolder } from '../../simulation/temporary-folder.ts'

test('a file that fails does not stop the next files, and uncaught errors and skips are reported', () => {
  const folder = temporaryFolder()
  const files = [
    "throw new Error('at load')",
    "after(() => { throw new Error('in a hook') }); test('a', () => {})",
    "test('b', () => { Promise.reject(new Error('uncaught')); return new Promise(done => setTimeout(done, 9)) })",
    "test('c', t => t.mock.timers.enable({ apis: ['Date'] })); test('d', { skip: 'needs root' })",
  ].map((code, at) => {
    writeFileSync(`${folder}/${at}.mjs`, `import { after, test } from 'node:test'\n${code}`)
    return `${folder}/${at}.mjs`
  })
  const words = ['--test-reporter=tap', 'test/runner/unit.ts', ...files]
  const env = { ...process.env, NODE_TEST_CONTEXT: undefined }
  const { status, stdout, stderr } = spawnSync(process.execPath, words, { cwd: ROOT, env, encoding: 'utf8' })
  assert.equal(status, 1)
  assert.match(unitFailures(stdout).join(), /at load.*in a hook.*uncaught/s)
  assert.deepEqual(skipsIn(stdout), ['needs root'])
  assert.doesNotMatch(stderr, /MockTimers/)
})

test('SKIP_SLOW leaves out a slow test, and most rows of a slow table', () => {
  const file = `${temporaryFolder()}/slow.mjs`
  writeFileSync(
    file,
    `import { test } from 'node:test'
    import { slowTest } from '${ROOT}test/simulation/slow.ts'
    test('single', slowTest(), () => {})
    for (let row = 0; row < 10; row++) test('row', slowTest(), () => {})`,
  )
  const skips = (SKIP_SLOW?: string) => {
    const env = { ...process.env, NODE_TEST_CONTEXT: undefined, SKIP_SLOW }
    const { stdout } = spawnSync(process.execPath, ['--test-reporter=tap', file], { env, encoding: 'utf8' })
    return skipsIn(stdout).length
  }
  assert.deepEqual([skips('1'), skips()], [9, 0])
})

const ONLY_UNIT = ['bin/zx', 'test/runner/only-unit.ts']

test('each process draws the same cases, and the command to repeat names only the failed file', () => {
  const folder = temporaryFolder()
  for (const name of ['fails', 'passes'])
    writeFileSync(
      `${folder}/${name}.test.ts`,
      `import { writeFileSync } from 'node:fs'
      import { test } from 'node:test'
      import * as fc from '${import.meta.resolve('fast-check')}'
      writeFileSync('${folder}/${name}', (await fc.sample(fc.nat())).join())
      test('a', () => { if (${name === 'fails'}) throw new Error() })`,
    )
  const env = { ...process.env, KILL_AT: 'all' }
  const { stdout } = spawnSync(process.execPath, [...ONLY_UNIT, folder], { cwd: ROOT, env, encoding: 'utf8' })
  assert.equal(readFileSync(`${folder}/fails`, 'utf8'), readFileSync(`${folder}/passes`, 'utf8'))
  assert.match(stdout, /^again: KILL_AT=all npm run test:unit -- \S+fails\.test\.ts$/m)
})

test('Ctrl-C stops the process of a test, and its child in another session', async () => {
  const folder = temporaryFolder()
  writeFileSync(
    `${folder}/waits.test.ts`,
    `import { spawn } from 'node:child_process'
    spawn('sh', ['-c', 'echo $PPID $$ >${folder}/pids; exec sleep 120'], { detached: true })`,
  )
  const runner = spawn(process.execPath, [...ONLY_UNIT, folder], { cwd: ROOT })
  while (!textOf(`${folder}/pids`)) {
    assert.equal(runner.exitCode, null)
    await sleep(50)
  }
  runner.kill('SIGINT')
  const [code] = await once(runner, 'exit')
  for (const pid of textOf(`${folder}/pids`).trim().split(' '))
    assert.equal(textOf(`/proc/${pid}/cmdline`), '')
  assert.equal(code, 130)
})
