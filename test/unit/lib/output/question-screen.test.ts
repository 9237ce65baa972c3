import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Event, emitter } from '../../../../lib/output/events.ts'
import { terminal } from '../../../../lib/output/terminal.ts'

/** The rows of a window with 80 columns. The question is not among them, because the prompt prints it. */
const shown = (events: Event[], { rows = 24, verbose = false, isTTY = true } = {}): string[] => {
  let text = ''
  const stream = { write: (part: string) => (text += part), isTTY, columns: 80, rows }
  events.forEach(emitter([terminal({ stream, color: false, verbose, rewrites: false })]))
  return text.match(/.{1,80}/g) ?? []
}

const planOf = (files: number, lines: number): Event => ({
  event: 'plan',
  changes: ['etcd1', 'etcd2', 'etcd3'].flatMap(host =>
    Array.from({ length: files }, (_, n) => ({
      host,
      what: `file /etc/${n}`,
      how: 'update',
      diff: `+${host} ${'x'.repeat(100)}\n`.repeat(lines),
    })),
  ),
})
const warning: Event = { event: 'warning', message: 'Clients reconnect', next: ['first', 'second'] }
/** It takes three rows. */
const question: Event = { event: 'question', question: `${'word '.repeat(20)}\nType demo to continue: ` }

test('a long plan fits on 24 rows with its warning and its question, and names the way to see all', () => {
  for (const plan of [planOf(1, 100), planOf(2, 5), planOf(50, 1)]) {
    const rows = shown([warning, plan, question])
    assert.ok(rows.length + 3 <= 24, rows.join('\n'))
    assert.match(rows.at(-1)!, /is cut.*--dry-run --verbose/)
  }
})

test('a long diff does not displace other files or hosts', () => {
  const text = shown([planOf(2, 100), question]).join('\n')
  assert.match(text, /etcd1 {2}file \/etc\/1 {2}update\n +\+etcd1/)
  assert.match(text, /etcd2, etcd3 {2}file \/etc\/1/)
})

test('a plan stays whole in a high window, in a log and with --verbose', () => {
  for (const window of [{ rows: 70 }, { isTTY: false }, { verbose: true }])
    assert.equal(shown([planOf(1, 10), question], window).filter(row => row.includes('+etcd')).length, 30)
})

test('a warning is left out only if the question had its sentence', () => {
  const asked: Event = { event: 'question', question: 'Writes are lost.\nType demo to continue: ' }
  const loss: Event = { event: 'warning', message: 'Writes are lost.' }
  assert.deepEqual(shown([asked, loss]), [])
  assert.deepEqual(shown([question, loss]), ['! Writes are lost.'])
})
