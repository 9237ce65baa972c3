import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { failed, unreachable } from '../../../../lib/errors/problem.ts'
import { LOGIN_REFUSED } from '../../../../lib/ssh/login-errors.ts'
import { reconnectable } from '../../../../lib/ssh/reconnect.ts'
import { member } from '../../../simulation/cluster-spec.ts'
import { fakeConnection } from '../../../simulation/fake-hosts.ts'

const host = member('etcd1', '10.0.0.11')
const working = fakeConnection(host, () => 'answer')

/** A promise that waits for `release`. Like a running ssh, it keeps the process alive. */
const held = <T>(t: TestContext, value: T) => {
  const alive = setInterval(() => {}, 1000)
  t.after(() => clearInterval(alive))
  let release = () => {}
  const promise = new Promise<T>(resolve => {
    release = () => resolve(value)
  })
  return { promise, release }
}

test('a silent host is closed, and stays unreachable until a login works', async t => {
  const never = () => held(t, undefined as never).promise
  const silent = { ...working, query: never, testLogin: never, close: t.mock.fn(async () => {}) }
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

test('reconnect does not wait for a slow login', async t => {
  const slowLogin = held(t, working)
  const logins = [fakeConnection(host, unreachable('no route')), slowLogin.promise]
  const connection = await reconnectable(async () => logins.shift()!, 0.001)
  await connection.reconnect?.()
  assert.ok(connection.unreachable)
  slowLogin.release()
  await connection.reconnect?.()
  assert.equal(connection.unreachable, undefined)
})

test('a slow query does not make a host unreachable while a login works', async t => {
  const answer = held(t, await working.query(['clock']))
  const testLogin = async () => void setImmediate(answer.release)
  const slow = { ...working, query: () => answer.promise, testLogin }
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

test('a refused login is not repeated', async t => {
  const logIn = t.mock.fn(async () => fakeConnection(host, unreachable('denied', { kind: LOGIN_REFUSED })))
  await (await reconnectable(logIn, 1)).reconnect?.()
  assert.equal(logIn.mock.callCount(), 1)
})
