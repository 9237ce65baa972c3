import assert from 'node:assert/strict'
import { readdirSync } from 'node:fs'
import { test } from 'node:test'
import type { Event, Stamped } from '../../../../lib/output/events.ts'
import { ROOT } from '../../../lab/paths.ts'
import {
  allKills,
  boundariesOf,
  boundaryReader,
  isAt,
  nameOf,
  shareOf,
} from '../../../reliability/boundaries/boundary.ts'
import { momentOf } from '../../../reliability/boundaries/kill-at-random.ts'
import { GROUPS } from '../../../reliability/boundaries/labs.ts'
import { randomFrom } from '../../../simulation/random.ts'

const step = (runbook: string, n: number, hosts: string[], title = 'a step'): Event => ({
  event: 'step-start',
  runbook,
  n,
  title,
  hosts,
})

const mutation = (phase: 'begin' | 'end', host: string): Event => ({
  event: 'mutation',
  phase,
  host,
  step: 'Write it',
  what: [],
})

const ended = (runbook: string, n: number, status: 'ok' | 'changed'): Event => ({
  event: 'step-end',
  runbook,
  n,
  title: 'a step',
  status,
  hosts: [],
  changes: [],
  ms: 1,
})

const names = (events: Event[]) => boundariesOf(events).map(nameOf)

test('hosts that end in another order are the same boundaries', () => {
  const begins = [step('04-cluster', 3, ['a', 'b']), mutation('begin', 'a'), mutation('begin', 'b')]
  const one = names([...begins, mutation('end', 'a'), mutation('end', 'b')])
  const other = names([...begins, mutation('end', 'b'), mutation('end', 'a')])
  assert.deepEqual(one, ['04 begin 1', '04 begin 2', '04 end 1', '04 end 2'])
  assert.deepEqual(other, one)
})

test('each runbook counts its own changes', () => {
  const change = [mutation('begin', 'a'), mutation('end', 'a')]
  assert.deepEqual(names([step('01-install', 1, ['a']), ...change, step('02-unit', 1, ['a']), ...change]), [
    '01 begin 1',
    '01 end 1',
    '02 begin 1',
    '02 end 1',
  ])
})

test('what is written on the operator’s machine has boundaries, too, and no host', () => {
  const events = [step('05-pki', 2, []), ended('05-pki', 2, 'changed')]
  assert.deepEqual(names(events), ['05 local begin 1', '05 local end 1'])
  const read = boundaryReader()
  assert.equal(read(events[0]!)?.host, undefined)
})

test('a step that changed nothing has no boundary', () => {
  assert.deepEqual(names([step('05-pki', 2, []), ended('05-pki', 2, 'ok')]), [])
  assert.deepEqual(names([step('05-pki', 2, ['a']), ended('05-pki', 2, 'ok')]), [])
})

test('an additional check does not move a boundary, and is not mistaken for a local change', () => {
  const [wanted] = boundariesOf([step('05-pki', 1, []), ended('05-pki', 1, 'changed')])
  const read = boundaryReader()
  assert.ok(!isAt(read(step('05-pki', 1, [], 'a check'))!.boundary, wanted!))
  read(ended('05-pki', 1, 'ok'))
  assert.ok(isAt(read(step('05-pki', 2, []))!.boundary, wanted!))
})

test('a boundary names its host', () => {
  const read = boundaryReader()
  read(step('04-cluster', 3, ['a', 'b']))
  assert.equal(read(mutation('begin', 'b'))?.host, 'b')
})

test('each runbook that is not read-only has a scenario with kills on lab hosts', async () => {
  const scenarios = GROUPS.flatMap(group => group.scenarios)
  // all.ts changes hosts only through other runbooks, and init.ts and 20-jobs.ts change none.
  const covered = ['all', 'init', '20-jobs', ...scenarios.flatMap(({ books }) => books)]
  for (const file of readdirSync(`${ROOT}runbooks`).filter(file => file.endsWith('.ts'))) {
    const { readOnly } = (await import(`${ROOT}runbooks/${file}`)).default
    assert.ok(
      readOnly || covered.includes(file.slice(0, -3)),
      `add ${file} to test/reliability/boundaries/labs.ts`,
    )
  }
  for (const { name, share, books } of scenarios) assert.ok(share >= Math.max(2, books.length), name)
})

const changes = (runbook: string, count: number): Event[] => [
  step(runbook, 1, ['a']),
  ...Array.from({ length: count }, () => [mutation('begin', 'a'), mutation('end', 'a')]).flat(),
]
const killsOf = (events: Event[], share: number, books: string[]) =>
  shareOf(boundariesOf(events), { name: 'chain', share, books })

test('a share is spread evenly over the boundaries and the targets', () => {
  const kills = killsOf(changes('04-cluster', 9), 3, ['04-cluster'])
  assert.deepEqual(
    kills.map(({ boundary }) => nameOf(boundary)),
    ['04 end 2', '04 end 5', '04 end 8'],
  )
  assert.deepEqual(kills.map(({ target }) => target).sort(), ['host', 'process', 'ssh'])
})

test('a share includes a runbook with few changes, and fails for a runbook without changes', () => {
  const events = [...changes('01-install', 20), ...changes('02-unit', 1)]
  const kills = killsOf(events, 3, ['01-install', '02-unit'])
  assert.deepEqual(
    kills.map(({ boundary }) => boundary.runbook),
    ['01', '01', '02'],
  )
  assert.throws(() => killsOf(events, 3, ['03-datadir']), /03-datadir changed nothing/)
})

test('the step of a scenario gets a kill at its begin and at its end, and must change something', () => {
  const boundaries = boundariesOf(changes('04-cluster', 9)).map(one => ({ ...one, title: `Step ${one.k}` }))
  const killsAt = (step: string) => shareOf(boundaries, { name: 'chain', share: 1, books: [], step })
  assert.deepEqual(
    killsAt('Step 7').map(({ boundary }) => nameOf(boundary)),
    ['04 end 5', '04 begin 7', '04 end 7'],
  )
  assert.throws(() => killsAt('Step 10'), /“Step 10” changed nothing/)
})

test('a local change has no host to kill', () => {
  const events = [step('05-pki', 2, []), ended('05-pki', 2, 'changed')]
  assert.equal(allKills(boundariesOf(events)).length, 4)
  assert.ok(killsOf(events, 3, []).every(({ target }) => target !== 'host'))
})

const at = (second: number) => new Date(second * 1000).toISOString()
const begins = (count: number): Stamped[] =>
  Array.from({ length: count }, (_, second) => ({
    event: 'mutation' as const,
    phase: 'begin' as const,
    host: 'a',
    step: 'Write it',
    what: [],
    at: at(second),
  }))
const events: Stamped[] = [...begins(10), { event: 'note', message: 'the last one', at: at(10) }]

test('the same seed is the same moment', () => {
  assert.deepEqual(momentOf(events, randomFrom(7)), momentOf(events, randomFrom(7)))
})

test('every change can be hit, always before the run ends', () => {
  const random = randomFrom(1)
  const moments = Array.from({ length: 500 }, () => momentOf(events, random))
  assert.deepEqual(
    [...new Set(moments.map(({ nth }) => nth))].sort((a, b) => a - b),
    [1, 2, 3, 4, 5, 6, 7, 8, 9, 10],
  )
  for (const { nth, delay } of moments) assert.ok(nth - 1 + delay / 1000 < 10, `${nth} ${delay}`)
})

test('each kill in a series leaves work for the later kills', () => {
  const random = randomFrom(1)
  for (let n = 0; n < 200; n++) assert.ok(momentOf(events, random, 5).nth <= 2)
})
