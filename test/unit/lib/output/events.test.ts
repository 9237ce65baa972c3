import assert from 'node:assert/strict'
import { test } from 'node:test'
import { jsonLines, type Stamped } from '../../../../lib/output/events.ts'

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
