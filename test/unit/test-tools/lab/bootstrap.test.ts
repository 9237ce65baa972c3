import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { cpSync, mkdirSync, writeFileSync } from 'node:fs'
import { test } from 'node:test'
import { ROOT } from '../../../lab/paths.ts'
import { temporaryFolder } from '../../../simulation/temporary-folder.ts'

/** Runs a command in a fresh clone, on a machine with these programs. apt-get and npm only print their call. */
const onMachine = (programs: Record<string, string>, command: string) => {
  const cwd = temporaryFolder()
  for (const path of ['.ci/run', 'test/lab/bootstrap.sh', 'test/lab/why-no-lab.sh'])
    cpSync(ROOT + path, `${cwd}/${path}`)
  mkdirSync(`${cwd}/node_modules`)
  const usual = {
    id: 'echo 0',
    'dpkg-query': ':',
    'apt-get': 'echo called apt-get >&2',
    npm: 'echo called npm $1 >&2',
  }
  for (const [name, text] of Object.entries({ ...usual, ...programs }))
    writeFileSync(`${cwd}/${name}`, `#!/bin/sh\n${text}\n`, { mode: 0o755 })
  return spawnSync('sh', ['-c', `PATH=$PWD:$PATH; ${command}`], { cwd, encoding: 'utf8' })
}

const CONTAINER = { unshare: 'exit 1' }

for (const [reason, programs] of Object.entries<Record<string, string>>({
  'does not run Linux': { uname: 'echo Darwin', id: 'echo 501' },
  'not root': { id: 'echo 1000' },
  'unprivileged container': CONTAINER,
}))
  test(`the demo stops before any installation: ${reason}`, () => {
    const { status, stderr } = onMachine(programs, 'sh test/lab/bootstrap.sh')
    assert.equal(status, 2)
    assert.match(stderr, new RegExp(`${reason}.*machine or a VM.*Quick start.*onboarding`, 's'))
    assert.doesNotMatch(stderr, /called/)
  })

test('without a lab, npm test installs only the npm modules', () => {
  const { status, stderr } = onMachine(CONTAINER, 'sh test/lab/bootstrap.sh --lab-optional')
  assert.deepEqual([status, stderr], [0, 'called npm ci\n'])
})

test('without a lab, CI fails', () => {
  const { status, stdout } = onMachine(CONTAINER, 'bash .ci/run')
  assert.deepEqual([status, stdout], [1, '0 passed, 1 failed\n'])
})
