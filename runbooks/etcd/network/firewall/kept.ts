import { except, type Host, hostsWhere, onAll } from '../../../../lib/steps/host.ts'
import type { Run } from '../../../../lib/steps/run.ts'
import { mayEnd } from '../../inventory/protections.ts'
import { admitsCluster, firewallProtections } from './losses.ts'

/**
 * The machines whose rules may change. Rules that would block a new machine cannot stay, so then every runbook asks.
 * @throws Problem exit 5 if it cannot ask
 */
export async function withoutKeptFirewalls(run: Run, machines: Host[]): Promise<Host[]> {
  const all = await onAll(machines, async host => ({ host, losses: await firewallProtections(host) }))
  const found = all.filter(({ losses }) => losses.length)
  const losing = found.map(({ host }) => host)
  const mustChange = (await hostsWhere(losing, admitsCluster)).length < losing.length
  if (mustChange)
    await run.losses.confirm(
      found.map(({ host, losses }) => ({ host, changes: [{ resource: 'firewall', losses }] })),
    )
  return mustChange || (await mayEnd(run, found)) ? machines : except(machines, losing)
}
