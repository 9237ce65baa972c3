import { homedir } from 'node:os'
import { fileURLToPath } from 'node:url'

/** The name of the lab that `npm run lab -- up` makes when none is given. */
export const DEFAULT_LAB = 'lab'

/** The repository's own directory, with a slash at the end. */
export const ROOT = fileURLToPath(new URL('../../', import.meta.url))

const HERE = fileURLToPath(new URL('.', import.meta.url))

/** The cache that all labs share: images, packages and etcd releases. */
export const CACHE = process.env['ETCD_RUNBOOKS_CACHE'] || `${homedir()}/.cache/etcd-runbooks`

/** The mirror also serves the release archives in this directory. */
export const OFFICIAL = process.env['ETCD_RUNBOOKS_ARCHIVES'] || `${HERE}mirror`

/** Disks, logs and PIDs of running labs. This must not be on an overlay or tmpfs. */
export const LABS = process.env['ETCD_RUNBOOKS_LABS'] || '/var/lib/etcd-runbooks-lab'

/** The paths of one lab. */
export const labPaths = (name: string) => {
  const cluster = clusterOf(name)
  return {
    directory: `${LABS}/${name}`,
    state: `${LABS}/${name}/lab.json`,
    mirror: `${LABS}/${name}/mirror`,
    host: (host: string) => `${LABS}/${name}/hosts/${host}`,
    lock: `/run/lock/etcd-runbooks-lab/${name}`,
    inventory: name === DEFAULT_LAB ? `${HERE}hosts.yaml` : `${HERE}${name}.hosts.yaml`,
    keys: `${HERE}keys/${name}`,
    /** The directories that runbooks create next to the inventory. */
    leftBehind: ['pki', 'backups', 'monitoring'].map(made => `${HERE}${made}/${cluster}`),
  }
}

/** The name of a lab's cluster. The default lab uses the name in the docs. */
export const clusterOf = (lab: string): string => (lab === DEFAULT_LAB ? 'demo' : lab)
