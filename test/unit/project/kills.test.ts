import assert from 'node:assert/strict'
import { test } from 'node:test'
import { filesIn, textOf } from './docs/files.ts'

const tests = filesIn('test/unit', /\.test\.ts$/).filter(file => !file.includes('/project/'))
const kills = (file: string) => /\b(killedRuns|assertResumes)\(/.test(textOf(file))

test('each numbered runbook has a test that kills and resumes it', () => {
  const names = filesIn('runbooks', /^\d\d-[^/]+\.ts$/).map(file => file.slice(0, -'.ts'.length))
  assert.ok(names.length >= 20)
  const untested = [...names, 'runbooks/09-restore/keys'].filter(
    name => !tests.some(file => file.startsWith(`test/unit/${name}`) && kills(file)),
  )
  assert.deepEqual(untested, [])
})

test('all loops of kills take their points from `moments`, so that KILL_AT=all reaches them', () => {
  const ownLoop =
    /killedRuns\(\s*(?!moments\(|points\b|\s)|const points =\s+(?!moments\(|\s)|for \(let [^\n]*\n(.+\n){0,9}?.*\b(killed|killAfter)\(/
  assert.deepEqual(
    tests.filter(file => /simulation\/kill\.ts/.test(textOf(file)) && ownLoop.test(textOf(file))),
    [],
  )
})

test('KILL_AT=all gives every point', async t => {
  // A static import would count this file as one that kills runs.
  const { moments } = await import('../simulation/kill.ts')
  const before = process.env['KILL_AT'] ?? ''
  t.after(() => Object.assign(process.env, { KILL_AT: before }))
  process.env['KILL_AT'] = 'all'
  assert.deepEqual(moments(4, 9), [0, 1, 2, 3])
})
