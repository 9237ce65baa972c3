import type { HostSpec } from '../inventory/cluster.ts'
import type { Finding } from '../output/status-table.ts'
import { byHand } from '../ssh/arguments.ts'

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
