import assert from 'node:assert/strict'
import { test } from 'node:test'
import { firstFailure, refused } from '../../../../lib/errors/problem.ts'
import type { Run } from '../../../../lib/steps/run.ts'
import { waitFor } from '../../../../lib/steps/wait.ts'
import { etcdService } from '../../../../runbooks/etcd/service/restart.ts'
import { cluster } from '../../../simulation/cluster-spec.ts'
import { exitsWith, fakeCluster } from '../../../simulation/fake-hosts.ts'
import { asked } from '../../../simulation/fake-members.ts'
import { simulate } from '../../../simulation/simulation.ts'

test('a wait shows its reason once, and its error names the limit', async () => {
  const w = simulate(cluster())
  await assert.rejects(
    w.run(run =>
      run.check(
        'Wait',
        waitFor(run.cluster, () => refused('no leader'), 0.3),
      ),
    ),
    { exit: 5, details: { state: 'nothing was changed', because: 'the wait timed out after 0.3 s' } },
  )
  const lines = w.events.flatMap(event => (event.event === 'output' ? event.line : []))
  assert.deepEqual(lines, ['waiting up to 0.3 s. no leader'])
})

test('the wait for peer connections ends with the error of a member that has crashed', async () => {
  const crashed = { unit: { SubState: 'auto-restart' }, outputs: { last_etcd_errors: 'bad cipher' } }
  const problem = await asked(cluster(), [crashed], ({ members }) => {
    const run: Partial<Run> = { cluster: members[0]!.cluster, traits: {} }
    return firstFailure(etcdService(run as Run).unavailable?.(members[0]!))
  })
  assert.equal(problem?.details.output, 'bad cipher')
})

test('a wait repeats a failed read, and throws it only at its end', async () => {
  let failures = 2
  const connected = await fakeCluster(
    cluster(),
    host => query => (failures-- > 0 ? exitsWith(124, host, query) : 'up'),
  )
  const check = async () => void (await connected.members[0]!.output('date'))
  assert.deepEqual(await waitFor(connected, check), [])

  failures = Number.POSITIVE_INFINITY
  connected.facts.clear()
  await assert.rejects(waitFor(connected, check, 0.15), { message: 'Cannot read the state of etcd1' })
  const [returned] = await waitFor(connected, () => check().catch(error => error), 0.15)
  assert.match(returned!.details.because!, /the wait timed out/)
})
