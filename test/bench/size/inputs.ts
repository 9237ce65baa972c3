import { createHash } from 'node:crypto'
import { mkdir, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { parseManifest } from '../../../runbooks/etcd/backup/manifest.ts'
import type { ClusterSpec } from '../../../runbooks/etcd/inventory/cluster.ts'
import { backupDirectory } from '../../../runbooks/etcd/inventory/paths.ts'
import { caPaths, loadCa } from '../../../runbooks/etcd/pki/ca.ts'
import { issue } from '../../../runbooks/etcd/pki/issue.ts'
import { clientSpec } from '../../../runbooks/etcd/pki/profiles.ts'
import type { TestLab } from '../../reliability/lab.ts'

// What a large team collects over the years. A larger input starts with the smaller one.

export const range = (from: number, to: number): number[] =>
  Array.from({ length: to - from }, (_, n) => from + n)

/** Names of different lengths, in no order. */
const nameOf = (kind: string, n: number) =>
  `${createHash('sha256')
    .update(`${kind}${n}`)
    .digest('hex')
    .slice(0, 2 + (n % 17))}-${kind}${n}`

/** One client in ten is a Patroni, and another one uses the HTTP gateway. */
const accessOf = (name: string, n: number) => {
  if (n % 10 === 0) return { patroni: `/service/${name}/` }
  const read = range(0, n % 3).map(shared => `/shared-${shared}/`)
  return { write: [`/${name}/`], read, httpGateway: n % 10 === 1 }
}

/** The value of `access`. */
export const clients = (count: number) =>
  Object.fromEntries(range(0, count).map(n => [nameOf('app', n), accessOf(nameOf('app', n), n)]))

/** Further entries for `clusters`. No run contacts their hosts. */
export const otherClusters = (count: number) => {
  const member = (n: number, at: number) => [`etcd${at}`, `etcd${at}.${nameOf('site', n)}.invalid`]
  const cluster = (n: number) => ({ members: Object.fromEntries(range(1, 4).map(at => member(n, at))) })
  return Object.fromEntries(range(0, count).map(n => [nameOf('site', n), cluster(n)]))
}

/** Adds a replaced certificate of a client, and a revoked certificate of a former client, for each number. */
export const addCertificates = async (cluster: ClusterSpec, numbers: number[]): Promise<void> => {
  const ca = loadCa(caPaths(cluster, 'client'), new Date())
  const add = async (folder: string, user: string) => {
    const path = join(cluster.pki.directory, folder, `${user}.crt`)
    await mkdir(dirname(path), { recursive: true, mode: 0o700 })
    await writeFile(path, (await issue(clientSpec(cluster, user), ca, new Date())).certificate)
  }
  for (const n of numbers) {
    const [user, former] = [nameOf('app', Math.floor(n / 2)), nameOf('former', n)]
    await add(`access/${user}.before-${n}`, user)
    await add(`revoked/${former}/${former}.${n}`, former)
  }
}

/** Gives each member a backup from so many hours ago, for each number. The snapshots are links to a real backup. */
export const addBackups = async (lab: TestLab, cluster: ClusterSpec, hours: number[]): Promise<void> => {
  const directory = backupDirectory(cluster)
  for (const { name } of cluster.members) {
    const save = `systemctl start etcd-backup && cat $(ls ${directory}/*.json | tail -n 1)`
    const real = parseManifest(await lab.on(name, ['sh', '-c', save]))!
    const lines = hours.map(hour => {
      const at = new Date(Date.parse(real.at) - (hour + 1) * 3_600_000).toISOString().replace('.000', '')
      const base = `${cluster.name}-${name}-${at.replace(/[-:]/g, '')}`
      const manifest = JSON.stringify({ ...real, at, file: `${base}.db`, manual: undefined })
      return `ln -f ${real.file} ${base}.db; echo '${manifest}' >${base}.json`
    })
    await lab.on(name, ['sh', '-e'], { input: [`cd ${directory}`, ...lines].join('\n') })
  }
}
