import assert from 'node:assert/strict'
import fs, { chmodSync, mkdirSync, writeFileSync } from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { type TestContext, test } from 'node:test'
import { parseOptions } from '../../../../lib/cli/options.ts'
import jobs from '../../../../runbooks/20-jobs.ts'
import { needs } from '../../../simulation/needs.ts'
import { temporaryFolder } from '../../../simulation/temporary-folder.ts'

const INVENTORY = 'clusters: { a: { members: { etcd1: 10.0.0.1 } } }\njobs: { command: cat }'

/** The exit code and the events of a dry run, as on a machine with systemd. */
const dryRun = async (t: TestContext, inventory: string) => {
  const { existsSync } = fs
  t.mock.method(fs, 'existsSync', (path: string) => path === '/run/systemd/system' || existsSync(path))
  const { write } = process.stdout
  let events = ''
  // The test runner also writes to standard output.
  t.mock.method(process.stdout, 'write', (text: string | Buffer) => {
    if (!String(text).startsWith('{"')) return write.call(process.stdout, text)
    events += text
    return true
  })
  syncBuiltinESMExports()
  try {
    const words = ['--hosts', inventory, '--dry-run', '--json']
    return { exit: await jobs.runLocally(parseOptions(words, jobs), words), events }
  } finally {
    t.mock.restoreAll()
    syncBuiltinESMExports()
  }
}

for (const open of ['hosts.yaml', '.git/hooks'])
  test(`root gets no jobs if another user can change ${open}`, needs('root'), async t => {
    const folder = temporaryFolder()
    writeFileSync(`${folder}/hosts.yaml`, INVENTORY)
    mkdirSync(`${folder}/.git/hooks`, { recursive: true })
    chmodSync(`${folder}/${open}`, 0o777)
    const { exit, events } = await dryRun(t, `${folder}/hosts.yaml`)
    assert.match(events, /The jobs would run as root, but another user can change /)
    assert.equal(exit, 5)
  })

test('jobs.fetch is refused in a directory of pnpm', needs('root'), async t => {
  const folder = temporaryFolder()
  writeFileSync(`${folder}/hosts.yaml`, INVENTORY.replace('cat', 'cat, fetch: true'))
  mkdirSync(`${folder}/node_modules/.pnpm`, { recursive: true })
  const { exit, events } = await dryRun(t, `${folder}/hosts.yaml`)
  assert.match(events, /jobs\.fetch needs npm/)
  assert.equal(exit, 5)
})
