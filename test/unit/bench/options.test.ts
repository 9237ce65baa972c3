import assert from 'node:assert/strict'
import { test } from 'node:test'
import { optionsOf, PARTS } from '../../bench/options.ts'

test('all parts run by default, and --only keeps their order', () => {
  assert.deepEqual(optionsOf([]), { quick: false, sizes: [0.25, 1, 2.5], parts: [...PARTS] })
  assert.deepEqual(optionsOf(['--only', 'rtt', '--quick', '--only', 'noop']), {
    quick: true,
    sizes: [0.25],
    parts: ['noop', 'rtt'],
  })
  assert.equal(optionsOf(['--quick', '--help']), 'help')
})

test('--sizes takes ascending sizes that fit the quota', () => {
  assert.deepEqual(optionsOf(['--sizes', '0.5,2']), { quick: false, sizes: [0.5, 2], parts: [...PARTS] })
  for (const sizes of ['', '1GB', '2,1', '1,1', '250'])
    assert.throws(() => optionsOf(['--sizes', sizes]), /ascending numbers/)
})

test('an unknown option or part is refused', () => {
  assert.throws(() => optionsOf(['--only', 'nop']), /nop is not one of .*noop/)
  assert.throws(() => optionsOf(['--only']), /--only.*missing/)
  assert.throws(() => optionsOf(['--quik']), /Unknown option '--quik'/)
})
