import { dirname } from 'node:path'
import { directory, requireSafeToOpen } from '../../../lib/resources/directories.ts'
import type { Attributes } from '../../../lib/resources/files.ts'
import type { Resource } from '../../../lib/steps/ensure.ts'
import type { Host } from '../../../lib/steps/host.ts'
import * as paths from './paths.ts'

/** Certificates, binaries and marker files are managed, but cannot have the header. */
export const lacksHeader = (host: Host, path: string): boolean => {
  const { cluster } = host
  const markers = [paths.bootstrapMarker, paths.operationMarker, paths.restoredMarker]
  const files = [
    paths.clientCaFile,
    paths.peerCaFile,
    paths.revokedFile,
    paths.certificateRecord.member,
    paths.manifestFile(cluster),
    ...markers.map(marker => marker(cluster, host)),
  ]
  const grandparent = dirname(dirname(path))
  return (
    files.includes(path) ||
    [paths.discoverySsl, paths.balancerSsl.directory].some(own => paths.isInDirectory(path, own)) ||
    (grandparent === paths.sslDirectory && /\/\.\w+-\w{8}\/(tls\.crt|\.sums)$/.test(path)) ||
    (grandparent === cluster.install.directory && /\/3\.\d+\.\d+\/(etcd(ctl|utl)?|\.manifest)$/.test(path))
  )
}

/** `directory`, for a directory that can have managed certificates, binaries or marker files below it. */
export const managedDirectory =
  (path: string, attributes: Partial<Attributes> = {}): Resource =>
  host =>
    directory(path, { ...attributes, isManaged: file => lacksHeader(host, file) })(host)

/** Changes nothing. With LogsDirectory= in the unit, systemd gives an existing directory mode 0755 (systemd.exec(5)). */
export const checkLogsStayPrivate: Resource = async host => {
  if (!paths.logFiles(host.cluster.etcd).length) return
  if (!(await host.text(paths.unitFile))?.includes('LogsDirectory='))
    await requireSafeToOpen(host, paths.logDirectory)
  return undefined
}
