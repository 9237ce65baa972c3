import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { describe, test } from 'node:test'
import backup from '../../../runbooks/08-backup.ts'
import { listManifests } from '../../../runbooks/etcd/backup/manifest.ts'
import type { ClusterSpec } from '../../../runbooks/etcd/inventory/cluster.ts'
import { backupScript, binary, dataDirectory } from '../../../runbooks/etcd/inventory/paths.ts'
import { host, manifestAt } from '../../simulation/backups.ts'
import { simulate } from '../../simulation/simulation.ts'
import { statusOf } from './fixture.ts'

/** A member with three old backups. Its program is the file that 08 installs. */
const withProgram = async (keepHourly = 1) => {
  let spec: ClusterSpec
  const member = host({ keepHourly, keepDaily: 0 }, of => {
    spec = of
  })
  const w = simulate(spec!, {
    output: (_, script) => (script === listManifests(spec) ? JSON.stringify(manifestAt('06:00')) : undefined),
  })
  w.write('etcd1', binary(spec!, 'etcd'), '', '0755')
  w.write('etcd1', `${dataDirectory(spec!, spec!.members[0]!)}/member`, '')
  const machine = w.machines.get('etcd1')!
  machine.runs = true
  await w.run(backup)
  const program = machine.files.get(backupScript(spec!))!.text!
  writeFileSync(member.script, program.replaceAll('/etc/etcd', `${member.place}/etc`))
  for (const day of [1, 2, 3]) member.seed(`2020010${day}T000000Z`)
  return { ...member, old: member.files() }
}

describe('Every backup is verified', () => {
  test('the program that 08 installs removes older backups only after a test restore', async () => {
    const good = await withProgram()
    assert.equal(good.run().status, 0)
    assert.deepEqual(
      good.files().map(name => good.old.includes(name)),
      [false, false],
    )

    const bad = await withProgram()
    bad.behave('unrestorable')
    assert.deepEqual([bad.run().status, bad.files()], [5, bad.old])
  })

  test("on etcd's own disk, the program needs twice the room, and otherwise saves and removes nothing", async () => {
    const member = await withProgram()
    member.tool('df', 'echo 200000000')
    assert.deepEqual([member.run().status, member.files()], [4, member.old])
  })

  test('if the retention does not fit, the program first removes the oldest backup', async () => {
    const member = await withProgram(24)
    writeFileSync(`${member.directory}/demo-etcd1-20200101T000000Z.db`, Buffer.alloc(1e6))
    member.tool('df', 'echo 255500000')
    assert.equal(member.run().status, 0)
    assert.deepEqual(
      [1, 2, 3].map(day => member.has(`demo-etcd1-2020010${day}T000000Z.db`)),
      [false, true, true],
    )
  })

  test('the program also removes older manual backups to make room, but not the newest', async () => {
    const member = await withProgram(24)
    for (const day of [1, 2]) {
      writeFileSync(`${member.directory}/demo-etcd1-2020010${day}T000000Z.json`, '{"manual":true}')
      writeFileSync(`${member.directory}/demo-etcd1-2020010${day}T000000Z.db`, Buffer.alloc(1e6))
    }
    member.tool('df', 'echo 254500000')
    assert.deepEqual([member.run().status, member.files()], [4, member.old])
    member.tool('df', 'echo 255500000')
    assert.deepEqual([member.run().status, member.has('demo-etcd1-20200101T000000Z.db')], [0, false])
  })

  test('status fails if the next backup does not fit', async () => {
    const full = await statusOf({
      texts: { '/proc/mounts': '/dev/sda / ext4 rw\n/dev/sdb /backups ext4 rw' },
      outputs: { free_space: 'Avail\n9999999 0 0 /\n9999999 0 0 /\n100000 0 0 /backups' },
    })
    assert.deepEqual(full, { exit: 1, findings: ['backup-space etcd2'] })
  })
})
