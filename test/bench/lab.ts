import { readFileSync } from 'node:fs'
import { mkdir, readFile, writeFile } from 'node:fs/promises'
import { parse, stringify } from 'yaml'
import { type ClusterSpec, selectClusters } from '../../runbooks/etcd/inventory/cluster.ts'
import { load } from '../../runbooks/etcd/inventory/load.ts'
import { checkpoint, rollback } from '../lab/checkpoint.ts'
import { mirrorUrl } from '../lab/inventory.ts'
import { keyFiles } from '../lab/keys.ts'
import { labPaths } from '../lab/paths.ts'
import { archiveName, release } from '../lab/releases.ts'
import { existing } from '../lab/state.ts'
import { type TestLab, withLab } from '../reliability/lab.ts'
import { chain } from './commands.ts'
import { ANSIBLE_PACKAGES, ensureController, installPython } from './debian.ts'
import { timed } from './measure.ts'

/** The flags for a lab of three members and a load balancer. */
const THREE_AND_ONE = ['--members', '3', '--lbs', '1']

/** Provides three empty members and a load balancer during `use`. The inventory has the default settings. */
export const withHosts = <T>(use: (lab: TestLab) => Promise<T>, name = 'bench'): Promise<T> =>
  withLab(name, THREE_AND_ONE, use)

/** The same, after all.ts. */
export const withCluster = <T>(use: (lab: TestLab) => Promise<T>, name?: string): Promise<T> =>
  withHosts(async lab => {
    await timed(chain(lab.inventory))
    return use(lab)
  }, name)

/** The same, with Python on the hosts and Ansible on this machine. */
export const withAnsibleHosts = <T>(
  say: (line: string) => void,
  use: (lab: TestLab) => Promise<T>,
): Promise<T> =>
  withHosts(async lab => {
    await ensureController(ANSIBLE_PACKAGES, say)
    await installPython(lab)
    return use(lab)
  }, 'bench-ansible')

/** Takes a checkpoint, and returns a function that rolls back to it. */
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
  /** A temporary directory for the other tools' files. */
  scratch: string
}

/** The input for every tool that sets up the cluster. */
export type BenchCluster = BenchLab & {
  cluster: ClusterSpec
  /** Files to copy, by host: files/HOST/PATH. */
  files: string
}

/** The paths of a lab. */
export const benchLab = async (lab: TestLab): Promise<BenchLab> => {
  const { version, sha256, architecture } = await release()
  const scratch = `${labPaths(lab.name).directory}/bench`
  await mkdir(scratch, { recursive: true })
  const url = `${mirrorUrl(existing(lab.name).slot)}/etcd/v${version}/${archiveName(version, architecture)}`
  const sshConfig = `${scratch}/ssh_config`
  // Measured commands must not reuse the lab's connections. The first value wins (ssh_config(5)).
  const login = 'Host *\n  ControlMaster no\n  ControlPath none\n'
  await writeFile(sshConfig, login + (await readFile(keyFiles(lab.name).config, 'utf8')))
  return { lab, etcd: { version, sha256, url }, sshConfig, scratch }
}

/** The input for a lab with one cluster. */
export const benchCluster = async (lab: TestLab): Promise<BenchCluster> => {
  const place = await benchLab(lab)
  const cluster = selectClusters(load(lab.inventory), undefined)[0]!
  return { ...place, cluster, files: `${place.scratch}/files` }
}

/** An edit of the lab's inventory. */
type ClusterText = {
  members: Record<string, string | Record<string, unknown>>
  loadBalancers?: Record<string, string | Record<string, unknown>>
  ssh: Record<string, unknown>
  etcd: Record<string, unknown>
  backup?: Record<string, unknown>
  pki?: Record<string, unknown>
  access?: Record<string, unknown>
  authentication?: boolean
}

let written = 0

/** Writes a temporary, edited inventory, and returns its path. */
export const inventoryWith = async (
  { name, inventory }: TestLab,
  directory: string,
  change: (cluster: ClusterText, clusters: Record<string, ClusterText>) => void,
): Promise<string> => {
  const document = parse(readFileSync(inventory, 'utf8')) as { clusters: Record<string, ClusterText> }
  const [cluster] = Object.values(document.clusters)
  const { identity, knownHosts } = keyFiles(name)
  Object.assign(cluster!.ssh, { identityFile: identity, knownHostsFile: knownHosts })
  cluster!.pki = { directory: labPaths(name).leftBehind[0]!.replace(/\/[^/]+$/, '') }
  cluster!.backup = { fetchTo: labPaths(name).leftBehind[1]!.replace(/\/[^/]+$/, '') }
  change(cluster!, document.clusters)
  const file = `${directory}/hosts-${++written}.yaml`
  await writeFile(file, stringify(document))
  return file
}
