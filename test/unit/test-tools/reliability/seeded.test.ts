import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Event } from '../../../../lib/output/events.ts'
import type { Observed } from '../../../reliability/disasters/seeded/observer.ts'
import {
  healthyMembers,
  isWhole,
  lossOf,
  promisedBy,
  readBeforeAnswer,
} from '../../../reliability/disasters/seeded/oracle.ts'
import { planOf } from '../../../reliability/disasters/seeded/plan.ts'

const cluster = (...changes: Partial<Observed>[]): Observed[] =>
  [1, 2, 3].map(number => ({
    host: `etcd${number}`,
    keys: ['a'],
    clusterId: '9',
    memberId: `${number}`,
    isVoter: true,
    listSize: 3,
    hasFiles: true,
    ...changes[number - 1],
  }))

test('a seed always has the same plan, and twenty seeds have all six accidents', () => {
  assert.deepEqual(planOf(7), planOf(7))
  assert.equal(new Set(Array.from({ length: 20 }, (_, seed) => planOf(seed).accidents).flat()).size, 6)
})

test('a warning after the last question names no loss', () => {
  const late: Event = { event: 'warning', message: 'late' }
  assert.deepEqual(readBeforeAnswer([{ event: 'question', question: 'a\nb' }, late]), ['a', 'b'])
  assert.deepEqual(readBeforeAnswer([late]), [])
})

test('a loss is named only by a sentence about a member that had the key', () => {
  const causes = (line: string) => [['etcd3'], ['etcd1'], []].map(holders => lossOf(holders, false, [line]))
  assert.deepEqual(causes('Replace etcd3?'), ['unnamed', 'unnamed', 'destroyed'])
  assert.deepEqual(causes('The writes that only etcd3 has are discarded.'), ['named', 'unnamed', 'destroyed'])
  assert.deepEqual(causes('The data of etcd3 cannot be compared.'), ['not compared', 'unnamed', 'destroyed'])
  const survivors = 'Members that still have data: etcd3. Writes that reached only other members are lost.'
  assert.deepEqual(causes(survivors), ['unnamed', 'named', 'destroyed'])
})

test('a restore of a backup may lose later writes, but no key of the latest backup', () => {
  const lines = ['The cluster loses all later writes.']
  assert.equal(lossOf(['etcd1'], false, lines), 'named')
  assert.equal(lossOf([], true, lines), 'unnamed')
})

test('each choice promises the keys of its own side', () => {
  const members = cluster({ keys: ['b'] })
  assert.deepEqual(promisedBy(['11-members', '--replace', 'etcd1'], members), ['a'])
  assert.deepEqual(promisedBy(['09-restore', '--from-survivor', '--keep', 'etcd1'], members), ['b'])
})

test('a member with other keys, another identity or missing files is not healthy', () => {
  assert.ok(isWhole(cluster()))
  for (const change of [{ keys: [] }, { clusterId: '8' }, { isVoter: false }, { hasFiles: false }]) {
    assert.deepEqual(healthyMembers(cluster(change)), cluster().slice(1))
    assert.ok(!isWhole(cluster(change)))
  }
})
