import type { ClusterSpec } from './cluster.ts'
import { supports } from './releases.ts'

/** The warning for a version of etcd that lets a client read outside of its prefix. It assumes that authentication is on. */
export const prefixLeak = ({ access = {} }: ClusterSpec, version: string): string | undefined => {
  if (supports(version, 'privatePrefixes') || Object.values(access).every(({ all }) => all)) return
  return `etcd ${version} lets a client read the keys after its own prefix (etcd pull request 23024)`
}
