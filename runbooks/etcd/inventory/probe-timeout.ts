import type { ClusterSpec } from './cluster.ts'

/** Enough for the slowest link in docs/sites.md. More would only delay the report of a dead member. */
const MAX_SECONDS = 2

/**
 * Whole seconds for a request to a member that may be down. Scripts get it as `$PROBE_TIMEOUT`.
 * A request needs six round trips, and the election timeout is at least ten (etcd docs, "Tuning").
 */
export const probeTimeout = ({ config }: Pick<ClusterSpec['etcd'], 'config'>): number =>
  Math.min(Math.ceil(Number(config['election-timeout'] ?? 1000) / 1000), MAX_SECONDS)
