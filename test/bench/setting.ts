import { mkdir, readFile, writeFile } from 'node:fs/promises'
import { type ClusterSpec, selectClusters } from '../../lib/inventory/cluster.ts'
import { load } from '../../lib/inventory/load.ts'
import { mirrorUrl } from '../lab/inventory.ts'
import { keyFiles } from '../lab/keys.ts'
import { labPaths } from '../lab/paths.ts'
import { archiveName, release } from '../lab/releases.ts'
import { existing } from '../lab/state.ts'
import type { TestLab } from '../reliability/lab.ts'

/** Where something is measured. */
export type Place = {
  lab: TestLab
  etcd: { version: string; sha256: string; url: string }
  /** `ssh -F`. */
  sshConfig: string
  /** A directory for files that are made for those compared with, gone with the lab. */
  scratch: string
}

/** What everybody who sets up the cluster of a lab is told. */
export type Setting = Place & {
  cluster: ClusterSpec
  /** Files to copy, by host: files/HOST/PATH. */
  files: string
}

/** The place that a lab is, whatever its inventory says. */
export const placeOf = async (lab: TestLab): Promise<Place> => {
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
export const settingOf = async (lab: TestLab): Promise<Setting> => {
  const place = await placeOf(lab)
  const cluster = selectClusters(load(lab.inventory), undefined)[0]!
  return { ...place, cluster, files: `${place.scratch}/files` }
}
