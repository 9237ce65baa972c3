import { refused } from '../../../../../lib/errors/problem.ts'
import type { Cluster, Host } from '../../../../../lib/steps/host.ts'
import { patronictl, repeatInPause } from './commands.ts'
import { canDemote, searchCluster } from './search.ts'

/** A paused Patroni neither replaces a primary that reboots, nor starts it again. */
export async function rebootRisk({ cluster, name, address, test }: Host) {
  if (!(await test('runs_patroni_primary'))) return
  const prefixes = (await searchCluster(cluster)).clusters
    .filter(({ nodes }) => nodes.some(node => node.role === 'primary' && node.address === address))
    .map(({ prefix }) => prefix)
  return refused('it runs the PostgreSQL primary of a Patroni cluster', {
    next: [
      `Then move the primary, and run this again with --limit ${name}:`,
      patronictl('switchover', prefixes),
    ],
  })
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
