import { EXIT } from '../../../lib/errors/exit-codes.ts'
import { firstFailure, Problem, refused, runbookCommand, warning } from '../../../lib/errors/problem.ts'
import type { Cluster } from '../../../lib/steps/host.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { inspect, serving } from '../cluster/state.ts'
import { type ClientFolder, clientFolders, folderNames, hasNodes } from './access.ts'
import { draftFolders } from './folder.ts'
import { deliver, ofAllNodes, stoppedDelivery } from './nodes/deliver.ts'
import { foldersWithNodes, readNodes } from './nodes/delivery.ts'
import type { NodeState } from './nodes/layout.ts'
import { notCurrent } from './nodes/ready.ts'
import { recordNodes, retiredNode } from './nodes/record.ts'
import { programOf } from './programs/index.ts'
import { existingFolders, notServing, otherCas, reportHandOuts, updateFolders } from './update-folders.ts'

// A change for all clients: a renewal, new endpoints, a CA, TLS or authentication. See docs/decisions/026.

type Change = {
  /** The default is each folder that exists. */
  folders?: ClientFolder[]
  /** Writes the folders, and makes etcd accept them next to the old credentials. False ends the change. The default is `updateFolders`. */
  issue?: () => Promise<unknown>
  end?: End
  /** The clients that restart even if their files stay. */
  restarted?: (folder: ClientFolder) => boolean
}

/** How the old credentials end. */
export type End = {
  /** The nodes that need the new credentials first. */
  waitsFor: 'all' | 'reachable'
  /** For a refusal: `the members still serve plain http`. */
  state?: string
  /** Without it, the caller ends them when the change has returned. */
  work?: () => Promise<unknown>
}

/** Returns false if `issue` has. @throws Problem while the old credentials are valid, if a node that `end` waits for is not ready */
export async function changeCredentials(run: Run, change: Change = {}): Promise<boolean> {
  const { cluster } = run
  const { folders = existingFolders(cluster), issue = () => updateFolders(run, folders), end } = change
  const ending = folders.filter(hasNodes)
  cluster.runState.adoptsClients = run.options.adopt
  const isAwaited = end !== undefined && ending.length > 0

  // 1. Check that each node can take the change.
  if (isAwaited)
    await requireNodes(run, 'can take new files', end, await nodesWithNewFolders(cluster, ending))

  // 2. Issue the new credentials. The old credentials keep working.
  const isIssued = (await issue()) !== false

  // 3. Deliver them, in rounds. Each client is tested before and afterwards.
  if (isIssued) await deliverFolders(run, folders, { restarted: change.restarted })

  // 4. Verify that the nodes use them.
  if (isAwaited) await requireNodes(run, 'use their new files', end, await readNodes(cluster, ending), true)

  // 5. End the old credentials. A client can then need a last change, such as a restart.
  if (isIssued && end?.work) {
    for (const [program, own] of Map.groupBy(ending, programOf)) await program.beforeEnd?.(run, own, false)
    await end.work()
    await deliverFolders(run, ending, { ending })
  }
  return isIssued
}

/** For `run.atEnd`. Without `nodes`, it reads no host while the folders are up to date. */
export async function updateClientCredentials(run: Run, change: Change = {}): Promise<void> {
  // With --limit, a run must not restart the clients on other machines.
  const isChosen = (folder: ClientFolder) => !run.options.limit.length || !hasNodes(folder)
  const folders = (change.folders ?? existingFolders(run.cluster)).filter(isChosen)
  if (folders.length && (await changeCredentials(run, { ...change, folders }))) await reportHandOuts(run)
}

/** Reads the nodes as if the folders that do not exist yet were written. */
async function nodesWithNewFolders(cluster: Cluster, folders: ClientFolder[]) {
  const existing = new Set(foldersWithNodes(cluster, folders))
  const missing = folders.filter(folder => !existing.has(folder))
  // `issue` reports a folder that cannot be written.
  const drafts = await draftFolders(cluster, missing).catch(() => [])
  return readNodes(cluster, [...existing, ...drafts])
}

async function requireNodes(run: Run, what: string, end: End, nodes: NodeState[], isDelivered = false) {
  const { cluster, checkRealRun } = run
  const { waitsFor, state } = end
  const faultOf = (one: NodeState) => {
    if (waitsFor !== 'all' && one.node.unreachable) return
    // `issue` creates a missing user.
    if (!isDelivered) return one.problem?.kind === 'no-user' ? undefined : one.problem
    return notCurrent(one)
  }
  const byFolder = [...Map.groupBy(nodes, ({ folder }) => folder)]
  const stopped = stoppedDelivery(
    cluster,
    byFolder.map(([folder]) => folder),
  )
  const missed =
    waitsFor !== 'reachable' &&
    (await firstFailure(
      byFolder.map(([folder, own]) => programOf(folder).missedNodes?.(folder, own, cluster)),
    ))
  const problem = stopped ?? ofAllNodes(nodes.flatMap(one => faultOf(one) ?? [])) ?? missed
  const own = problem && problem.exit === EXIT.failed && problem.details.state
  await checkRealRun(
    `Check that the nodes of the clients ${what}`,
    problem &&
      new Problem(problem.exit, problem.message, {
        ...problem.details,
        state: [own, state].filter(Boolean).join('; '),
      }),
  )
}

const withoutTls = async (cluster: Cluster) =>
  serving(await inspect(cluster)).some(({ tlsPhase = 'plain' }) => tlsPhase === 'plain') &&
  refused('the members do not use TLS', { next: runbookCommand('all') })

/** Why no node can get its files now. */
export const deliveryObstacle = async ({ cluster, options }: Run, folders: ClientFolder[]) => {
  const obstacle = await firstFailure(
    notServing(cluster),
    !options.dryRun && [withoutTls(cluster), otherCas(cluster)],
  )
  const message = `Cannot deliver ${folderNames(cluster, folders)} yet: ${obstacle?.message}`
  return obstacle && refused(message, { ...obstacle.details, state: 'the old credentials still work' })
}

/** Records the nodes of these folders, and gives them their files. A node that fails stops no other client. */
export async function deliverFolders(run: Run, all: ClientFolder[], options?: Parameters<typeof deliver>[2]) {
  const { cluster, report } = run
  const chosen = new Set(all.map(({ user }) => user))
  // A folder that this run has written has other earlier versions.
  const folders = foldersWithNodes(
    cluster,
    clientFolders(cluster).filter(({ user }) => chosen.has(user)),
  )
  if (!folders.length) return
  const obstacle = await deliveryObstacle(run, folders)
  if (obstacle) return report(warning(obstacle.message, { ...obstacle.details, state: undefined }))
  // Also a node that cannot be read may have the credentials.
  const listed = (await readNodes(cluster, folders)).filter(({ node, folder }) => !retiredNode(node, folder))
  await recordNodes(
    run,
    listed.map(({ folder, node }) => ({
      user: folder.user,
      address: node.address,
      isUnreached: Boolean(node.unreachable),
    })),
  )
  await deliver(run, folders, options)
}
