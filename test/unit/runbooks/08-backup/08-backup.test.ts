import assert from 'node:assert/strict'
import { execSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { type Event, emitter } from '../../../../lib/output/events.ts'
import backup from '../../../../runbooks/08-backup.ts'
import { setUpBackups } from '../../../../runbooks/16-move.ts'
import { listManifests, type Manifest } from '../../../../runbooks/etcd/backup/manifest.ts'
import { binary, dataDirectory, moveMarker } from '../../../../runbooks/etcd/inventory/paths.ts'
import { manifestAt, withChecksum } from '../../../simulation/backups.ts'
import { cluster } from '../../../simulation/cluster-spec.ts'
import { FILE } from '../../../simulation/fake-hosts.ts'
import { killedRuns, moments } from '../../../simulation/kill.ts'
import { simulate } from '../../../simulation/simulation.ts'
import { slowTest } from '../../../simulation/slow.ts'

const demo = cluster()
const SCHEDULED = 'etcd2: systemctl start etcd-backup.service'

/** A running cluster with these backups. etcd1 is the leader. */
const running = (backups: Record<string, Manifest[]> = {}) => {
  const w = simulate(demo, {
    functions: {
      'systemctl start etcd-backup.service': (_, __, { name }) => {
        backups[name] = [...(backups[name] ?? []), manifestAt('06:30')]
      },
    },
    output: (_, script, { name }) => {
      if (script === listManifests(demo)) return backups[name]?.map(one => JSON.stringify(one)).join('\n')
      if (script.endsWith('echo missing')) return String(execSync(script))
      if (/^cat \S+\.db$/.test(script)) return withChecksum('keys').toString('latin1')
    },
  })
  for (const member of demo.members) {
    w.write(member.name, binary(demo, 'etcd'), '', '0755')
    w.write(member.name, `${dataDirectory(demo, member)}/member`, '')
  }
  for (const machine of w.machines.values()) machine.runs = true
  return { ...w, saves: () => w.log.filter(line => /start etcd-backup.service|\.manual/.test(line)) }
}

test('08 takes one first backup on a follower, also after a kill at any command', slowTest(), async () => {
  const reference = running()
  await reference.run(backup)
  assert.equal(await reference.run(backup), 0)
  for await (const { w } of killedRuns(moments(reference.log.length, 2), running, w => w.run(backup))) {
    await w.run(backup)
    assert.deepEqual([w.state(), w.saves()], [reference.state(), [SCHEDULED]])
  }
})

test('one backup on any member is enough, if it was test-restored', async () => {
  for (const restored of [true, false]) {
    const w = running({ etcd3: [manifestAt('06:10', { restored })] })
    await w.run(backup)
    assert.deepEqual(w.saves(), restored ? [] : [SCHEDULED])
  }
})

test('the backups of an undone move do not count for the next move', async () => {
  const w = running({ etcd3: [manifestAt('06:10')] })
  for (const { files } of w.machines.values())
    files.set(moveMarker, { ...FILE, modified: Date.parse('2026-11-21T06:20Z') / 1000 })
  for (const _ of ['first run', 'second run']) await w.run(setUpBackups)
  assert.deepEqual(w.saves(), [SCHEDULED])
})

test('--now takes a manual backup and fetches it, also if the clock went backwards', async () => {
  const w = running({ etcd2: [manifestAt('06:55')], etcd3: [manifestAt('06:59')] })
  await w.run(backup, ['--now', '--dry-run'])
  assert.deepEqual([w.log, existsSync(w.fetchTo)], [[], false])
  await w.run(backup, ['--now'])
  assert.deepEqual(w.saves(), ['etcd2: touch /var/backups/etcd/demo/.manual', SCHEDULED])
  const path = join(w.fetchTo, manifestAt('06:30').file)
  assert.ok(existsSync(path))
  assert.ok(JSON.stringify(w.events).includes(`the snapshot is at ${path}`))
})

test('08 changes nothing where etcd is not installed', async () => {
  const w = simulate(demo)
  await assert.rejects(w.run(backup), { exit: 5, message: /^etcd 3.5.33 is not installed on etcd1/ })
  assert.deepEqual(w.log, [])
})

test('a dry run warns if the program of backup.copy is missing', async () => {
  for (const copy of ['no-such-program a', 'cp a b', 'A=1 cp a b', 'if true; then :; fi']) {
    const w = running()
    await w.run(backup, ['--dry-run'], { ...demo, backup: { ...demo.backup, copy } })
    assert.equal(
      JSON.stringify(w.events).includes('is missing on etcd1, etcd2'),
      copy.startsWith('no-'),
      copy,
    )
  }
})

test('the diff of the backup program is shown without backup.copy', async () => {
  const w = running()
  for (const copy of ['upload hunter1', 'upload hunter2', undefined])
    await w.run(backup, [], { ...demo, backup: { ...demo.backup, copy } })
  const shown: Event[] = []
  w.events.forEach(emitter([event => void shown.push(event)]))
  assert.match(JSON.stringify(shown), /\+COPY=<hidden/)
  assert.doesNotMatch(JSON.stringify(shown), /hunter/)
})

test('08 warns if the retention does not fit, and its advice ends the warning', async () => {
  const w = running()
  for (const machine of w.machines.values()) machine.free = 350e6
  await w.run(backup, ['--dry-run'])
  assert.match(
    JSON.stringify(w.events.splice(0)),
    /room for 5 backups of 10 MB, but should keep 31.*keepHourly: 3 and keepDaily: 2/,
  )
  await w.run(backup, [], { ...demo, backup: { ...demo.backup, keepHourly: 3, keepDaily: 2 } })
  assert.doesNotMatch(JSON.stringify(w.events), /room for \d/)
})

test('a member without room does not take the backup', async () => {
  const w = running()
  w.machines.get(demo.members[1]!.machine)!.free = 200e6
  await w.run(backup)
  assert.deepEqual(w.saves(), ['etcd3: systemctl start etcd-backup.service'])
})

test('older manual backups count as room, but the newest does not', async () => {
  for (const [name, times] of Object.entries({ etcd2: ['05:00', '06:00'], etcd3: ['06:00'] })) {
    const w = running({ etcd2: times.map(time => manifestAt(time, { manual: true, size: 100e6 })) })
    w.machines.get(demo.members[1]!.machine)!.free = 200e6
    await w.run(backup, ['--now'])
    assert.equal(w.saves()[0]!.split(':')[0], name)
  }
})

test('08 keeps unmanaged files in the directory of the restic credentials', async () => {
  const w = running()
  for (const name of ['', '/password', '/environment', '/ssh-key'])
    w.write('etcd1', `/etc/etcd/restic${name}`, 'mine')
  await w.run(backup)
  assert.doesNotMatch(w.log.join('\n'), /restic/)
})
