import {
  failed,
  Problem,
  refused,
  runbookCommand,
  stopIf,
  toProblem,
  unlessInterrupted,
  warning,
} from '../../../../../lib/errors/problem.ts'
import { asName } from '../../../../../lib/steps/answers.ts'
import type { Cluster } from '../../../../../lib/steps/host.ts'
import type { Run } from '../../../../../lib/steps/run.ts'
import { type Script, sh, upload } from '../../../../../lib/steps/script.ts'
import { waitFor } from '../../../../../lib/steps/wait.ts'
import { attempt } from '../../../../../lib/util/functions.ts'
import { Secret } from '../../../../../lib/util/secret.ts'
import { linesOf, listedFew } from '../../../../../lib/util/text.ts'
import { inspect } from '../../../cluster/state.ts'
import { refusesWrites } from '../../../cluster/writes.ts'
import { type ClusterSpec, patroniPrefix } from '../../../inventory/cluster.ts'
import type { ClientFolder } from '../../access.ts'
import { isPlainPrefix, memberToSearch } from '../../search.ts'
import { endPause, MAX_COMMANDS } from './commands.ts'
import { objectIn, PAUSE_MARKER, type PatroniKeys, readPatroniKeys, showsPause } from './keys.ts'
import { belongsTo, canDemote, isClientOf, searchCluster } from './search.ts'

// Pauses Patroni as `patronictl pause` does: with `pause` in its key `config`. So a node that is down delays nothing.
// One transaction also writes a marker. The pause belongs to the runbooks while both keys have the same revision.

/** Seconds. Patroni renews its lease, and reports its state, once in each `loop_wait`. Its default `ttl` is 30. */
const TIMEOUT = 60

const patroniWithNodes = ({ access = {} }: ClusterSpec) =>
  Object.values(access).filter(({ patroni, nodes }) => patroni && nodes?.length)

export const hasPatroniNodes = (cluster: ClusterSpec): boolean => patroniWithNodes(cluster).length > 0

/** Whether the inventory has the nodes of the Patroni cluster with this prefix. */
export const mayPause = (cluster: ClusterSpec, prefix: string): boolean =>
  patroniWithNodes(cluster).some(access => isClientOf(cluster, access, prefix))

/** A Go string literal, as `etcdctl txn` reads it. */
const literal = (text: string | Buffer) => `"${Buffer.from(text).toString('hex').replace(/../g, '\\x$&')}"`

/** The input of `etcdctl txn`. The requests run only if `config` has not changed since it was read. It can have passwords. */
const unlessConfigChanged = (prefix: string, { config }: PatroniKeys, requests: string[]): Script => {
  const condition = `mod(${literal(`${prefix}config`)}) = "${config?.revision ?? 0}"`
  return upload(new Secret(`${condition}\n\n${requests.join('\n')}\n\n\n`))
}

const put = (key: string, value: string | Buffer) => `put ${literal(key)} ${literal(value)}`

const isOwnPause = ({ config, marker }: PatroniKeys) =>
  config !== undefined && config.revision === marker?.revision

const nodesWhere = ({ nodes }: PatroniKeys, isPaused: boolean) =>
  [...nodes].flatMap(([name, key]) => (showsPause(key) === isPaused ? asName(name) : []))

/** Why a restart of Patroni, or its loss of etcd, could stop PostgreSQL now. The node `needed` must not be missing. With `only`, the other nodes do not count. */
export const notPaused = async (
  cluster: Cluster,
  prefix: string,
  needed?: string,
  only?: string,
): Promise<Problem | undefined> => {
  const keys = await readPatroniKeys(cluster, prefix)
  const active = [
    ...nodesWhere(keys, false),
    ...(needed && !keys.nodes.has(needed) ? [asName(needed)] : []),
  ].filter(name => !only || name === asName(only))
  if (showsPause(keys.config) && !active.length) return
  return refused(
    `Patroni (${prefix}) has not confirmed its pause${active.length ? ` on ${listedFew(active)}` : ''}`,
    {
      state: 'this step has not stopped Patroni or a member',
      next: "read Patroni's log on that node. Then run the same command again",
    },
  )
}

/** A node that has lost etcd does not notice a pause. Only the lease of a leader shows that the primary will. */
export const cannotPause = async (cluster: Cluster, prefix: string): Promise<Problem | undefined> => {
  const { config, leader } = await readPatroniKeys(cluster, prefix)
  if (showsPause(config)) return
  const noWrites = await refusesWrites(await inspect(cluster))
  if (noWrites)
    return refused(`Patroni (${prefix}) cannot be paused while etcd refuses writes`, {
      because: noWrites.details.because,
      next: [noWrites.details.next, 'Then run the same command again.'],
    })
  if (config && leader) return
  return refused(`Patroni (${prefix}) has no leader, so it cannot be paused`, {
    because:
      'without a pause, a restart of Patroni stops PostgreSQL, and a lagging replica can become the primary',
    next: 'give Patroni its leader back: see “Patroni has no leader” in docs/patroni.md. Then run the same command again',
  })
}

/** Returns the check that every node has confirmed the pause. */
async function requestPause(cluster: Cluster, prefix: string, only?: string) {
  await stopIf(cannotPause(cluster, prefix))
  const keys = await readPatroniKeys(cluster, prefix)
  const { member, config } = keys
  if (!showsPause(config)) {
    if (!cluster.isPlan()) cluster.runState.pausedPrefixes.add(prefix)
    await member.change`${member.etcdctl} txn >/dev/null <"$SESSION"/${unlessConfigChanged(prefix, keys, [
      put(`${prefix}config`, JSON.stringify({ ...objectIn(config), pause: true })),
      put(prefix + PAUSE_MARKER, config!.value),
    ])}`
  }
  return () => notPaused(cluster, prefix, keys.leader && String(keys.leader.value), only)
}

/** Call it inside a step. `endPauses` ends the pause. @throws Problem exit 5 unless every node has confirmed it */
export async function pause(cluster: Cluster, prefix: string, only?: string): Promise<void> {
  await stopIf(waitFor(cluster, await requestPause(cluster, prefix, only), TIMEOUT))
}

/** `pause` as a step. There is no step for a cluster that is paused. */
export async function pausePatroni(
  { cluster, change }: Run,
  prefix: string,
  { work = pause, only }: { work?: typeof pause; only?: string } = {},
): Promise<void> {
  const { member } = await readPatroniKeys(cluster, prefix)
  const what = `Patroni ${prefix}`
  if (member.wouldChange(what) || !(await notPaused(cluster, prefix, undefined, only))) return
  await stopIf(cannotPause(cluster, prefix))
  await change(`Pause Patroni (${prefix})`, [member], () => work(cluster, prefix, only), {
    notes: [{ host: member.name, what, how: 'pause until the end of this run. PostgreSQL stays writable' }],
  })
}

/** Returns the problems of the clusters that are not paused. All share one wait, because a client can invent clusters. */
async function pauseAll(run: Run, prefixes: string[]): Promise<Problem[]> {
  const problems: Problem[] = []
  const checks: Array<() => Promise<Problem | undefined>> = []
  const request = async (cluster: Cluster, prefix: string) => {
    const check = await requestPause(cluster, prefix)
    if (!cluster.isPlan()) checks.push(check)
  }
  for (const prefix of prefixes)
    await pausePatroni(run, prefix, { work: request }).catch(error => problems.push(unlessInterrupted(error)))
  const unconfirmed = () => checks.map(check => check().catch(unlessInterrupted))
  return [...problems, ...(await waitFor(run.cluster, unconfirmed, TIMEOUT))]
}

/** Pauses the Patroni clusters of these folders, which can lose etcd for a moment. */
export async function pauseBeforeEnd(run: Run, folders: ClientFolder[], isUrgent: boolean): Promise<void> {
  const prefixes = searchCluster(run.cluster).then(({ clusters }) =>
    clusters
      .filter(one => canDemote(one) && folders.some(({ access }) => belongsTo(run.cluster, access, one)))
      .map(({ prefix }) => prefix),
  )
  if (!isUrgent) {
    for (const prefix of await prefixes) await pausePatroni(run, prefix)
    return
  }
  const problems = await prefixes.then(all => pauseAll(run, all)).catch(error => [unlessInterrupted(error)])
  await run.report(problems.map(({ message }) => warning(`${message}. The run can demote PostgreSQL`)))
}

/** The prefixes that have a marker. @throws Problem exit 1 if the search fails */
const markedPrefixes = async (cluster: Cluster): Promise<string[]> => {
  // Each client has its own limit, so its keys hide no marker of another client.
  const ofClients = [...new Set(patroniWithNodes(cluster).map(patroniPrefix))]
  const member = ofClients.length > 0 && (await memberToSearch(await inspect(cluster)))
  if (!member) return []
  const read = (prefix: string) =>
    member.output(sh`
      keys=$(${member.etcdctl} get --prefix --keys-only ${prefix}) || exit
      printf '%s\\n' "$keys" | grep -ax ${`.\\{1,200\\}/${PAUSE_MARKER}`} | head -n ${MAX_COMMANDS}`)
  const keys = (await Promise.all(ofClients.map(read))).flatMap(output => linesOf(output))
  const prefixes = keys.map(key => key.slice(0, -PAUSE_MARKER.length))
  return [...new Set(prefixes)].filter(prefix => isPlainPrefix(prefix) && mayPause(cluster, prefix))
}

/** The prefixes of the clusters that a run has paused. */
export const ownPauses = async (cluster: Cluster): Promise<string[]> => {
  const prefixes = await markedPrefixes(cluster)
  const all = await Promise.all(prefixes.map(prefix => readPatroniKeys(cluster, prefix)))
  return prefixes.filter((_, at) => isOwnPause(all[at]!))
}

/** When the leader's lease ends, in seconds of this process. */
const endOfLease = async (cluster: Cluster, prefix: string) => {
  const { member, leader } = await readPatroniKeys(cluster, prefix)
  if (!leader?.lease) return
  const before = performance.now() / 1000
  const json = await member.output(
    sh`${member.etcdctl} lease timetolive ${BigInt(leader.lease).toString(16)} -w json`,
  )
  const ttl = Number(attempt(() => JSON.parse(json).ttl))
  // etcd rounds down.
  return ttl >= 0 ? { earliest: before + ttl, latest: performance.now() / 1000 + ttl + 1 } : undefined
}

/** The key of a leader outlives its access to etcd. A resume at that time can promote a second primary. */
async function untilLeaderRenews(cluster: Cluster, prefix: string): Promise<Problem | undefined> {
  let first: Awaited<ReturnType<typeof endOfLease>>
  const hasNoLeader = async () => {
    const end = await endOfLease(cluster, prefix)
    first ??= end
    return !(end && end.earliest > first!.latest) && failed(`No leader of Patroni (${prefix}) reaches etcd`)
  }
  return (await waitFor(cluster, hasNoLeader, TIMEOUT))[0]
}

/** `pause` for a run that goes on in any case. A primary that has just failed gets its failover first. Returns why it failed. */
export const pauseIfPossible = async (cluster: Cluster, prefix: string): Promise<Problem | undefined> => {
  try {
    await stopIf(untilLeaderRenews(cluster, prefix))
    await pause(cluster, prefix)
  } catch (error) {
    return unlessInterrupted(error)
  }
}

/** Deletes the marker. An own pause ends with it. */
async function deleteMarker(cluster: Cluster, prefix: string) {
  const keys = await readPatroniKeys(cluster, prefix)
  const { member, marker } = keys
  await member.change`${member.etcdctl} txn >/dev/null <"$SESSION"/${unlessConfigChanged(prefix, keys, [
    ...(isOwnPause(keys) ? [put(`${prefix}config`, marker!.value)] : []),
    `del ${literal(prefix + PAUSE_MARKER)}`,
  ])}`
}

/** For a snapshot from the time of a run. No replica may run. */
export async function removeOwnPause({ cluster, change }: Run, prefix: string): Promise<void> {
  const { member, marker } = await readPatroniKeys(cluster, prefix)
  await change(`End the pause in the snapshot (${prefix})`, marker ? [member] : [], () =>
    deleteMarker(cluster, prefix),
  )
}

async function resume(cluster: Cluster, prefix: string) {
  if (isOwnPause(await readPatroniKeys(cluster, prefix))) {
    await stopIf(untilLeaderRenews(cluster, prefix))
    await stopIf(waitFor(cluster, async () => refusesWrites(await inspect(cluster)), 10))
  }
  await deleteMarker(cluster, prefix)
  if (cluster.isPlan()) return
  if (showsPause((await readPatroniKeys(cluster, prefix)).config))
    throw failed(
      'its settings were changed during the pause, so the pause may no longer be that of the run',
      {
        next: endPause([prefix]),
      },
    )
  // The next run must not take an old confirmation for a new one.
  const isStillPaused = async () =>
    nodesWhere(await readPatroniKeys(cluster, prefix), true).length > 0 &&
    failed('A node still reports the pause')
  await waitFor(cluster, isStillPaused, TIMEOUT)
}

/** For `run.finally`: ends the pauses of this run, and those of a killed run. @throws Problem if a pause stays */
export async function endPauses({ cluster, change }: Run): Promise<void> {
  const problems: Problem[] = []
  const marked = await markedPrefixes(cluster).catch(error => void problems.push(toProblem(error)))
  const { pausedPrefixes } = cluster.runState
  const prefixes = new Set([...pausedPrefixes, ...(marked ?? [])])
  pausedPrefixes.clear()
  for (const prefix of prefixes)
    try {
      const { member } = await readPatroniKeys(cluster, prefix)
      await change(`Resume Patroni (${prefix})`, [member], () => resume(cluster, prefix))
    } catch (error) {
      const { exit, message, details } = toProblem(error)
      const next = details.next ?? [
        'repair Patroni on its primary. Then end the pause:',
        runbookCommand('all'),
      ]
      const stillPaused = `Patroni (${prefix}) is still paused, so PostgreSQL has no automatic failover`
      problems.push(new Problem(exit, stillPaused, { ...details, because: message, next }))
    }
  await stopIf(problems)
}
