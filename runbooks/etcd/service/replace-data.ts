import type { Host } from '../../../lib/steps/host.ts'
import { type Script, sh } from '../../../lib/steps/script.ts'
import { type Marker, writeMarker } from '../cluster/marker.ts'
import * as paths from '../inventory/paths.ts'

// Scripts that 09-restore and 11-members share, in the order of their use.

export const PAUSE_BACKUPS = sh`systemctl stop etcd-backup.timer etcd-backup.service 2>/dev/null || :`
export const RESUME_BACKUPS = sh`if systemctl is-enabled --quiet etcd-backup.timer 2>/dev/null; then systemctl start etcd-backup.timer; fi`

/** Writes the marker file and pauses the backups. etcd keeps running, but a reboot does not start it. */
export const disableMember = (host: Host, marker: Marker): Script => sh`
  ${writeMarker(host, marker)}
  systemctl disable etcd.service
  flush_links
  ${PAUSE_BACKUPS}`

/** Stops etcd, by force after `grace` seconds. Then waits until its ports and its database are closed. */
export const stopMember = (host: Host, grace = 15): Script => {
  const { clientPort, peerPort } = host.cluster.etcd
  // A leader can wait for ever to transfer leadership to a dead machine. A kill loses no acknowledged write.
  return sh`
    if ! timeout ${grace} systemctl stop etcd.service; then
      systemctl kill -s KILL etcd.service || :
      systemctl stop etcd.service
    fi
    wait_closed ${paths.dataDirectory(host.cluster, host)} ${clientPort} ${peerPort}`
}

/** The write-ahead log if it has its own directory, then the data directory. */
export const dataPaths = (host: Host): string[] => [
  ...(host.cluster.etcd.walBase ? [paths.walFilesDirectory(host.cluster, host)] : []),
  paths.dataDirectory(host.cluster, host),
]

/** `/var/lib/etcd/etcd1.etcd.before-20261121T100000Z` */
export const oldDataPath = (path: string, timestamp: string, label = 'before'): string =>
  `${path}.${label}-${timestamp}`

/** Undoes `disableMember`. The marker file stays under another name, as a record. */
export const enableMember = (host: Host): Script => sh`
  systemctl enable etcd.service
  flush_links
  ${RESUME_BACKUPS}
  switch_in ${paths.operationMarker(host.cluster, host)} ${paths.restoredMarker(host.cluster, host)}`
