import assert from 'node:assert/strict'
import { readdirSync } from 'node:fs'
import { describe, test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { Problem } from '../../../../lib/errors/problem.ts'
import { isInShard, sampleOf } from '../../../simulation/kill.ts'
import { slowTest } from '../../../simulation/slow.ts'
import { keyOf } from '../answers/replay.ts'
import { changesBetween, flatten } from './end-state.ts'
import { answerDuring, FAULTS, type Fault } from './faults.ts'
import { SCENARIOS, type Scenario } from './scenarios.ts'

// Records the reads of a run, and repeats the run with a fault in one of them. It must then stop, or change the same.

/** The nth time that a run asks this host this query. */
type Read = { host: string; key: string; nth: number; step: string }
type Row = Read & { fault: Fault }

const isScript = ({ key }: Read) => key.startsWith('output ')

/** A timeout hits one read. A missing program stays missing. */
const isHit = (row: Row, { host, key, nth }: Read) =>
  host === row.host && key === row.key && (row.fault === 'a timeout' ? nth === row.nth : nth >= row.nth)

/** A read that fails before its `await` would end the process in the middle of a step. */
const errorOf = async (run: Scenario['run']) => {
  const listeners = process.listeners('unhandledRejection')
  let unhandled: Error | undefined
  process.removeAllListeners('unhandledRejection').on('unhandledRejection', () => {
    unhandled = new Error('unhandled rejection')
  })
  const error = await run().then(
    () => undefined,
    error => error,
  )
  // Other reads of a run that has failed can still be under way.
  for (let turn = 0; turn < 10; turn++) await setImmediate()
  process.removeAllListeners('unhandledRejection')
  for (const listener of listeners) process.on('unhandledRejection', listener)
  return unhandled ?? error
}

const play = async ({ w, run, reset, look }: Scenario, row?: Row) => {
  reset()
  const before = flatten(look())
  const reads: Read[] = []
  const counts = new Map<string, number>()
  w.forge((spec, query, honest) => {
    if (query.startsWith('change ')) return honest
    const [host, key] = [spec.name, keyOf(query)]
    const nth = (counts.get(host + key) ?? 0) + 1
    counts.set(host + key, nth)
    const read = {
      host,
      key,
      nth,
      step: row ? '' : (w.events.findLast(one => one.event === 'step-start')?.title ?? ''),
    }
    reads.push(read)
    return row && isHit(row, read) ? answerDuring(row.fault, spec, query) : honest
  })
  const error = await errorOf(run)
  const planned = w.events.flatMap(one =>
    one.event === 'step-end' && one.status === 'would-change' ? one.changes : [],
  )
  const report = w.events.findLast(one => one.event === 'status')
  const changes = [
    ...changesBetween(before, flatten(look())),
    ...(planned.length ? ['the dry run finds changes'] : []),
  ]
  return { reads, error, changes, findings: report?.findings.map(({ message }) => message) }
}
type Result = Awaited<ReturnType<typeof play>>

/** A script times out on each host, and again in each step. Each other fault needs only the first read. */
const rowsOf = (reads: Read[]): Row[] => {
  const seen = new Set<string>()
  const isNew = (id: string) => !seen.has(id) && seen.add(id)
  return reads.flatMap((read): Row[] => {
    if (!isScript(read)) return isNew(read.key) ? [{ ...read, fault: 'a timeout' }] : []
    const [onHost, inStep] = [isNew(read.key + read.host), isNew(read.key + keyOf(read.step))]
    const faults = FAULTS.filter(fault => (fault === 'a timeout' ? onHost || inStep : isNew(read.key)))
    return faults.map(fault => ({ ...read, fault }))
  })
}

const faultOf = (usual: Result, { error, changes, findings }: Result): string | undefined => {
  if (error && !(error instanceof Problem)) return `it crashes: ${error.stack.split('\n').slice(0, 2)}`
  if (usual.findings && !findings) return `it shows no status: ${error.message}`
  if (error) return
  if (usual.error) return `it passes, instead of: ${usual.error.message}`
  const [lacks] = new Set(usual.changes).difference(new Set(changes))
  const [adds] = new Set(changes).difference(new Set(usual.changes))
  if (lacks || adds)
    return `it exits with 0, ${lacks ? 'without' : 'with'} ${JSON.stringify(lacks ?? adds).slice(0, 200)}`
}

/** One line for each kind of read that the run does not survive. */
const faultsOf = async (scenario: Scenario, usual: Result, rows: Row[]) => {
  const lines = new Map<string, string>()
  for (const row of rows) {
    const fault = faultOf(usual, await play(scenario, row))
    const read = `${row.fault} in “${row.key.split('\n')[0]!.slice(0, 70)}”`
    if (fault) lines.getOrInsert(read, `${read} on ${row.host}, after “${row.step}”: ${fault}`)
  }
  return [...lines.values()]
}

describe('A failed read is never an answer', () => {
  for (const [at, [title, prepare]] of Object.entries(SCENARIOS).entries())
    test(
      `${title} stops, or ends as without the failure`,
      title.endsWith('--revoke web') ? {} : slowTest(),
      async () => {
        if (!isInShard(at)) return
        const scenario = await prepare()
        const usual = await play(scenario)
        if (!usual.findings) assert.ifError(usual.error)
        assert.ok(
          usual.changes.length || usual.findings || title.endsWith('nothing to do'),
          'the run has no work',
        )

        // A sample always has the first login of each client.
        const { logins = [], others = [] } = Object.groupBy(rowsOf(usual.reads), ({ key, nth }) =>
          key.includes('login_error') && nth === 1 ? 'logins' : 'others',
        )
        const faults = await faultsOf(scenario, usual, [...logins, ...sampleOf(others, 97, at)])
        assert.ok(!faults.length, faults.join('\n'))
      },
    )

  test('each runbook that reads hosts has a scenario', () => {
    const covered = Object.keys(SCENARIOS).map(title => `${title.split(' ')[0]}.ts`)
    const runbooks = readdirSync('runbooks').filter(name => name.endsWith('.ts'))
    assert.deepEqual(
      runbooks.filter(name => !covered.includes(name)),
      // 21-diagnose, etcdctl and logs have no state of their own to compare.
      ['20-jobs.ts', '21-diagnose.ts', 'etcdctl.ts', 'init.ts', 'logs.ts'],
    )
  })
})
