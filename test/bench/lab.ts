import { readFileSync } from 'node:fs'
import { mkdir, readFile, writeFile } from 'node:fs/promises'
import { parse, stringify } from 'yaml'
import { type ClusterSpec, selectClusters } from '../../lib/inventory/cluster.ts'
import { load } from '../../lib/inventory/load.ts'
import { checkpoint, rollback } from '../lab/checkpoint.ts'
import { mirrorUrl } from '../lab/inventory.ts'
import { keyFiles } from '../lab/keys.ts'
import { labPaths } from '../lab/paths.ts'
import { archiveName, release } from '../lab/releases.ts'
import { existing } from '../lab/state.ts'
import { type TestLab, withLab } from '../reliability/lab.ts'
import { chain } from './commands.ts'
import { ensureController, installPython } from './debian.ts'
import { timed } from './measure.ts'

const THREE_AND_ONE = ['--members', '3', '--lbs', '1']

/** Three members and a load balancer, as Debian is installed, for as long as `use` takes. */
export const withHosts = <T>(use: (lab: TestLab) => Promise<T>): Promise<T> =>
  withLab('bench', THREE_AND_ONE, use)

/** The same once the chain has made a cluster of them. */
export const withCluster = <T>(use: (lab: TestLab) => Promise<T>): Promise<T> =>
  withHosts(async lab => {
    await timed(chain(lab.inventory))
    return use(lab)
  })

/** The same with Python, which only Ansible looks for, and with Ansible here. */
export const withAnsibleHosts = <T>(
  say: (line: string) => void,
  use: (lab: TestLab) => Promise<T>,
): Promise<T> =>
  withLab('bench-ansible', THREE_AND_ONE, async lab => {
    await ensureController(say)
    await installPython(lab)
    return use(lab)
  })

/** Keeps the hosts of a lab as they are now; what is returned brings them back to that in seconds. */
export const checkpointed = async (lab: TestLab): Promise<() => Promise<void>> => {
  await checkpoint(existing(lab.name))
  return () => rollback(existing(lab.name))
}

/** Where something is measured. */
export type BenchLab = {
  lab: TestLab
  etcd: { version: string; sha256: string; url: string }
  /** `ssh -F`. */
  sshConfig: string
  /** A directory for files that are made for those compared with, gone with the lab. */
  scratch: string
}

/** What everybody who sets up the cluster of a lab is told. */
export type BenchCluster = BenchLab & {
  cluster: ClusterSpec
  /** Files to copy, by host: files/HOST/PATH. */
  files: string
}

/** The place that a lab is, whatever its inventory says. */
export const benchLab = async (lab: TestLab): Promise<BenchLab> => {
  const { version, sha256, architecture } = await release()
  const scratch = `${labPaths(lab.name).directory}/bench`
  await mkdir(scratch, { recursive: true })
  const url = `${mirrorUrl(existing(lab.name).slot)}/etcd/v${version}/${archiveName(version, architecture)}`
  const sshConfig = `${scratch}/ssh_config`
  // Labs keep connections open, but whoever is measured logs in. The first value counts (ssh_config(5)).
  const login = 'Host *\n  ControlMaster no\n  ControlPath none\n'
  await writeFile(sshConfig, login + (await readFile(keyFiles(lab.name).config, 'utf8')))
  return { lab, etcd: { version, sha256, url }, sshConfig, scratch }
}

/** The setting that a lab of one cluster is. */
export const benchCluster = async (lab: TestLab): Promise<BenchCluster> => {
  const place = await benchLab(lab)
  const cluster = selectClusters(load(lab.inventory), undefined)[0]!
  return { ...place, cluster, files: `${place.scratch}/files` }
}

/** What of a lab's inventory is changed for a measurement; the rest of the document is as the lab wrote it. */
type ClusterText = {
  members: Record<string, string | Record<string, unknown>>
  loadBalancers?: Record<string, string | Record<string, unknown>>
  ssh: Record<string, unknown>
  etcd: Record<string, unknown>
  backup?: Record<string, unknown>
  pki?: Record<string, unknown>
}

let written = 0

/** An inventory of the same hosts with something else in it, in a directory that goes with the lab; its path. */
export const inventoryWith = async (
  { name, inventory }: TestLab,
  directory: string,
  change: (cluster: ClusterText) => void,
): Promise<string> => {
  const document = parse(readFileSync(inventory, 'utf8')) as { clusters: Record<string, ClusterText> }
  const [cluster] = Object.values(document.clusters)
  const { identity, knownHosts } = keyFiles(name)
  Object.assign(cluster!.ssh, { identityFile: identity, knownHostsFile: knownHosts })
  cluster!.pki = { directory: labPaths(name).leftBehind[0]!.replace(/\/[^/]+$/, '') }
  cluster!.backup = { fetchTo: labPaths(name).leftBehind[1]!.replace(/\/[^/]+$/, '') }
  change(cluster!)
  const file = `${directory}/hosts-${++written}.yaml`
  await writeFile(file, stringify(document))
  return file
}
