import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import type { Event } from '../../../../lib/output/events.ts'
import { canRewrite, wantsColor } from '../../../../lib/output/screen.ts'
import { terminal } from '../../../../lib/output/terminal.ts'
import { displayWidth } from '../../../../lib/util/text.ts'
import { sharedTerminal } from '../../../../runbooks/etcd/launcher/clusters-table.ts'
import { progress, step, stepEnd } from './recorded.ts'

/** A screen that understands what the live line uses: newline, carriage return, cursor up, erase below. */
const screen = () => {
  const lines = ['']
  let row = 0
  const write = (text: string): void => {
    for (const [part] of text.matchAll(/\x1b\[\d*[A-Z]|\n|\r|[^\x1b\n\r]+/g)) {
      if (part === '\n') lines[++row] ??= ''
      else if (part === '\r') continue
      else if (part === '\x1b[J') lines.splice(row, Number.POSITIVE_INFINITY, '')
      else if (part.startsWith('\x1b[')) row -= Number(part.slice(2, -1))
      else lines[row] += part
    }
  }
  return { write, lines }
}

/** A run with a manual clock. */
const running = ({ mock }: TestContext, columns?: number) => {
  const { write, lines } = screen()
  mock.timers.enable({ apis: ['setInterval', 'Date'] })
  const stream = { write, isTTY: columns !== undefined, columns: columns ?? 0, rows: 10 }
  const sink = terminal({ stream, color: false, rewrites: columns !== undefined })
  return {
    lines,
    stream,
    send: (event: Event) => sink({ ...event, at: '' }),
    wait: (ms: number) => mock.timers.tick(ms),
  }
}

const book: Event = { event: 'runbook', number: '04', title: 'Cluster' }
const begin: Event = { event: 'step-start', ...step }

test('the running step shows its time and the newest line of each host, and is gone when it ends', t => {
  const { lines, send, wait } = running(t, 60)
  send(book)
  send(begin)
  send({ event: 'output', host: 'etcd1', line: 'old' })
  send({ event: 'output', host: 'etcd1', line: '\x1b[31mnew\r\n' })
  wait(1500)
  assert.deepEqual(
    lines.slice(0, 2).map(line => line.slice(4)),
    ['04 Cluster › Start the members 1.5 s', '  etcd1  new'],
  )
  send(stepEnd)
  wait(1500)
  assert.deepEqual(lines, ['', '04 Cluster', `  ● Start the members                      etcd1`, ''])
})

test('no live line is as wide as the window, wide characters included, and none goes beyond its height', t => {
  const { lines, send, wait } = running(t, 40)
  send(book)
  send({ ...begin, title: '東京'.repeat(40) })
  for (let n = 1; n < 30; n++) send({ event: 'output', host: `etcd${n}`, line: '東'.repeat(90) })
  wait(100)
  for (const line of lines) assert.ok(displayWidth(line) < 40, line)
  assert.ok(lines.length <= 10)
})

test('a question follows the heading, and pauses the running step and its time', t => {
  const { lines, send, wait } = running(t, 60)
  send(book)
  send(begin)
  send({ event: 'question', question: 'Restart?' })
  wait(5000)
  assert.deepEqual(lines, ['', '04 Cluster', ''])
  send({ event: 'answer', question: 'Restart?', answer: 'y' })
  assert.match(lines[2]!, /Start the members 0.0 s/)
})

test('without a terminal a long step gives a sign of life, and nothing is rewritten', t => {
  const { lines, send, wait } = running(t)
  send(book)
  send(begin)
  send({ event: 'output', host: 'etcd1', line: 'unpacking' })
  wait(30_000)
  assert.deepEqual(lines, ['  … still waiting: 04 Cluster › Start the members (30 s)   etcd1: unpacking', ''])
})

test('the output of a finished command is not shown as the reason for a wait', t => {
  const { lines, send, wait } = running(t)
  send(book)
  send(begin)
  send({ event: 'output', host: 'etcd1', line: 'waiting until etcd1 is healthy' })
  send({ event: 'command', host: 'etcd1', step: 'Start the members', command: 'until_ok', exit: 0, ms: 1 })
  wait(30_000)
  assert.equal(lines[0], '  … still waiting: 04 Cluster › Start the members (30 s)')
})

for (const [columns, bar] of [
  [120, `${'█'.repeat(20)}${'░'.repeat(20)}  1.25/2.50 GB   98 MB/s  13 s left`],
  [80, '██████████░░░░░░░░░░  1.25/2.50 GB   98 MB/s  13 s left'],
  [60, '█████░░░░░  1.25/2.50 GB  13 s left'],
  [50, '1.25/2.50 GB  13 s left'],
] as const)
  test(`each host has a progress bar that fits ${columns} columns, until the next step`, t => {
    const { lines, send, wait } = running(t, columns)
    for (const event of [begin, { ...progress, host: 'etcd2' }, progress]) send(event)
    wait(120)
    assert.deepEqual(lines.slice(1), [`      etcd1  upload  ${bar}`, `      etcd2  upload  ${bar}`])
    send(begin)
    assert.equal(lines.length, 1)
  })

test('a log gets the figures every 30 s, without a time left for stalled or complete work', t => {
  const { lines, send, wait } = running(t)
  send(begin)
  send({ ...progress, host: 'etcd2' })
  send({ ...progress, host: 'etcd3', bytes: 250e6, total: 250e6 })
  wait(29_000)
  send(progress)
  wait(1000)
  assert.deepEqual(lines.slice(1, -1), [
    '      etcd1: upload 1.25/2.50 GB, 98 MB/s, 13 s left',
    '      etcd2: upload 1.25/2.50 GB, 0 B/s',
    '      etcd3: upload 250/250 MB',
  ])
})

test('with several clusters, a bar names its cluster and ends with its step', t => {
  const { lines, stream, wait } = running(t)
  const { one } = sharedTerminal(stream, 2)
  const [blue, red] = [one('blue'), one('red')]
  for (const { sink } of [blue, red]) sink({ ...progress, at: '' })
  blue.sink({ ...stepEnd, at: '' })
  wait(30_000)
  assert.deepEqual(lines.join().match(/\w+\/etcd1/g), ['red/etcd1'])
})

test('the table of an included runbook is left out', t => {
  const { lines, send } = running(t)
  const cluster = { cluster: 'demo', etcd: '', members: [], loadBalancers: [], inventory: '' }
  send({ event: 'start', schema: 5, runbook: '17-adopt', dryRun: false, ...cluster })
  for (const number of ['05', '17']) {
    send({ event: 'runbook', number, title: '' })
    send({ event: 'table', columns: ['table'], rows: [[`row of ${number}`]] })
  }
  assert.deepEqual(lines.join().match(/row of \d+/g), ['row of 17'])
})

test('NO_COLOR, FORCE_COLOR and TERM=dumb are honoured', () => {
  const tty = { write: () => {}, isTTY: true }
  const pipe = { write: () => {} }
  assert.equal(wantsColor(tty, {}), true)
  assert.equal(wantsColor(pipe, {}), false)
  assert.equal(wantsColor(tty, { NO_COLOR: '1' }), false)
  assert.equal(wantsColor(tty, { NO_COLOR: '' }), true)
  assert.equal(wantsColor(pipe, { FORCE_COLOR: '1', NO_COLOR: '1' }), true)
  assert.equal(wantsColor(tty, { FORCE_COLOR: '0' }), false)
  assert.equal(wantsColor(tty, { TERM: 'dumb' }), false)
  assert.equal(canRewrite(tty, { TERM: 'dumb' }), false)
  assert.equal(canRewrite(tty, { NO_COLOR: '1' }), true)
})
