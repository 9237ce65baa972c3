import assert from 'node:assert/strict'
import { test } from 'node:test'
import { EVENT_SCHEMA, emitter, type Stamped } from '../../../../lib/output/events.ts'
import { linesOf } from '../../../../lib/util/text.ts'
import { needs } from '../../../simulation/needs.ts'
import example from '../../../stored/events.ts'
import { textOf } from '../docs/files.ts'
import { RELEASES, storedBy } from './releases.ts'

// No test can read a meaning. These compare today's events with those of the last release.
// If a field is removed or has a new meaning, raise EVENT_SCHEMA.

const LAST = RELEASES.at(-1)!

const schemaOf = (page: string) => Number(/^## Schema (\d+)$/m.exec(page)?.[1])

test('the pages name the schema of the events', () => {
  assert.equal(schemaOf(textOf('docs/events.md')), EVENT_SCHEMA)
  assert.ok(textOf('docs/formats.md').includes(`\`schema\` ${EVENT_SCHEMA} |`))
})

/** The events from the script's first step to its end. The guards before it may change, and so may the totals. */
const ofScript = (events: Stamped[]) =>
  events.slice(
    events.findIndex(event => 'title' in event && event.title === 'Create a file'),
    events.findIndex(({ event }) => event === 'runbook-end'),
  )

/** The parts of `value` that `old` has too, so a release can add fields. Times, step numbers and commands count only by their type. */
const sharedWith = (old: unknown, value: unknown, key = ''): unknown => {
  if (['at', 'ms', 'n', 'command'].includes(key)) return typeof value
  if (Array.isArray(value)) return value.map((one, at) => sharedWith(Object(old)[at], one))
  if (!(old instanceof Object && value instanceof Object)) return value
  return Object.fromEntries(
    Object.entries(old).map(([field, one]) => [field, sharedWith(one, Object(value)[field], field)]),
  )
}

for (const mode of ['dry-run', 'yes'])
  test(`with the schema of ${LAST}, a script with --${mode} has the same events`, needs('xz'), async t => {
    const w = storedBy(LAST, t)
    if (schemaOf(w.read('events/events.md')) < EVENT_SCHEMA) return
    const released = ofScript(linesOf(w.read(`events/${mode}.jsonl`)).map(line => JSON.parse(line)))
    await w.run(example, [`--${mode}`])
    const printed: Stamped[] = []
    w.events.forEach(emitter([event => printed.push(event)]))
    const today = ofScript(printed).filter(({ event }) => released.some(old => old.event === event))
    assert.ok(released.length)
    assert.deepEqual(sharedWith(released, today), sharedWith(released, released))
  })
