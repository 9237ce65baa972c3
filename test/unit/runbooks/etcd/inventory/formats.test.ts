import assert from 'node:assert/strict'
import { test } from 'node:test'
import { isInNetwork } from '../../../../../runbooks/etcd/inventory/formats.ts'

test('an address is in a network around it, of its own family, and in itself', () => {
  assert.equal(isInNetwork('10.0.0.1', '10.0.0.1'), true)
  assert.equal(isInNetwork('10.9.9.9', '10.0.0.0/8'), true)
  assert.equal(isInNetwork('2001:db8::7', '2001:db8::/32'), true)
  assert.equal(isInNetwork('10.0.0.2', '10.0.0.1'), false)
  assert.equal(isInNetwork('10.0.0.2', '10.0.0.1/'), false)
  assert.equal(isInNetwork('10.0.0.2', '0.0.0.0/0'), true)
  assert.equal(isInNetwork('10.0.0.2', '::/0'), false)
  assert.equal(isInNetwork('UNKNOWN', '0.0.0.0/0'), false)
})
