import assert from 'node:assert/strict'
import { test } from 'node:test'
import { failed, type Problem, unreachable } from '../../../../lib/errors/problem.ts'
import { logInAfterBoot } from '../../../../lib/steps/boot.ts'
import { connectCluster } from '../../../../lib/steps/connect.ts'
import { factCache } from '../../../../lib/steps/facts.ts'
import { forRun } from '../../../../runbooks/etcd/inventory/run-state.ts'
import { cluster } from '../../../simulation/cluster-spec.ts'
import { fakeConnection } from '../../../simulation/fake-hosts.ts'

const waitFor = async (problem: Problem) => {
  const spec = cluster()
  const connection = fakeConnection(spec.members[0]!, problem)
  const { members } = (await connectCluster(forRun(spec), async () => connection, factCache())).cluster
  return logInAfterBoot(members[0]!, connection, 'old', 0)
}

test('after a reboot, a failed login is exit 3, and a failed read keeps its own error', async () => {
  await assert.rejects(waitFor(unreachable('no route')), { exit: 3, message: /is not back/ })
  await assert.rejects(waitFor(failed('Cannot read')), { exit: 1, message: 'Cannot read' })
})
