import { type Advice, notice, type Problem, refused, warning } from '../../../../../lib/errors/problem.ts'
import { onHost } from '../../../../../lib/ssh/arguments.ts'
import type { Cluster, Host } from '../../../../../lib/steps/host.ts'
import { commandLine } from '../../../../../lib/util/quote.ts'
import { listedFew } from '../../../../../lib/util/text.ts'
import { inspect } from '../../../cluster/state.ts'
import { wrapperFile } from '../../../inventory/paths.ts'
import { findPrefixes, listedNamespaces, memberToSearch } from '../../search.ts'
import type { Restore, RestoreRun } from '../program.ts'
import {
  MAX_COMMANDS,
  OTHER_UNIT,
  patronictl,
  RESTART_VIP_MANAGER,
  stopPatroni,
  systemctl,
} from './commands.ts'
import { deleteElectionKeys, ELECTION_KEYS, ELECTION_PATTERNS } from './election-keys.ts'
import { knownClusters, showsCurrentNodes } from './last-primary.ts'
import { remindOfReplicas, restartKnownClusters, stopKnownReplicas } from './restore-nodes.ts'
import { findPatroni, NAMESPACE, type Patroni } from './search.ts'

export const restore: Restore = {
  skippedKeys: ELECTION_PATTERNS,
  // In a drill, the nodes of Patroni still reach their own etcd.
  usesCluster: async cluster => (await knownClusters(cluster)).length > 0,
  refusal: runningReplicas,
  announce: async (run, mayBeDrill) => {
    const unchecked = !mayBeDrill && !(await runningReplicas(run)) && (await uncheckedReplicas(run))
    const restarts = (await knownClusters(run.cluster)).map(({ prefix, primary }) =>
      notice(
        `The restore stops Patroni (${prefix}) and PostgreSQL. It starts them again with the primary on ${primary.node.name}`,
      ),
    )
    const remarks = [...(unchecked ? [unchecked] : []), ...restarts]
    const lines = remarks.map(({ message }) => `${message}.`)
    if (unchecked || (!mayBeDrill && (await patroniBefore(run)).isUsed))
      lines.push('With authentication on, PostgreSQL becomes read-only until Patroni restarts.')
    return { remarks, lines }
  },
  begin: async run => {
    await knownClusters(run.cluster, { again: true })
    const before = await patroniBefore(run)
    return {
      beforeStop: () => stopKnownReplicas(run),
      restart: async (mayBeDrill, deliver) => {
        await deleteElectionKeys(run, before.withoutReplicas)
        return mayBeDrill ? [] : restartKnownClusters(run, deliver)
      },
      byHand: member => restartPatroni(member, before, run.options.own.has('set-up')),
    }
  },
  afterGiveUp: remindOfReplicas,
}

/** What etcd shows about the Patroni clusters that the operator must restart. While etcd is down, it shows nothing. */
async function search(cluster: Cluster) {
  const member = await memberToSearch(await inspect(cluster))
  const found = member && (await findPatroni(member))
  const { prefixes = [], unread } = (member && (await findPrefixes(member, NAMESPACE.prefixesIn))) ?? {}
  const known = await knownClusters(cluster)
  const isLeft = (prefix: string) => !known.some(one => one.prefix === prefix)
  return {
    prefixes: prefixes.filter(isLeft),
    clusters: (found?.clusters ?? []).filter(({ prefix }) => isLeft(prefix)),
    // The nodes stand in for a cluster that is down.
    isComplete: member ? !unread : known.length > 0,
    isListed: listedNamespaces(cluster).length > new Set(known.map(({ folder }) => folder.user)).size,
  }
}

const nodesWith = (role: 'primary' | 'replica', { nodes }: Patroni) =>
  nodes.filter(node => node.role === role)

/** What the old cluster shows about Patroni, just before its members stop. */
type PatroniBefore = {
  isUsed: boolean
  /** The prefixes of the clusters that run only on their primary. Without that node, Patroni may only be locked out. */
  withoutReplicas: string[]
}

async function patroniBefore({ cluster }: RestoreRun): Promise<PatroniBefore> {
  const { prefixes, clusters, isListed } = await search(cluster)
  const alone = clusters.filter(
    one => nodesWith('primary', one).length === 1 && !nodesWith('replica', one).length,
  )
  return {
    isUsed: prefixes.length > 0 || isListed,
    withoutReplicas: (await showsCurrentNodes(cluster)) ? alone.map(({ prefix }) => prefix) : [],
  }
}

const ifUsed = (isUsed: boolean, sentence: string) =>
  isUsed ? sentence : `${sentence}. Ignore this if no Patroni uses the cluster`

/** The node of a replica can have the primary of another cluster. */
const ifSeveral = (prefixes: string[]) =>
  prefixes.length > 1
    ? 'There are several Patroni clusters. Do each step for each cluster, with its own unit and primary. Leave the other units running. '
    : ''

const stopReplicas = (prefixes: string[]): Advice => [
  `With failsafe_mode, this stop ends all writes, so first check the restore with --dry-run. ${ifSeveral(prefixes)}Note the primary of each Patroni cluster. On each other node:`,
  stopPatroni(prefixes),
]

/** Refuses only what a serving etcd shows, so it blocks no restore of a cluster that is down. */
async function runningReplicas({ cluster, options }: RestoreRun): Promise<Problem | undefined> {
  if (options.own.has('clients-updated') || !(await showsCurrentNodes(cluster))) return
  const { prefixes, clusters } = await search(cluster)
  const replicas = clusters.flatMap(one =>
    nodesWith('replica', one).map(({ address }) => `${address || 'a node'} (${one.prefix})`),
  )
  if (!replicas.length) return
  return refused(`Patroni still runs a replica on ${listedFew(replicas)}`, {
    because: 'with the restored keys, a lagging replica can become the primary, and PostgreSQL loses rows',
    state: 'no data was replaced',
    next: [
      stopReplicas(prefixes),
      'Then run the same command again. etcd can show a stopped node for 30 s. To restore anyway, add --clients-updated.',
    ],
  })
}

/** A warning if etcd cannot show that the replicas are stopped. A pause does not help, because the restore also sets it back. */
async function uncheckedReplicas(run: RestoreRun): Promise<Problem | undefined> {
  const { prefixes, isComplete } = await search(run.cluster)
  const { isUsed, withoutReplicas } = await patroniBefore(run)
  const isChecked = isComplete && withoutReplicas.length === prefixes.length && isUsed === prefixes.length > 0
  // With --keep, the member that has answered may have other keys than the data that stays.
  if (isChecked && !run.options.own.has('keep')) return
  return warning(ifUsed(isUsed, 'Stop Patroni on every replica before the restore'), {
    because: 'a lagging replica can become the primary and lose rows',
    next: stopReplicas(prefixes),
  })
}

/** The same by hand, after the operator has stopped the replicas. */
function deleteByHand(member: Host, prefixes: string[], isComplete: boolean): Advice {
  const names = ELECTION_KEYS.map(({ name }) => name).join(' ')
  const deleteBelow = (prefix: string) =>
    onHost(
      member,
      `for key in ${names}; do ${commandLine([wrapperFile(member.cluster), 'del', prefix])}$key; done`,
    )
  const shown = prefixes.slice(0, MAX_COMMANDS)
  const mayHaveOthers = !isComplete || shown.length < prefixes.length
  return [
    shown.length > 0 && 'Then delete the old keys that choose a primary.',
    shown.map(deleteBelow),
    mayHaveOthers && [
      `Delete the old keys of each ${shown.length ? 'other ' : ''}Patroni cluster. Insert NAMESPACE and SCOPE:`,
      deleteBelow('/NAMESPACE/SCOPE/'),
    ],
  ]
}

/**
 * The steps after a restore, if Patroni may use the cluster. `member` has the restored data.
 * Patroni needs a restart, because etcd does not answer requests with a token from before the restore.
 * A watch of vip-manager can also wait for a revision that the restored cluster does not reach.
 */
async function restartPatroni(
  member: Host,
  before: PatroniBefore,
  hasNewMachines: boolean,
): Promise<{ warning?: Problem; steps: Advice }> {
  const { prefixes, isComplete } = await search(member.cluster)
  const isUsed = before.isUsed || prefixes.length > 0
  const unchecked = prefixes.filter(prefix => !before.withoutReplicas.includes(prefix))
  const isChecked = isComplete && !unchecked.length && before.withoutReplicas.length > 0
  const steps = (isUsed || !isComplete) && [
    `${ifUsed(isUsed, 'Restart Patroni now, in this order, or PostgreSQL can lose rows')}.`,
    ifSeveral(prefixes) + OTHER_UNIT,
    hasNewMachines &&
      'If members have new addresses, first write them under etcd3.hosts on each Patroni node.',
    !isChecked && [
      'Each Patroni cluster may run only on its last primary. On each other node:',
      stopPatroni(prefixes),
      deleteByHand(member, unchecked, isComplete),
    ],
    'On the last primary:',
    systemctl('restart', prefixes),
    'Repeat this for at most 2 minutes, until that node appears as the leader:',
    patronictl('list', prefixes, 'timeout 20'),
    'If it shows “Maintenance mode: on”, end that old pause, and check again:',
    patronictl('resume', prefixes, 'timeout 20'),
    'Only when it leads, on each other node:',
    systemctl('start', prefixes),
    'Otherwise see “The last primary does not lead” in docs/patroni.md.',
    'Last, on each node, or vip-manager and confd miss the next switchover:',
    RESTART_VIP_MANAGER,
  ]
  const message = 'Patroni needs a restart: see “Restore under Patroni” in docs/patroni.md'
  return { warning: isUsed ? warning(message) : undefined, steps }
}
