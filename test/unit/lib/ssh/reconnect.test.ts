import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { unreachable } from '../../../../lib/errors/problem.ts'
import { reconnectable } from '../../../../lib/ssh/reconnect.ts'
import { member } from '../../simulation/cluster-spec.ts'
import { fakeConnection } from '../../simulation/fake-hosts.ts'

const host = member('etcd1', '10.0.0.11')
const working = fakeConnection(host, () => 'answer')

test('a silent host is closed, and stays unreachable until a login works', async t => {
  const silent = { ...working, query: () => sleep(100, new Map()), close: t.mock.fn(async () => {}) }
  const logins = [silent, fakeConnection(host, unreachable('no route')), working]
  const connection = await reconnectable(async () => logins.shift()!, 0.01)
  await assert.rejects(connection.query(['clock']), { exit: 3 })
  assert.equal(connection.unreachable?.details.because, 'no answer within 0.01 s')
  assert.equal(silent.close.mock.callCount(), 1)
  await connection.reconnect?.()
  await assert.rejects(connection.query(['clock']), /no route/)
  await connection.reconnect?.()
  assert.equal((await connection.query(['clock'])).get('clock'), 'answer')
})

test('reconnect does not wait for a slow login', async () => {
  const slow = sleep(200, working)
  const logins = [fakeConnection(host, unreachable('no route')), slow]
  const connection = await reconnectable(async () => logins.shift()!, 0.001)
  await connection.reconnect?.()
  assert.ok(connection.unreachable)
  await slow
  await connection.reconnect?.()
  assert.equal(connection.unreachable, undefined)
})
