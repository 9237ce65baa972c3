import { rm } from 'node:fs/promises'
import { fs, glob } from 'zx'
import { bytes } from '../../../lib/util/text.ts'
import { dataDirectory } from '../../../runbooks/etcd/inventory/paths.ts'
import { floorBackup, floorRestore } from '../commands.ts'
import { type BusyCluster, measureWork, newRound, withBusyCluster } from '../large/cluster.ts'
import { type LargeSample, largeRatios, largeRuns, TARGET_GB, WORK } from '../large/figures.ts'
import { diskUsage, evictDatabases, peakMemory } from '../large/members.ts'
import type { Command, Timed } from '../measure.ts'
import type { Sizing } from '../results.ts'
import type { Bench, Part } from '../rounds.ts'

/** The rounds at the size that has targets. */
const ROUNDS = 3

/** One cluster grows from size to size. At each size, the work that depends on the data is measured. */
export const large: Part = bench =>
  withBusyCluster('bench-large', async setting => {
    const { database } = setting
    const samples: LargeSample[] = []
    const sizing: Sizing[] = []
    const result = () => ({ runs: largeRuns(samples), sizing, ratios: largeRatios(largeRuns(samples)) })
    for (const gb of bench.sizes) {
      const started = performance.now()
      await database.growTo(gb * 1e9)
      bench.tell(`fill to ${bytes(await database.size())}`, performance.now() - started)
      const rounds: Sizing[] = []
      while (rounds.length < (gb === TARGET_GB && !bench.quick ? ROUNDS : 1)) {
        const measured = await measureSize(bench, setting, gb)
        samples.push(...measured.samples)
        rounds.push(measured.sizing)
      }
      sizing.push(rounds.toSorted((a, b) => a.restoreMs - b.restoreMs)[Math.floor(rounds.length / 2)]!)
      bench.save(result())
    }
    return result()
  })

/** The ms from the start of a run with --json until a step. @throws Error if the run left out the step */
const untilStep = ({ said, startedAt }: Timed, title: string): number => {
  const line = said.split('\n').find(line => line.includes('"step-start"') && line.includes(title))
  if (!line) throw new Error(`the run has no step "${title}":\n${said.slice(-2000)}`)
  return Date.parse(JSON.parse(line).at) - startedAt
}

const measureSize = async (bench: Bench, setting: BusyCluster, gb: number) => {
  const { lab, cluster, sshConfig, database, fetchTo: fetched } = setting
  const command = await newRound(setting)
  const confirmed = ['--confirm-cluster', cluster.name]
  const ours = (name: string, ...flags: string[]) => command(name, '--yes', ...flags)
  const removeOnMembers = (pattern: string) =>
    Promise.all(cluster.members.map(({ name }) => lab.on(name, ['sh', '-c', `rm -rf ${pattern}`])))

  const samples: LargeSample[] = []
  const measure = async (name: string, command: Command, changed = 0) => {
    const sample = await measureWork(bench, setting, name, command, changed)
    samples.push({ ...sample, gb })
    return sample
  }

  const restarted = await database.follower()
  await evictDatabases(setting)
  await measure(WORK.restart, { words: ['ssh', '-F', sshConfig, restarted.name, 'systemctl restart etcd'] })
  await evictDatabases(setting)
  await measure(WORK.roll, ours('04-cluster'), 3)

  // Each member has just read its database, so both backups have a warm cache.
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

  // The restore is last, because it brings the deleted keys back for the next size.
  await measure(WORK.plainRestore, floorRestore(setting, snapshot))
  await removeOnMembers('/var/backups/plain')
  const restore = await measure(WORK.restore, ours('09-restore', '--snapshot', snapshot, ...confirmed), 3)
  const ms = untilStep(restore, 'Stop all members')
  bench.tell(WORK.preparation, ms)
  samples.push({ name: WORK.preparation, gb, ms })
  await Promise.all([fs.emptyDir(fetched), removeOnMembers('/var/lib/etcd/*.before-*')])

  bench.say(`each member: data directory ${bytes(data)}, peak RSS ${bytes(memory)}`)
  const extraDisk = Math.max(backup.extraDisk, restore.extraDisk)
  return {
    samples,
    sizing: { gb, data, extraDisk, memory, restoreMs: Math.round(restore.ms), outageMs: restore.gapMs },
  }
}
