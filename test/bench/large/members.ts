import { readdirSync, statSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { attempt } from '../../../lib/util/functions.ts'
import { diskOf } from '../../lab/disk.ts'
import { ROOT } from '../../lab/paths.ts'
import { program } from '../../reliability/lab.ts'
import type { BenchCluster } from '../lab.ts'
import { textOf } from '../measure.ts'

// The members are observed from outside their containers, because logins would disturb the measurement.

const rootsOf = ({ lab, cluster }: BenchCluster) =>
  cluster.members.map(({ name }) => diskOf(lab.name, name).root)

const etcdPids = (setting: BenchCluster): string[] => {
  const all = readdirSync('/proc').filter(pid => textOf(`/proc/${pid}/comm`) === 'etcd\n')
  return rootsOf(setting).map(root => {
    const pid = all.find(pid => attempt(() => statSync(`/proc/${pid}/root`).dev) === statSync(root).dev)
    if (!pid) throw new Error(`etcd is not running in ${root}`)
    return pid
  })
}

/** Evicts every member's database from the page cache. */
export const evictDatabases = (setting: BenchCluster) =>
  program('perl', [`${ROOT}test/bench/large/evict.pl`, ...etcdPids(setting)])

/** The highest RSS of any etcd since its start, in bytes. It includes the mapped database. */
export const peakMemory = (setting: BenchCluster): number =>
  1024 *
  Math.max(
    ...etcdPids(setting).map(pid => Number(/^VmHWM:\s+(\d+)/m.exec(textOf(`/proc/${pid}/status`))![1])),
  )

/** The bytes that each member uses below these directories. */
export const diskUsage = (setting: BenchCluster, directories: string[]): Promise<number[]> =>
  Promise.all(
    rootsOf(setting).map(async root => {
      // du fails if a file disappears, but still prints the total.
      const stdout = await program('sh', [
        '-c',
        'du -scB1 "$@" || :',
        'sh',
        ...directories.map(path => root + path),
      ])
      return Number(/(\d+)\t.*\n$/.exec(stdout)![1])
    }),
  )

/** Runs `work`, and adds the most extra disk space that any member used meanwhile, in bytes. */
export const withExtraDisk = async <T>(setting: BenchCluster, work: () => Promise<T>) => {
  const usage = () => diskUsage(setting, ['/var/lib/etcd', '/var/backups'])
  const before = await usage()
  const running = work()
  let extraDisk = 0
  const sample = async () => {
    extraDisk = Math.max(extraDisk, ...(await usage()).map((used, at) => used - before[at]!))
  }
  while (await Promise.race([running.then(() => false), sleep(1000, true)])) await sample()
  return { ...(await running), extraDisk }
}
