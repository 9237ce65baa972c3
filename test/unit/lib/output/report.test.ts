import assert from 'node:assert/strict'
import { test } from 'node:test'
import fc from 'fast-check'
import type { Event, Stamped } from '../../../../lib/output/events.ts'
import { report } from '../../../../lib/output/report.ts'
import { recorded, stepEnd } from './recorded.ts'

const at = '2026-11-21T06:25:29.000Z'
const stamped = (events: Event[]): Stamped[] => events.map(event => ({ ...event, at }))

test('a report shows who ran what when, each step, the table and the next commands', () => {
  const page = report(recorded('fresh'))
  for (const part of [
    '2026-11-21 06:25:29 UTC',
    'root@ops-1',
    'Install etcd 3.5.30 and check its sha256',
    '+PATH=/opt/etcd/bin:$PATH',
    '1 min ago, test-restored',
    'zx runbooks/status.ts',
  ])
    assert.ok(page.includes(part), part)
})

test('a failure is shown first and only once, with its step and advice', () => {
  const page = report(recorded('failed'))
  const [top = '', rest = ''] = page.split('<dl class="facts"><dt>when')
  for (const part of ['06 TLS › Check that every member', 'nothing was changed', 'zx runbooks/05-pki.ts'])
    assert.ok(top.includes(part), part)
  assert.doesNotMatch(top, /class="step"/)
  assert.match(rest, /<a href="#failed">/)
  assert.doesNotMatch(rest, /role="alert"/)
})

test('a report loads nothing and runs nothing', () => {
  const page = report(recorded('failed'))
  assert.doesNotMatch(page, /<script|<link|<img|<iframe|https?:\/\/|url\(|@import| on[a-z]+=/i)
  assert.match(page, /default-src &#39;none&#39;|default-src 'none'/)
})

test('event text cannot inject tags or attributes', () => {
  const tags = (page: string): string[] => page.match(/<[^>]*>/g) ?? []
  const page = (text: string): string =>
    report(
      stamped([
        { event: 'runbook', number: '04', title: text },
        { event: 'step-start', runbook: '04-cluster', n: 1, title: text, hosts: [text] },
        { event: 'note', message: text },
        {
          ...stepEnd,
          title: text,
          status: 'failed',
          hosts: [text],
          changes: [{ host: text, what: text, how: text, diff: `+${text}` }],
        },
        { event: 'error', exit: 1, message: 'm', details: { host: text, output: text, next: text } },
        { event: 'table', columns: [text], rows: [[text]] },
      ]),
    )
  const harmless = tags(page('x'))
  const nasty = fc.oneof(
    fc.constantFrom('<script>alert(1)</script>', '"><b>', "' onclick='", '&lt;', '</style><p>'),
    fc.string({ minLength: 1 }).map(text => `x${text.replaceAll('\n', '')}`),
  )
  fc.assert(fc.property(nasty, text => assert.deepEqual(tags(page(text)), harmless)))
})

test('the report marks an unfinished run', () => {
  assert.match(report(recorded('fresh').slice(0, 9)), /did not finish/)
})

test('a report without any event is still a page', () => {
  assert.match(report([]), /<h1>A run<\/h1>/)
})

test('a report keeps the lines of warnings and notes, so that a command stands on its own line', () => {
  const page = report(stamped([{ event: 'warning', message: 'Slow\nbecause: b' }]))
  assert.match(page, /<div class="warning">Slow\nbecause: b</)
  assert.match(page, /\.note, \.warning \{ white-space: pre-wrap/)
})
