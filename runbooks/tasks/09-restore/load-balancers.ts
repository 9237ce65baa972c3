import { EXIT } from '../../../lib/errors/exit-codes.ts'
import { Problem, runbookCommand, unreachable } from '../../../lib/errors/problem.ts'
import { file } from '../../../lib/resources/files.ts'
import { except, type Host } from '../../../lib/steps/host.ts'
import { names } from '../../../lib/util/text.ts'
import { haproxyService } from '../../07-haproxy.ts'
import type { NewCluster } from '../../etcd/cluster/marker.ts'
import { inspectMember } from '../../etcd/cluster/state.ts'
import { haproxyConfig } from '../../etcd/inventory/paths.ts'
import { configuredServers, hasHaproxy, withoutServers } from '../../etcd/network/haproxy.ts'
import type { RestoreRun } from './options.ts'
import { peersOf } from './progress.ts'

// Machines that are not a part of the restore still have the old data. If they return, they can form the old cluster again.

/** The servers in haproxy.cfg that are left out, or whose member has a new machine. */
async function oldServers(host: Host, newCluster: NewCluster): Promise<string[]> {
  const servers = (await hasHaproxy(host)) ? await configuredServers(host) : new Map<string, string>()
  const old: string[] = []
  for (const [name, address] of servers) {
    const member = host.cluster.members.find(one => one.name === name && peersOf(newCluster).has(name))
    if (!member || (member.address !== address && !(await inspectMember(member)).hasData)) old.push(name)
  }
  // A load balancer without a restored member cannot mix the clusters. It may still serve the cluster of a drill's snapshot.
  return old.length < servers.size ? old : []
}

/** Only these lines change, because the template would also apply other edits of the inventory. */
async function removeFrom({ rolling }: RestoreRun, host: Host, servers: string[]) {
  const text = withoutServers((await host.text(haproxyConfig))!, servers)
  const config = file(haproxyConfig, text, {
    mode: '0644',
    restartsIfChanged: true,
    checkedBy: 'haproxy -c -f',
  })
  // No member may serve now, so HAProxy's view of the members proves nothing.
  const service = { ...haproxyService, harm: undefined, unavailable: undefined }
  await rolling(`Remove ${servers.join(', ')} from HAProxy`, [host], () => [config], service)
}

/** Takes the old machines out of each load balancer. It returns its problems, because no load balancer may stop a restore. */
export async function removeOldServers(run: RestoreRun, newCluster: NewCluster): Promise<Problem[]> {
  const { members, loadBalancers } = run.cluster
  const leftOut = except(
    members,
    members.filter(({ name }) => peersOf(newCluster).has(name)),
  )
  const problems: Problem[] = []
  for (const host of loadBalancers) {
    const next = [
      `Update HAProxy on ${host.name} before an old machine starts:`,
      runbookCommand('07-haproxy', '--limit', host.name),
    ]
    // The operator has switched the machine of a member off, with its load balancer.
    if (leftOut.some(({ machine }) => machine === host.machine)) continue
    if (host.unreachable) {
      if (leftOut.length)
        problems.push(
          unreachable(`${host.name} can't be reached, so its HAProxy still has ${names(leftOut)}`, { next }),
        )
      continue
    }
    try {
      const servers = await oldServers(host, newCluster)
      if (servers.length) await removeFrom(run, host, servers)
    } catch (error) {
      if (!(error instanceof Problem) || error.exit === EXIT.interrupted) throw error
      const message = `HAProxy on ${host.name} may still have machines of the old cluster: ${error.message}`
      problems.push(new Problem(error.exit, message, { ...error.details, next }))
    }
  }
  return problems
}
