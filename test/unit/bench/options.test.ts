import assert from 'node:assert/strict'
import { test } from 'node:test'
import { optionsOf, PARTS } from '../../bench/options.ts'

test('all parts run by default, and --only keeps their order', () => {
  assert.deepEqual(optionsOf([]), { quick: false, parts: [...PARTS] })
  assert.deepEqual(optionsOf(['--only', 'rtt', '--quick', '--only', 'noop']), {
    quick: true,
    parts: ['noop', 'rtt'],
  })
  assert.equal(optionsOf(['--quick', '--help']), 'help')
})

test('an unknown option or part is refused', () => {
  assert.throws(() => optionsOf(['--only', 'nop']), /nop is not one of .*noop/)
  assert.throws(() => optionsOf(['--only']), /--only.*missing/)
  assert.throws(() => optionsOf(['--quik']), /Unknown option '--quik'/)
})
