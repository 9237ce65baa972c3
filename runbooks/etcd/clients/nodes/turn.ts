import { failed, runbookCommand, stopIf, warning } from '../../../../lib/errors/problem.ts'
import { showLog } from '../../../../lib/ssh/arguments.ts'
import { KEPT, type Service } from '../../../../lib/steps/rolling-restart.ts'
import type { Run } from '../../../../lib/steps/run.ts'
import { sh } from '../../../../lib/steps/script.ts'
import type { Turn } from '../../../../lib/steps/together.ts'
import { inspectCertificate } from '../../pki/certificate.ts'
import { readDelivery, readNodes, rollbackName } from './delivery.ts'
import { readSmallFile } from './files.ts'
import type { NodeState, Process } from './layout.ts'

// The change of one client on one node, with its tests and its rollback.

/** Seconds for the check of a client, and for a client that did not work before. */
const [CHECK_TIMEOUT, BROKEN_TIMEOUT] = [300, 30]
/** Seconds for one node. A unit can take minutes to stop, and to start. */
const TIMEOUT = 600

/** Whether etcd refuses the certificate that a rollback would bring back, or is about to. */
export const hasDeadCertificate = async (
  { node, folder, delivery, isResumed }: NodeState,
  revoked: Set<string>,
) => {
  const { path } = delivery!.files[1]!
  const kept =
    isResumed && (await readSmallFile(node, `${KEPT}/${rollbackName(node.cluster, folder)}${path}`))
  const old = inspectCertificate((kept || (await readSmallFile(node, path))) ?? '')
  return old !== undefined && (revoked.has(old.serial) || old.notAfter < new Date())
}

/** The processes that restart. `restartsAll`: each running process does, even without a change. */
export const restartsOf = ({ delivery }: NodeState, restartsAll = false): Process[] =>
  delivery!.processes.filter(one => delivery!.restarts.includes(one) || (restartsAll && one.pid))

/** `worked`: whether the client has passed its test before the change. */
export type NodeTurn = Turn & { worked: () => boolean }

/** Also prepares the restarts, for example with a pause of Patroni. */
export async function turnOf(
  run: Run,
  state: NodeState,
  mayRollBack: boolean,
  restartsAll = false,
): Promise<NodeTurn> {
  const { cluster } = run
  const { node, folder, isResumed } = state
  const { ownPaths, test, check, isDown, beforeRestarts } = state.delivery!
  const restarts = restartsOf(state, restartsAll)
  const verb = `Deliver the files of ${folder.user} to`
  const units = restarts.map(({ name }) => name).filter(name => name.includes('.'))
  const others = async () => (await readNodes(cluster, [folder])).filter(one => one.node.name !== node.name)
  const checks = await beforeRestarts?.(run, restarts, others, !mayRollBack)

  let worked = true
  const service: Service = {
    verb,
    unit: rollbackName(cluster, folder),
    files: ownPaths,
    timeout: TIMEOUT,
    isRunning: async () => true,
    order: async hosts => hosts,
    // The files of a killed run are the new files, so a test would not show the old state.
    rollsBack: async () => {
      // With credentials that have ended, `test` can hang until its timeout.
      const before = [(mayRollBack && test) || [], check?.(0) ?? []].flat()
      if (isResumed) return mayRollBack
      worked =
        !isDown && (!before.length || (await node.change({ timeout: 120, nothrow: true })`${before}`).ok)
      return worked && mayRollBack
    },
    restart: () => {
      const seconds = worked && !cluster.runState.noWrites ? CHECK_TIMEOUT : BROKEN_TIMEOUT
      return sh`${[test ?? [], restarts.map(({ restart }) => restart), check?.(seconds) ?? []].flat()}`
    },
    withoutRestart: {
      onFailure: [
        cluster.firewall.clients && ['if this node is new, open the firewall for it:', runbookCommand('all')],
        `find the cause on ${node.name}, then run the same command again${units.length ? ':' : '.'}`,
        units.map(unit => showLog(node, unit, 50)),
      ],
    },
    ...checks,
  }
  // A pause can take a while, so the files are read again. An edit that needs another restart waits for the next run.
  const resourcesOf = async () => {
    const now = await readDelivery(node, folder)
    const isPlanned =
      now.restarts.every(({ name }) => restarts.some(one => one.name === name)) &&
      now.ownPaths.every(path => ownPaths.includes(path))
    await stopIf(
      !isPlanned &&
        failed(`${node.name} has changed during the delivery`, { next: 'run the same command again' }),
    )
    return now.changes.map(change => async () => change)
  }
  const mustRestart = restartsAll ? [node] : []
  return {
    title: `${verb} ${node.name}`,
    host: node,
    resourcesOf,
    service,
    mustRestart,
    worked: () => worked,
  }
}

/** Names the failed units that have got their files, and were not started. */
export async function reportFailedUnits(run: Run, { node, delivery }: NodeState): Promise<void> {
  for (const { name } of delivery!.processes.filter(
    one => one.hasFailed && !delivery!.restarts.includes(one),
  ))
    await run.report(
      warning(`${name} on ${node.name} has its new files. It had failed before, so it is not started`, {
        next: ['if it should run, find the cause, and start it:', showLog(node, name, 50)],
      }),
    )
}
