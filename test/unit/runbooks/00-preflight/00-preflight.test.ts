import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Problem } from '../../../../lib/errors/problem.ts'
import preflight from '../../../../runbooks/00-preflight.ts'
import { adviceText, remarkText } from '../../../simulation/advice.ts'
import { assertResumes } from '../../../simulation/kill.ts'
import { inventory, simulateServices } from '../../../simulation/load-balancers.ts'
import { put } from '../../../simulation/machine.ts'
import { type More, simulate } from '../../../simulation/simulation.ts'
import { slowTest } from '../../../simulation/slow.ts'
import {
  answersOf,
  brief,
  cluster,
  type Machine,
  onlyFinding,
  ROOM,
  rooms,
} from '../etcd/health/preflight/machines.ts'

const hosts = (given: Record<string, Machine>) =>
  simulate(cluster({ hostsFile: false }), { query: answersOf(given) })

/** The table rows, the warnings and the error of a run. */
const run = async (given: Record<string, Machine>, ...words: string[]) => {
  const w = hosts(given)
  const error = await w.run(preflight, words).then(
    () => undefined,
    (problem: Problem) => problem,
  )
  const rows = w.events.flatMap(event => (event.event === 'table' ? event.rows : []))
  const warnings = w.events.flatMap(event => (event.event === 'warning' ? remarkText(event) : []))
  return { rows, warnings, error }
}
const named = { texts: { '/proc/sys/kernel/hostname': 'vm-11\n' } }
const lacking = { prints: { 'command -v "$tool"': 'flock' } }

test('notices alone print nothing', async () => {
  assert.deepEqual(await run({ etcd1: named }), { rows: [], warnings: [], error: undefined })
})

test('--verbose shows the cause and the advice of a notice', async () => {
  const w = hosts({ etcd1: named })
  await w.run(preflight, ['--verbose'])
  const [note] = w.events.flatMap(event => (event.event === 'note' ? remarkText(event) : []))
  assert.match(note ?? '', /^etcd1: its host name is vm-11: the runbooks use etcd1.*\nto change it/)
})

test('each host is read in two round trips, and a third tests the disk of a new member', async () => {
  const w = hosts({})
  await w.run(preflight)
  assert.ok(w.counts.probes <= 2 * w.machines.size + 3)
})

test('--verbose shows a row for each host', async () => {
  assert.deepEqual((await run({ etcd1: named }, '--verbose')).rows, [
    ['etcd1', 'Debian 12', '+2 ms', '80 GB free, fsync 1.2 ms', 'its host name is vm-11'],
    ['etcd2', 'Debian 12', '+2 ms', '80 GB free, fsync 1.2 ms', '–'],
    ['etcd3', 'Debian 12', '+2 ms', '80 GB free, fsync 1.2 ms', '–'],
    ['lb1', 'Debian 12', '+2 ms', '80 GB free', '–'],
  ])
})

test('a dry run skips the fsync test', async () => {
  const { rows } = await run({ etcd1: { prints: { test_fsync: 'No space left' } } }, '--verbose', '--dry-run')
  assert.deepEqual(rows[0], ['etcd1', 'Debian 12', '+2 ms', '80 GB free', '–'])
})

test('a warning shows the table, and does not stop the run', async () => {
  const { rows, warnings, error } = await run({
    etcd2: { prints: rooms(ROOM, ROOM, '48828 1000000 900000 /') },
  })
  assert.deepEqual([error, rows.length, warnings.length], [undefined, 4, 1])
  assert.match(warnings[0]!, /^etcd2: 50 MB free for the backups: .*\n.*\nssh 10.0.0.12 df -h \/$/)
})

test('all failures become one error with exit 5', async () => {
  const lb1 = { texts: { '/proc/1/comm': 'tini\n' } }
  const { error } = await run({ etcd1: lacking, etcd2: lacking, etcd3: lacking, lb1 })
  assert.equal(error?.exit, 5)
  assert.equal(error?.message, 'Found 2 problems on etcd1, etcd2, etcd3 and lb1')
  assert.match(
    error?.details.because ?? '',
    /^etcd1, etcd2 and etcd3: flock missing: .*\nlb1: process 1 is tini/,
  )
  assert.match(
    adviceText(error?.details.next),
    /^(ssh 10.0.0.1[123] apt-get install -y util-linux\n){3}use a machine/,
  )
  assert.equal(error?.details.state, 'nothing was changed')
})

test('a wrong clock of this machine is one sentence about all hosts', async () => {
  const behind = { clock: { offsetMs: -4000, uncertaintyMs: 1 } }
  const { warnings } = await run({ etcd1: behind, etcd2: behind, etcd3: behind, lb1: behind })
  assert.match(
    warnings.join('\n'),
    /^This machine's clock differs by \+4\.0 s .*\n.*On Linux.*\ntimedatectl .*$/,
  )
})

test('hosts outside --limit are not checked, and may be unreachable', async () => {
  const w = hosts({ etcd2: lacking })
  w.switchOff('etcd3')
  await w.run(preflight, ['--limit', 'etcd1'])
})

const runs = (version: string) => ({
  prints: { member_status: `id 2\nversion ${version}\nhasLeader 1` },
  units: { 'etcd.service': { ActiveState: 'active', PrivateMounts: 'yes' } },
  files: { [`/var/lib/etcd/etcd1.etcd/member`]: true as const },
})
const wanting = (version: string) =>
  cluster({ etcd: { ...cluster().etcd, version, sha256: { amd64: 'a'.repeat(64) } } })

test('a patch upgrade does not warn about the version that it replaces', async () => {
  assert.deepEqual(await brief({ etcd1: runs('3.5.16') }, wanting('3.5.33')), [])
})

test('a member that is newer than the inventory is a warning', async () => {
  const found = await onlyFinding({ etcd1: runs('3.5.30') }, wanting('3.5.16'))
  assert.equal(found.message, 'it runs etcd 3.5.30, not 3.5.16')
  assert.match(adviceText(found.next), /set etcd.version to 3.5.30.*10-upgrade.ts --back/s)
})

test('the last members on an older minor version get a warning', async () => {
  const all = (...versions: string[]) => {
    const of = (at: number) => ({
      ...runs(versions[at]!),
      files: { [`/var/lib/etcd/etcd${at + 1}.etcd/member`]: true as const },
    })
    return brief({ etcd1: of(0), etcd2: of(1), etcd3: of(2) }, wanting('3.6.14'))
  }
  assert.deepEqual(await all('3.5.30', '3.6.14', '3.5.30'), [
    'etcd1 warn: it runs etcd 3.5.30, not 3.6.14',
    'etcd3 warn: it runs etcd 3.5.30, not 3.6.14',
  ])
  assert.deepEqual(await all('3.6.14', '3.6.14', '3.6.14'), [])
})

test('errors of later runbooks stop preflight', async () => {
  const virtualAddress = { address: '10.0.0.100', prefix: 24, routerId: 1 }
  const backup = { ...cluster().backup, schedule: 'soon' }
  for (const [prints, expected] of [
    [{ 'show -p Environment': '== /a.conf\nExecStart=/bin/etcd' }, /etcd1 has conflicting settings/],
    [{ analyze_calendar: 'Failed to parse' }, /does not accept `soon`/],
    [{ 'neigh show': 'lladdr 02:00' }, /10.0.0.100 already belongs to another machine/],
  ] as const) {
    const query = answersOf({ etcd1: { prints }, lb1: { prints } })
    await assert.rejects(simulate(cluster({ virtualAddress, backup }), { query }).run(preflight), expected)
  }
})

test('a member that cannot download etcd gets a warning', async () => {
  const { warnings } = await run({ etcd2: { prints: { unreachable_sites: 'curl: (6) no host' } } })
  assert.match(warnings.join(), /^etcd2: it cannot download etcd: curl: \(6\).*\n.*install\.from/)
})

test('an unmanaged haproxy.cfg is refused before any change, unless --adopt is given', async () => {
  const path = '/etc/haproxy/haproxy.cfg'
  const lb1: Machine = { texts: { [path]: 'listen web\n' }, files: { [path]: true } }
  assert.match(String((await run({ lb1 })).error), /haproxy.cfg was not written by these runbooks/)
  assert.equal((await run({ lb1 }, '--adopt')).error, undefined)
})

test('names and firewall rules are complete after a kill at any command', slowTest(), async () => {
  const guarded = inventory('firewall: nftables')
  guarded.members[0]!.hostname = 'first'
  const prepare = () => {
    const functions: More['functions'] = {
      hostname: (m, [name]) => put(m, '/proc/sys/kernel/hostname', [], { text: name }),
      put_block: (m, [path = ''], _, text) => put(m, path, [], { text }),
    }
    return simulateServices(guarded, {}, { functions })
  }
  await assertResumes(11, prepare, w => w.run(preflight))
})

test('without hostsFile, /etc/hosts gets no block, and an existing block stays with a warning', async () => {
  const w = simulateServices(inventory(''))
  const warns = () => JSON.stringify(w.events).includes('no longer updated')
  assert.deepEqual([await w.run(preflight), warns()], [0, false])
  w.write('etcd1', '/etc/hosts', '# BEGIN etcd-runbooks demo\n10.0.0.9 old\n# END etcd-runbooks demo\n')
  assert.deepEqual([await w.run(preflight), warns()], [0, true])
})
