import type { Host } from '../core/host.ts'
import { type Problem, refused, warning } from '../errors/problem.ts'
import { linesOf, listed } from '../util/text.ts'

// With authentication on, etcd's HTTP gateway rejects every certificate that has a common name, even the admin's.

const GUIDE = 'docs/clients.md, “Patroni and APISIX”'

/** Both programs have a configurable key prefix. Patroni's `leader` expires during an outage, but `config` stays. */
const clientsIn = (keys: string[]): string[] => {
  const all = new Set(keys)
  const clients = keys.flatMap(key => {
    const [, scope] = /^(.*\/)initialize$/.exec(key) ?? []
    if (scope && (all.has(`${scope}config`) || all.has(`${scope}leader`))) return `Patroni (${scope})`
    const [, prefix] = /^(\/apisix\/)/.exec(key) ?? /^(.*\/)plugin_metadata\//.exec(key) ?? []
    return prefix ? `APISIX (${prefix})` : []
  })
  return [...new Set(clients)]
}

/** Undefined if the keys could not be listed. */
const gatewayClients = async (host: Host): Promise<string[] | undefined> => {
  const lines = linesOf(await host.output('gateway_keys'))
  return lines.at(-1) === 'complete' ? clientsIn(lines) : undefined
}

/** For a cluster where authentication is about to be switched on. */
export const gatewayWouldBeLockedOut = async (host: Host): Promise<Problem | undefined> => {
  const clients = await gatewayClients(host)
  const state = 'authentication is still off'
  const confirm = 'zx runbooks/13-client-access.ts --clients-updated'
  if (!clients)
    return refused(`Cannot list the keys on ${host.name} to look for Patroni and APISIX`, {
      because: 'the request failed or timed out. Authentication locks out clients of etcd’s HTTP gateway',
      state,
      next: `Run this again. If no client uses the gateway without a password (${GUIDE}):\n${confirm}`,
    })
  if (!clients.length) return
  return refused(`Authentication would lock out ${listed(clients)}`, {
    because:
      'these clients use etcd’s HTTP gateway, where a certificate cannot log in. PostgreSQL under Patroni becomes read-only',
    state,
    next: `Leave authentication off, or give each of these clients a password: ${GUIDE}.\nAfter that, or if these keys are no longer used:\n${confirm}`,
  })
}

/** For a cluster where authentication is already on. */
export const gatewayIsLockedOut = async (host: Host): Promise<Problem | undefined> => {
  const clients = await gatewayClients(host)
  if (!clients?.length) return
  return warning(`Authentication is on, so ${listed(clients)} cannot connect without a password`, {
    next: `see ${GUIDE}. To end a lockout now, give every client certificate full access. On ${host.name}:\netcdctls auth disable`,
  })
}
