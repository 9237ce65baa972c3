import assert from 'node:assert/strict'
import { test } from 'node:test'
import fc from 'fast-check'
import {
  commandOf,
  environmentValue,
  execWord,
  execWords,
  readEnvironment,
  readFlags,
  unitLines,
} from '../../../lib/config/formats.ts'
import { awkward } from './any-settings.ts'

test('words for ExecStart are escaped and quoted', () => {
  assert.equal(execWord('--name=etcd1'), '--name=etcd1')
  assert.equal(execWord('--x=50%'), '--x=50%%')
  assert.equal(execWord('--x=$HOME'), '--x=$$HOME')
  assert.equal(execWord('--x=a b'), '"--x=a b"')
  assert.equal(execWord('--x={"a": "\\"}'), '"--x={\\"a\\": \\"\\\\\\"}"')
})

test('any words survive a round trip through ExecStart', () => {
  fc.assert(
    fc.property(fc.array(awkward), words => {
      assert.deepEqual(execWords(words.map(execWord).join(' ')), words)
      const [line] = unitLines(`ExecStart=${['/x', ...words.map(execWord)].join(' \\\n  ')}\n`)
      assert.deepEqual(commandOf(line!), ['/x', ...words])
    }),
  )
})

test('any value survives a round trip through an EnvironmentFile', () => {
  fc.assert(
    fc.property(awkward, awkward, (a, b) => {
      const text = `# x\nETCD_A=${environmentValue(a)}\n; y\nLANG=C\nETCD_B_C=${environmentValue(b)}\n`
      assert.deepEqual(readEnvironment(text), { a, 'b-c': b })
    }),
  )
})

test('flags are read as Go reads them', () => {
  const command = execWords("/bin/etcd -name x --a=b --on --c 'd e' --last")
  assert.deepEqual(readFlags(command), { name: 'x', a: 'b', on: 'true', c: 'd e', last: 'true' })
})
