import assert from 'node:assert/strict'
import { test } from 'node:test'
import fc from 'fast-check'
import type { TlsPhase } from '../../../lib/config/etcd-yaml.ts'
import { STYLES } from '../../../lib/config/styles.ts'
import { cluster, member, phaseOfFile } from '../cluster-spec.ts'

const { effective } = STYLES.file
const render = (of: ReturnType<typeof cluster>, phase: TlsPhase) =>
  STYLES.file.render({ cluster: of, member: of.members[0]!, phase })

test('comments, order and bootstrap keys need no restart; anything else does', () => {
  const text = render(cluster(), 'tls')
  const same = STYLES.file.render({
    cluster: cluster({ token: 'other' }, [...cluster().members, member('etcd4', '10.0.0.14')]),
    member: cluster().members[0]!,
    phase: 'tls',
    joining: { 'initial-cluster-state': 'existing' },
  })
  assert.notEqual(text, same)
  assert.equal(effective(text), effective(same))
  assert.equal(effective('b: 1\na: {d: 1, c: [2]} # x\n'), effective('a:\n  c: [2]\n  d: 1\nb: 1'))
  const differs = (other: string) => assert.notEqual(effective(text), effective(other))
  differs(render(cluster(), 'peer'))
  differs(render(cluster({ config: { 'snapshot-count': 7 } }), 'tls'))
  differs(render(cluster({ config: { 'initial-election-tick-advance': false } }), 'tls'))
  differs('')
})

test('garbage on a host is only equal to itself and never throws', () => {
  assert.notEqual(effective('{'), effective('['))
  fc.assert(
    fc.property(fc.string({ unit: 'binary' }), text => {
      assert.equal(effective(text), effective(text))
      phaseOfFile(text)
    }),
  )
  const bomb = `a: &a [x,x]\nb: &b [*a,*a]\nc: [*b,*b]\n`
  assert.equal(effective(bomb), JSON.stringify([bomb]))
})
