import type { Advice } from '../../../lib/errors/problem.ts'
import { onHost } from '../../../lib/ssh/arguments.ts'
import { isSudoError, LOGIN_REFUSED } from '../../../lib/ssh/login-errors.ts'
import type { Host } from '../../../lib/steps/host.ts'
import type { Finding } from './status/table.ts'

export type Findings = Iterable<Finding>

/** An urgent finding, which makes the cluster degraded. Scripts rely on `kind`: see docs/events.md. */
export const fail = (kind: string, message: string, next: Advice = []): Finding => ({
  level: 'fail',
  kind,
  message,
  next,
})

/** A finding that can wait until the morning. */
export const warn: typeof fail = (...parts) => ({ ...fail(...parts), level: 'warn' })

/** The findings of each host, with its name. */
export const onEach = <One extends { name: string }>(
  hosts: One[],
  find: (host: One) => Findings,
): Finding[] => hosts.flatMap(host => Array.from(find(host), finding => ({ ...finding, host: host.name })))

/** The machine is up, but ssh or sudo has refused. So it needs no replacement. */
export const refusesLogin = ({ unreachable }: Host): boolean => unreachable?.kind === LOGIN_REFUSED

/** The login to a host failed. */
export function* unreachableHost(host: Host): Findings {
  if (!host.unreachable) return
  const { because, next = onHost(host, 'uptime') } = host.unreachable.details
  const what = isSudoError(host.unreachable)
    ? host.unreachable.message
    : `${host.name} can't be reached over ssh`
  yield fail('host-unreachable', `${what}${because ? `: ${because}` : ''}`, next)
}
