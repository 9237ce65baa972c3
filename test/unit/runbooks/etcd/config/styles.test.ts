import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import {
  type Flags,
  TLS_PHASES,
  type TlsPhase,
  tlsPhaseOf,
} from '../../../../../runbooks/etcd/config/etcd-yaml.ts'
import { flagsOf, goDuration } from '../../../../../runbooks/etcd/config/formats.ts'
import { flagsIn, STYLES, styleIn } from '../../../../../runbooks/etcd/config/styles.ts'
import type { ClusterSpec } from '../../../../../runbooks/etcd/inventory/cluster.ts'
import { configFile, environmentFile, unitFile } from '../../../../../runbooks/etcd/inventory/paths.ts'
import { anySettings } from '../../../../simulation/any-settings.ts'
import { clusterOf, phaseOfFile } from '../../../../simulation/cluster-spec.ts'
import { anyCodePoint } from '../../../../simulation/code-points.ts'
import { slowTest } from '../../../../simulation/slow.ts'
import { input, STYLE_NAMES, VERSIONS, written } from './fixture.ts'

const read = (...args: Parameters<typeof written>): Flags => flagsIn(written(...args))!

test('the three styles give etcd the same settings, in every version and phase', slowTest(), async () => {
  for (const version of VERSIONS)
    await fc.assert(
      fc.property(anySettings(version), fc.constantFrom(...TLS_PHASES), (config, phase) => {
        const [file, env, flags] = STYLE_NAMES.map(style => read(style, phase, { version, config }))
        assert.deepEqual(env, flags)
        assert.deepEqual(file, env)
      }),
      { numRuns: 40 },
    )
})

test('style and phase are read back from what was written', slowTest(), () => {
  for (const style of STYLE_NAMES)
    for (const phase of TLS_PHASES)
      for (const version of VERSIONS) {
        const found = written(style, phase, { version })
        assert.equal(styleIn(found), style)
        assert.equal(tlsPhaseOf(flagsIn(found)), phase, `${style} ${phase}`)
      }
})

test('only the file that the unit names counts', () => {
  const stale = { ...written('file', 'plain'), ...written('env', 'plain') }
  assert.equal(tlsPhaseOf(flagsIn({ ...stale, [unitFile]: written('flags', 'tls')[unitFile] })), 'tls')
  assert.equal(tlsPhaseOf(flagsIn({ ...stale, ...written('file', '2-peer-tls') })), '2-peer-tls')
  assert.equal(tlsPhaseOf(flagsIn({ ...stale, ...written('env', '1-client-tls') })), '1-client-tls')
  assert.equal(
    flagsIn({ ...stale, [unitFile]: written('env', 'tls')[unitFile], [environmentFile]: undefined }),
    undefined,
  )
})

test('the environment file of a package does not set the style', () => {
  assert.equal(styleIn({ [environmentFile]: 'ETCD_NAME="default"\n' }), undefined)
  assert.equal(styleIn({ [environmentFile]: written('env', 'tls')[environmentFile] }), 'env')
  assert.equal(styleIn({ [configFile]: '' }), 'file')
  assert.equal(styleIn({}), undefined)
})

test('durations are in Go’s notation, in the largest unit that divides them', () => {
  const pairs: [number, string][] = [
    [0, '0s'],
    [1, '1ns'],
    [1500, '1500ns'],
    [2e6, '2ms'],
    [90e9, '90s'],
    [7200e9, '2h'],
    [-5e9, '-5s'],
  ]
  for (const [nanoseconds, text] of pairs) assert.equal(goDuration(nanoseconds), text)
})

test('nested and differently spelled keys get their flag names', () => {
  const options = flagsOf({
    'peer-transport-security': { 'allowed-cn': ['a', 'b'], 'client-cert-auth': true },
    'client-transport-security': { 'allowed-hostname': ['c'] },
    'socket-options': { 'reuse-port': true },
    'experimental-snapshot-catch-up-entries': 7,
    'raft-read-timeout': 9e9,
  })
  assert.deepEqual(options, {
    'peer-cert-allowed-cn': 'a,b',
    'peer-client-cert-auth': 'true',
    'client-cert-allowed-hostname': 'c',
    'socket-reuse-port': 'true',
    'experimental-snapshot-catchup-entries': '7',
    'raft-read-timeout': '9s',
  })
})

test('in every style, only comments, order and bootstrap keys need no restart', slowTest(), () => {
  for (const style of STYLE_NAMES) {
    const { path, effective } = STYLES[style]
    const text = (etcd: Partial<ClusterSpec['etcd']>, phase: TlsPhase = 'tls') =>
      effective(written(style, phase, etcd)[path]!)
    assert.equal(text({ token: 'other' }), text({}), style)
    assert.equal(effective(`# x\n${written(style, 'tls')[path]}`), text({}), style)
    assert.notEqual(text({ config: { 'snapshot-count': 7 } }), text({}), style)
    assert.notEqual(text({ config: { 'initial-election-tick-advance': false } }), text({}), style)
    assert.notEqual(effective(''), text({}), style)
    assert.notEqual(text({}, '2-peer-tls'), text({}), style)
  }
  const lines = STYLES.env.render(input({ style: 'env' }))
  assert.equal(STYLES.env.effective(lines.split('\n').reverse().join('\n')), STYLES.env.effective(lines))
})

test('in etcd.yaml, the layout and the settings of a join need no restart', () => {
  const { effective, render } = STYLES.file
  const text = render(input({}))
  const joined = render({
    ...input({}),
    cluster: clusterOf(4),
    joining: { 'initial-cluster-state': 'existing' },
  })
  assert.notEqual(joined, text)
  assert.equal(effective(joined), effective(text))
  assert.equal(effective('b: 1\na: {d: 1, c: [2]} # x\n'), effective('a:\n  c: [2]\n  d: 1\nb: 1'))
})

test('garbage on a host is only equal to itself and never throws', async () => {
  const { effective } = STYLES.file
  assert.notEqual(effective('{'), effective('['))
  await fc.assert(
    fc.property(fc.string({ unit: anyCodePoint }), text => {
      assert.equal(effective(text), effective(text))
      phaseOfFile(text)
    }),
  )
  const bomb = `a: &a [x,x]\nb: &b [*a,*a]\nc: [*b,*b]\n`
  assert.equal(effective(bomb), JSON.stringify([bomb]))
})

test('each style has one command line in the unit, and no second source', () => {
  const unit = (style: ClusterSpec['etcd']['style']) =>
    STYLES.flags
      .render(input({ style }))
      .split('\n')
      .filter(line => /^(ExecStart=|EnvironmentFile=|Environment=.*ETCD_)|^ {2}--/.test(line))
  assert.deepEqual(unit('file'), ['ExecStart=/opt/etcd/3.5.33/etcd --config-file /etc/etcd/etcd.yaml'])
  assert.deepEqual(unit('env'), ['EnvironmentFile=/etc/default/etcd', 'ExecStart=/opt/etcd/3.5.33/etcd'])
  const [first, second, ...rest] = unit('flags')
  assert.equal(first, 'ExecStart=/opt/etcd/3.5.33/etcd \\')
  assert.equal(second, '  --name=etcd1 \\')
  assert.equal(rest.at(-1), '  --log-outputs=stderr')
  assert.ok(rest.slice(0, -1).every(line => line.endsWith(' \\')))
})
