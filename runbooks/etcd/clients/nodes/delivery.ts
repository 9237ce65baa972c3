import { dirname, relative } from 'node:path'
import { EXIT } from '../../../../lib/errors/exit-codes.ts'
import { Problem, refused, stopIf, unlessInterrupted } from '../../../../lib/errors/problem.ts'
import { isFailedRead } from '../../../../lib/ssh/read-error.ts'
import type { Change } from '../../../../lib/steps/ensure.ts'
import type { Cluster, Host } from '../../../../lib/steps/host.ts'
import { KEPT_CHANGE } from '../../../../lib/steps/rollback.ts'
import { hasUnverifiedChange } from '../../../../lib/steps/rolling-restart.ts'
import { sh } from '../../../../lib/steps/script.ts'
import { type ClusterSpec, nodeSpecs } from '../../inventory/cluster.ts'
import { stateDirectory } from '../../inventory/paths.ts'
import { type ClientFolder, clientFolders, hasNodes } from '../access.ts'
import { programOf } from '../programs/index.ts'
import { NEEDS_ADOPT, usesOtherEtcd } from './endpoints.ts'
import { ownerAdvice, probeNodes, readHealth } from './health.ts'
import type { Delivery, Layout, NodeState, Process } from './layout.ts'
import { missingUser } from './login.ts'
import { retiredNode } from './record.ts'
import { cannotWrite, changeOf, removalOf, writerOf } from './write.ts'

// Compares each node of a client with its folder. Only a node shows which files it has.

/** Names the old files of an unverified delivery: see rollback.sh. */
export const rollbackName = ({ name }: ClusterSpec, { user }: ClientFolder): string =>
  `client-${name}-${user}`

/** The folders that runs deliver. */
export const foldersWithNodes = (cluster: ClusterSpec, folders = clientFolders(cluster)): ClientFolder[] =>
  folders.filter(folder => hasNodes(folder) && folder.store.exists(folder.path))

const reasonToRestart = async (node: Host, process: Process, changed: string[], isResumed: boolean) => {
  const { pid, isCrashing, hasFailed, startupFiles, alsoRestartsFor } = process
  if (!pid && !isCrashing && !(hasFailed && isResumed)) return
  if (isResumed) return 'its last change is not verified'
  if (changed.some(path => [startupFiles, alsoRestartsFor].flat().includes(path)))
    return 'it reads these files at startup'
  if (process.outdated) return process.outdated
  const newer = pid && (await node.output(sh`newer_than_process ${pid} ${startupFiles}`))
  return newer ? 'it has started before its files were written' : undefined
}

async function compare(
  node: Host,
  folder: ClientFolder,
  layout: Layout,
  isResumed: boolean,
): Promise<Delivery> {
  const rollback = rollbackName(node.cluster, folder)
  const { adoptsClients } = node.cluster.runState
  const { files, processes, leftover } = layout
  const [writers, other] = await Promise.all([
    Promise.all(files.map(one => writerOf(node, one, layout))),
    usesOtherEtcd(node, folder, layout.endpoints),
  ])
  if (other && !(other.kind === NEEDS_ADOPT && adoptsClients)) throw other
  const [ofFiles] = await Promise.all([
    Promise.all(files.map((one, at) => changeOf(node, one, writers[at], rollback))),
    stopIf(
      files.map(({ path }, at) => cannotWrite(node, writers[at]!, dirname(path))),
      cannotWrite(node, 'root', stateDirectory),
    ),
  ])
  const written = files.flatMap(({ path }, at) => (ofFiles[at]?.isNew ? path : []))
  const [removal, ...reasons] = await Promise.all([
    // A rollback brings back the files that name it.
    leftover && removalOf(node, leftover, writers[1]!, written.length || isResumed ? rollback : undefined),
    ...processes.map(one => reasonToRestart(node, one, written, isResumed)),
  ])
  const changes: Change[] = [
    ...[...ofFiles, removal].flatMap(change => change || []),
    ...processes.flatMap(({ name }, at) =>
      reasons[at] ? { resource: `process ${name}`, how: `restart: ${reasons[at]}`, restarts: true } : [],
    ),
  ]
  if (!adoptsClients)
    await stopIf(changes.map(one => !node.wouldChange(one.resource) && one.refusalWithoutAdopt))
  if (changes.length || isResumed) await stopIf(missingUser(node.cluster, folder))
  return {
    ...layout,
    changes,
    ownPaths: [
      ...files.flatMap(({ path }, at) => (ofFiles[at] && writers[at] === 'root' ? path : [])),
      ...(removal && writers[1] === 'root' ? [leftover!] : []),
    ],
    restarts: processes.filter((_, at) => reasons[at]),
  }
}

/** @throws Problem if the node cannot be read, or if it could not take a delivery now */
export const readDelivery = async (node: Host, folder: ClientFolder): Promise<Delivery> => {
  const isResumed = await hasUnverifiedChange(node, rollbackName(node.cluster, folder))
  return compare(node, folder, await programOf(folder).layout!(node, folder, isResumed), isResumed)
}

/** The problem of a node as a value, so that it stops no other work. @throws Problem exit 130 after Ctrl-C */
export const problemOf = (error: unknown, node: Host, folder: ClientFolder): Problem => {
  const problem = unlessInterrupted(error)
  if (problem.kind === KEPT_CHANGE) problem.details.next = [problem.details.next, ownerAdvice(folder)]
  if (problem.kind !== 'unknown-layout') return problem
  const { user, path } = folder
  const readme = `${relative(node.cluster.inventory.directory, path)}/README.md`
  return refused(`Cannot deliver the files of ${user} to ${node.name}`, {
    because: problem.details.because,
    next: `correct that, and run the same command again. Or remove the key nodes of ${user} from the inventory, and follow ${readme}`,
  })
}

/** `layout` is also there for a node that cannot take files. */
const readState = async (node: Host, folder: ClientFolder): Promise<[NodeState, Layout?]> => {
  const state: NodeState = { node, folder, condition: 'unknown', faults: [] }
  try {
    const retired = retiredNode(node, folder)
    if (retired) return [{ ...state, condition: 'broken', problem: retired }]
    state.isResumed = await hasUnverifiedChange(node, rollbackName(node.cluster, folder))
    const layout = await programOf(folder).layout!(node, folder, state.isResumed)
    const [health, delivery] = await Promise.all([
      readHealth(node, folder, layout),
      compare(node, folder, layout, state.isResumed).catch(error => problemOf(error, node, folder)),
    ])
    if (!(delivery instanceof Problem)) return [{ ...state, ...health, delivery }, layout]
    if (delivery.exit === EXIT.unreachable || isFailedRead(delivery)) throw delivery
    return [{ ...state, ...health, problem: delivery }, layout]
  } catch (error) {
    return [{ ...state, problem: problemOf(error, node, folder) }]
  }
}

export const readNode = async (node: Host, folder: ClientFolder): Promise<NodeState> =>
  (await readState(node, folder))[0]

/** Logs in to the nodes of these folders, and reads them. `runsChecks` can take 35 s if a client fails: see `probeNodes`. */
export async function readNodes(
  cluster: Cluster,
  folders = foldersWithNodes(cluster),
  { runsChecks = false } = {},
): Promise<NodeState[]> {
  const all = await Promise.all(
    folders.flatMap(folder =>
      nodeSpecs(cluster, folder.access).map(async spec => readState(await cluster.visit(spec), folder)),
    ),
  )
  if (runsChecks) await probeNodes(all)
  return all.map(([state]) => state)
}

/** Whether a run has work on this node. */
export const isOutdated = ({ delivery, isResumed }: NodeState): boolean =>
  Boolean(delivery && (delivery.changes.length || isResumed))

/** What no run can do for this node. */
export const obstacleOf = ({ problem, delivery }: NodeState): Problem | undefined =>
  problem ?? delivery?.leftToDo
