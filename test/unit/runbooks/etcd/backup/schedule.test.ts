import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { test } from 'node:test'
import { invalidSchedule, schedulePeriod } from '../../../../../runbooks/etcd/backup/schedule.ts'
import { host } from '../../../../simulation/backups.ts'
import { cluster } from '../../../../simulation/cluster-spec.ts'
import { fakeCluster } from '../../../../simulation/fake-hosts.ts'

const ONCE = 'Normalized form: *-*-* *:00:00\n    Next elapse: Sat 2026-11-21 09:00:00 UTC\n'
const HOURLY = `${ONCE}       Iter. #2: Sat 2026-11-21 10:00:00 UTC\n`

/** Members on which systemd-analyze prints this. */
const printing = async (output: string, schedule = '*:00') => {
  const spec = cluster()
  spec.backup.schedule = schedule
  return (await fakeCluster(spec, () => () => output)).members
}

test('the period is the time between two runs', async () => {
  assert.equal(await schedulePeriod(await printing(HOURLY)), 3600)
  assert.equal(await schedulePeriod(await printing('Failed to parse')), undefined)
  assert.equal(await schedulePeriod(await printing(ONCE)), undefined)
  assert.equal(await schedulePeriod(await printing(HOURLY, 'daily')), 86_400, 'systemd is not asked')
})

test('the period of a schedule for working hours is its weekend', async () => {
  const output = `Normalized form: Mon..Fri *-*-* 08..18:00:00
    Next elapse: Fri 2026-11-20 17:00:00 UTC
   Iteration #2: Fri 2026-11-20 18:00:00 UTC
   Iteration #3: Mon 2026-11-23 08:00:00 UTC
   Iteration #4: Mon 2026-11-23 09:00:00 UTC`
  assert.equal(await schedulePeriod(await printing(output)), 62 * 3600)
})

test('a schedule that systemd rejects is a problem', async () => {
  const problem = await invalidSchedule((await printing('Failed to parse'))[0]!)
  assert.match(problem!.message, /systemd on etcd1 does not accept `\*:00`$/)
  assert.equal(problem?.details.output, 'Failed to parse')
  assert.equal(await invalidSchedule((await printing(HOURLY))[0]!), undefined)
})

test('analyze_calendar also works without --iterations', () => {
  const { tool, place } = host()
  const analyze = (program: string) => {
    tool('systemd-analyze', program)
    const script = `PATH=${place}/tools; . runbooks/etcd/backup/backup.sh; analyze_calendar 02:30`
    return execFileSync('dash', ['-c', script], { encoding: 'utf8' })
  }
  assert.equal(analyze('echo "$TZ $*"'), 'UTC calendar --iterations=1000 02:30\n')
  assert.equal(analyze('case $* in *--iter*) exit 1 ;; esac; echo "$*"'), 'calendar 02:30\n')
  assert.equal(analyze('echo "Failed to parse" >&2; exit 1'), 'Failed to parse\n')
})
