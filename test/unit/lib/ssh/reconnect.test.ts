import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { failed, unreachable } from '../../../../lib/errors/problem.ts'
import { reconnectable } from '../../../../lib/ssh/reconnect.ts'
import { member } from '../../simulation/cluster-spec.ts'
import { fakeConnection } from '../../simulation/fake-hosts.ts'

const host = member('etcd1', '10.0.0.11')
const working = fakeConnection(host, () => 'answer')
const slow = { ...working, query: (queries: string[]) => sleep(100).then(() => working.query(queries)) }

test('a silent host is closed, and stays unreachable until a login works', async t => {
  const silent = { ...slow, testLogin: () => sleep(100, undefined), close: t.mock.fn(async () => {}) }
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
  const slowLogin = sleep(200, working)
  const logins = [fakeConnection(host, unreachable('no route')), slowLogin]
  const connection = await reconnectable(async () => logins.shift()!, 0.001)
  await connection.reconnect?.()
  assert.ok(connection.unreachable)
  await slowLogin
  await connection.reconnect?.()
  assert.equal(connection.unreachable, undefined)
})

test('a slow query does not make a host unreachable while a login works', async () => {
  const connection = await reconnectable(async () => slow, 0.01)
  assert.equal((await connection.query(['clock'])).get('clock'), 'answer')
  assert.equal(connection.unreachable, undefined)
})

test('a session that ends for another cause than ssh is replaced, and its host stays reachable', async () => {
  const full = { ...working, query: () => Promise.reject(failed('no space for temporary files')) }
  const logins = [full, working]
  const connection = await reconnectable(async () => logins.shift()!, 1)
  await assert.rejects(connection.query(['clock']), { exit: 1 })
  assert.equal(connection.unreachable, undefined)
  await connection.reconnect?.()
  assert.equal((await connection.query(['clock'])).get('clock'), 'answer')
})
