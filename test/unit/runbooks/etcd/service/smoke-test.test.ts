import assert from 'node:assert/strict'
import { test } from 'node:test'
import { smokeTest } from '../../../../../runbooks/etcd/service/smoke-test.ts'
import { cluster } from '../../../../simulation/cluster-spec.ts'
import { runningEtcd } from '../../../../simulation/etcd.ts'
import { call, sandbox } from '../../../../simulation/sandbox.ts'
import { simulate } from '../../../../simulation/simulation.ts'

test('the smoke test passes if a delete times out, but was committed', async t => {
  const commands: string[][] = []
  const w = simulate(cluster(), { functions: { must_print: (_, words) => void commands.push(words) } })
  await w.run(async run => {
    await run.ensure('Start', run.members, () => [runningEtcd])
    await smokeTest(run)
  })
  const { at, run, stub } = sandbox(t)
  stub(
    'etcdctl',
    `[ ! -e ${at('deleted')} ] || exec echo 0
: >${at('deleted')}
echo 'Error: context deadline exceeded' >&2; exit 1`,
  )
  const deletion = commands.find(words => words.includes('del'))!
  assert.deepEqual(await run([call(['must_print', ...deletion])]), { code: 0, stderr: '' })
})
