import { stopIf } from '../../../lib/errors/problem.ts'
import { compare, type ResourcesOf } from '../../../lib/steps/ensure.ts'
import { type Cluster, type Host, onAll } from '../../../lib/steps/host.ts'
import { type Loss, notEnding, UNCONFIRMED } from '../../../lib/steps/losses.ts'
import type { Run } from '../../../lib/steps/run.ts'

// An old inventory looks like the wish to end a protection. A run that does not get the cluster's name keeps it.

/** Several runbooks find these protections, and a run asks about each one once. */
export const METRICS = 'the metrics for Prometheus (monitoring.from)'
export const VIRTUAL_IP = 'the virtual IP (virtualAddress)'
export const LOAD_BALANCERS = 'a load balancer (loadBalancers)'
export const PKI_COPIES = 'the copies of pki/ (backup.elsewhere.pki)'

type Found = { host: Pick<Host, 'name'>; losses: Loss[] }

/** The result of `mayEnd` for this protection, if this run has called it. */
export const decisionOn = ({ runState }: Cluster, item: string) => runState.protections.get(item)

/** Whether the run applies the inventory. In a repair, an upgrade or a new start, the cluster's name confirms something else. */
function appliesInventory({ traits, options }: Run) {
  return (
    traits.appliesInventory !== undefined &&
    !(options as Run<'new-cluster'>['options']).own.has('new-cluster')
  )
}

/** 11-members also moves members, and removes the load balancer on a machine that leaves. */
export const changesAddresses = (run: Run): boolean =>
  appliesInventory(run) || run.traits.changesMembers === true

/**
 * Names the protections among these losses, and asks for the cluster's name. Returns false in a run that must not ask,
 * such as with --yes alone. The caller then keeps them, and the run is refused after all its other work.
 */
export async function mayEnd(run: Run, found: Found[], mayAsk = appliesInventory(run)): Promise<boolean> {
  const { cluster, options, losses } = run
  const protections = found.map(({ host, losses }) => ({
    host,
    losses: losses.filter(one => one.isProtection),
  }))
  const items = protections.flatMap(({ losses }) => losses.flatMap(({ items }) => items))
  if (!items.length) return true

  const drift = protections.map(({ host, losses }) => ({ host, changes: [{ resource: '', losses }] }))
  await losses.show(drift)
  const isEnded =
    mayAsk &&
    Boolean(!options.yes || options.confirmCluster || options.dryRun) &&
    (await losses.confirm(drift).then(
      () => true,
      error => {
        if (error.kind !== UNCONFIRMED) throw error
        return false
      },
    ))
  for (const item of items) cluster.runState.protections.set(item, isEnded ? 'ended' : 'kept')
  if (!isEnded) run.finally(refuseIfKept)
  return isEnded
}

function refuseIfKept({ cluster }: Run) {
  const kept = [...cluster.runState.protections].flatMap(([item, decision]) =>
    decision === 'kept' ? item : [],
  )
  return stopIf(
    kept.length > 0 &&
      notEnding(kept, 'the run has kept each of them, and has continued with its other steps'),
  )
}

/** The hosts on which these resources would end a protection, with all their losses. */
export async function endedBy(hosts: Host[], resourcesOf: ResourcesOf) {
  const found = await onAll(hosts, async host => ({
    host,
    losses: (await compare(host, await resourcesOf(host))).flatMap(({ losses = [] }) => losses),
  }))
  return found.filter(({ losses }) => losses.some(({ isProtection }) => isProtection))
}

/** The hosts that may get these resources. Without the cluster's name, a host that would lose a protection is left out. */
export async function hostsThatMayChange(run: Run, hosts: Host[], resourcesOf: ResourcesOf): Promise<Host[]> {
  const found = await endedBy(hosts, resourcesOf)
  return (await mayEnd(run, found)) ? hosts : hosts.filter(host => !found.some(one => one.host === host))
}
