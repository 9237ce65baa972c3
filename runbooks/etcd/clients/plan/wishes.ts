import type { Run } from '../../../../lib/steps/run.ts'
import type { ClusterSpec } from '../../inventory/cluster.ts'
import { clientFolders, usesGateway } from '../access.ts'

/** What the command line means for the plan. The default is that of status. */
export type Wishes = {
  revoke: string[]
  newPassword: string[]
  /** --now */
  isUrgent?: boolean
  /** The run can ask for the cluster's name, or has it. */
  mayAskName?: boolean
  /** --confirm-cluster */
  hasName?: boolean
  allowDowntime?: boolean
  clientsUpdated?: boolean
  /** It is a part of all.ts. */
  isIncluded?: boolean
}

export type PlanningRun = Run<'revoke' | 'new-password' | 'now' | 'clients-updated'>

/** False with --yes alone, or if the name confirms a new cluster. */
export const mayAskName = ({ options }: Run): boolean =>
  !(options as Run<'new-cluster'>['options']).own.has('new-cluster') &&
  (!options.yes || options.confirmCluster !== undefined)

const withPassword = (cluster: ClusterSpec) =>
  clientFolders(cluster).flatMap(({ user, access }) => (usesGateway(access) ? user : []))

export const wishesOf = (run: PlanningRun): Wishes => {
  const { own, allowDowntime, confirmCluster } = run.options
  return {
    revoke: own.list('revoke'),
    newPassword: own.get('new-password') === 'all' ? withPassword(run.cluster) : own.list('new-password'),
    isUrgent: own.has('now'),
    mayAskName: mayAskName(run),
    hasName: confirmCluster !== undefined,
    allowDowntime,
    clientsUpdated: own.has('clients-updated'),
    isIncluded: run.isIncluded,
  }
}
