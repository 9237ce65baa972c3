import assert from 'node:assert/strict'
import { test } from 'node:test'
import { batsFailure, unitFailures } from '../../../runner/failures.ts'

test('The first bats failure is shown in at most twenty lines, with its location and last output', () => {
  const printed = Array.from({ length: 200 }, (_, at) => `#   line ${at}`)
  const told = batsFailure(
    [
      '1..4',
      'ok 1 first in 12ms',
      'not ok 2 a roll ends in 4000ms',
      "# (from function `all_serve' in file test/e2e/cluster/checks.bash, line 30,",
      '#  in test file test/e2e/serving.bats, line 41)',
      "#   `run -0 all_serve' failed, expected exit code 0, got 1",
      ...printed,
      'not ok 3 what builds on it in 10ms',
      'not ok 4 this, too in 10ms',
    ].join('\n'),
  ).split('\n')
  assert.equal(told[0], 'a roll ends in 4000ms')
  assert.match(told[2]!, /serving\.bats, line 41/)
  assert.match(told.at(-2)!, /line 199/)
  assert.equal(told.at(-1), 'and 2 more after it')
  assert.ok(told.length <= 20)
})

test('A bats file that ran no test is shown with its last lines', () => {
  assert.equal(batsFailure('1..0\nsetup_file: no lab\n'), '1..0\nsetup_file: no lab')
})

test('Each failed unit test is shown with its name, location and error, but without its suite', () => {
  const tap = `TAP version 13
# Subtest: test/unit/a.test.ts
    # Subtest: adds
    not ok 1 - adds
      ---
      duration_ms: 1.2
      location: '/a/test/unit/a.test.ts:5:1'
      failureType: 'testCodeFailure'
      error: |-
        Expected values to be strictly equal:
        
        1 !== 2
        
      code: 'ERR_ASSERTION'
      ...
    ok 2 - takes away
not ok 1 - test/unit/a.test.ts
  ---
  failureType: 'subtestsFailed'
  error: '1 subtest failed'
  ...
`
  const [told, ...others] = unitFailures(tap)
  assert.deepEqual(others, [])
  assert.match(told!, /^adds\n {2}\/a\/test\/unit\/a\.test\.ts:5:1\n {8}Expected values/)
  assert.match(told!, /1 !== 2/)
})

test('A timeout does not hide the failures before it', () => {
  const tap = '# Subtest: opens\nnot ok 1 - opens\n# Subtest: adds\nok 2 - adds\n'
  assert.deepEqual(
    unitFailures(tap, 400).map(failure => failure.split('\n')[0]),
    ['The tests did not exit within 400 s. Last test: adds', 'opens'],
  )
})
