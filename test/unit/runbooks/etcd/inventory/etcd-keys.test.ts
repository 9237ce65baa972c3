import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import type { EtcdStyle } from '../../../../../runbooks/etcd/inventory/cluster.ts'
import { configProblems, keysOf } from '../../../../../runbooks/etcd/inventory/etcd-keys.ts'
import { loaded, withMembers } from '../../../../simulation/inventory.ts'
import { slowTest } from '../../../../simulation/slow.ts'

const { etcd } = loaded(withMembers('a: 10.0.0.1'))[0]!

/** The first error about these settings. */
const errorOf = (config: Record<string, unknown>, version = '3.5.33', style: EtcdStyle = 'file'): string => {
  const [first] = configProblems({ ...etcd, config, version, style })
  return first ? `${first.key} ${first.problem}` : ''
}

test('keys that a version has pass, and each has as many as its source declares', () => {
  const config = { 'heartbeat-interval': 200, 'log-outputs': ['stderr'], 'pre-vote': true }
  for (const version of ['3.4.23', '3.5.16', '3.6.14', '3.7.4']) assert.equal(errorOf(config, version), '')
  assert.equal(keysOf('3.4.45').length, 67)
  assert.equal(keysOf('3.5.33').length, 82)
  assert.equal(keysOf('3.6.14').length, 102)
  assert.equal(keysOf('3.7.4').length, 77)
})

test('keys the runbooks write are refused with the inventory key to use', () => {
  assert.match(errorOf({ 'data-dir': '/x' }), /`etcd\.dataBase`/)
  assert.match(errorOf({ 'listen-client-urls': 'http://0.0.0.0:2379' }), /`etcd\.clientPort`/)
  assert.match(errorOf({ 'unsafe-no-fsync': true }), /loses acknowledged writes/)
  assert.match(errorOf({ 'force-new-cluster': true }), /removes all other members/)
  assert.match(errorOf({ 'strict-reconfig-check': false }), /protects quorum/)
  assert.match(
    errorOf({ 'client-transport-security': { 'cert-file': '/x' } }),
    /^client.*cert-file is managed/,
  )
})

test('an unknown key gets the most similar key, in any spelling', () => {
  for (const key of [
    'hearbeat-interval',
    'heartbeatInterval',
    'heartbeat_interval',
    'ETCD_HEARTBEAT_INTERVAL',
  ])
    assert.equal(
      errorOf({ [key]: 1 }),
      `${key} is not a key of etcd 3.5: did you mean \`heartbeat-interval\`?`,
    )
  assert.match(errorOf({ 'made-up-by-nobody-at-all': 1 }), /is not a key of etcd 3\.5, which would ignore it/)
  assert.match(
    errorOf({ 'peer-transport-security': { 'cert-fil': 'x' } }),
    /^peer-transport-security\.cert-fil .*`cert-file`/,
  )
  for (const section of ['no', ['cert-file'], 5])
    assert.match(errorOf({ 'peer-transport-security': section }), /needs keys below it/)
})

test('the error for a key of another version names that version', () => {
  assert.match(errorOf({ 'feature-gates': 'A=true' }), /does not exist in etcd 3\.5, only in 3\.6 and 3\.7/)
  assert.match(errorOf({ debug: true }), /only in 3\.4/)
  assert.match(errorOf({ 'tls-min-version': 'TLS1.2' }, '3.4.23'), /only from 3\.4\.25 on/)
  assert.equal(errorOf({ 'tls-min-version': 'TLS1.2' }, '3.4.25'), '')
  assert.match(
    errorOf({ 'memory-mlock': true }, '3.4.45'),
    /does not exist in etcd 3\.4, only in 3\.6 and 3\.7/,
  )
})

test('keys renamed in 3.6 have both names there, and other versions suggest their name', () => {
  const experimental = keysOf('3.6.14').filter(key => key.startsWith('experimental-'))
  for (const key of [...experimental, 'corrupt-check-time', 'snapshot-catchup-entries'])
    assert.ok(
      [5, true, 'a'].some(value => !errorOf({ [key]: value }, '3.6.14')),
      key,
    )
  for (const key of experimental)
    assert.match(errorOf({ [key]: 5 }, '3.7.4'), /is called|is the gate|only in 3\.6. Remove it/)
  assert.equal(
    errorOf({ 'corrupt-check-time': 5 }),
    'corrupt-check-time is called `experimental-corrupt-check-time` in etcd 3.5. Write that instead',
  )
  assert.equal(
    errorOf({ 'experimental-corrupt-check-time': 5 }, '3.7.4'),
    'experimental-corrupt-check-time is called `corrupt-check-time` in etcd 3.7. Write that instead',
  )
  assert.equal(
    errorOf({ 'experimental-initial-corrupt-check': true }, '3.7.4'),
    'experimental-initial-corrupt-check is the gate InitialCorruptCheck of `feature-gates` in etcd 3.7. Set it there instead',
  )
})

test('a setting that the style cannot express is refused, with a style that can', () => {
  const skip = { 'experimental-peer-skip-client-san-verification': true }
  assert.match(errorOf(skip), /only as a flag or variable. Set `etcd\.style`/)
  for (const style of ['env', 'flags'] as const) assert.equal(errorOf(skip, '3.5.33', style), '')
  assert.equal(errorOf(skip, '3.6.14'), '')
  assert.match(errorOf({ 'raft-read-timeout': 1 }, '3.4.23', 'flags'), /is not a key of etcd 3\.4/)
  const peers = { 'peer-transport-security': { 'allowed-cn': ['a'] } }
  assert.match(errorOf(peers, '3.4.23'), /allowed-cn is not read in a file by etcd 3\.4, only as a flag/)
  assert.equal(errorOf(peers, '3.5.16'), '')
  assert.equal(errorOf(peers, '3.4.23', 'flags'), '')
  const clients = { 'client-transport-security': { 'allowed-cn': ['a'] } }
  assert.equal(errorOf(clients), '')
  assert.match(
    errorOf(clients, '3.5.33', 'flags'),
    /has neither flag nor variable.* Set `etcd\.style` to file/,
  )
})

test('a value that flags or variables would change is refused there', () => {
  for (const style of ['env', 'flags'] as const) {
    const as = (config: Record<string, unknown>, version?: string) => errorOf(config, version, style)
    assert.match(as({ cors: '' }), /is empty, which etcd ignores/)
    assert.match(as({ 'cipher-suites': [] }), /is empty/)
    assert.match(as({ 'log-outputs': ['/a,b'] }), /has a comma inside an item/)
    assert.match(as({ 'auth-token': 'a\nb' }), /has a newline or control character/)
    assert.match(as({ cors: { a: 'b' } }), /contains a map or list/)
    const peers = { 'peer-transport-security': { 'allowed-cn': ['a', 'b'] } }
    assert.match(as(peers, '3.4.23'), /takes one item as a (flag|variable) in this release/)
    assert.equal(as(peers), '')
  }
  assert.equal(errorOf({ 'auth-token': 'a\nb', 'log-outputs': ['/a,b'] }), '')
})

test('values that etcd would misread are refused', () => {
  assert.equal(errorOf({ 'log-level': null }), 'log-level has no value. Set a value, or remove the key')
  const by = 'auto-compaction-mode'
  for (const retention of [{}, { 'auto-compaction-retention': '1h' }, { 'auto-compaction-retention': 5 }])
    assert.match(
      errorOf({ [by]: 'revision', ...retention }),
      /^auto-compaction-mode needs a number of revisions/,
    )
  assert.equal(errorOf({ [by]: 'revision', 'auto-compaction-retention': '10000' }), '')
  assert.equal(errorOf({ [by]: 'periodic' }), '')
})

test('a value of the wrong type or size is refused in every style', () => {
  const cases: [key: string, valid: unknown, invalid: unknown, error: RegExp][] = [
    ['heartbeat-interval', 200, '250ms', /number of milliseconds/],
    ['heartbeat-interval', 1, 0, /positive/],
    ['heartbeat-interval', 200, 250, /needs an `election-timeout` of at least 1250/],
    ['election-timeout', 500, 499, /at least 500/],
    ['election-timeout', 50_000, 50_001, /at most 50000/],
    ['quota-backend-bytes', -1, '8G', /number of bytes/],
    ['grpc-keepalive-interval', 5e9, '5s', /number of nanoseconds/],
    ['snapshot-count', 0, -1, /whole number/],
    ['auto-compaction-retention', '5', 5, /in quotes/],
    ['pre-vote', false, 'yes', /true or false/],
    ['log-outputs', ['stderr'], 'stderr', /a list/],
    ['socket-options', { 'reuse-port': true }, { 'reuse-port': 1 }, /reuse-port must be true or false/],
  ]
  for (const style of ['file', 'env', 'flags'] as const)
    for (const [key, valid, invalid, error] of cases) {
      assert.equal(errorOf({ [key]: valid }, '3.5.33', style), '')
      assert.match(errorOf({ [key]: invalid }, '3.5.33', style), error)
    }
  assert.equal(errorOf({ 'heartbeat-interval': 250, 'election-timeout': 1250 }), '')
})

test('random settings never make the check throw', slowTest(), async () => {
  const keys = fc.oneof(fc.string(), fc.constantFrom(...keysOf('3.6.14'), '__proto__', 'constructor'))
  const versions = fc.constantFrom('3.4.23', '3.5.33', '3.6.14', '3.7.4')
  const styles = fc.constantFrom<EtcdStyle>('file', 'env', 'flags')
  await fc.assert(
    fc.property(fc.dictionary(keys, fc.jsonValue()), versions, styles, (config, version, style) => {
      errorOf(config, version, style)
    }),
  )
})

test('a log that the runbooks cannot read is refused', () => {
  assert.match(errorOf({ 'log-format': 'console' }, '3.6.14'), /^log-format must be json, because/)
  assert.match(errorOf({ logger: 'capnslog' }, '3.4.23'), /^logger must be zap/)
  assert.match(errorOf({ 'log-output': ['/dev/null'] }, '3.4.23'), /old name of `log-outputs`/)
  for (const level of ['error', 'panic', 'fatal'])
    assert.match(errorOf({ 'log-level': level }), /^log-level must be/)
  assert.equal(errorOf({ logger: 'zap', 'log-format': 'json', 'log-level': 'debug' }, '3.6.14'), '')
})
