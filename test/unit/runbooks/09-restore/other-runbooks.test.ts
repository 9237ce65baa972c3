import assert from 'node:assert/strict'
import { test } from 'node:test'
import { operationMarker } from '../../../../runbooks/etcd/inventory/paths.ts'
import { runbooks } from '../../../docs/runbook-pages.ts'
import { cluster } from '../../../simulation/cluster-spec.ts'
import { simulate } from '../../../simulation/simulation.ts'

const demo = cluster()
// A load balancer may share the machine of a member.
demo.loadBalancers = [{ ...demo.members[0]!, name: 'lb1', role: 'loadBalancer' }]

test('an unfinished restore stops every other runbook that changes hosts', async () => {
  for (const book of await runbooks()) {
    const { name } = book
    if (book.readOnly || 'runLocally' in book || name === '09-restore') continue
    const w = simulate(demo)
    w.write('etcd2', operationMarker(demo, demo.members[1]!), '{"format":1,"again":"09-restore.ts"}')
    await assert.rejects(w.run(book), { exit: 5, message: /09-restore .* etcd2/ }, name)
    assert.deepEqual(w.log, [], name)
  }
})
