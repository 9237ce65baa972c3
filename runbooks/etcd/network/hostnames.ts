import { isIP } from 'node:net'
import { warning } from '../../../lib/errors/problem.ts'
import { block, file } from '../../../lib/resources/files.ts'
import { asWord } from '../../../lib/steps/answers.ts'
import type { Resource } from '../../../lib/steps/ensure.ts'
import type { Host } from '../../../lib/steps/host.ts'
import { sh } from '../../../lib/steps/script.ts'
import { hostsOf } from '../inventory/cluster.ts'

/** The host name, now and after a reboot (hostname(5)). */
export const hostname = (name: string): Resource[] => [
  file('/etc/hostname', `${name}\n`, { marker: '' }),
  async host => {
    const now = (await host.text('/proc/sys/kernel/hostname'))?.trim()
    if (now === name) return
    // hostnamectl needs a message bus. A container may have a read-only /proc/sys, and a minimal RHEL has no `hostname`.
    return {
      resource: 'host name',
      how: `${asWord(now)} -> ${name}`,
      script: sh`hostname ${name} || printf '%s\\n' ${name} >/proc/sys/kernel/hostname`,
    }
  },
]

const hostsBlock = (cluster: string, lines: string[]) =>
  block('/etc/hosts', `etcd-runbooks ${cluster}`, lines)

/** /etc/hosts without the cluster's block. */
export const noHostsEntries: Resource = host => hostsBlock(host.cluster.name, [])(host)

/** These hosts have the block, although the inventory has no `hostsFile`. Other programs may need its names. */
export const leftoverHostsEntries = (hosts: Host[]) =>
  hosts.length > 0 &&
  warning("The cluster's names in /etc/hosts are no longer updated", {
    next: 'set hostsFile in the inventory: true updates them, false removes them',
  })

/** The cluster's names as a marked block in /etc/hosts: `address name.domain name` for every host (hosts(5)). */
export const hostsEntries = ({ cluster }: Host): Resource[] => {
  const names = new Map<string, Set<string>>()
  for (const { address, name, hostname = name } of hostsOf(cluster)) {
    // A DNS name has no address to list.
    if (!isIP(address)) continue
    const full = cluster.domain ? [`${name}.${cluster.domain}`] : []
    // Several names of one address share a line.
    for (const word of [...full, name, hostname]) names.getOrInsert(address, new Set()).add(word)
  }
  const lines = [...names].map(([address, words]) => [address, ...words].join(' '))
  return lines.length ? [hostsBlock(cluster.name, lines)] : []
}
