import assert from 'node:assert/strict'
import { existsSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { beforeEach, test } from 'node:test'
import type { Event, Stamped } from '../../../../lib/output/events.ts'
import { runRecord } from '../../../../lib/output/run-record.ts'
import { temporaryFolder } from '../../../simulation/temporary-folder.ts'
import { progress, stepEnd } from './recorded.ts'

const at = '2026-11-21T06:25:29.123Z'
const mutation: Event = { event: 'mutation', phase: 'begin', host: 'etcd1', step: 'Start', what: ['start'] }
const made: Event = { ...stepEnd, changes: [{ host: 'here', what: 'action', how: 'Create the CAs' }] }
const clean: Event = { event: 'note', message: 'nothing to do' }
const end: Stamped = { event: 'end', exit: 0, changed: 0, failed: 0, ok: 0, hosts: 1, ms: 5, at }

let directory: string
beforeEach(() => {
  directory = temporaryFolder()
})
const runs = (): string[] => readdirSync(join(directory, '.runs')).sort()
const recorded = (events: Event[], name = 'all', most?: number) => {
  const record = runRecord(directory, name, most)
  for (const event of events) record.sink({ ...event, at })
  return record
}

test('a run that changed something keeps its events except progress and a report, for its user alone', () => {
  const record = recorded([clean, mutation, progress, clean], '04-cluster')
  const { folder = '' } = record.kept()
  assert.equal(folder, join(directory, '.runs/2026-11-21T06-25-29-04-cluster'))
  // On disk before the run ends, so that a crash leaves them.
  assert.equal(readFileSync(join(folder, 'events.jsonl'), 'utf8').split('\n').length, 4)
  record.sink(end)
  assert.deepEqual(readdirSync(folder).sort(), ['events.jsonl', 'report.html'])
  for (const path of [join(directory, '.runs'), folder]) assert.equal(statSync(path).mode & 0o777, 0o700)
  for (const name of readdirSync(folder)) assert.equal(statSync(join(folder, name)).mode & 0o777, 0o600, name)
})

test('a run that changed nothing and failed nowhere leaves nothing, nor does one that found the lock taken', () => {
  const error = (exit: 1 | 4): Event => ({ event: 'error', exit, message: 'no', details: {} })
  for (const events of [[clean], [error(4)]]) {
    const record = recorded(events)
    assert.deepEqual(record.kept(), { folder: undefined })
    record.sink(end)
  }
  assert.equal(existsSync(join(directory, '.runs')), false)
  assert.ok(recorded([error(1)]).kept().folder)
  assert.ok(recorded([made]).kept().folder, 'what was changed here alone is no mutation')
})

test('only the newest records stay, each in its own folder, and other files are kept', () => {
  for (const name of ['2026-11-01T00-00-00-all', '2026-11-02T00-00-00-all', 'notes'])
    mkdirSync(join(directory, '.runs', name), { recursive: true })
  recorded([mutation], 'all', 2)
  recorded([mutation], 'all', 2)
  assert.deepEqual(runs(), ['.gitignore', '2026-11-21T06-25-29-all', '2026-11-21T06-25-29-all-2', 'notes'])
})

test('dry runs and real runs do not displace each other', () => {
  for (const name of ['2026-11-01T00-00-00-all', '2026-11-02T00-00-00-all-dry-run'])
    mkdirSync(join(directory, '.runs', name), { recursive: true })
  recorded([made], 'all-dry-run', 1)
  assert.deepEqual(runs(), ['.gitignore', '2026-11-01T00-00-00-all', '2026-11-21T06-25-29-all-dry-run'])
  recorded([made], 'all', 1)
  assert.deepEqual(runs(), ['.gitignore', '2026-11-21T06-25-29-all', '2026-11-21T06-25-29-all-dry-run'])
})

test('if the folder cannot be created, the run reports it and continues', () => {
  writeFileSync(join(directory, '.runs'), 'a file is in the way')
  const record = recorded([mutation])
  record.sink(end)
  assert.match(record.kept().problem ?? '', /not recorded/)
})
