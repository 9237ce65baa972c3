import assert from 'node:assert/strict'
import { readdirSync } from 'node:fs'
import { test } from 'node:test'
import { ROOT } from '../../../lab/paths.ts'
import type { Measured } from '../../../reliability/case.ts'
import { MIGRATION, MOVE } from '../../../reliability/clients/migration.ts'
import { OPERATIONS } from '../../../reliability/clients/operations.ts'
import { oldPatroni } from '../../../reliability/clients/programs.ts'
import { clientsTable, outcomeOf } from '../../../reliability/clients/table.ts'
import { read, written } from '../../../reliability/results.ts'

const measured = (impact: Partial<Measured['clients'][string]>, name = 'Patroni'): Measured => ({
  etcd: '3.5.30',
  databaseBytes: 90e6,
  clients: { [name]: { version: 'Patroni 4.1.5', demotions: 0, longestPauseMs: 60, errors: 0, ...impact } },
})

test('each runbook outside the chain has a row in the table of real clients', () => {
  const titles = [...OPERATIONS, ...MIGRATION, ...MOVE].map(({ title }) => title).join()
  // 19-remove ends the cluster, and the others change no host. The bench has the gap of 21-diagnose.
  const books = readdirSync(`${ROOT}runbooks`).flatMap(
    file => /^(?!0[0-8]|19|20|21|init|logs|etcdctl).+(?=\.ts$)/.exec(file) ?? [],
  )
  assert.deepEqual(
    books.filter(book => !titles.includes(`\`${book}`)),
    [],
  )
})

test('a demotion or a long pause fails a case, unless that program is exempt', () => {
  assert.equal(outcomeOf(measured({})).ok, true)
  for (const impact of [{ demotions: 1 }, { longestPauseMs: 8001 }]) {
    assert.equal(outcomeOf(measured(impact), [oldPatroni]).ok, false)
    assert.equal(outcomeOf(measured(impact, oldPatroni.name), [oldPatroni]).ok, true)
  }
})

test('the saved results show missed goals, failures, and what was not run', () => {
  for (const [outcome, row] of [
    [outcomeOf(measured({ wasPaused: true })), 'roll | 3.5.30 | 90 MB | 0 · 60 ms · 0 (P) | not run'],
    [outcomeOf(measured({ longestPauseMs: 1001 })), 'roll | 3.5.30 | 90 MB | **0 · 1,001 ms · 0**'],
    [outcomeOf(measured({ demotions: 1 })), 'roll: **failed** | 3.5.30 | 90 MB | **1 · 60 ms · 0**'],
    [{ ok: false }, 'roll: **failed** |  |  | no result'],
    [undefined, 'roll |  |  | not run'],
  ] as const) {
    const cases = [{ part: 'clients' as const, id: 'G4', title: 'roll', outcome }]
    const table = clientsTable(read(written({ seed: 1, allBoundaries: false, cases })).cases)
    assert.ok(table.includes(`| G4 | ${row} |`), table)
  }
})
