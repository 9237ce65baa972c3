import type { ClusterSpec } from './cluster.ts'
import { compareVersions, DEFAULT_VERSION, MINOR_VERSIONS, supports } from './releases.ts'

/** The warning for a version of etcd that lets a client read outside of its prefix. It assumes that authentication is on. */
export const prefixLeak = ({ access = {} }: ClusterSpec, version: string): string | undefined => {
  if (supports(version, 'privatePrefixes') || Object.values(access).every(({ all }) => all)) return
  return `etcd ${version} lets a client read the keys after its own prefix (etcd pull request 23024)`
}

/** The nearest of the newest releases that keeps clients in their prefixes. */
export const releaseWithoutLeak = (version: string): string =>
  Object.values(MINOR_VERSIONS)
    .map(({ newest }) => newest)
    .find(newest => compareVersions(newest, version) > 0 && supports(newest, 'privatePrefixes')) ??
  DEFAULT_VERSION
