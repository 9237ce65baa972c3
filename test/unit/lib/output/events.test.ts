import assert from 'node:assert/strict'
import { test } from 'node:test'
import { emitter, jsonLines, type Stamped } from '../../../../lib/output/events.ts'

const at = '2026-11-21T06:25:29.000Z'
const printed = (event: Stamped, tags?: Record<string, string>): string => {
  const parts: string[] = []
  jsonLines({ write: part => parts.push(part) }, tags)(event)
  return parts.join('')
}

test('each event is one line, and names its cluster in a run on several clusters', () => {
  for (const message of ['two\nlines', 'x\r\u2028y']) {
    const text = printed({ event: 'note', message, at }, { cluster: 'blue' })
    assert.match(text, /^[^\n]*\n$/)
    assert.deepEqual(JSON.parse(text), { event: 'note', message, at, cluster: 'blue' })
  }
})

test('a suggested command never gets --hosts or --cluster twice', () => {
  for (const [own, complete] of [
    ['--from 10.0.0.11 --hosts new.yaml', '--from 10.0.0.11 --hosts new.yaml'],
    ['--cluster red', '--hosts prod.yaml --cluster red'],
    ['--yes', '--hosts prod.yaml --cluster blue --yes'],
  ]) {
    const messages: unknown[] = []
    const emit = emitter([event => messages.push('message' in event && event.message)], {
      hosts: 'prod.yaml',
      cluster: 'blue',
    })
    emit({ event: 'note', message: `zx runbooks/17-adopt.ts ${own}` })
    assert.deepEqual(messages, [`zx runbooks/17-adopt.ts ${complete}`])
  }
})
