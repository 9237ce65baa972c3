import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Comparison, hasWritesOf } from '../../../../../runbooks/etcd/cluster/data-comparison.ts'
import { cluster } from '../../../../simulation/cluster-spec.ts'
import { type Answers, asked, withData } from '../../../../simulation/fake-members.ts'

const demo = cluster()
const ACTIVE = { ActiveState: 'active' }

/** A member with a leader. It has a hash only for revision 50. `later` is its revision at a linearizable read. */
const member = (facts: Record<string, string | number>): Answers => {
  const { hash = 1, compaction = -1, later, ...metrics } = facts
  const page = { id: 2, version: '3.5.33', hasLeader: 1, revision: 50, size: 20480, link: 1, ...metrics }
  return {
    unit: ACTIVE,
    outputs: {
      member_status: Object.entries(page)
        .map(line => line.join(' '))
        .join('\n'),
      'hashkv -w json --rev 50': `"hash":${hash},"compact_revision":${compaction}`,
      'get health': `{"header":{"revision":${later ?? page.revision}}}`,
    },
  }
}
const keeper = (facts = {}) => member({ id: 1, link: 2, revision: 90, ...facts })
const withoutLeader = (revision: number) => ({ unit: ACTIVE, outputs: { current_revision: `${revision}` } })

const ROWS: [string, Answers, Answers, Comparison][] = [
  ['a member that is only behind', keeper(), member({}), 'all'],
  ['a member that was read after the keeper', keeper({ revision: 49, later: 50 }), member({}), 'all'],
  ['an empty member', keeper(), {}, 'all'],
  ['a member with a lower revision and other keys', keeper(), member({ hash: 2 }), 'not-all'],
  ['a member with a higher revision', keeper({ revision: 49 }), member({}), 'not-all'],
  ['a member without a leader, and with a higher revision', keeper(), withoutLeader(91), 'not-all'],
  ['a member without a leader, and with a lower revision', keeper(), withoutLeader(89), 'unknown'],
  ['a stopped member', keeper(), { files: withData(demo, 1) }, 'unknown'],
  ['a member that has missed a compaction', keeper({ compaction: 9 }), member({ hash: 2 }), 'unknown'],
  ['a member with another version', keeper(), member({ version: '3.6.17', hash: 2 }), 'unknown'],
  ['a large database', keeper({ size: 2e8 }), member({}), 'unknown'],
  ['another cluster with the same keys', keeper(), member({ id: 7 }), 'unknown'],
  ['another cluster with the same member ID', keeper({ link: 1 }), member({ id: 1 }), 'unknown'],
  ['a cluster that is down', {}, member({}), 'unknown'],
]

for (const [name, first, second, expected] of ROWS)
  test(`the comparison for ${name} is “${expected}”`, async () =>
    assert.equal(
      await asked(demo, [first, second], ({ members }) => hasWritesOf(members[0], members[1]!)),
      expected,
    ))
