import type { Problem } from '../../../../lib/errors/problem.ts'
import type { Cluster } from '../../../../lib/steps/host.ts'
import { foldersWithNodes, readNodes } from '../../clients/nodes/delivery.ts'
import { planClients } from '../../clients/plan/plan.ts'
import { readClients } from '../../clients/plan/read.ts'
import { askPrograms } from '../../clients/programs/index.ts'
import { type ClusterState, serving } from '../../cluster/state.ts'
import { type Findings, fail, warn } from '../finding.ts'

/** The differences of the plan that 13-client-access would carry out. */
export const clientDifferences = async (cluster: Cluster): Promise<Problem[]> =>
  planClients(await readClients(cluster)).clients.flatMap(({ differences }) => differences)

/** An old pki/ has old folders, and probably comes with an old inventory. It has its own finding. */
const WITH_OLD_PKI: Record<string, typeof fail> = {
  'unfinished-change': fail,
  'node-broken': fail,
  'node-unreachable': fail,
  'excess-rights': warn,
  'missing-rights': warn,
  'missing-user': warn,
}

type Reading = { clientDifferences: Problem[]; outdatedPki?: Problem; alarms: unknown[] }

export function* clientFindings({ clientDifferences, outdatedPki, alarms }: Reading): Findings {
  for (const { kind = '', level, message, details } of clientDifferences) {
    // While etcd refuses writes, every client can fail.
    if (kind === 'node-broken' && alarms.length) continue
    const finding = outdatedPki ? WITH_OLD_PKI[kind] : level === 'fail' ? fail : warn
    if (finding) yield finding(kind, message, details.next)
  }
}

export const programFindings = (state: ClusterState) =>
  askPrograms(({ findings }) =>
    findings?.(state, async () => (serving(state).length ? readNodes(state, foldersWithNodes(state)) : [])),
  )
