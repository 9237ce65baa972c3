import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import {
  hexId,
  parseEtcdJson,
  readEndpointStatus,
  readMemberList,
} from '../../../../../runbooks/etcd/cluster/etcdctl-json.ts'
import { anyCodePoint } from '../../../../simulation/code-points.ts'

// As etcdctl 3.4.23 and 3.5.30 print them.
const STATUS_34 =
  '[{"Endpoint":"http://10.0.0.11:2379","Status":{"header":{"cluster_id":17237436991929493444,"member_id":9372538179322589801,"revision":12,"raft_term":2},"version":"3.4.23","dbSize":20480,"leader":10501334649042878790,"raftIndex":8,"raftTerm":2,"raftAppliedIndex":8,"dbSizeInUse":16384}}]'
const STATUS_35 =
  '[{"Endpoint":"https://10.0.0.11:2379","Status":{"header":{"cluster_id":1006777424440990382,"member_id":3735928559,"raft_term":3},"version":"3.5.30","dbSize":25165824,"raftIndex":44,"raftTerm":3,"raftAppliedIndex":43,"errors":["etcdserver: no leader","memberID:10276657743932975437, alarm:NOSPACE "],"dbSizeInUse":16384,"isLearner":true}}]'
const MEMBERS =
  '{"header":{"cluster_id":17237436991929493444,"member_id":9372538179322589801,"raft_term":2},"members":[{"ID":9372538179322589801,"name":"etcd1","peerURLs":["http://10.0.0.11:2380"],"clientURLs":["http://10.0.0.11:2379"]},{"ID":1008624254187547310,"peerURLs":["http://10.0.0.12:2380"],"isLearner":true}]}'

test('IDs above 2^53 are parsed exactly', async () => {
  await fc.assert(
    fc.property(
      fc.bigInt({ min: 0n, max: 2n ** 64n - 1n }),
      fc.string({ unit: anyCodePoint }),
      (id, text) => {
        const read = parseEtcdJson(
          `{"id": ${id}, "ids":[${id},${id}], "text":${JSON.stringify(`${text}: ${id}, `)}}`,
        )
        const { id: one, ids, text: same } = read as { id: string; ids: string[]; text: string }
        assert.equal(hexId(one), id.toString(16))
        assert.deepEqual(ids.map(hexId), [id.toString(16), id.toString(16)])
        assert.equal(same, `${text}: ${id}, `)
      },
    ),
  )
  assert.deepEqual(parseEtcdJson('{"a":12345678901234567890.5,"b":-1,"c":1e3}'), {
    a: 12345678901234567000,
    b: -1,
    c: 1000,
  })
})

test('the status of a 3.4 member is read, its ids as etcdctl wants them', () => {
  assert.deepEqual(readEndpointStatus(STATUS_34), {
    memberId: '8211f1d0f64f3269',
    clusterId: 'ef37ad9dc622a7c4',
    leaderId: '91bc3c398fb3c146',
    version: '3.4.23',
    revision: '12',
    raftTerm: 2,
    raftIndex: 8,
    raftAppliedIndex: 8,
    dbSize: 20480,
    dbSizeInUse: 16384,
    isLearner: false,
    errors: [],
  })
})

test('the status of a 3.5 learner without a leader is read, errors that hold ids included', () => {
  const { memberId, clusterId, leaderId, isLearner, errors, revision } = readEndpointStatus(STATUS_35)!
  assert.deepEqual([memberId, clusterId, leaderId], ['deadbeef', 'df8cabbbfb01aae', '0'])
  assert.deepEqual([isLearner, revision], [true, '0'])
  assert.deepEqual(errors, ['etcdserver: no leader', 'memberID:10276657743932975437, alarm:NOSPACE '])
})

test('other output is not a status', () => {
  for (const text of ['', '[]', '{}', 'Error: context deadline exceeded', '[{"Endpoint":"x"}]'])
    assert.equal(readEndpointStatus(text), undefined, text)
})

test('a member that was added but has not started has no name', () => {
  assert.deepEqual(readMemberList(MEMBERS)?.members, [
    {
      id: '8211f1d0f64f3269',
      name: 'etcd1',
      peerUrls: ['http://10.0.0.11:2380'],
      clientUrls: ['http://10.0.0.11:2379'],
      isLearner: false,
    },
    {
      id: 'dff5a6a4eb12aae',
      name: '',
      peerUrls: ['http://10.0.0.12:2380'],
      clientUrls: [],
      isLearner: true,
    },
  ])
})
