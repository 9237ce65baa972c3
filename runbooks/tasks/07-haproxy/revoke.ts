import { warning } from '../../../lib/errors/problem.ts'
import { except, hostsWhere, reachable } from '../../../lib/steps/host.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { hostsOf } from '../../../lib/steps/spec.ts'
import { command } from '../../../lib/util/quote.ts'
import { lastRestore } from '../../etcd/cluster/marker.ts'
import { inspect } from '../../etcd/cluster/state.ts'
import { isRevocable, unownedCertificates } from '../../etcd/health/unowned-certificates.ts'
import { notRevocable, ownersOf } from '../../etcd/health/unowned-credentials.ts'
import { retire } from '../../etcd/pki/local-record.ts'
import { recordCertificateSerials } from '../../etcd/pki/serial-record.ts'
import { confirmRemoval } from '../../etcd/service/removed-owners.ts'
import { revoke } from '../../etcd/service/revoke.ts'

/** The certificates of load balancers that were removed from the inventory, or whose machine was replaced. */
export async function formerLoadBalancers(run: Run) {
  const all = await unownedCertificates(await inspect(run.cluster))
  return all.filter(({ kind }) => kind === 'load-balancer')
}

/** The inventory no longer has the address of the machine, so no runbook can log in there. */
const stillRunning = (owners: string) =>
  warning(`This run does not stop HAProxy on the old ${owners}`, {
    next: [
      'if the machine still exists and is no longer a load balancer, run there as root:',
      command('systemctl disable --now haproxy'),
      'With a virtual IP, also run:',
      command('systemctl disable --now keepalived'),
    ],
  })

/** A load balancer that only got a new machine is still in the inventory, so --yes is enough. */
async function confirmRevocation(run: Run, due: { name: string }[]): Promise<boolean> {
  const question = `The old ${ownersOf(due)} can no longer serve clients, and all clients reconnect once. Revoke the certificates?`
  const removed = except(due, run.cluster.loadBalancers)
  if (removed.length) return confirmRemoval(run, { owners: ownersOf(removed), question, runbook: 'all' })
  await run.agree(question)
  return true
}

/** Without authentication, the certificate for health checks has full access. Other runbooks leave this step out: their --yes does not cover it. */
export async function revokeRemovedLoadBalancers(run: Run) {
  const { cluster, members, changeStore, report } = run
  const all = await formerLoadBalancers(run)
  await report(notRevocable(all))
  const former = all.filter(isRevocable)
  if (!former.length || !members.length) return

  const due = former.filter(({ isRetired }) => !isRetired)
  const owners = ownersOf(due)
  if (due.length) {
    if (!(await confirmRevocation(run, due))) return
    await changeStore(`Mark the certificates of ${owners} as revoked`, () => retire(cluster, due))
    // A drill restores onto one spare machine (docs/restic.md). The old load balancers are then those of production.
    const isAlone = hostsOf(cluster).length === 1
    const mayBeDrill = isAlone && (await hostsWhere(reachable(members), lastRestore)).length > 0
    await report(!mayBeDrill && stillRunning(owners))
  }
  await revoke(
    run,
    'Revoke the certificates of former load balancers',
    former.map(({ serial }) => serial),
  )
  await recordCertificateSerials(run)
}
