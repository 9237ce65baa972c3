import { firstFailure, NO_CHANGE, refused, runbookCommand, warning } from '../../../lib/errors/problem.ts'
import { type Cluster, type Host, hostsWhere, onAll, reachable } from '../../../lib/steps/host.ts'
import { protection } from '../../../lib/steps/losses.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { listed, names } from '../../../lib/util/text.ts'
import { pendingAddress } from '../cluster/pending-addresses.ts'
import { pendingPort } from '../cluster/pending-ports.ts'
import { inspect, serving } from '../cluster/state.ts'
import { bracket } from '../inventory/formats.ts'
import { METRICS, mayEnd } from '../inventory/protections.ts'
import { configuredPort, configuredStatsPort, hasHaproxy } from './haproxy.ts'
import { unlistedScrapers } from './haproxy-config.ts'
import { configuredVirtualIp } from './virtual-ip.ts'

/** The endpoints that end, because the inventory has another port or virtual IP. */
async function oldEndpoints(
  { cluster: { haproxy, virtualAddress }, loadBalancers, losses }: Run,
  withRemoval = false,
) {
  const endpoints = await onAll(reachable(loadBalancers), async host => {
    const [port, virtualIp] = await Promise.all([configuredPort(host), configuredVirtualIp(host)])
    const movesVirtualIp = virtualIp && (virtualAddress ? virtualIp !== virtualAddress.address : withRemoval)
    if (!port || (port === haproxy.port && !movesVirtualIp)) return []
    // The server certificates lose an old virtual IP first, and that step has asked.
    if (port === haproxy.port && losses.has(virtualIp!)) return []
    return `${bracket(virtualIp ?? host.address)}:${port}`
  })
  const pages = (await onAll(reachable(loadBalancers), configuredStatsPort))
    .filter(port => port && port !== haproxy.statsPort)
    .map(port => `127.0.0.1:${port} (HAProxy's statistics)`)
  return listed([...new Set([...endpoints.flat(), ...pages])])
}

/** `removeKeepalived` asks before it removes the virtual IP. */
export async function confirmChangedEndpoint(run: Run) {
  const old = await oldEndpoints(run)
  if (!old) return
  const effect = `Clients at ${old} will get no answer.`
  await run.report(run.options.dryRun && warning(effect))
  await run.agree(`${effect} Move to the endpoint in the inventory?`)
}

/** Without the cluster's name, haproxy.cfg keeps its sources for the metrics. */
export async function decideOnMetrics(run: Run, hosts: Host[]) {
  const losing = await hostsWhere(hosts, async host => (await unlistedScrapers(host)).length)
  await mayEnd(
    run,
    losing.map(host => ({ host, losses: [protection(METRICS)] })),
  )
}

/** The --yes of an upgrade, a rotation or a change of members does not agree to another endpoint. */
export async function wouldMoveEndpoint(run: Run) {
  const old = await oldEndpoints(run, true)
  if (!old) return
  return refused(`${run.name} would also cut off the clients at ${old}`, {
    because: 'haproxy.port, haproxy.statsPort or virtualAddress was changed in the inventory',
    state: NO_CHANGE,
    next: [
      'undo that edit, and run the same command again. Afterwards, repeat the edit and run:',
      runbookCommand('all'),
    ],
  })
}

const hasOtherEndpoint = async (host: Host, forFolders: boolean) => {
  const { haproxy, virtualAddress } = host.cluster
  const [port, virtualIp] = await Promise.all([configuredPort(host), configuredVirtualIp(host)])
  const hasAddress = virtualIp === virtualAddress?.address || (forFolders && !virtualAddress)
  // A new load balancer must not delay a restore or a TLS migration.
  if (!port || (port === haproxy.port && hasAddress)) return
  return refused(`${host.name} does not listen at the address and port in the inventory`, {
    next: runbookCommand('all'),
  })
}

/**
 * The inventory has an endpoint for clients at which a serving member or a load balancer does not listen yet.
 * `forFolders` allows a virtual IP that the inventory lacks, because the folders keep it.
 */
export async function pendingClientEndpoint(cluster: Cluster, { forFolders = false } = {}) {
  const members = serving(await inspect(cluster))
  return firstFailure(
    pendingPort(members, ['client']),
    pendingAddress(members),
    reachable(cluster.loadBalancers).map(host => hasOtherEndpoint(host, forFolders)),
  )
}

/** A warning for a run that writes client folders. One load balancer is enough for a virtual IP. */
export async function pendingLoadBalancers({ loadBalancers, virtualAddress }: Cluster) {
  const pending = await hostsWhere(reachable(loadBalancers), async host => !(await hasHaproxy(host)))
  if (!pending.length || (virtualAddress && pending.length < loadBalancers.length)) return
  return warning(`HAProxy is not set up on ${names(pending)} yet`, {
    next: [
      'the client folders have an endpoint that does not answer. Before clients use that endpoint, run:',
      runbookCommand('all'),
    ],
  })
}
