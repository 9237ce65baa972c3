import { refused } from '../../../../../lib/errors/problem.ts'
import { asName } from '../../../../../lib/steps/answers.ts'
import { type Cluster, type Host, onAll } from '../../../../../lib/steps/host.ts'
import { listedFew, names } from '../../../../../lib/util/text.ts'
import { asValues } from '../../nodes/settings.ts'
import { patronictl, repeatInPause } from './commands.ts'
import { databasesOn, hasScope } from './databases.ts'
import { objectIn, readPatroniKeys } from './keys.ts'
import { canDemote, type Patroni, searchCluster } from './search.ts'

/** A paused Patroni neither replaces a primary that reboots, nor starts it again. */
export async function rebootRisk(machine: Host) {
  const primaries = (await databasesOn(machine)).filter(({ leads }) => leads)
  if (!primaries.length) return
  const prefixes = (await searchCluster(machine.cluster)).clusters
    .filter(patroni => primaries.some(({ scope }) => hasScope(patroni, scope)))
    .map(({ prefix }) => prefix)
  return refused('it runs the PostgreSQL primary of a Patroni cluster', {
    next: [
      `Then move the primary, and run this again with --limit ${machine.name}:`,
      patronictl('switchover', prefixes),
    ],
  })
}

/** How long commits wait for a synchronous standby that reboots. */
async function commitGap(cluster: Cluster, { prefix }: Patroni) {
  const keys = await readPatroniKeys(cluster, prefix)
  const { loop_wait, synchronous_mode_strict, postgresql } = objectIn(keys.config)
  const { sync_standby } = objectIn(keys.sync)
  if (typeof sync_standby === 'string' && sync_standby) {
    const standbys = listedFew(sync_standby.split(',').map(asName))
    // Patroni chooses another standby in its next loop.
    const seconds = Number.isInteger(loop_wait) ? loop_wait : 10
    return [
      `While the synchronous standby of ${prefix} reboots (now ${standbys}), commits wait for about ${seconds} s.`,
      synchronous_mode_strict ? 'If no other replica streams, they wait until one does.' : [],
    ].flat()
  }
  // Without its synchronous mode, Patroni leaves this setting to the operator.
  return asValues(asValues(postgresql)?.parameters)?.synchronous_standby_names
    ? [`While a synchronous standby of ${prefix} is down, commits can wait until it streams again.`]
    : []
}

/** What the reboots of these machines do to PostgreSQL, in sentences. */
export async function rebootEffects(cluster: Cluster, machines: Host[]): Promise<string[]> {
  const found = await onAll(machines, async machine =>
    (await databasesOn(machine)).map(database => ({ machine, ...database })),
  )
  const databases = found.flat()
  if (!databases.length) return []
  const { clusters, unread } = await searchCluster(cluster)
  const effects = unread
    ? ['The effect on PostgreSQL is unknown: not all keys of Patroni could be read.']
    : []
  for (const patroni of clusters) {
    const { prefix, isPaused } = patroni
    const own = databases.filter(({ scope }) => hasScope(patroni, scope))
    const primary = own.find(({ leads }) => leads)?.machine.name
    const replicas = own.filter(({ leads }) => !leads).map(({ machine }) => machine)
    const paused = `Patroni (${prefix}) is paused, so its`
    if (primary && isPaused)
      effects.push(`${paused} primary on ${primary} stays stopped, and all writes fail.`)
    else if (primary)
      effects.push(`When ${primary} reboots, writes to ${prefix} fail until a primary runs again.`)
    if (!replicas.length) continue
    if (isPaused) effects.push(`${paused} replicas on ${names(replicas)} stay stopped until you resume it.`)
    effects.push(...(await commitGap(cluster, patroni)))
  }
  return effects
}

export async function cutOffRisk(cluster: Cluster, addresses: string[]) {
  const { clusters, unread } = await searchCluster(cluster)
  const atRisk = clusters.filter(
    one => canDemote(one) && one.nodes.some(node => addresses.includes(node.address)),
  )
  if (!atRisk.length) return unread
  return refused('Patroni uses it, and could demote PostgreSQL', {
    next: ['pause Patroni.', repeatInPause(atRisk.map(({ prefix }) => prefix))],
  })
}
