import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Event, Of, Stamped } from '../../../../lib/output/events.ts'
import { terminal } from '../../../../lib/output/terminal.ts'
import { recorded, step, stepEnd } from './recorded.ts'

// A terminal breaks a line that is too long, also inside a word. Only commands and diffs may be that long.

const printed = (columns: number, events: Event[], verbose = false): string[] => {
  let text = ''
  const stream = { write: (part: string) => (text += part), isTTY: true, columns }
  const sink = terminal({ stream, color: false, verbose, rewrites: false })
  for (const event of events) sink({ ...event, at: '2026-11-21T06:25:29.000Z' } as Stamped)
  return text.trimEnd().split('\n')
}

const start = recorded('dry-run')[0] as Of<'start'>
const runbook: Event = { event: 'runbook', number: '04', title: 'Cluster' }
const LONG = 'some words of a long sentence '.repeat(6).trim()
const WHOLE = `whole ${LONG}`
const hosts = Array.from({ length: 7 }, (_, at) => `etcd-frankfurt-${at}`)
const next = [LONG, { command: WHOLE }, { paste: WHOLE }]
const message = `${LONG}\n${LONG}`
const details = { because: LONG, state: LONG, next }
const record = 'clusters/.runs/2026-11-21T06-25-29-12-rotate-certificates-dry-run'
const end = (exit: 0 | 1 | 10): Event => ({
  event: 'end',
  ...{ exit, changed: 1234, failed: 1, ok: 1234, hosts: 7, ms: 4e6, record, next },
})
const status: Event = {
  event: 'status',
  ...{ health: 'healthy', summary: LONG, members: [], loadBalancers: [] },
  findings: [{ level: 'warn', kind: '', message, next }],
}

/** Each event with long texts. A new kind of event does not compile without its entry. */
const EVENTS: Record<Event['event'], Event[]> = {
  start: [{ ...start, members: hosts }],
  runbook: [runbook],
  'step-start': [{ event: 'step-start', ...step, title: LONG, hosts }],
  output: [{ event: 'output', host: hosts[0]!, line: LONG }],
  note: [{ event: 'note', message, next }],
  command: hosts.flatMap((host): Event[] => [
    { event: 'command', host, step: LONG, command: LONG, isSummary: true },
    { event: 'command', host, step: LONG, command: WHOLE },
    { event: 'command', host, step: 'Restart etcd1', command: LONG, isSummary: true, exit: 1 },
  ]),
  plan: [{ event: 'plan', changes: hosts.map(host => ({ host, what: LONG, how: LONG, diff: `+${WHOLE}` })) }],
  question: [{ event: 'question', question: '' }],
  'step-end': [
    {
      ...stepEnd,
      ...{ title: LONG, status: 'would-change', hosts, ms: 4e6 },
      changes: hosts.flatMap(host => [
        { host, what: LONG, how: LONG },
        { host, what: 'file', how: 'update', diff: `+${WHOLE}` },
      ]),
    },
  ],
  warning: [{ event: 'warning', message, next }],
  table: [
    { event: 'table', columns: ['host', 'text'], rows: [['etcd1', LONG]] },
    { event: 'table', columns: ['text', 'more', 'host'], rows: [[LONG, LONG, 'etcd1']] },
  ],
  status: [status],
  diagnosis: [
    {
      ...{
        event: 'diagnosis',
        summary: LONG,
        obstacles: [],
        causes: [{ level: 'fail', kind: '', message, next }],
      },
      tables: [{ columns: ['host', 'text'], rows: [['etcd1', LONG]] }],
    },
  ],
  // A line of a log is never wrapped.
  log: [],
  error: [
    { event: 'error', exit: 1, message, details },
    { event: 'error', exit: 1, message, details: { ...details, next: LONG } },
    { event: 'error', exit: 1, message, details: { command: LONG, isSummary: true } },
    {
      event: 'error',
      exit: 1,
      message,
      details: { ...details, host: LONG, command: WHOLE, output: message },
    },
  ],
  timing: hosts.map(host => ({ event: 'timing', host, connectMs: 1, roundTrips: 1, remoteMs: 1 })),
  end: [],
  // These print no line, or only a live line, which is cut to the window.
  ...{ mutation: [], script: [], progress: [], answer: [], 'runbook-end': [], clusters: [] },
}

test('only commands and diffs are wider than the window, and they stay whole', () => {
  const all = Object.values(EVENTS).flat()
  const withoutErrors = all.filter(({ event }) => event !== 'error')
  const watched = [start, { ...status, watched: { changed: true } }]
  for (const columns of [80, 81, 100, 120])
    for (const events of [all, withoutErrors, withoutErrors.filter(one => one !== status), watched])
      for (const exit of [0, 1, 10] as const) {
        const lines = printed(columns, [...events, end(exit)], true)
        const wrong = (line: string) =>
          line.includes('whole') ? !line.endsWith(WHOLE) : line.length > columns
        assert.deepEqual([...new Set(lines.filter(wrong))], [])
      }
})

test('a first line that does not fit has the hosts on a second line', () => {
  assert.deepEqual(printed(80, [start]), [
    'demo · etcd 3.5.30 · hosts.yaml · dry run',
    'members etcd1 etcd2 etcd3 · load balancer lb1',
  ])
  assert.equal(printed(120, [start]).length, 1)
})

test('a title of 60 characters stays on one line, and its hosts make room', () => {
  const title = 'Install the certificates for the checks of the load balancer'
  const linesFor = (...hosts: string[]) =>
    printed(80, [runbook, { ...stepEnd, title, hosts, ms: 1200 }]).slice(2)
  assert.deepEqual(linesFor('lb1'), [`  ● ${title}  lb1      1.2 s`])
  assert.deepEqual(linesFor('etcd1', 'etcd2', 'etcd3'), [
    `  ● ${title}`,
    `${' '.repeat(53)}etcd1 etcd2 etcd3     1.2 s`,
  ])
})

test('a list in a message keeps its indent', () => {
  const lines = printed(80, [{ event: 'error', exit: 2, message: `2 problems:\n  1. ${LONG}`, details: {} }])
  assert.match(lines.join('\n'), /^2 problems:\n {2}1\. some .*\n {5}\w/)
})

test('a terminal without a size has 80 columns', () => {
  assert.deepEqual(printed(0, recorded('fresh')), printed(80, recorded('fresh')))
})

test('findings with the same long advice print it once', () => {
  const findings = ['a', 'b'].map(name => ({
    level: 'fail',
    kind: 'x',
    message: name,
    next: ['1', '2', '3'],
  }))
  const lines = printed(80, [start, { ...status, findings } as Event]).map(line => line.trim())
  assert.match(lines.join(), /✗ a,✗ b,1,2,3/)
})
