import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { describe, test } from 'node:test'
import { type Problem, refused } from '../../../../../../lib/errors/problem.ts'
import backup from '../../../../../../runbooks/08-backup.ts'
import all from '../../../../../../runbooks/all.ts'
import type { ClusterSpec } from '../../../../../../runbooks/etcd/inventory/cluster.ts'
import { GUARD_NAMES, GUARDS } from '../../../../../../runbooks/etcd/launcher/guards.ts'
import { type EtcdRunbook, GUARDS_STEP, runbook } from '../../../../../../runbooks/etcd/launcher/runbook.ts'
import { GUARDS_PAGE, guardsPage } from '../../../../../docs/guards-section.ts'
import { runbooks } from '../../../../../docs/runbook-pages.ts'
import { sampleOf } from '../../../../../simulation/kill.ts'
import { filesAndTimes } from '../../../../../simulation/plan.ts'
import type { Secured } from '../../../../promises/fixture.ts'
import { PASS_EVERY_GUARD, PASS_GUARD, PASS_IN_STATE, PASS_WHILE_HEALTHY } from './allowed.ts'
import { findingsOf, freshCluster } from './fixture.ts'
import { ALL, endpointStatus, STATES } from './states.ts'

// The rows are the states of all guards. The columns are all runbooks, also with the options of their exceptions.
// Each guard meets every column. Without KILL_AT=all, each state meets only a sample.

const own = runbook(
  { url: new URL('own.ts', import.meta.url).href },
  { title: 'Own', summary: "An operator's runbook", examples: [] },
  ({ members, change }) => change('Reload', members, member => member.change`systemctl daemon-reload`),
)

/** No option, and each option that an exception names. */
const wordsOf = ({ options = {}, exceptions = [] }: EtcdRunbook): string[][] => [
  [],
  ...[...new Set(exceptions.flatMap(exception => exception.options ?? []))].map(option => {
    const needsValue = !option.includes(' ') && !(option in options)
    return `--${option}${needsValue ? ' value' : ''}`.split(' ')
  }),
]
const COLUMNS = [...(await runbooks()), own]
  .filter(book => !('runLocally' in book))
  .flatMap(book => wordsOf(book).map(words => ({ book, words })))
type Column = (typeof COLUMNS)[number]

class Passed extends Error {}

/** Runs a runbook until its guards have refused or passed. Returns the refusal. */
const refusalOf = async (w: Secured, { book, words }: Column, inventory: ClusterSpec) => {
  const script: EtcdRunbook['script'] = run =>
    book.script({
      ...run,
      check: async (title, ...problems) => {
        await run.check(title, ...problems)
        assert.equal(title, GUARDS_STEP)
        throw new Passed()
      },
    })
  const error = await w
    .run({ ...book, script, requiredHosts: () => [] }, words, inventory)
    .catch(error => error)
  return error instanceof Passed ? undefined : (error as Problem)
}

const commandOf = ({ book, words }: Column) => [book.name, ...words].join(' ')
const matches = (column: Column, command: string) => `${commandOf(column)} `.startsWith(`${command} `)

/** The cells of one row that pass although they are not `allowed`, or the reverse. No cell may change anything. */
const wrongCells = async (
  w: Secured,
  inventory: ClusterSpec,
  refusal: RegExp,
  allowed: string[],
  columns = COLUMNS,
) => {
  const passing = [...PASS_EVERY_GUARD, ...allowed]
  const effects = () => [w.scripts.length, w.asked.length, filesAndTimes(w.demo.inventory.directory)]
  const before = effects()
  const wrong = passing
    .filter(command => !COLUMNS.some(column => matches(column, command)))
    .map(command => `${command}: no such exception`)
  for (const column of columns) {
    const found = await refusalOf(w, column, inventory)
    const isRefused = found?.exit === 5 && refusal.test(found.message)
    const mustRefuse = !passing.some(command => matches(column, command))
    // An exception is useless if another guard refuses the same state.
    if (mustRefuse ? !isRefused : found)
      wrong.push(`${commandOf(column)}: ${found?.message ?? 'not refused'}`)
  }
  assert.deepEqual(effects(), before)
  return wrong
}

const inState = async (cause: (w: Secured) => unknown) => {
  const w = await freshCluster()
  const given = await cause(w)
  return { w, inventory: Object(given).members ? (given as ClusterSpec) : w.demo }
}

/** status names the state, and no earlier urgent finding advises a restore or a start. */
const assertReported = async (w: Secured, inventory: ClusterSpec, refusal: RegExp) => {
  for (const name of ALL.filter(name => w.on(name).runs))
    w.answers[`${name} output query_endpoint`] ??= endpointStatus(w.demo)
  const findings = await findingsOf(w, inventory)
  const at = findings.findIndex(finding => refusal.test(finding.replace(/^.*?: /, '')))
  assert.ok(at >= 0, findings.join('\n'))
  const earlier = findings.slice(0, at).filter(finding => finding.startsWith('fail'))
  assert.doesNotMatch(earlier.join('\n'), /09-restore|04-cluster/)
}

describe('Every runbook has every guard', () => {
  test('no guard refuses a healthy cluster', async () => {
    const w = await freshCluster()
    for (const column of COLUMNS) assert.equal(await refusalOf(w, column, w.demo), undefined)
  })

  test('the guards add no round trip to an idle all.ts', async () => {
    const w = await freshCluster()
    const { probes } = w.counts
    assert.equal(await w.run(all), 0)
    assert.ok(
      w.counts.probes - probes <= 2 * w.machines.size,
      'two for each host, and a real host needs one for the lock',
    )
  })

  for (const guard of GUARD_NAMES) {
    test(`${guard}: every runbook runs this guard, or names it as an exception`, async t => {
      const w = await freshCluster()
      for (const name of GUARD_NAMES)
        t.mock.method(GUARDS[name], 'check', () => name === guard && refused(name))
      const allowed = [...PASS_GUARD[guard], ...(PASS_WHILE_HEALTHY[guard] ?? [])]
      assert.deepEqual(await wrongCells(w, w.demo, new RegExp(`^${guard}$`), allowed), [])
    })

    for (const [row, [name, refusal, cause]] of (STATES[guard] ?? []).entries()) {
      test(`${guard}: every runbook refuses ${name}, or names an exception`, async () => {
        const { w, inventory } = await inState(cause)
        const allowed = [...PASS_GUARD[guard], ...(PASS_IN_STATE[name] ?? [])]
        const columns = sampleOf(COLUMNS, 5, GUARD_NAMES.indexOf(guard) + row)
        assert.deepEqual(await wrongCells(w, inventory, refusal, allowed, columns), [])
      })

      test(`${guard}: status reports ${name}, and a backup works`, async () => {
        const { w, inventory } = await inState(cause)
        // An unrelated change is only a pending edit.
        if (guard !== 'unrelated-change') await assertReported(w, inventory, refusal)

        // Without data of this cluster there is nothing to save.
        const hasData = inventory.members.some(({ name }) =>
          w.on(name).files.has(`/var/lib/etcd/${name}.etcd/member`),
        )
        if (!hasData || guard === 'other-cluster')
          return assert.rejects(w.run(backup, ['--now'], inventory), { exit: 5, message: refusal })
        w.log.length = 0
        await w.run(backup, ['--now'], inventory)
        const commands = w.log.map(line => line.replace(/^\w+: | \/.*/g, ''))
        assert.deepEqual(commands, ['touch', 'systemctl start etcd-backup.service'])
      })
    }
  }

  test('docs/guards.md lists the guards', () => {
    assert.equal(readFileSync(GUARDS_PAGE, 'utf8'), guardsPage(), 'run: npm run docs')
  })
})
