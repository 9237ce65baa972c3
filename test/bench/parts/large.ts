import { mkdir, rm } from 'node:fs/promises'
import { glob } from 'zx'
import { bytes } from '../../../lib/util/text.ts'
import { dataDirectory } from '../../../runbooks/etcd/inventory/paths.ts'
import { program, withLab } from '../../reliability/lab.ts'
import { identityFor } from '../../reliability/load/endpoints.ts'
import { chain, floorBackup, floorRestore, runbook } from '../commands.ts'
import { type BenchCluster, benchCluster, inventoryWith, THREE_AND_ONE } from '../lab.ts'
import { type Database, databaseOf, SNAPSHOT_COUNT } from '../large/database.ts'
import { type LargeSample, largeRatios, largeRuns, TARGET_GB, WORK } from '../large/figures.ts'
import { diskUsage, evictDatabases, peakMemory, withExtraDisk } from '../large/members.ts'
import { startWriters, type Writers } from '../large/writers.ts'
import { type Command, type Timed, timed } from '../measure.ts'
import type { Sizing } from '../results.ts'
import type { Bench, Part } from '../rounds.ts'

/** The rounds at the size that has targets. */
const ROUNDS = 3

/** One cluster grows from size to size. At each size, the work that depends on the data is measured. */
export const large: Part = bench =>
  withLab('bench-large', THREE_AND_ONE, async lab => {
    const setting = await benchCluster(lab)
    await timed(chain(await inventoryFor(setting)))
    const identity = (await identityFor(setting.cluster))!
    const database = databaseOf(setting.cluster, identity)
    const writers = startWriters(setting.cluster, identity)
    const samples: LargeSample[] = []
    const sizing: Sizing[] = []
    const result = () => ({ runs: largeRuns(samples), sizing, ratios: largeRatios(largeRuns(samples)) })
    try {
      for (const gb of bench.sizes) {
        const started = performance.now()
        await database.growTo(gb * 1e9)
        bench.tell(`fill to ${bytes(await database.size())}`, performance.now() - started)
        const rounds: Sizing[] = []
        while (rounds.length < (gb === TARGET_GB && !bench.quick ? ROUNDS : 1)) {
          const measured = await measureSize(bench, setting, database, writers, gb)
          samples.push(...measured.samples)
          rounds.push(measured.sizing)
        }
        sizing.push(rounds.toSorted((a, b) => a.restoreMs - b.restoreMs)[Math.floor(rounds.length / 2)]!)
        bench.save(result())
      }
      return result()
    } finally {
      await writers.stop()
    }
  })

const fetchDirectory = ({ scratch }: BenchCluster) => `${scratch}/backups`

let inventories = 0

/** The quota differs each time, which causes the rolling restart. No scheduled backup disturbs a measurement. */
const inventoryFor = (setting: BenchCluster) =>
  inventoryWith(setting.lab, setting.scratch, cluster => {
    cluster.etcd.config = {
      'quota-backend-bytes': 8 * 2 ** 30 - ++inventories,
      'snapshot-count': SNAPSHOT_COUNT,
    }
    cluster.backup = { fetchTo: fetchDirectory(setting), schedule: 'yearly', keepHourly: 1, keepDaily: 1 }
  })

/** The ms from the start of a run with --json until a step. @throws Error if the run left out the step */
const untilStep = ({ said, startedAt }: Timed, title: string): number => {
  const line = said.split('\n').find(line => line.includes('"step-start"') && line.includes(title))
  if (!line) throw new Error(`the run has no step "${title}":\n${said.slice(-2000)}`)
  return Date.parse(JSON.parse(line).at) - startedAt
}

const measureSize = async (
  bench: Bench,
  setting: BenchCluster,
  database: Database,
  writers: Writers,
  gb: number,
) => {
  const { lab, cluster, sshConfig } = setting
  const fetched = fetchDirectory(setting)
  const inventory = await inventoryFor(setting)
  const confirmed = ['--confirm-cluster', cluster.name]
  const ours = (name: string, ...flags: string[]) => runbook(name, inventory, '--yes', '--json', ...flags)
  const removeOnMembers = (pattern: string) =>
    Promise.all(cluster.members.map(({ name }) => lab.on(name, ['sh', '-c', `rm -rf ${pattern}`])))

  const samples: LargeSample[] = []
  /** `changed` is the number of members that the command must change. A run with nothing to do would look fast. */
  const measure = async (name: string, command: Command, changed = 0) => {
    await program('sync', ['-f', setting.scratch])
    const sample = await writers.during(() => withExtraDisk(setting, () => timed(command)))
    const { ms, gapMs, failedWrites, peakMb, extraDisk, said } = sample
    const isChanged = ({ name }: { name: string }) => new RegExp(`"mutation".*"host":"${name}"`).test(said)
    if (cluster.members.filter(isChanged).length < changed)
      throw new Error(`the ${name} changed too few members:\n${said.slice(-2000)}`)
    bench.tell(
      name,
      ms,
      `gap ${gapMs} ms, ${failedWrites} failed, controller ${peakMb} MB, disk +${bytes(extraDisk)}`,
    )
    samples.push({ ...sample, name, gb })
    return sample
  }

  const restarted = await database.follower()
  await evictDatabases(setting)
  await measure(WORK.restart, { words: ['ssh', '-F', sshConfig, restarted.name, 'systemctl restart etcd'] })
  await evictDatabases(setting)
  await measure(WORK.roll, ours('04-cluster'), 3)

  // Each member has just read its database, so both backups have a warm cache.
  await mkdir(fetched, { recursive: true, mode: 0o700 })
  await measure(WORK.plainBackup, floorBackup(setting, (await database.follower()).name, `${fetched}/plain`))
  await Promise.all([rm(`${fetched}/plain`), removeOnMembers('/var/backups/plain')])
  const backup = await measure(WORK.backup, ours('08-backup', '--now'), 1)
  const snapshot = (await glob('**/*.db', { cwd: fetched, absolute: true }))[0]!
  const data = Math.max(...(await diskUsage(setting, ['/var/lib/etcd'])))

  const lost = await database.follower()
  await lab.on(lost.name, ['systemctl', 'stop', 'etcd'])
  await lab.on(lost.name, ['rm', '-r', dataDirectory(cluster, lost)])
  await measure(WORK.replacement, ours('11-members', ...confirmed), 1)

  // A defragmentation can restart the members, which resets their peak RSS.
  const memory = peakMemory(setting)

  // 14-maintenance acts if half of the file and 200 MB are free.
  const space = Math.max(0.55 * (await database.size()), 215e6)
  if (space < gb * 1e9) {
    await database.free(space)
    await measure(WORK.defragmentation, ours('14-maintenance'), 3)
  }

  // The restore is last, because it brings the deleted keys back for the next size. Both restores read a cached file.
  const cacheSnapshot = () => program('dd', [`if=${snapshot}`, 'of=/dev/null', 'bs=1M'])
  await cacheSnapshot()
  await measure(WORK.plainRestore, floorRestore(setting, snapshot))
  await removeOnMembers('/var/backups/plain')
  await cacheSnapshot()
  const restore = await measure(WORK.restore, ours('09-restore', '--snapshot', snapshot, ...confirmed), 3)
  const ms = untilStep(restore, 'Stop all members')
  bench.tell(WORK.preparation, ms)
  samples.push({ name: WORK.preparation, gb, ms })
  await Promise.all([rm(fetched, { recursive: true }), removeOnMembers('/var/lib/etcd/*.before-*')])

  bench.say(`each member: data directory ${bytes(data)}, peak RSS ${bytes(memory)}`)
  const extraDisk = Math.max(backup.extraDisk, restore.extraDisk)
  return {
    samples,
    sizing: { gb, data, extraDisk, memory, restoreMs: Math.round(restore.ms), outageMs: restore.gapMs },
  }
}
