import assert from 'node:assert/strict'
import { test } from 'node:test'
import { keepsLackingVotes } from '../../../../../runbooks/etcd/health/election.ts'
import { slowTest } from '../../../../simulation/slow.ts'
import { started, withConfig } from '../../../../simulation/started.ts'

test('the wait for an election uses the timeout of the members, not a pending edit', slowTest(), async t => {
  let hasLeader = true
  const w = await started(withConfig('election-timeout: 5000'), {
    output: (_, script, { name }) =>
      hasLeader || !script.startsWith('member_status')
        ? undefined
        : `id ${name.at(-1)}\nhasLeader 0\nlink 1\nlink 2\nlink 3`,
  })
  hasLeader = false
  let now = Date.now()
  t.mock.method(Date, 'now', () => (now += 9000))
  await w.run(async ({ cluster }) => assert.equal(await keepsLackingVotes(cluster), true), [], withConfig())
  assert.match(JSON.stringify(w.events), /waiting up to 50 s/)
})
