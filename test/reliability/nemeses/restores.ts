import { copyFileSync, mkdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { errorOf, mustRun, outputOf, runToEnd } from '../run.ts'
import type { Testbed } from '../testbed.ts'
import type { Nemesis } from './nemesis.ts'
import { manifest, snapshotOf } from './snapshots.ts'

const FOLDER = join(tmpdir(), `reliability-restores-${process.pid}`)
const SNAPSHOT = join(FOLDER, 'snapshot.db')
const BACKUP = { book: '08-backup', flags: ['--now', '--yes'] }

/** Provides a new snapshot, because the same snapshot is not restored twice. */
const takeSnapshot = async (testbed: Testbed): Promise<void> => {
  await mustRun(testbed.lab, BACKUP.book, BACKUP.flags)
  const good = await snapshotOf(testbed)
  mkdirSync(FOLDER, { recursive: true, mode: 0o700 })
  copyFileSync(good, SNAPSHOT)
  copyFileSync(manifest(good), manifest(SNAPSHOT))
}

const revisionOf = async ({ inside }: Testbed): Promise<number> => {
  const said = await inside('etcd1', '/opt/etcd/bin/etcdctls', 'get', 'none', '-w', 'json')
  return Number(/"revision":(\d+)/.exec(said)?.[1])
}

/** Starts a concurrent backup. The lock or a marker file must refuse it, and name the other run. */
const turnedAway = async ({ lab }: Testbed, by: string): Promise<void> => {
  const second = await runToEnd(BACKUP.book, lab.inventory, BACKUP.flags)
  if (![4, 5].includes(second.exit ?? 0) || !errorOf(second)?.includes(by))
    throw new Error(`a backup meanwhile ended with ${second.exit}: ${outputOf(second)}`)
}

let before = 0

/** N35, N36: watches during a restore, and concurrent backups. */
export const restores = (cluster: string): Nemesis[] => {
  const restore = {
    book: '09-restore',
    flags: ['--snapshot', SNAPSHOT, '--confirm-cluster', cluster, '--yes', '--wait', '2m'],
  }
  return [
    {
      id: 'N35',
      title: 'A snapshot is restored while clients watch: no revision goes back, and old ones are compacted',
      run: restore,
      again: { book: 'status' },
      restores: true,
      when: 'before',
      prepare: takeSnapshot,
      inject: async testbed => {
        before = await revisionOf(testbed)
      },
      check: async testbed => {
        const after = await revisionOf(testbed)
        if (after <= before) throw new Error(`the revision was ${before} and is ${after}`)
        const words = ['watch', '--prefix', '/', '--rev', `${before}`]
        const said = await testbed
          .inside('etcd1', 'timeout', '10', '/opt/etcd/bin/etcdctls', ...words)
          .catch(error => String(error))
        if (!said.includes('compacted')) throw new Error(`a watch from before the restore got: ${said}`)
        return `revision ${before} became ${after}`
      },
      heal: async () => rmSync(FOLDER, { recursive: true, force: true }),
      exits: [0],
      gapMs: 40_000,
    },
    {
      id: 'N36',
      title: 'A second backup starts during a backup',
      run: { book: '08-backup', flags: ['--now', '--yes', '--wait', '2m'] },
      again: { book: '08-backup', flags: ['--yes', '--wait', '2m'] },
      inject: async (testbed, struck) => {
        const { pid } = struck!.running.child
        // Delay the first backup, or it would finish before the second run connects.
        process.kill(pid!, 'SIGSTOP')
        try {
          await turnedAway(testbed, '08-backup')
        } finally {
          process.kill(pid!, 'SIGCONT')
        }
      },
      exits: [0],
      gapMs: 3000,
    },
    {
      id: 'N36 · restore',
      title: 'A backup starts during a restore',
      run: restore,
      again: { book: 'status' },
      restores: true,
      prepare: takeSnapshot,
      inject: testbed => turnedAway(testbed, '09-restore'),
      heal: async () => rmSync(FOLDER, { recursive: true, force: true }),
      exits: [0],
      gapMs: 40_000,
    },
  ]
}
