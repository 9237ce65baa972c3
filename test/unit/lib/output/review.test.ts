import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Event, Of, Stamped, StepStatus } from '../../../../lib/output/events.ts'
import { report } from '../../../../lib/output/report.ts'
import { terminal } from '../../../../lib/output/terminal.ts'
import { recorded } from './recorded.ts'

// A review starts with the change.

const start = { ...recorded('dry-run')[0], runbook: 'all' } as Of<'start'>
const changes = [{ host: 'etcd1', what: 'file etcd.yaml', how: 'update', diff: '+quota: 8' }]

const step = (title: string, status: StepStatus, more = {}, ...inside: Event[]): Event[] => [
  { event: 'step-start', runbook: title, n: 1, title, hosts: [] },
  ...inside,
  { event: 'step-end', runbook: title, n: 1, title, status, hosts: [], changes: [], ms: 0, ...more },
]
const runbook = (number: string, title: string): Event => ({ event: 'runbook', number, title })
const end = (exit: 0 | 5 | 10): Event => ({
  event: 'end',
  exit,
  changed: 1,
  failed: 0,
  ok: 3,
  hosts: 1,
  ms: 0,
})

const UNCHANGED: Event[] = [
  runbook('00', 'Preflight'),
  { event: 'table', columns: ['host'], rows: [['etcd1']] },
  ...step('Check disks', 'ok', {}, { event: 'note', message: 'a reboot is pending' }),
  runbook('02', 'Unit'),
  ...step('Write the unit', 'ok'),
  runbook('04', 'Cluster'),
  ...step('Check members', 'ok'),
]
const PLAN: Event[] = [
  ...UNCHANGED,
  { event: 'warning', message: 'The disk is slow' },
  ...step('Update the settings', 'would-change', { changes }),
  ...step('Read a test key', 'would-change'),
]

const printed = (first: Of<'start'>, events: Event[], rewrites = false): string => {
  let text = ''
  const stream = { write: (part: string) => (text += part) }
  const sink = terminal({ stream, color: false, verbose: true, rewrites })
  for (const event of [first, ...events]) sink(event as Stamped)
  return text.slice(text.indexOf('\n\n') + 2)
}

const CHANGES = `04 Cluster
  ! The disk is slow
  ~ Update the settings
      etcd1  file etcd.yaml  update
        +quota: 8
  ~ Read a test key
`
const PASSED = `00 Preflight
  HOST
  etcd1
  ✓ Check disks
      a reboot is pending
02 Unit
  ✓ Write the unit
04 Cluster
  ✓ Check members
`

test('a verbose dry run prints warnings and diffs immediately, and the passed steps before its result', () => {
  assert.equal(printed(start, PLAN), CHANGES)
  assert.equal(
    printed(start, [...PLAN, end(10)]),
    `${CHANGES}\nWithout a change:\n${PASSED}\nWould change 1 resource on 1 host. Nothing was touched. (exit 10)\n`,
  )
})

test('a verbose dry run of one runbook has its table before the diff, because the table is a part of the plan', () => {
  const events: Event[] = [
    runbook('04', 'Cluster'),
    ...step('Check members', 'ok'),
    { event: 'table', columns: ['key'], rows: [['/a']] },
    ...step('Update the settings', 'would-change', { changes }),
    end(10),
  ]
  assert.match(printed({ ...start, runbook: '04-cluster' }, events), /KEY.*\+quota: 8.*✓ Check members/s)
})

test('a verbose dry run ends with its failure, below the name of the runbook', () => {
  const error: Event = { event: 'error', exit: 5, message: 'No quorum', details: {} }
  const failed = printed(start, [...PLAN, ...step('Check quorum', 'failed'), error, end(5)])
  assert.ok(failed.includes(`${PASSED}\n04 Cluster\n  ✗ Check quorum\n      No quorum\n`), failed)
  assert.ok(printed(start, [...PLAN, error, end(5)]).includes(`${PASSED}\nNo quorum\n`))
})

test('a verbose dry run without a change has the lines of a verbose run', () => {
  for (const dryRun of [true, false])
    assert.equal(
      printed({ ...start, dryRun }, [...UNCHANGED, end(0)]),
      `${PASSED}\nDone in 0.0 s: 1 changed, 3 unchanged.\n`,
    )
})

test('a verbose dry run shows the running step while it holds the passed steps back', () => {
  assert.match(printed(start, UNCHANGED, true), /04 Cluster › Check members 0\.\d s/)
})

test('a report has the diffs above the runbooks without a change, and lists no test as a change', () => {
  const text = report([start, ...PLAN, end(10)] as Stamped[]).replace(/<style>.*<\/style>|<[^>]*>/gs, ' ')
  const [, overview = '', rest = ''] = /What would change(.*?)04 +Cluster(.*)/s.exec(text) ?? []
  assert.equal(overview.replace(/\s+/g, ' '), ' ~ Update the settings ')
  assert.match(rest, /\+quota: 8.*Read a test key.*Check members.*Check disks.*Write the unit/s)
})

test('a check that fails after the summary of an unchanged run is printed above its error', () => {
  let text = ''
  const sink = terminal({ stream: { write: (part: string) => (text += part) }, color: false })
  const events = [
    start,
    { event: 'table', columns: ['member'], rows: [['etcd1']] },
    runbook('', 'All'),
    ...step('Check clients', 'failed'),
    { event: 'error', exit: 5, message: 'No clients', details: {} },
    end(5),
  ]
  for (const event of events) sink(event as Stamped)
  assert.match(text, /MEMBER\n {2}etcd1\nAll\n {2}✗ Check clients\n {6}No clients\n/)
})
