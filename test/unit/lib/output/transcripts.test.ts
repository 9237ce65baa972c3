import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { test } from 'node:test'
import type { Stamped } from '../../../../lib/output/events.ts'
import { terminal } from '../../../../lib/output/terminal.ts'
import { fixture, recorded } from './recorded.ts'

type Window = { columns?: number; color?: boolean; verbose?: boolean; timings?: boolean }
const shown = (name: string, { columns, color = false, ...also }: Window): string => {
  let text = ''
  const stream = {
    write: (part: string) => (text += part),
    isTTY: columns !== undefined,
    columns: columns ?? 0,
  }
  const sink = terminal({ stream, color, ...also, rewrites: false })
  for (const event of recorded(name)) sink(event)
  return text
}

/** UPDATE=1 rewrites the fixtures. Review the diff before you commit it. */
const matches = (text: string, transcript: string): void => {
  if (process.env['UPDATE']) writeFileSync(fixture(transcript), text)
  assert.equal(text, readFileSync(fixture(transcript), 'utf8'))
}

const cases: [sentence: string, window: Window, transcript: string][] = [
  ['a run on new machines prints what it changed, the table and what to try next', {}, 'fresh.txt'],
  ['a run on new machines reads well in 80 columns', { columns: 80 }, 'fresh.80.txt'],
  ['a run on new machines reads well in 60 columns', { columns: 60 }, 'fresh.60.txt'],
  ['--verbose adds clean steps, changes, output and round trips', { verbose: true }, 'fresh.verbose.txt'],
  [
    'colour marks signs, names and numbers and changes no word',
    { color: true, columns: 120 },
    'fresh.color.txt',
  ],
  ['a run with nothing to do is one line', {}, 'again.txt'],
  ['--timings adds a line per host', { timings: true }, 'again.timings.txt'],
  ['a run with nothing to do is one line in 80 columns', { columns: 80 }, 'again.80.txt'],
  ['a run with nothing to do is one line in 60 columns', { columns: 60 }, 'again.60.txt'],
  ['a dry run prints each diff once and that nothing was touched', {}, 'dry-run.txt'],
  ['a dry run colours its diffs', { color: true, columns: 80 }, 'dry-run.color.txt'],
  ['a failed step prints its facts, its exit code and where the report is', {}, 'failed.txt'],
  ['facts fold in a narrow window, commands do not', { columns: 60 }, 'failed.60.txt'],
  ['a mistake in the inventory is quoted with its place', {}, 'inventory.txt'],
  ['a busy lock is reported in two lines', {}, 'locked.txt'],
  ['a refusal says why and what to type', { columns: 80 }, 'refused.80.txt'],
  ['an unreachable host prints its facts without a step', {}, 'unreachable.txt'],
  ['a runbook that only looks shows its findings when run alone', {}, 'preflight.txt'],
  ['a table too wide for the window folds its last column', { columns: 80 }, 'preflight.80.txt'],
]
for (const [sentence, window, transcript] of cases)
  test(sentence, () => matches(shown(transcript.split('.')[0]!, window), transcript))

test('a coloured transcript without its colours is the plain one', () => {
  const plain = shown('dry-run', { color: true }).replaceAll(/\x1b\[[0-9;]*m/g, '')
  assert.equal(plain, shown('dry-run', {}))
})

test('no line of running text is wider than the window', () => {
  for (const columns of [60, 80])
    for (const line of shown('fresh', { columns }).split('\n'))
      assert.ok(/^(Report|Next): /.test(line) || line.length <= columns, line)
})

test('a name at the start of a sentence keeps its spelling', () => {
  const [start] = recorded('refused')
  for (const [because, expected] of [
    ['alpha: its clock differs', 'alpha: its'],
    ['alpha and etcd2 are down', 'alpha and'],
    ['haproxy.service is masked', 'haproxy.service is'],
    ['alphabets differ', 'Alphabets differ'],
  ] as const) {
    let text = ''
    const sink = terminal({
      stream: { write: (part: string) => (text += part) },
      color: false,
      rewrites: false,
    })
    sink({ ...start!, members: ['alpha'] } as Stamped)
    sink({ event: 'error', exit: 5, message: 'Refused', details: { because }, at: '' })
    assert.ok(text.includes(`\n${expected}`), text)
  }
})

test('the last line of a healthy status fits the window', () => {
  let text = ''
  const stream = { write: (part: string) => (text += part), isTTY: true, columns: 80 }
  const sink = terminal({ stream, color: false, rewrites: false })
  const summary =
    '3 of 3 members serve. The cluster tolerates 1 failure. Authentication is off: each certificate has full access'
  for (const event of [
    { event: 'runbook', number: '', title: 'Status' },
    { event: 'status', summary, findings: [] },
    { event: 'end', exit: 0, hosts: 3, ms: 1 },
  ])
    sink(event as Stamped)
  assert.match(text, /\nHealthy: 3 of 3 .{1,64}\n.{1,73}access\.\n$/)
})
