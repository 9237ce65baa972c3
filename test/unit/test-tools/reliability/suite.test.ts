import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Lane, Options } from '../../../reliability/case.ts'
import { stages } from '../../../reliability/lanes.ts'
import { optionsOf } from '../../../reliability/options.ts'
import { junit } from '../../../reliability/report.ts'
import { type CaseResult, keyOf } from '../../../reliability/results.ts'
import { planOf, type Round, runLane, wanted } from '../../../reliability/suite.ts'
import { sample } from '../../../simulation/random.ts'

test('a sample depends only on the seed, and keeps the order', () => {
  const all = Array.from({ length: 100 }, (_, n) => n)
  assert.deepEqual(sample(all, 5, 7), sample(all, 5, 7))
  assert.notDeepEqual(sample(all, 5, 7), sample(all, 5, 8))
  assert.deepEqual(
    sample(all, 5, 7),
    sample(all, 5, 7).toSorted((a, b) => a - b),
  )
  assert.equal(sample(all, 1000, 7).length, 100)
})

const PLAIN: Options = { quick: false, resume: false, allBoundaries: false, seed: 9, only: [] }

/** Runs a lane with the cases N1 to N3. `happen` gets each case, and `up` and `down` for the lab. */
const runWith = async (
  given: Partial<Options>,
  saved: CaseResult[],
  happen = (_: string, __: Round) => {},
) => {
  const happened: string[] = []
  const note = (what: string) => {
    happened.push(what)
    happen(what, round)
    return {}
  }
  const cases = ['N1', 'N2', 'N3'].map(id => ({
    part: 'nemeses' as const,
    id,
    title: id,
    run: async () => note(id),
  }))
  const lane: Lane = {
    name: 'lane',
    quick: false,
    run: async suite => {
      if (!suite.mine(cases.map(keyOf))) return suite.run(cases)
      note('up')
      await suite.run(cases)
      note('down')
    },
  }
  const options = { ...PLAIN, ...given }
  const round: Round = {
    options,
    commit: 'c',
    kept: await planOf([lane], options, saved),
    onResult: () => {},
  }
  await runLane(lane, round)
  const results = [...round.kept.values()]
  return { happened: happened.join(' '), results, ok: results.map(({ outcome }) => outcome?.ok) }
}
const failAt = (place: string) => (what: string) => assert.notEqual(what, place)

test('--resume repeats failed and interrupted cases, and starts no lab for a finished lane', async () => {
  const first = await runWith({}, [], (what, round) => {
    round.isInterrupted = what === 'N3' || round.isInterrupted
    failAt('N1')(what)
  })
  assert.deepEqual(first.ok, [false, true, undefined])
  const second = await runWith({ resume: true }, first.results)
  assert.equal(second.happened, 'up N1 N3 down')
  assert.equal((await runWith({ resume: true }, second.results)).happened, '')
})

test('--only repeats a case, keeps the other results, and drops cases that no longer exist', async () => {
  const { results } = await runWith({}, [])
  const again = await runWith({ only: ['N2'] }, [...results, { ...results[0]!, id: 'N9' }], failAt('N2'))
  assert.equal(again.happened, 'up N2 down')
  assert.deepEqual(again.ok, [true, false, true])
})

test('a failure outside the cases fails the nearest case', async () => {
  assert.deepEqual((await runWith({}, [], failAt('up'))).ok, [false, undefined, undefined])
  assert.deepEqual((await runWith({}, [], failAt('down'))).ok, [true, true, false])
})

test('every lane lists its cases without a lab, and no two lanes share a case', async () => {
  const plans = await Promise.all(stages.flat().map(lane => planOf([lane], PLAIN, [])))
  assert.ok(plans.every(plan => plan.size))
  const keys = plans.flatMap(plan => [...plan.keys()])
  assert.equal(new Set(keys).size, keys.length)
})

test('only --resume and --only continue the saved results, with their seed', () => {
  const saved = { seed: 4, allBoundaries: false, cases: [] }
  const of = (...words: string[]) => optionsOf(words, 9, () => saved)
  assert.deepEqual(of(), { options: PLAIN, saved: undefined })
  assert.deepEqual(of('--resume'), { options: { ...PLAIN, resume: true, seed: 4 }, saved })
  assert.deepEqual(of('--only', 'N2'), { options: { ...PLAIN, only: ['N2'], seed: 4 }, saved })
  assert.equal(of('--help'), 'help')
  for (const wrong of [['--fast'], ['--seed', 'x'], ['--seed'], ['--resume', '--all-boundaries']])
    assert.throws(() => of(...wrong), { exit: 2 })
  assert.throws(() => optionsOf(['--resume'], 9, () => undefined), { exit: 2 })
})

test('the JUnit report has each case that ran, with its escaped error', () => {
  const xml = junit([
    { part: 'nemeses', id: 'N1', title: 'a <b>', outcome: { ok: false, note: 'said "no"\u0000' } },
    { part: 'nemeses', id: 'N2', title: 'not tried' },
  ])
  assert.match(xml, /name="N1: a &#60;b&#62;".*<failure>said &#34;no&#34;\ufffd</)
  assert.doesNotMatch(xml, /N2/)
})

test('--only matches words and whole numbers', () => {
  assert.ok(wanted('crashes nemeses N2 · other', ['n2']))
  assert.ok(!wanted('crashes nemeses N20', ['N2']))
  assert.ok(wanted('crashes nemeses N20', ['N2', 'crash']))
  assert.ok(wanted('crashes nemeses N20', []))
})
