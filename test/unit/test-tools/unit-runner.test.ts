import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { test } from 'node:test'
import { ROOT } from '../../lab/paths.ts'
import { unitFailures, unitSkips } from '../../runner/failures.ts'
import { temporaryFolder } from '../simulation/temporary-folder.ts'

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
  const words = ['--import', 'tsx', '--test-reporter=tap', 'test/runner/unit.ts', ...files]
  const env = { ...process.env, NODE_TEST_CONTEXT: undefined }
  const { status, stdout, stderr } = spawnSync(process.execPath, words, { cwd: ROOT, env, encoding: 'utf8' })
  assert.equal(status, 1)
  assert.match(unitFailures(stdout).join(), /at load.*in a hook.*uncaught/s)
  assert.deepEqual([...unitSkips(stdout)], [['needs root', 1]])
  assert.doesNotMatch(stderr, /MockTimers/)
})
