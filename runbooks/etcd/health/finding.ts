import { byHand } from '../../../lib/ssh/arguments.ts'
import type { Host } from '../../../lib/steps/host.ts'
import type { HostSpec } from '../inventory/cluster.ts'
import type { Finding } from './status/table.ts'

export type Findings = Iterable<Finding>

/** An urgent finding, which makes the cluster degraded. Scripts rely on `kind`: see docs/events.md. */
export const fail = (kind: string, message: string, next = ''): Finding => ({
  level: 'fail',
  kind,
  message,
  next,
})

/** A finding that can wait until the morning. */
export const warn: typeof fail = (...parts) => ({ ...fail(...parts), level: 'warn' })

/** The command that shows the last lines of a service's log. */
export const showLog = (host: HostSpec, unit = 'etcd'): string =>
  byHand(host, `journalctl -u ${unit} -n 20 --no-pager`)

/** The findings of each host, with its name. */
export const onEach = <One extends { name: string }>(
  hosts: One[],
  find: (host: One) => Findings,
): Finding[] => hosts.flatMap(host => Array.from(find(host), finding => ({ ...finding, host: host.name })))

/** The login to a host failed. */
export function* unreachableHost(host: Host): Findings {
  if (!host.unreachable) return
  const { because, next = byHand(host, 'uptime') } = host.unreachable.details
  yield fail(
    'host-unreachable',
    `${host.name} can't be reached over ssh${because ? `: ${because}` : ''}`,
    next,
  )
}
