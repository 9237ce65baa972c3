import assert from 'node:assert/strict'
import { linkSync, readFileSync, utimesSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { host, SHELLS } from '../../../../simulation/backups.ts'
import { sampleOf } from '../../../../simulation/kill.ts'
import { installed } from '../../../../simulation/needs.ts'
import { slowTest } from '../../../../simulation/slow.ts'

const HOUR = 3_600_000
const START = Date.UTC(2026, 10, 21, 6, 25, 29)
const stampOf = (ms: number) => `${new Date(ms).toISOString().replace(/[-:]/g, '').slice(0, 15)}Z`

/** A host whose clock is set by hand. */
const clocked = (keepHourly: number, keepDaily: number) => {
  const box = host({ keepHourly, keepDaily })
  return {
    ...box,
    runAt: (ms: number, shell?: string[]) => {
      box.tool('date', `exec /bin/date -d @${ms / 1000} "$@"`)
      const result = box.run([], shell)
      assert.equal(result.status, 0, result.stderr)
    },
    stamps: () =>
      box
        .files()
        .filter(name => name.endsWith('.db'))
        .map(name => name.slice(-'20261121T062529Z.db'.length, -'.db'.length)),
  }
}

for (const shell of sampleOf(installed(...SHELLS), 3))
  test(`in ${shell.join(' ')}, the newest of each hour and then of each day are kept`, slowTest(), () => {
    const { seed, runAt, stamps } = clocked(3, 2)
    for (let hour = 1; hour <= 80; hour += 1) seed(stampOf(START - hour * HOUR))
    seed(stampOf(START - 2 * HOUR - 60_000))
    runAt(START, shell)
    assert.deepEqual(stamps(), [
      '20261120T232529Z',
      '20261121T032529Z',
      '20261121T042529Z',
      '20261121T052529Z',
      '20261121T062529Z',
    ])
  })

test('run after run the kept ones grow to the limit and days are thinned to their last', slowTest(), () => {
  const { runAt, stamps } = clocked(2, 3)
  for (let hour = 0; hour < 76; hour += 5) runAt(START + hour * HOUR)
  assert.deepEqual(stamps(), [
    '20261121T212529Z',
    '20261122T222529Z',
    '20261123T232529Z',
    '20261124T042529Z',
    '20261124T092529Z',
  ])
})

test('the snapshot just proven stays, even when a wrong clock has left newer names', slowTest(), () => {
  const { seed, runAt, stamps } = clocked(1, 1)
  for (const stamp of ['20991231T230000Z', '20991231T220000Z', '20991230T220000Z']) seed(stamp)
  runAt(START)
  assert.ok(stamps().includes(stampOf(START)))
  assert.ok(stamps().includes('20991231T230000Z'))
})

test('backups from the future do not take the places of other backups', slowTest(), () => {
  const { seed, runAt, stamps } = clocked(2, 1)
  const times = [-2, -1, 0, 48, 49, 50].map(hour => START + hour * HOUR)
  for (const time of times) if (time !== START) seed(stampOf(time))
  runAt(START)
  assert.deepEqual(stamps(), times.map(stampOf))
})

test('a backup from the future does not count as the last good backup when space is short', () => {
  const { seed, tool, run, files } = host()
  for (const stamp of ['20200101T000000Z', '29990101T000000Z']) seed(stamp)
  tool('df', `echo ${4 * 24_576 + 256e6 - 1}`)
  assert.deepEqual([run().status, files().length], [4, 4])
})

test('the metric ignores a backup from the future', () => {
  const { seed, writeMetrics, directory, place } = host({}, of => {
    of.monitoring.textfiles = join(of.install.directory, '..')
  })
  for (const year of [2020, 2099]) {
    seed(`${year}0101T000000Z`)
    utimesSync(join(directory, `demo-etcd1-${year}0101T000000Z.json`), 0, Date.UTC(year, 0) / 1000)
  }
  writeMetrics()
  assert.match(readFileSync(join(place, 'etcd.prom'), 'utf8'), /last_success.* 1577836800\n/)
})

test('a name that is taken is never written over', () => {
  const { tool, run, files, seed, place } = clocked(24, 7)
  seed('20261121T062529Z')
  tool('date', `exec /bin/date -d "@$(cat ${place}/now)" "$@"`)
  tool('sleep', `echo ${START / 1000 + 1} >${place}/now`)
  writeFileSync(join(place, 'now'), String(START / 1000))
  const result = run()
  assert.equal(result.status, 0, result.stderr)
  assert.match(result.stdout, /demo-etcd1-20261121T062530Z\.db/)
  assert.equal(files().length, 4)
})

test('files with other names are never touched, half backups are swept up, and a renamed member is included', () => {
  const { seed, runAt, files, directory } = clocked(1, 1)
  writeFileSync(join(directory, 'demo-etcd1-20260101T000000Z.db'), '')
  writeFileSync(join(directory, 'demo-etcd1-20260102T000000Z.json'), '')
  seed('20200101T000000Z', 'prod-etcd1')
  seed('20200101T000000Z', 'demo-oldname')
  seed('20200102T000000Z', 'demo-oldname')
  seed('2020010T000000Z')
  seed('before-upgrade')
  runAt(START)
  assert.deepEqual(
    files().filter(name => name.endsWith('.db') || name.includes('20260102')),
    [
      'demo-etcd1-2020010T000000Z.db',
      'demo-etcd1-20261121T062529Z.db',
      'demo-etcd1-before-upgrade.db',
      'demo-oldname-20200102T000000Z.db',
      'prod-etcd1-20200101T000000Z.db',
    ],
  )
})

test(
  'a second backup in the same hour keeps the first, and the number of backups stays bounded',
  slowTest(),
  () => {
    const { runAt, stamps } = clocked(2, 1)
    const times = [START, START + 60_000, START + 120_000]
    for (const time of times) runAt(time)
    assert.deepEqual(stamps(), times.slice(1).map(stampOf))
  },
)

test('a manual backup replaces no scheduled backup, and no scheduled backup replaces it', slowTest(), () => {
  const { runAt, stamps, directory } = clocked(1, 1)
  runAt(START)
  const manual = [START + 60_000, START + 120_000]
  for (const time of manual) {
    writeFileSync(join(directory, '.manual'), '')
    runAt(time)
  }
  assert.deepEqual(stamps(), [START, ...manual].map(stampOf))
  const later = [1, 2, 3].map(day => START + day * 24 * HOUR)
  for (const time of later) runAt(time)
  assert.deepEqual(stamps(), [...manual, ...later.slice(1)].map(stampOf))
})

// Each backup has 2 bytes. Days 1 and 3 are manual, day 2 has a second hard link, and day 6 is the last good backup.
for (const [missing, exit, days] of [
  [0, 0, '123456'],
  [1, 0, '12356'],
  [4, 0, '1236'],
  [6, 0, '236'],
  [7, 4, '123456'],
] as const)
  test(`if ${missing} bytes are missing, a backup exits with ${exit} and keeps the days ${days}`, () => {
    const { seed, tool, run, has, directory, place } = host()
    const nameOf = (day: string) => `demo-etcd1-2020010${day}T000000Z`
    for (const day of '123456') seed(`2020010${day}T000000Z`)
    for (const day of '13') writeFileSync(join(directory, `${nameOf(day)}.json`), '{"manual":true}')
    linkSync(join(directory, `${nameOf('2')}.db`), join(place, 'pinned'))
    tool('df', `echo ${4 * 24_576 + 256e6 - missing}`)
    assert.equal(run().status, exit)
    assert.equal([...'123456'].filter(day => has(`${nameOf(day)}.db`)).join(''), days)
  })
