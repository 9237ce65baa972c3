import { hasForm } from '../../../lib/steps/answers.ts'
import type { ClusterState, Member } from './state.ts'

// The `initial-cluster-token` of one bootstrap. It is kept in the marker files, so an interrupted run resumes with it.

const TIMESTAMP = /\.bootstrap-\d{8}T\d{9}Z$/

/** `etcd.token` with the current time. etcd derives the cluster ID from the token, so each bootstrap gets its own ID. */
export const withTimestamp = (token: string): string =>
  `${token}.bootstrap-${new Date().toISOString().replace(/[-:.]/g, '')}`

/** The reverse of `withTimestamp`. */
export const withoutTimestamp = (token: string): string => token.replace(TIMESTAMP, '')

/** A discovery service has a URL or a random number as its token. The settings have it until the end of the bootstrap. */
export const isDiscoveryToken = (token: string): boolean => /^https?:|^[0-9a-f]{32}$/.test(token)

/** A member writes its write-ahead log only after it has found all its peers. */
export const isDiscoveryDone = ({ members }: ClusterState): boolean => members.some(member => member.hasWal)

/** The token in a member's marker file. */
export const tokenOn = ({ cluster, bootstrapMarker }: Member): string | undefined => {
  const token = bootstrapMarker?.split('\n')[0]
  // It becomes a setting of all members. A discovery service has a URL as its token.
  if (!token || !hasForm(token, /^"(\w[\w.-]*|https?:\/\/(?!.*\.\.)[\w[][\w.:/%\]-]*)"$/)) return
  // The inventory may have switched to a discovery service after a failed first start.
  const isUnusable = cluster.etcd.discovery === 'token' && TIMESTAMP.test(token) && !isDiscoveryDone(cluster)
  return isUnusable ? undefined : token
}

/** The token of the running bootstrap. During discovery only the first member counts: other markers may be outdated. */
export const bootstrapToken = (state: ClusterState): string | undefined =>
  (isDiscoveryDone(state) ? state.members : state.members.slice(0, 1)).map(tokenOn).find(Boolean)
