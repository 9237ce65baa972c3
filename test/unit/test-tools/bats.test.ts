import assert from 'node:assert/strict'
import { test } from 'node:test'
import { testsIn } from '../../runner/bats.ts'
import { readJunit } from '../../runner/junit.ts'

test('JUnit names are unescaped, and a skipped test has not passed', () => {
  const xml = `<testsuites time="1"><testsuite name="a.bats" tests="3">
    <testcase classname="a.bats" name="A7: three &amp; one key &lt; two" time="1.5" />
    <testcase classname="a.bats" name="A11: without losing a write" time="2">
        <failure type="failure">(in test file a.bats)</failure>
    </testcase>
    <testcase classname="a.bats" name="C4: ufw" time="0">
        <skipped></skipped>
    </testcase>
</testsuite></testsuites>`
  assert.deepEqual(readJunit(xml), [
    { file: 'a.bats', name: 'A7: three & one key < two', passed: true, seconds: 1.5 },
    { file: 'a.bats', name: 'A11: without losing a write', passed: false, seconds: 2 },
    { file: 'a.bats', name: 'C4: ufw', passed: false, seconds: 0 },
  ])
})

test('A thorough test is one with that tag, or any in a file with it', () => {
  const text = `@test "A7: one" {
}
# bats test_tags=thorough
@test 'A7: "two"' {
}
`
  const named = (text: string) => testsIn('a.bats', text).map(({ name, thorough }) => [name, thorough])
  assert.deepEqual(named(text), [
    ['A7: one', false],
    ['A7: "two"', true],
  ])
  assert.deepEqual(named(`# bats file_tags=thorough\n${text}`), [
    ['A7: one', true],
    ['A7: "two"', true],
  ])
})
