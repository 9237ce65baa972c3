import assert from 'node:assert/strict'
import { test } from 'node:test'
import { emitter, jsonLines, type Stamped } from '../../../../lib/output/events.ts'
import { command } from '../../../../lib/util/quote.ts'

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

test('a command with a control character is not advised', () => {
  const advised = (path: string) => {
    const seen: Stamped[] = []
    emitter([event => void seen.push(event)])({
      event: 'note',
      message: '',
      next: command`ls ${path}`,
    } as never)
    return JSON.stringify(seen)
  }
  assert.match(advised('/a b'), /ls '\/a b'/)
  for (const path of ['/a\nid', '/a\u001b[2K', '/a\u202e']) assert.doesNotMatch(advised(path), /ls /)
})
