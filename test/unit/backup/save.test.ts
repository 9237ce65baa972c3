import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { existsSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { backupNow, hasEtcd, recentBackup } from '../../../lib/backup/save.ts'
import { backupProgram, backupUnits } from '../../../lib/backup/schedule.ts'
import { backupLook } from '../../../lib/backup/snapshot.ts'
import { allAtOnce, command } from '../../../lib/hosts/actions.ts'
import type { LiveCluster } from '../../../lib/hosts/host.ts'
import { running } from '../../../lib/hosts/system.ts'
import { backupTimer, binary } from '../../../lib/inventory/paths.ts'
import { check, ensure, step } from '../../../lib/run/runbook.ts'
import { cluster } from '../etcd/fixture.ts'
import { world } from '../world.ts'

const fetchTo = mkdtempSync(join(tmpdir(), 'fetched-'))
process.on('exit', () => rmSync(fetchTo, { recursive: true }))
const demo = cluster()
demo.backup.fetchTo = fetchTo

const DATABASE = 'every key'
const line = (member: string, minute: number, restored = true) =>
  JSON.stringify({
    format: 1,
    file: `demo-${member}-20261121T06${minute}00Z.db`,
    at: `2026-11-21T06:${minute}:00Z`,
    cluster: 'demo',
    clusterId: 'a1',
    member,
    version: '3.5.33',
    revision: 4,
    hash: 'bc50e397',
    size: DATABASE.length,
    sha256: createHash('sha256').update(DATABASE).digest('hex'),
    restored,
  })

/** Members that serve, the first of which leads, with the manifests that each has. */
const members = async (manifests: Record<string, string[]> = {}) => {
  const w = world(demo, {
    functions: {
      // Its clock goes backwards.
      run_backup: (_, __, { name }) => {
        const there = manifests[name] ?? []
        manifests[name] = [...there, line(name, 50 - there.length)]
      },
    },
    output: (_, script, { name }) =>
      script === backupLook(demo)
        ? (manifests[name] ?? []).join('\n')
        : script.includes('base64')
          ? Buffer.from(DATABASE).toString('base64')
          : undefined,
  })
  for (const { name } of demo.members) w.write(name, binary(demo, 'etcd'), '', '0755')
  await w.go(({ members }) => [
    step('Start', () =>
      allAtOnce(
        'Start',
        members.filter(host => host.unit('etcd').ActiveState !== 'active'),
        () => [command('start_unit', 'etcd')],
      ),
    ),
  ])
  w.log.length = 0
  return w
}
const saved = ({ log }: { log: string[] }) => log.filter(call => call.includes('run_backup'))
const first = ({ members }: LiveCluster) => [step('First', () => recentBackup(members), members)]

test('all that backups need is made, and the first is taken on a follower; then there is nothing to do', async () => {
  const steps = ({ members }: LiveCluster) => [
    check('Check', members, hasEtcd),
    ensure('Prepare', members, host => [...backupProgram(host), ...backupUnits(host)]),
    ensure('Start the timer', members, () => [running(backupTimer)]),
    ...first({ members } as LiveCluster),
  ]
  const w = await members()
  await w.go(steps)
  assert.deepEqual(saved(w), ['etcd2: run_backup etcd-backup.service'])
  assert.equal(await w.go(steps), 0)
})

test('one good backup on any member is enough; one that was not restored on trial is none', async () => {
  assert.equal(await (await members({ etcd3: [line('etcd3', 10)] })).go(first), 0)
  assert.equal(await (await members({ etcd3: [line('etcd3', 10, false)] })).go(first), 1)
})

test('--now takes one whatever is there, once, and fetches that one, also when a clock is behind', async () => {
  const w = await members({ etcd2: [line('etcd2', 55)], etcd3: [line('etcd3', 59)] })
  await w.go(({ members }) => [{ title: 'Take and fetch', ...backupNow(members) }])
  assert.deepEqual(saved(w), ['etcd2: run_backup etcd-backup.service /var/backups/etcd/demo/.manual'])
  const path = join(fetchTo, 'demo-etcd2-20261121T064900Z.db')
  assert.ok(existsSync(path))
  assert.match(JSON.stringify(w.events), new RegExp(`the snapshot is at ${path}`))
})

test('where etcd is not installed there is nothing to back up, and nothing is written for it', async () => {
  const w = world(demo)
  await assert.rejects(
    w.go(({ members }) => [
      check('Check', members.slice(0, 1), hasEtcd),
      ...first({ members } as LiveCluster),
    ]),
    { exit: 5, message: 'etcd 3.5.33 is not installed on etcd1, so there is nothing to back up' },
  )
  assert.deepEqual(w.log, [])
})
