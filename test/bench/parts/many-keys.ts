import { glob } from 'zx'
import { bytes } from '../../../lib/util/text.ts'
import { floorBackup } from '../commands.ts'
import { type BusyCluster, measureWork, newRound, withBusyCluster } from '../large/cluster.ts'
import { keyOf } from '../large/database.ts'
import { WORK } from '../large/figures.ts'
import type { Command } from '../measure.ts'
import { type Run, runOf } from '../results.ts'
import type { Bench, Part } from '../rounds.ts'

const KEYS = { quick: 600_000, full: 5_000_000 }
const VALUE_BYTES = 60
/** The keys that are deleted and restored. They share all but their last three digits. */
const DELETED = 1000

const COUNT = 'plain count of all keys on a follower'
const USAGE = '14-maintenance --usage'
const READS = {
  status: 'status',
  idle: 'all.ts, nothing to do',
  history: '09-restore --keys --revision list',
}

/** Many small keys make etcd's index large, while the database stays small. Each work runs once. */
export const manyKeys: Part = bench =>
  withBusyCluster('bench-keys', async setting => {
    const started = performance.now()
    await setting.database.addKeys(bench.quick ? KEYS.quick : KEYS.full, VALUE_BYTES)
    bench.tell(`fill to ${bytes(await setting.database.size())}`, performance.now() - started)
    const runs = await measureAll(bench, setting)
    const gapOf = (...names: string[]) =>
      Math.max(...runs.filter(({ name }) => names.includes(name)).map(({ gapMs }) => gapMs!))
    return {
      runs,
      ratios: {
        keys_gap_ms: gapOf(WORK.roll, ...Object.values(READS)),
        keys_usage_gap_ms: gapOf(USAGE),
        keys_peak_mb: Math.max(...runs.map(({ peakMb = 0 }) => peakMb)),
      },
    }
  })

const measureAll = async (bench: Bench, setting: BusyCluster) => {
  const { cluster, database, sshConfig } = setting
  const ours = await newRound(setting)
  const confirmed = ['--yes', '--confirm-cluster', cluster.name]
  const gb = Math.round((await database.size()) / 1e7) / 100
  const runs: Run[] = []
  const measure = async (name: string, command: Command, changed = 0) => {
    const { gapMs, failedWrites, ...sample } = await measureWork(bench, setting, name, command, changed)
    runs.push({ ...runOf('keys', name, [sample], gb), gapMs, failedWrites })
    return sample.said
  }
  const expect = (said: string, text: RegExp) => {
    if (!text.test(said)) throw new Error(`the output lacks ${text}:\n${said.slice(-2000)}`)
  }

  const onFollower = async (command: string) => ({
    words: ['ssh', '-F', sshConfig, (await database.follower()).name, command],
  })

  await measure(WORK.restart, await onFollower('systemctl restart etcd'))
  await measure(WORK.roll, ours('04-cluster', '--yes'), 3)
  await measure(READS.status, ours('status'))
  await measure(READS.idle, ours('all', '--yes'))

  const follower = await database.follower()
  await measure(WORK.plainBackup, floorBackup(setting, follower.name, `${setting.scratch}/plain`))
  await setting.lab.on(follower.name, ['rm', '-r', '/var/backups/plain'])
  await measure(WORK.backup, ours('08-backup', '--now', '--yes'), 1)
  const snapshot = (await glob('**/*.db', { cwd: setting.fetchTo, absolute: true }))[0]!

  const count = `bash -lc 'etcdctl get "" --prefix --limit=1 --consistency=s --command-timeout=1m'`
  await measure(COUNT, await onFollower(count))
  expect(await measure(USAGE, ours('14-maintenance', '--usage')), /"\/fill\/","\d{6,}"/)

  const revision = await database.deleteKeys(DELETED)
  const keys = ['--keys', keyOf(0).slice(0, -3)]
  expect(await measure(READS.history, ours('09-restore', ...keys, '--revision', 'list')), /"deleted","1000"/)
  await measure('09-restore --keys --revision', ours('09-restore', ...keys, '--revision', revision, '--yes'))
  await database.deleteKeys(DELETED)
  await measure('09-restore --keys, from the backup', ours('09-restore', ...keys, '--yes'))

  // 14-maintenance acts if half of the file and 200 MB are free.
  if (!bench.quick) {
    await database.free(0.55 * (await database.size()))
    await measure(WORK.defragmentation, ours('14-maintenance', '--yes'), 3)
  }
  await measure(WORK.restore, ours('09-restore', '--snapshot', snapshot, ...confirmed), 3)
  return runs
}
