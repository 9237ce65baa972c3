import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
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

test('event text cannot inject tags or attributes', async () => {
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
  await fc.assert(fc.property(nasty, text => assert.deepEqual(tags(page(text)), harmless)))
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

const turn = { host: 'etcd2', step: 'Restart etcd2' }
const changes = [{ host: 'etcd2', what: 'file etcd.yaml', how: 'update', diff: '+quota: 8' }]
/** A rolling change whose first command has ended. */
const restarting: Event[] = [
  { event: 'runbook', number: '04', title: 'Cluster' },
  {
    event: 'step-start',
    runbook: stepEnd.runbook,
    n: stepEnd.n,
    title: stepEnd.title,
    hosts: ['etcd1', 'etcd2'],
  },
  { event: 'mutation', phase: 'begin', ...turn, what: ['file etcd.yaml'], changes },
  {
    event: 'script',
    ...turn,
    commands: [{ command: 'systemctl restart etcd' }, { command: 'etcdctl member list' }],
  },
  { event: 'command', ...turn, command: 'systemctl restart etcd', exit: 0 },
]
const textOf = (...events: Event[]) => report(stamped(events)).replace(/<style>.*<\/style>|<[^>]*>/gs, ' ')

test('a report opens with an overview that names the restarts, and links to their files and commands', () => {
  const events: Event[] = [...restarting, { ...stepEnd, status: 'changed', changes }]
  assert.match(
    textOf(...events),
    /What changed.*One at a time: Restart etcd2.*Cluster.*\+quota: 8.*\$ systemctl restart etcd/s,
  )
  assert.match(report(stamped(events)), /<a href="#([\w-]+)">.*<div id="\1">/s)
})

test('a failed step shows the diff that it has tried, and the command that failed', () => {
  const failed: Event = { event: 'command', ...turn, command: 'etcdctl member list', exit: 1 }
  const text = textOf(...restarting, failed, { ...stepEnd, status: 'failed', changes: [] })
  assert.match(text, /\+quota: 8.*etcdctl member list +# exit 1/s)
})

test('a run that was stopped immediately shows what the host may still run, and links to no error', () => {
  assert.match(textOf(...restarting), /\+quota: 8.*restart etcd +\$ etcdctl member list +# result unknown/s)
  assert.doesNotMatch(report(stamped(restarting)), /href="#failed"/)
})
