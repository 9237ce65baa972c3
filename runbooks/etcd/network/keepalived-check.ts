import { HEADER } from '../../../lib/resources/files.ts'
import type { ClusterSpec } from '../inventory/cluster.ts'

/**
 * The script that keepalived runs every second, without root. It asks `haproxy.statsPort` whether a member is up. With
 * statsPort 0 it can only test that `haproxy.port` is open. Decision 015 explains why this is not `track_process`.
 */
export const keepalivedCheck = ({ haproxy: { port, statsPort } }: ClusterSpec): string => {
  const memberIsUp = `exec 3<>/dev/tcp/127.0.0.1/${statsPort} && printf 'GET /;csv HTTP/1.0\\r\\n\\r\\n' >&3 &&
  grep -Eq '^etcd,BACKEND,(.*,)?UP,' <&3`
  const portIsOpen = `ss -Hltn 'sport = :${port}' | grep -q .`
  return `#!/bin/bash
${HEADER}
# keepalived gives the virtual IP to this host only while this script succeeds.
${statsPort ? memberIsUp : portIsOpen}
`
}
