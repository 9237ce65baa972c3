import assert from 'node:assert/strict'
import { lutimesSync, mkdirSync, symlinkSync, utimesSync } from 'node:fs'
import { type TestContext, test } from 'node:test'
import { clearFailedStart } from '../../../../lib/resources/systemd.ts'
import { sandbox } from '../../../simulation/sandbox.ts'

/** A host with a unit in this state for this many seconds, and a changed file. Returns the systemctl calls before its start. */
const after = async (t: TestContext, state: string, startedAgo: number, now = 'running') => {
  const { run, stub, write, at, read } = sandbox(t, { '/run/systemd/units': 'units' })
  write('ca.crt', 'an authority')
  // A restored file may have its old modification time.
  utimesSync(at('ca.crt'), 0, 0)
  const began = Date.now() / 1000 - startedAgo
  mkdirSync(at('units'))
  symlinkSync('an id', at('units/invocation:etcd.service'))
  lutimesSync(at('units/invocation:etcd.service'), began, began)
  stub(
    'systemctl',
    `case $1 in show) echo ActiveState=${state} SubState=${now} ;; *) echo $1 >>${at('verbs')} ;; esac`,
  )
  const { code, stderr } = await run([clearFailedStart('etcd.service', [at('none'), at('ca.crt')])])
  assert.equal(code, 0, stderr)
  return read('verbs')!
}

const STARTED = 'reset-failed\n'
const RENEWED = 'stop\nreset-failed\n'

test('a starting service is restarted if one of its files has changed', async t => {
  assert.equal(await after(t, 'activating', 60), RENEWED)
})

test('one that began after the change is left to start', async t => {
  assert.equal(await after(t, 'activating', -60), STARTED)
})

test('one that does not run, or is up, is never restarted by it', async t => {
  assert.equal(await after(t, 'inactive', 60), STARTED)
  assert.equal(await after(t, 'active', 60), STARTED)
})

test('a service that waits for an automatic restart starts immediately', async t => {
  for (const state of ['auto-restart', 'auto-restart-queued'])
    assert.equal(await after(t, 'activating', -60, state), RENEWED)
})
