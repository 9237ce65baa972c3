import { isIPv6 } from 'node:net'
import { file, HEADER, whole } from '../../../lib/resources/files.ts'
import { addressesOf, interfaceWith } from '../../../lib/resources/network.ts'
import { SERVICE_DEFAULTS } from '../../../lib/resources/systemd.ts'
import type { Resource } from '../../../lib/steps/ensure.ts'
import type { Host } from '../../../lib/steps/host.ts'
import { isInNetwork } from '../inventory/formats.ts'
import { keepalivedCheckScript, keepalivedConfig, keepalivedDropIn } from '../inventory/paths.ts'

/** keepalived's files. The cluster must have a `virtualAddress`. */
export const keepalivedSettings = async (host: Host): Promise<Resource[]> => [
  file(keepalivedDropIn, DROP_IN),
  file(keepalivedConfig, await renderKeepalived(host), {
    effective: whole,
    checkedBy: 'keepalived_accepts',
    from: 'keepalived',
  }),
]

const DROP_IN = `${HEADER}
[Unit]
StartLimitIntervalSec=0

[Service]
# A killed keepalived leaves the virtual IP behind. It removes the address at its next start.
Restart=on-failure
RestartSec=1
${SERVICE_DEFAULTS}
`

/** The interface in the virtual IP's subnet, or else `preferred`. The current place of the virtual IP does not count. */
const interfaceFor = async (host: Host, virtualIp: string, preferred?: string) => {
  const inSubnet = (await addressesOf(host))
    .filter(({ address, prefix }) => address !== virtualIp && isInNetwork(virtualIp, `${address}/${prefix}`))
    .map(known => known.interface)
  return inSubnet.find(name => name === preferred) ?? inSubnet[0] ?? preferred
}

/** keepalived.conf for keepalived 2.1 and later. A failover starts after about 1.5 s (RFC 5798, Master_Down_Interval). */
export const renderKeepalived = async (host: Host): Promise<string> => {
  const { cluster } = host
  const { address, prefix, routerId, interface: configured } = cluster.virtualAddress!
  const vrrpInterface = await interfaceWith(host, host.address)
  const ipInterface = configured ?? (await interfaceFor(host, address, vrrpInterface))
  const rank = cluster.loadBalancers.findIndex(({ name }) => name === host.name)
  const peers = cluster.loadBalancers.toSpliced(rank, 1)
  // Cloud networks drop multicast.
  const unicast = `
    unicast_src_ip ${host.address}
    unicast_peer {
${peers.map(peer => `        ${peer.address}`).join('\n')}
    }
    check_unicast_src`
  // Duplicate address detection would delay each failover by a second (RFC 4862, 5.4).
  const noDad = isIPv6(address) ? ' -nodad' : ''
  return `${HEADER}
# Keeps ${address}, the virtual IP of the etcd cluster ${cluster.name}, on one healthy load balancer.

global_defs {
    # Intervals below one second need version 3, which has no passwords.
    vrrp_version 3
    # While the network starts, this host receives no advertisements and would take the virtual IP.
    vrrp_startup_delay 2
    # Repeat the gratuitous ARP for hosts that missed it.
    vrrp_garp_master_refresh 60
    # On a busy machine, late advertisements would cause a failover.
    max_auto_priority 99
    enable_script_security
    script_user haproxy
}

# This host can hold the virtual IP only while its HAProxy serves.
vrrp_script haproxy {
    script "${keepalivedCheckScript}"
    interval 1
    timeout 2
    fall 2
    rise 2
}

vrrp_instance etcd {
    # A recovered host stays on standby, so clients are not interrupted a second time.
    state BACKUP
    nopreempt
    interface ${vrrpInterface}
    virtual_router_id ${routerId}
    priority ${250 - rank}
    advert_int 0.5${peers.length ? unicast : ''}
    virtual_ipaddress {
        ${address}/${prefix} dev ${ipInterface}${noDad}
    }
    track_script {
        haproxy
    }${ipInterface === vrrpInterface ? '' : `\n    track_interface {\n        ${ipInterface}\n    }`}
}
`
}
