import type { Host } from '../../../lib/steps/host.ts'
import { type Script, sh } from '../../../lib/steps/script.ts'
import * as paths from '../inventory/paths.ts'
import { type Marker, writeMarker } from './marker.ts'

// Scripts that 09-restore and 11-members share, in the order of their use.

/** Writes the marker file and pauses the backups. etcd keeps running, but a reboot does not start it. */
export const disableMember = (host: Host, marker: Marker): Script => sh`
  ${writeMarker(host, marker)}
  disable_unit ${paths.UNIT}
  pause_backups ${paths.backupTimer} ${paths.backupService}`

/** Stops etcd, by force after `grace` seconds. Then waits until its ports and its database are closed. */
export const stopMember = (host: Host, grace = 15): Script => {
  const { clientPort, peerPort } = host.cluster.etcd
  return sh`stop_member ${paths.UNIT} ${paths.dataDirectory(host.cluster, host)} ${grace} ${clientPort} ${peerPort}`
}

/** The write-ahead log if it has its own directory, then the data directory. */
export const dataPaths = (host: Host): string[] => [
  ...(host.cluster.etcd.walBase ? [paths.walFilesDirectory(host.cluster, host)] : []),
  paths.dataDirectory(host.cluster, host),
]

/** `/var/lib/etcd/etcd1.etcd.before-20261121T100000Z` */
export const oldDataPath = (path: string, timestamp: string): string => `${path}.before-${timestamp}`

/** Renames the data of a stopped member. An empty directory stays. */
export const renameData = (host: Host, timestamp: string): Script =>
  sh`${dataPaths(host).map(path => sh`rename_data ${path} ${oldDataPath(path, timestamp)}`)}`

/** Undoes `disableMember`. The marker file stays under another name, as a record. */
export const enableMember = (host: Host): Script => sh`
  enable_unit ${paths.UNIT}
  reload_units
  resume_backups ${paths.backupTimer}
  switch_in ${paths.restoreMarker(host.cluster, host)} ${paths.restoredMarker(host.cluster, host)}`
