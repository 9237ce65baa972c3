import assert from 'node:assert/strict'
import { once } from 'node:events'
import { test } from 'node:test'
import type { ExitCode } from '../../../../lib/errors/exit-codes.ts'
import { JOBS, type Start, timeLeft } from '../../../../runbooks/tasks/20-jobs/run-job.ts'

/** The exit code of a job whose runbooks end with these codes, and the runbooks that it has started. */
const outcome = async (job: (start: Start) => Promise<ExitCode>, ...codes: ExitCode[]) => {
  const started: string[] = []
  const exit = await job(async ({ name }, ...words) => codes[started.push([name, ...words].join(' ')) - 1]!)
  return [exit, ...started]
}

test('the renewal changes hosts only if its dry run finds work, and never agrees to a restart', async () => {
  const [plan, run] = ['05-pki --dry-run', '05-pki --wait 30m']
  assert.deepEqual(await outcome(JOBS.renew, 0), [0, plan])
  assert.deepEqual(await outcome(JOBS.renew, 10, 0), [0, plan, run])
  assert.deepEqual(await outcome(JOBS.renew, 3, 3), [3, plan, run], 'a cluster that is down delays no other')
  assert.deepEqual(await outcome(JOBS.renew, 130), [130, plan])
})

test('the check for drift always runs the dry run and status, and each can fail it', async () => {
  for (const [drift, status, exit] of [
    [0, 0, 0],
    [10, 0, 10],
    [0, 1, 1],
    [5, 3, 3],
  ] as const)
    assert.deepEqual(await outcome(JOBS.drift, drift, status), [exit, 'all --dry-run', 'status --quiet'])
})

test('a window has its start, but not its end, and may span midnight', () => {
  for (const [now, window, minutes] of [
    ['01:59', '02:00-04:00', 0],
    ['02:00', '02:00-04:00', 120],
    ['04:00', '02:00-04:00', 0],
    ['23:30', '23:00-01:00', 90],
    ['00:30', '23:00-01:00', 30],
    ['12:00', '23:00-01:00', 0],
  ] as const)
    assert.equal(timeLeft(window, new Date(`2027-01-08T${now}`)) / 60_000, minutes, now)
})

test('a defragmentation starts only within its window, and gets SIGTERM at the end', async t => {
  t.mock.timers.enable({ apis: ['Date', 'setTimeout'], now: new Date('2027-01-08T03:59:59') })
  const alive = setInterval(() => {}, 1000)
  t.after(() => clearInterval(alive))
  const start: Start = () => once(process, 'SIGTERM').then(() => 130)
  const running = JOBS.defragment(start, '02:00-04:00')
  t.mock.timers.tick(1000)
  assert.equal(await running, 130)
  await assert.rejects(JOBS.defragment(start, '02:00-04:00'), { exit: 5, message: /it is 04:00/ })
})
