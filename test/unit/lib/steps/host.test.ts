import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ProcessOutput } from 'zx'
import type { Connection } from '../../../../lib/ssh/connection.ts'
import { connectCluster } from '../../../../lib/steps/connect.ts'
import type { FactCache } from '../../../../lib/steps/facts.ts'
import { lastLines } from '../../../../lib/steps/host.ts'
import { forRun } from '../../../../runbooks/etcd/inventory/run-state.ts'
import { cluster } from '../../../simulation/cluster-spec.ts'
import { CRASHES } from '../../../simulation/crashes.ts'
import { stubLog } from '../../../simulation/journal.ts'
import { call, sandbox } from '../../../simulation/sandbox.ts'

test("the causes of two failed downloads survive curl's long explanation", () => {
  const explanation = 'More details here\n\ncurl failed to verify\nthe server. Please visit\nthe web page.\n'
  const stderr = `curl: (60) expired\n${explanation}curl: (60) self-signed\n${explanation}all downloads failed\n`
  const shown = lastLines(new ProcessOutput(1, null, '', stderr, stderr))
  assert.match(shown, /^curl: \(60\) expired\ncurl: \(60\) self-signed\n.*all downloads failed$/s)
})

for (const [cause, stack] of CRASHES)
  test(`the last lines of a Go program show its crash, not its stack: ${cause.split('\n').at(-1)}`, () => {
    const stderr = `restoring\n${cause}\n${stack}\nthe restore failed\n`
    const shown = lastLines(new ProcessOutput(2, null, '', stderr, stderr))
    assert.equal(shown, `restoring\n${cause}\nthe restore failed`)
  })

test('shell functions also cut the stack before they choose the last lines', async t => {
  const box = sandbox(t)
  const { run, stub, write, at } = box
  stub('crash', `cat ${at('crash')}; exit 2`)
  for (const [cause, stack] of CRASHES) {
    write('crash', `${cause}\n${stack}\n`)
    stubLog(box, ...`${cause}\n${stack}`.split('\n'))
    for (const words of [
      ['retry', '1', 'failed', 'crash'],
      ['unit_failed', 'a.service'],
    ]) {
      const { stderr } = await run([call(words)])
      assert.ok(stderr.startsWith(`${cause}\n`), stderr)
    }
  }
})

test('a SIGKILL counts as a timeout only after the time is over', async () => {
  const run: Connection['run'] = async () => ({ code: 137, stdout: '', stderr: '' })
  const connected = await connectCluster(
    forRun(cluster()),
    async () => ({ run }) as Connection,
    {} as FactCache,
  )
  const because = (timeout: number) =>
    connected.cluster.members[0]!.$({ timeout })`etcdutl`.catch(error => error.details.because)
  assert.equal(await because(3600), 'it exited with code 137 (SIGKILL)')
  assert.equal(await because(0), 'it did not finish within 0 s')
})
