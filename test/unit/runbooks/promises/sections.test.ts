import assert from 'node:assert/strict'
import { test } from 'node:test'
import { filesIn, textOf } from '../../project/docs/files.ts'

// Each section of docs/safety.md needs a test that runs a whole runbook. Put it into a `describe` with the section's
// heading, in any unit test file. A promise that the tests of a runbook already cover is not repeated in this folder.

/** Promises that only real hosts can show: the section, a file in test/e2e, and the title of its test. */
const ON_REAL_HOSTS = [
  [
    'A new cluster is made only where there is none',
    'refusals',
    'an empty member of a running cluster starts only',
  ],
  ['One member at a time', 'serving', 'a comment or the order of lines restarts nothing'],
  [
    'Unmanaged files are not overwritten',
    'refusals',
    'an unmanaged file is refused with a diff, and --adopt',
  ],
  ['Services run in a sandbox', 'chain', 'etcd, its backups and HAProxy run in sandboxes'],
  ['Host keys are checked', 'refusals', 'a changed host key exits with 3'],
  [
    'Every backup is verified',
    'serving',
    'E3: the timer is enabled, and its service saves a verified snapshot',
  ],
  ['Exit codes', 'refusals', 'a bad inventory exits with 2'],
] as const

const headings = textOf('docs/safety.md').match(/(?<=^## ).*/gm) ?? ([] as string[])

test('each section of docs/safety.md has a test', () => {
  const tested = [
    ...filesIn('test/unit', /\.test\.ts$/).flatMap(
      file => textOf(file).match(/(?<=^describe\(').*?(?=',)/gm) ?? [],
    ),
    ...ON_REAL_HOSTS.map(([heading]) => heading),
  ]
  assert.ok(headings.length > 10)
  assert.deepEqual(
    headings.filter(heading => !tested.includes(heading)),
    [],
  )
})

test('npm test runs each end-to-end test that a section relies on', () => {
  for (const [heading, file, title] of ON_REAL_HOSTS) {
    const text = textOf(`test/e2e/${file}.bats`)
    const lines = text.split('\n')
    const at = lines.findIndex(line => line.replace(/^@test ./, '').startsWith(title))
    assert.ok(headings.includes(heading), `docs/safety.md has no section “${heading}”`)
    assert.ok(at > 0, `${file}.bats has no test “${title}”`)
    assert.doesNotMatch(lines[at - 1]!, /test_tags=.*thorough/, title)
    assert.doesNotMatch(text, /file_tags=.*thorough/, title)
  }
})
