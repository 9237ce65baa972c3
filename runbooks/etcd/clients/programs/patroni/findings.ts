import {
  type Problem,
  type Problems,
  refused,
  runbookCommand,
  toProblem,
  warning,
} from '../../../../../lib/errors/problem.ts'
import { asName, INTEGER } from '../../../../../lib/steps/answers.ts'
import { type Cluster, onAll } from '../../../../../lib/steps/host.ts'
import { sh } from '../../../../../lib/steps/script.ts'
import { listedFew } from '../../../../../lib/util/text.ts'
import { type ClusterState, serving } from '../../../cluster/state.ts'
import { type ClientFolder, clientFolders, hasNodes } from '../../access.ts'
import type { NodeState } from '../../nodes/layout.ts'
import { memberToSearch, readKeys } from '../../search.ts'
import { endPause, RESTART_VIP_MANAGER } from './commands.ts'
import { readPatroniKeys } from './keys.ts'
import { mayPause, ownPauses } from './pause.ts'
import { belongsTo, findPatroni, searchCluster } from './search.ts'
import { describeOutdated, describePause, outdatedNodes, UPGRADE_OR_PAUSE } from './stop.ts'
import { virtualIpFindings } from './virtual-ip.ts'

const ofKind = (kind: string, { message, details }: Problem) => refused(message, { ...details, kind })

export async function findings(state: ClusterState, readNodes: () => Promise<NodeState[]>) {
  const pauses = ownPauses(state).then(
    prefixes =>
      prefixes.map(prefix =>
        refused(`A run has paused Patroni (${prefix}), so PostgreSQL has no automatic failover`, {
          kind: 'patroni-paused-by-run',
          next: [
            'if that run has ended, run it again. Or end its pause with:',
            runbookCommand('13-client-access'),
          ],
        }),
      ),
    error => ofKind('unreadable', toProblem(error)),
  )
  const unlisted = async (folder: ClientFolder, nodes: NodeState[]) => {
    // A node that cannot be read has its own finding, and may be the missing one.
    if (!nodes.length || nodes.some(({ problem }) => problem)) return
    const problem = await missedNodes(folder, nodes, state).catch(toProblem)
    return problem && ofKind('node-undeliverable', problem)
  }
  const folders = clientFolders(state).filter(folder => folder.program === 'patroni' && hasNodes(folder))
  const ofClients = async () => {
    const nodesOf = Map.groupBy(folders.length ? await readNodes() : [], ({ folder }) => folder.user)
    return folders.map(folder => {
      const nodes = nodesOf.get(folder.user) ?? []
      const virtualIp = virtualIpFindings(nodes).catch(error => ofKind('unreadable', toProblem(error)))
      return [unlisted(folder, nodes), virtualIp]
    })
  }
  return Promise.all([lockedOutWatcher(state), pauses, ofClients(), patroniWarnings(state)])
}

/** Patroni has a running node that no delivery reaches. */
export async function missedNodes({ access }: ClientFolder, nodes: NodeState[], cluster: Cluster) {
  const found = nodes.flatMap(({ delivery }) => delivery?.identity ?? [])
  const searched = (await searchCluster(cluster)).clusters.filter(one => belongsTo(cluster, access, one))
  for (const prefix of new Set([...found, ...searched].map(({ prefix }) => prefix))) {
    const running = [...(await readPatroniKeys(cluster, prefix)).nodes.keys()]
    const missing = running.filter(name => !found.some(one => one.prefix === prefix && one.name === name))
    if (missing.length)
      return (
        nodes.find(({ problem }) => problem)?.problem ??
        refused(
          `Patroni (${prefix}) also runs as ${listedFew(missing.map(asName))}, which no run can give its files`,
          {
            host: listedFew(missing.map(asName), 200),
            next:
              access.scope || found.some(one => one.prefix === prefix)
                ? 'add each machine of this Patroni cluster to its nodes in the inventory. Then run the same command again'
                : [
                    'add the machines of this Patroni cluster to the nodes in the inventory. Then run the same command again.',
                    'Or see “Give each database its own client” in docs/patroni.md.',
                  ],
          },
        )
      )
  }
}

/** A paused Patroni has no failover, and an outdated Patroni can demote PostgreSQL unless the runs pause it. */
const patroniWarnings = async (state: ClusterState): Promise<Problems[]> => {
  const member = await memberToSearch(state)
  // status reports a failed read.
  if (!member || !(await readKeys(member).catch(() => [])).length) return []
  const found = await findPatroni(member).catch(() => undefined)
  const outdated = found?.clusters.filter(one => outdatedNodes(one).length && mayPause(state, one.prefix))
  if (outdated?.length)
    state.reminders.set(
      'patroni-outdated',
      `Before you restart or reboot a member by hand, pause ${listedFew(outdated.map(describeOutdated))}. The runs do that automatically.`,
    )
  // The pauses of a run have their own finding.
  const own = await ownPauses(state).catch((): string[] => [])
  const warnings = (found?.clusters ?? []).flatMap(patroni => [
    patroni.isPaused &&
      !own.includes(patroni.prefix) &&
      warning(describePause(patroni), { kind: 'patroni-paused', next: endPause([patroni.prefix]) }),
    outdatedNodes(patroni).length > 0 &&
      !mayPause(state, patroni.prefix) &&
      warning(`${describeOutdated(patroni)} can demote PostgreSQL when a member stops`, {
        kind: 'patroni-outdated',
        next: UPGRADE_OR_PAUSE,
      }),
  ])
  return [found?.unread, ...warnings]
}

const numberIn = (output?: string) => (INTEGER.test(output?.trim() ?? '') ? Number(output) : undefined)

/** A locked-out program repeats its request at least once a second. The probes of a run cause fewer refusals. */
const [SECONDS, MANY_REFUSALS] = [15, 10]

/** vip-manager and confd write no key. While etcd refuses them, they keep running, and miss each switchover. */
export const lockedOutWatcher = async (state: ClusterState): Promise<Problem | undefined> => {
  const users = clientFolders(state).flatMap(({ program, user }) => (program === 'patroni' ? user : []))
  if (!users.length) return
  const read = sh`refused_requests ${SECONDS} ${users}`
  const counts = await onAll(serving(state), ({ output }) => output(read).then(numberIn))
  if (counts.reduce((sum: number, count = 0) => sum + count, 0) < MANY_REFUSALS) return
  return refused('etcd keeps refusing a program, such as vip-manager, that lacks the current password', {
    kind: 'locked-out',
    next: [
      `it misses each switchover. Give Patroni, vip-manager and confd their password, as the README.md in the folder of ${listedFew(users)} shows. Then, on each node:`,
      RESTART_VIP_MANAGER,
      `This finding ends ${SECONDS} s after the last refusal.`,
    ],
  })
}
