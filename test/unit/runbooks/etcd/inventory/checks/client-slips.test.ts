import assert from 'node:assert/strict'
import { test } from 'node:test'
import { inventory } from '../../../../../../runbooks/etcd/inventory/schema/inventory.ts'
import { loaded, usageError, withLines } from '../../../../../simulation/inventory.ts'

const errorOf = (...lines: string[]) => usageError(() => loaded(withLines(...lines)))

const CLIENT = { write: '/a/', nodes: '10.0.0.41', directory: '/etc/a' }
const withKey = (key: string, value: string) => [
  'access:',
  '  a:',
  ...Object.entries({ ...CLIENT, [key]: value }).map(([name, one]) => `    ${name}: ${one}`),
]

test('no key of a client becomes a client, with any value', () => {
  const schema = JSON.parse(JSON.stringify(inventory.json))
  const { access } = schema.properties.clusters.additionalProperties.properties
  const keys = Object.keys(access.additionalProperties.anyOf[1].properties)
  assert.ok(keys.includes('directory'))
  for (const key of keys) {
    for (const value of ['/etc/app/', '[/a/, /b/]', '[]', '', 'app'])
      assert.match(errorOf('access:', '  a: /a/', `  ${key}: ${value}`), /Indent it below its client/, key)
    assert.equal(errorOf(`access: { "${key}": /a/ }`), '')
    assert.equal(errorOf(`access: { ${key}: { write: /a/ } }`), '')
  }
})

test('a word for a switch or for no value is a text only in quotes', () => {
  for (const word of ['no', 'Yes', 'OFF', 'on', 'None', 'nil', 'all']) {
    for (const key of ['write', 'read', 'nodes', 'owner', 'unit', 'check']) {
      assert.match(errorOf(...withKey(key, word)), /is read as a text.*put it in quotes/, `${key}: ${word}`)
      assert.equal(errorOf(...withKey(key, `"${word}"`)), '')
    }
    for (const line of ['access: { a: { read: [/a/, X] } }', 'loadBalancers: { lb1: X }', 'adminGroup: X']) {
      assert.match(errorOf(line.replace('X', word.toLowerCase())), /is read as a text/)
      assert.equal(errorOf(line.replace('X', `'${word.toLowerCase()}'`)), '')
    }
  }
  assert.equal(errorOf('ssh: { proxyJump: none }'), '')
  assert.equal(errorOf(...withKey('owner', 'nobody')), '')
})

test('a node is one machine', () => {
  for (const [node, message] of [
    ['10.0.0.41-43', /is a range/],
    ['10.0.0.41-10.0.0.43', /is a range/],
    ['10.0.0.x', /is not an IPv4 address/],
    ['10.0.0.4l', /is not an IPv4 address/],
    ['10.0.0.41to43', /is not an IPv4 address/],
    ['10.0.0.40/30', /is a network/],
    ['10.0.0.20', /is the virtual IP/],
  ] as const) {
    const balancers = ['loadBalancers: { lb1: 10.0.0.21, lb2: 10.0.0.22 }', 'virtualAddress: 10.0.0.20']
    assert.match(errorOf(...balancers, ...withKey('nodes', `[${node}]`)), message)
  }
  for (const node of ['app-1', '10-0-0-41.example.com', '10.0.0.41.example.com', '1.2.example.com'])
    assert.equal(errorOf(...withKey('nodes', node)), '')
})

test('a unit is a service', () => {
  for (const unit of ['app.target', 'app.socket', 'app.timer', 'app@1.scope', 'app@', 'app@.service', 'app.'])
    assert.match(errorOf(...withKey('unit', unit)), /is not a service/, unit)
  for (const unit of ['app', 'app@1', 'php8.2-fpm', 'org.example.app', 'target'])
    for (const typed of [unit, `${unit}.service`])
      assert.equal(loaded(withLines(...withKey('unit', typed)))[0]!.access!['a']!.unit, `${unit}.service`)
})
