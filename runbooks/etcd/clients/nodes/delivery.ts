import { existsSync } from 'node:fs'
import { relative } from 'node:path'
import { type Problem, refused, stopIf, unlessInterrupted } from '../../../../lib/errors/problem.ts'
import { file, unmanagedFile } from '../../../../lib/resources/files.ts'
import type { Change } from '../../../../lib/steps/ensure.ts'
import type { Cluster, Host } from '../../../../lib/steps/host.ts'
import { hasUnverifiedChange } from '../../../../lib/steps/rolling-restart.ts'
import { sh } from '../../../../lib/steps/script.ts'
import { type ClusterSpec, nodeSpecs } from '../../inventory/cluster.ts'
import { type ClientFolder, clientFolders, hasNodes } from '../access.ts'
import { usesOtherEtcd } from './endpoints.ts'
import { readSmallFile, unsafeParent } from './files.ts'
import { kubernetesLayout } from './kubernetes.ts'
import type { Layout, NodeFile, Process } from './layout.ts'
import { missingUser } from './login.ts'
import { patroniLayout } from './patroni.ts'
import { serviceLayout } from './service.ts'

// Compares each node of a client with its folder. The nodes are the only record of a delivery.

/** How a node differs from the folder. */
export type Delivery = Layout & {
  changes: Change[]
  /** The processes that restart with these changes. */
  restarts: Process[]
}

/** A node has either its delivery, or the problem that prevents it. */
export type NodeState = {
  node: Host
  folder: ClientFolder
  /** A run was killed before it had verified this node. */
  isResumed?: boolean
  delivery?: Delivery
  problem?: Problem
}

/** Names the old files of an unverified delivery: see rollback.sh. */
export const rollbackName = ({ name }: ClusterSpec, { user }: ClientFolder): string =>
  `client-${name}-${user}`

/** The folders that runs deliver. */
export const foldersWithNodes = (cluster: ClusterSpec): ClientFolder[] =>
  clientFolders(cluster).filter(
    folder => hasNodes(folder) && (existsSync(folder.path) || cluster.plannedFolders?.has(folder.user)),
  )

/** Undefined if the node has this file. */
export const changeOf = async (node: Host, wanted: NodeFile): Promise<Change | undefined> => {
  const { path, content, owner, group, mode, keepsCopy, isUnmanaged } = wanted
  const [change, found] = await Promise.all([
    file(path, content, { owner, group, mode, marker: '', hideDiff: true })(node),
    node.file(path),
  ])
  if (!change) return
  if (found && found.type !== 'file') await readSmallFile(node, path)
  const isReplaced = change.diff !== undefined
  return {
    resource: change.resource,
    how: wanted.how ?? (isReplaced ? 'update' : found ? 'correct its owner and mode' : 'create'),
    script: sh`
      ${isReplaced && keepsCopy && found?.size ? sh`keep_before ${path}` : []}
      ${change.script!}`,
    refusalWithoutAdopt:
      isReplaced && isUnmanaged
        ? unmanagedFile(node, `${path} is not a copy from the client's folder`)
        : undefined,
    restarts: true,
  }
}

const reasonToRestart = async (node: Host, process: Process, changed: string[], isResumed: boolean) => {
  const { pid, hasFailed, startupFiles, alsoRestartsFor } = process
  if (!pid && !hasFailed) return
  if (isResumed) return 'its last change is not verified'
  if (changed.some(path => startupFiles.includes(path) || path === alsoRestartsFor))
    return 'it reads these files at startup'
  const newer = pid && (await node.output(sh`newer_than_process ${pid} ${startupFiles}`))
  return newer ? 'it has started before its files were written' : undefined
}

/** @throws Problem if the node cannot be read, or if a delivery would not be safe */
export const readDelivery = async (node: Host, folder: ClientFolder): Promise<Delivery> => {
  const isResumed = await hasUnverifiedChange(node, rollbackName(node.cluster, folder))
  const layoutOf =
    { patroni: patroniLayout, kubernetes: kubernetesLayout }[folder.program as string] ?? serviceLayout
  const layout = await layoutOf(node, folder, isResumed)
  await stopIf(usesOtherEtcd(node, folder, layout.endpoints))
  const ofFiles = await Promise.all(layout.files.map(one => changeOf(node, one)))
  const changed = layout.files.filter((_, at) => ofFiles[at])
  const paths = changed.map(({ path }) => path)
  const reasons = await Promise.all(layout.processes.map(one => reasonToRestart(node, one, paths, isResumed)))
  const restarts = layout.processes.filter((_, at) => reasons[at])
  const changes = [
    ...ofFiles.flatMap(change => change ?? []),
    ...layout.processes.flatMap(({ name }, at) =>
      reasons[at] ? { resource: `process ${name}`, how: `restart: ${reasons[at]}`, restarts: true } : [],
    ),
  ]
  if (changes.length || isResumed)
    await stopIf(unsafeParent(node, layout.files), missingUser(node.cluster, folder))
  return { ...layout, changes, restarts }
}

/** The problem of a node as a value, so that it stops no other work. @throws Problem exit 130 after Ctrl-C */
export const problemOf = (error: unknown, node: Host, { user, path }: ClientFolder): Problem => {
  const problem = unlessInterrupted(error)
  if (problem.kind !== 'unknown-layout') return problem
  const readme = `${relative(node.cluster.inventory.directory, path)}/README.md`
  return refused(`Cannot deliver the files of ${user} to ${node.name}`, {
    because: problem.details.because,
    next: `correct that, and run the same command again. Or remove the nodes of ${user} from the inventory, and follow ${readme}`,
  })
}

const readNode = async (node: Host, folder: ClientFolder): Promise<NodeState> => {
  let isResumed: boolean | undefined
  try {
    isResumed = await hasUnverifiedChange(node, rollbackName(node.cluster, folder))
    return { node, folder, isResumed, delivery: await readDelivery(node, folder) }
  } catch (error) {
    return { node, folder, isResumed, problem: problemOf(error, node, folder) }
  }
}

/** Logs in to the nodes of these folders, and reads them. */
export const readNodes = (cluster: Cluster, folders = foldersWithNodes(cluster)): Promise<NodeState[]> =>
  Promise.all(
    folders.flatMap(folder =>
      nodeSpecs(cluster, folder.access).map(async spec => readNode(await cluster.visit(spec), folder)),
    ),
  )

/** Whether a run has work on this node. */
export const isOutdated = ({ delivery, isResumed }: NodeState): boolean =>
  Boolean(delivery && (delivery.changes.length || isResumed))

/** What no run can do for this node. */
export const obstacleOf = ({ problem, delivery }: NodeState): Problem | undefined =>
  problem ?? delivery?.leftToDo
