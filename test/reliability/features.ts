import assert from 'node:assert/strict'
import { wordsAfter } from '../../lib/cli/argv.ts'
import { Problem } from '../../lib/errors/problem.ts'
import { adviceText } from '../simulation/advice.ts'
import { FEATURES, type Site, settingsOf } from '../simulation/features/features.ts'
import { OPERATIONS } from '../simulation/features/operations.ts'
import { type Operator, operator, setUp } from '../simulation/features/operator.ts'
import { createWorld } from '../simulation/features/world.ts'

// `npm run reliability:features -- [FEATURES] [OPERATIONS]`: each operation with each feature, on simulated hosts.
// Both arguments are regular expressions. VERBOSE=1 prints the last commands of a failed cell.

/** A cell holds if its dry run and its real run pass, and then this check. */
const check = async ({ world, site, once }: Operator, operation: string) => {
  const { addresses, listed } = world.serving()
  if (operation === 'remove') return assert.deepEqual(addresses, [], 'members still serve')
  const wanted = Object.values(site.members).map(last => `10.0.0.${last}`)
  assert.deepEqual([addresses, listed], [wanted.sort(), wanted.length], 'other members serve')
  if (site.settings['firewall.tool'])
    assert.deepEqual(world.unguarded(), [], 'a member started without a firewall')
  assert.ok(world.holders().length < 2, `${world.holders()} hold the virtual IP`)
  if (operation !== 'restore' && !operation.startsWith('survivor'))
    assert.deepEqual(world.patroni.state.outages, [], 'PostgreSQL has had an outage')
  assert.ok(!world.patroni.isPaused(), 'Patroni is still paused')
  const changed = await once('all', '--dry-run')
  const changes = world.w.events.flatMap(event => (event.event === 'step-end' ? event.changes : []))
  assert.equal(changed, 0, [...new Set(changes.map(({ what, how }) => `${what}: ${how}`))].join('; '))
}

const applies = (operation: string, { settings }: Site) =>
  // 12-rotate-certificates cannot replace the operator's own CA. docs/own-certificates.md has another way.
  settings['pki.from'] ? operation !== 'rotate CA' : !operation.includes('spare certificate')

const counts = { passed: 0, failed: 0 }

/** Prints the result, and returns whether the cell holds. */
const cell = async (
  feature: string,
  operation: string,
  o: Operator,
  perform: (o: Operator) => Promise<unknown>,
) => {
  try {
    await perform(o)
    await check(o, operation)
    console.log(`✓ ${feature} | ${operation}`)
    counts.passed++
    return true
  } catch (error) {
    const { because, output, next } = error instanceof Problem ? error.details : ({} as Problem['details'])
    const lines = adviceText([`${o.last}: ${(error as Error).message}`, because, output, next])
    console.log(`✗ ${feature} | ${operation}\n${lines.replace(/^/gm, '    ')}`)
    if (process.env['VERBOSE']) console.log(o.world.w.log.slice(-25), error)
    counts.failed++
    return false
  }
}

const [features, operations] = [0, 1].map(at => new RegExp(wordsAfter(import.meta.url)[at] ?? ''))
for (const [feature, { settings = {}, balancers = {} }] of Object.entries(FEATURES)) {
  if (!features!.test(feature)) continue
  const site: Site = { members: { etcd1: 11, etcd2: 12, etcd3: 13 }, balancers, settings }
  const world = createWorld(settingsOf(site))
  if (!(await cell(feature, 'set-up', operator(world, site), setUp))) continue
  const reset = world.savepoint()
  for (const [operation, perform] of Object.entries(OPERATIONS)) {
    if (!operations!.test(operation) || !applies(operation, site)) continue
    reset()
    await cell(feature, operation, operator(world, structuredClone(site)), perform)
  }
}
console.log(`${counts.passed} passed, ${counts.failed} failed`)
process.exitCode = counts.failed || !counts.passed ? 1 : 0
