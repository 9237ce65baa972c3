import assert from 'node:assert/strict'
import { test } from 'node:test'
import { probeTimeout } from '../../../runbooks/etcd/inventory/probe-timeout.ts'
import { slowTest } from '../../simulation/slow.ts'
import { filesIn, textOf } from './docs/files.ts'

// Each timeout must be long enough for each row of the table in docs/sites.md. All times are in ms.

/** etcdctl needs six round trips to connect to another member and commit. The rest is for a busy host. */
const ROUND_TRIPS = 10

const ROWS = [...textOf('docs/sites.md').matchAll(/^\| up to (\d+) ms \|[^|]+\| (\d+)/gm)].map(row => ({
  roundTrip: Number(row[1]),
  election: Number(row[2]),
}))

/** Lines that need fewer round trips, and their number. */
const SHORTER: [RegExp, number][] = [
  [/timeout -k 5 0.001 sleep/, 0], // a trial of timeout(1) itself
  [/timeout \d+ bash -c .: <\/dev\/tcp/, 2], // ARP and TCP
  [/default-server check inter/, 4], // `inter` also limits the connection of a check: ARP, TCP and TLS 1.2
]

const TIMEOUT =
  /(?:timeout(?:=|: | = | connect | check | queue | --foreground | -k \d+ | )|\binter |http_get |local_etcdctl |curl .*(?:-m|--max-time) |limit in )"?([\d.]+)(ms|m)?(?! \*)/gi

/** The timeouts of a line, if PROBE_TIMEOUT is `probe` seconds. */
const timeoutsIn = (line: string, probe: number): number[] => {
  const expanded = line
    .replace(/\$\(\((\d+) \* PROBE_TIMEOUT\)\)/g, (_, times) => `${times * probe}`)
    .replace(/\$\{?PROBE_TIMEOUT\}?/g, `${probe}`)
  return [...expanded.matchAll(TIMEOUT)].map(
    ([, number, unit]) => Number(number) * (unit === 'ms' ? 1 : unit === 'm' ? 60_000 : 1000),
  )
}

const probeWith = (election?: number) =>
  probeTimeout({ config: election ? { 'election-timeout': election } : {} })

test('the check finds the table, and each form of a timeout', () => {
  assert.deepEqual(ROWS[0], { roundTrip: 50, election: 1000 })
  const line =
    'timeout 1 etcdctl --dial-timeout=500ms --command-timeout=$((2 * PROBE_TIMEOUT))s; curl -s -m 3'
  assert.deepEqual(timeoutsIn(line, 2), [1000, 500, 4000, 3000])
})

for (const { roundTrip, election } of ROWS)
  test(`no timeout is too short for a round trip of ${roundTrip} ms`, slowTest(), () => {
    const isTooShort = (line: string) => {
      const needed = roundTrip * (SHORTER.find(([pattern]) => pattern.test(line))?.[1] ?? ROUND_TRIPS)
      return timeoutsIn(line, probeWith(election)).some(ms => ms > 0 && ms < needed)
    }
    const found = ['lib', 'runbooks']
      .flatMap(folder => filesIn(folder, /\.(ts|sh|cfg)$/))
      .flatMap(path =>
        textOf(path)
          .split('\n')
          .filter(isTooShort)
          .map(line => `${path}: ${line.trim()}`),
      )
    assert.deepEqual(found, [])
  })

test('a probe waits 1 s by default, and never more than 2 s', () => {
  assert.deepEqual([undefined, 500, 1500, 50_000].map(probeWith), [1, 1, 2, 2])
})
