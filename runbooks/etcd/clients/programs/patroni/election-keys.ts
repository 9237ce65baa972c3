import { reachable } from '../../../../../lib/steps/host.ts'
import type { Run } from '../../../../../lib/steps/run.ts'
import { sh } from '../../../../../lib/steps/script.ts'
import { inspect, serving } from '../../../cluster/state.ts'

/**
 * The keys below NAMESPACE/SCOPE/ by which Patroni chooses a primary (patroni/dcs/__init__.py). Their old values are never
 * right: --keys skips these keys, and a whole restore deletes them. A leader writes them again.
 * `value` identifies such a key in any namespace. It is an awk pattern for a Go string literal, without spaces and backslashes.
 */
export const ELECTION_KEYS = [
  // Only the nodes in these two keys can become the leader.
  { name: 'sync', value: '"sync_standby.":' },
  { name: 'failsafe', value: '/patroni."' },
  // A pending switchover.
  { name: 'failover', value: '^"[{]."(leader|member).":' },
  // The WAL position for `maximum_lag_on_failover`, and its older name.
  { name: 'status', value: '"optime.":' },
  { name: 'optime/leader', value: '.' },
  // It has a lease, so --keys needs no pattern. It is last, because its deletion starts an election.
  { name: 'leader' },
]

/** `NAME PATTERN NAME PATTERN …` for `compare_keys`. */
export const ELECTION_PATTERNS = ELECTION_KEYS.flatMap(({ name, value }) =>
  value ? [name, value] : [],
).join(' ')

/** Only where no replica runs: without these keys, any running node can become the primary. */
export async function deleteElectionKeys({ cluster, options, change }: Run, prefixes: string[]) {
  if (!prefixes.length) return
  const members = options.dryRun ? reachable(cluster.members) : serving(await inspect(cluster))
  const keys = prefixes.flatMap(prefix => ELECTION_KEYS.map(({ name }) => prefix + name))
  await change(
    "Delete the old keys that choose Patroni's primary",
    members.slice(0, 1),
    member => member.change`${keys.map(key => sh`etcdctl del ${key}`)}`,
  )
}
