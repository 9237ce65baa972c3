import assert from 'node:assert/strict'
import { existsSync, readFileSync } from 'node:fs'
import { test } from 'node:test'
import { GUIDES, idsOf, ROWS } from '../../../docs/scenarios.ts'
import { currentPage, proofsOf, scenariosPage } from '../../../docs/scenarios-page.ts'
import { ROOT } from '../../../lab/paths.ts'
import { endToEndTests, testsIn } from '../../../runner/bats.ts'
import { readJunit } from '../../../runner/junit.ts'

const ids = ROWS.map(({ id }) => id)
const tests = endToEndTests()

test('Every id that an end-to-end test begins with is a row', () => {
  assert.deepEqual(
    tests.flatMap(({ name }) => idsOf(name)).filter(id => !ids.includes(id)),
    [],
  )
})

for (const row of ROWS)
  test(`${row.id} has a test on real hosts`, () =>
    assert.ok(row.suite ? existsSync(`${ROOT}test/reliability/${row.suite}`) : proofsOf(row, tests).length))

test('docs/scenarios.md is up to date', () =>
  assert.equal(readFileSync(`${ROOT}docs/scenarios.md`, 'utf8'), currentPage(), 'run: npm run docs'))

test('Each row has a unique id, a guide and a valid owner', () => {
  assert.equal(new Set(ids).size, ids.length)
  assert.deepEqual([...new Set(ids.map(id => id[0]))], Object.keys(GUIDES))
  for (const { id, where } of ROWS)
    assert.match(where, /^(\d\d-[a-z-]+|status|inventory|docs)(, (\d\d-[a-z-]+|status))*$/, id)
})

test('A test’s name may begin with several ids, and other names have none', () => {
  assert.deepEqual(idsOf('A7 A12: 04 --plaintext starts the members together'), ['A7', 'A12'])
  assert.deepEqual(idsOf('04 on the plain cluster: A7 is not meant'), [])
})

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

test('A row shows the tests that begin with its id', () => {
  const made = (name: string) => ({ file: 'a.bats', name, thorough: false })
  const lines = scenariosPage([made('A7 A12: three | one'), made('A7: again')], ['04-cluster']).split('\n')
  const row = (id: string) => lines.find(line => line.startsWith(`| ${id} |`)) ?? ''
  assert.match(
    row('A7'),
    /\[04-cluster\]\(runbooks\/04-cluster\.md\) \| a\.bats: three \\\| one<br>a\.bats: again \|$/,
  )
  assert.match(row('A12'), /, status \| a\.bats: three/)
  assert.equal(lines.filter(line => /^\| [A-Z]\d+ \|/.test(line)).length, ROWS.length)
})
