import { failed, Problem, refused, stopIf, unlessInterrupted } from '../../../../../lib/errors/problem.ts'
import { onHost } from '../../../../../lib/ssh/arguments.ts'
import { asName } from '../../../../../lib/steps/answers.ts'
import { type Cluster, hostsWhere } from '../../../../../lib/steps/host.ts'
import type { Run } from '../../../../../lib/steps/run.ts'
import { waitFor } from '../../../../../lib/steps/wait.ts'
import { type ClientFolder, clientFolders, hasNodes } from '../../access.ts'
import { changeOf } from '../../nodes/write.ts'
import { deleteElectionKeys } from './election-keys.ts'
import { readPatroniKeys, showsPause } from './keys.ts'
import { type KnownCluster, knownClusters, type RestoredNode } from './last-primary.ts'
import { removeOwnPause } from './pause.ts'
import { restartWatchers } from './watchers.ts'

// Follows “Restore under Patroni” in docs/patroni.md. Only the last primary runs until it leads again.
// A run that resumes starts again with the stop of the replicas.

/** Seconds. PostgreSQL writes a checkpoint when it stops. */
const STEP = { timeout: 300 }
const ELECTION_TIMEOUT = 120

const isRunning = async ({ node, unit }: RestoredNode) =>
  !['inactive', 'failed'].includes((await node.unit(unit)).ActiveState ?? '')

/** The record lets a later run find a Patroni that has no process. */
async function stop({ change }: Run, title: string, all: RestoredNode[]) {
  const of = new Map(all.map(one => [one.node, one]))
  await change(
    title,
    await hostsWhere([...of.keys()], node => isRunning(of.get(node)!)),
    async node => {
      const { unit, record } = of.get(node)!
      await node.change(STEP)`
        ${(await changeOf(node, record))?.script ?? []}
        systemctl stop ${unit}`
    },
    STEP,
  )
}

async function start({ change }: Run, title: string, all: RestoredNode[]) {
  const units = new Map(all.map(({ node, unit }) => [node, unit]))
  await change(
    title,
    [...units.keys()],
    node => node.change(STEP)`
      systemctl start ${units.get(node)!}
      wait_stable ${units.get(node)!}`,
    STEP,
  )
}

/** Each problem is returned, because no node may keep a restore of etcd from its end. */
async function forEach(run: Run, all: KnownCluster[], work: (known: KnownCluster) => Promise<void>) {
  const problems = new Map<KnownCluster, Problem>()
  for (const known of all)
    await work(known).catch(error => {
      const { exit, message, details } = unlessInterrupted(error)
      const next = `Patroni (${known.prefix}) needs you now: follow “Restore under Patroni” in docs/patroni.md. Its last primary is ${known.primary.node.name}, with the unit ${known.primary.unit}.`
      if (!run.options.dryRun) problems.set(known, new Problem(exit, message, { ...details, next }))
    })
  return problems
}

const stopReplicasOf = (run: Run, { prefix, replicas }: KnownCluster) =>
  stop(run, `Stop the replicas of Patroni (${prefix})`, replicas)

/** A replica that does not stop now gets a second try in `restartKnownClusters`, which reports the problem. */
export async function stopKnownReplicas(run: Run) {
  await forEach(run, await knownClusters(run.cluster), known => stopReplicasOf(run, known))
}

async function hasNoLeader(cluster: Cluster, { prefix, primary }: KnownCluster) {
  const { leader } = await readPatroniKeys(cluster, prefix)
  return (
    (!leader || String(leader.value) !== primary.name) &&
    failed(`The last primary of Patroni (${prefix}) does not lead`)
  )
}

/** @throws Problem exit 5 if the last primary may not lead after its restart */
async function checkRestoredKeys(run: Run, { prefix, primary, replicas }: KnownCluster) {
  const { nodes } = await readPatroniKeys(run.cluster, prefix)
  const other = [...nodes.keys()].find(name => ![primary, ...replicas].some(one => one.name === name))
  if (other !== undefined)
    throw refused(
      `The snapshot has the node ${asName(other)} of Patroni (${prefix}), but the inventory does not`,
      {
        because: 'if that node still runs, it can become the primary, and PostgreSQL loses rows',
      },
    )
  await removeOwnPause(run, prefix)
  if (showsPause((await readPatroniKeys(run.cluster, prefix)).config))
    throw refused(`Patroni (${prefix}) was paused at the time of the snapshot`, {
      because: 'a paused Patroni does not start PostgreSQL, and a run ends only its own pause',
    })
}

/** etcd does not answer a request with a token from before the restore, so the primary also restarts. */
async function stopCluster(run: Run, known: KnownCluster) {
  const { options } = run
  const { prefix, primary } = known
  await stopReplicasOf(run, known)
  if (!options.dryRun) await checkRestoredKeys(run, known)
  await stop(run, `Stop the primary of Patroni (${prefix})`, [primary])
  await deleteElectionKeys(run, [prefix])
}

async function startCluster(run: Run, known: KnownCluster) {
  const { cluster, options } = run
  const { folder, prefix, primary, replicas } = known
  await start(run, `Start the last primary of Patroni (${prefix})`, [primary])
  await run.verify('Wait until it leads', [primary.node], () =>
    stopIf(waitFor(cluster, () => hasNoLeader(cluster, known), ELECTION_TIMEOUT)),
  )
  await start(run, `Start the replicas of Patroni (${prefix})`, replicas)
  for (const { node } of options.dryRun ? [] : [...replicas, primary])
    await restartWatchers(run, node, folder, true)
}

/** Call it when the restored cluster serves. Returns what is left to do. */
export async function restartKnownClusters(
  run: Run,
  deliver: (folders: ClientFolder[]) => Promise<unknown>,
): Promise<Problem[]> {
  const known = await knownClusters(run.cluster)
  const notStopped = await forEach(run, known, one => stopCluster(run, one))
  // A delivery restarts no Patroni that is stopped. With a running Patroni, it would need a pause.
  const folders = clientFolders(run.cluster).filter(({ user }) => {
    const own = known.filter(({ folder }) => folder.user === user)
    return own.length > 0 && !own.some(one => notStopped.has(one))
  })
  if (folders.length && !run.options.dryRun) await deliver(folders)
  const stopped = known.filter(one => !notStopped.has(one))
  const notStarted = await forEach(run, stopped, one => startCluster(run, one))
  const unknown = clientFolders(run.cluster).filter(
    folder =>
      folder.program === 'patroni' && hasNodes(folder) && !known.some(one => one.folder.user === folder.user),
  )
  const cannotTell = unknown.map(({ user }) =>
    refused(`The nodes of ${user} do not show its last primary, so the run has not restarted Patroni`, {
      because: 'a node cannot be read, or its settings leave a doubt. A wrong primary would lose rows',
    }),
  )
  return [...notStopped.values(), ...notStarted.values(), ...(run.options.dryRun ? [] : cannotTell)]
}

/** After --give-up. */
export async function remindOfReplicas(cluster: Cluster): Promise<void> {
  const replicas = (await knownClusters(cluster)).flatMap(known => known.replicas)
  const running = await Promise.all(replicas.map(isRunning))
  const stopped = replicas.filter((_, at) => !running[at])
  if (stopped.length)
    cluster.reminders.set('replicas', [
      'When patronictl list shows a leader, start the replicas that the restore has stopped:',
      stopped.map(({ node, unit }) => onHost(node, `systemctl start ${unit}`)),
    ])
}
