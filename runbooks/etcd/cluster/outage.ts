import { oldPort } from './pending-ports.ts'
import { countVoters } from './quorum.ts'
import type { ClusterState } from './state.ts'

/** Whether a stop can cut off all clients. Only --allow-downtime lets that happen. */
export const isOutage = (state: ClusterState, allowDowntime: boolean): boolean =>
  allowDowntime && (countVoters(state) <= 2 || state.members.some(member => oldPort(member, 'client')))
