import { join } from 'node:path'
import { runbookCommand } from '../../../lib/errors/advice.ts'
import { MANAGED } from '../../../lib/resources/files.ts'
import { textOf } from '../../../lib/resources/local-files.ts'
import type { Cluster } from '../../../lib/steps/host.ts'
import type { Run } from '../../../lib/steps/run.ts'
import type { ClusterSpec } from '../inventory/cluster.ts'
import { bracket } from '../inventory/formats.ts'
import { ensureLocalFiles } from './monitoring-files.ts'

type Target = { name: string; address: string }

/** The load balancers and the virtual IP, if HAProxy's exporter is open. */
export const scrapedLoadBalancers = (cluster: ClusterSpec): Target[] => {
  const { loadBalancers, virtualAddress, haproxy, monitoring } = cluster
  if (!monitoring.from.length || !haproxy.statsPort) return []
  return virtualAddress ? [...loadBalancers, { ...virtualAddress, name: 'virtual IP' }] : loadBalancers
}

/** Prometheus' files with targets, by name. A host's name goes into `instance`, because common rules count members by that label. */
export const targetFiles = (cluster: ClusterSpec): Record<string, string> => {
  const render = (targets: Target[], port: number) => {
    const lines = targets.map(({ name, address }) =>
      JSON.stringify({
        targets: [`${cluster.monitoring.from.length ? bracket(address) : '127.0.0.1'}:${port}`],
        labels: { cluster: cluster.name, instance: name },
      }),
    )
    return `[${lines.map(line => `\n  ${line}`).join()}\n]\n`
  }
  return {
    'targets.json': render(cluster.members, cluster.etcd.metricsPort),
    'load-balancers.json': render(scrapedLoadBalancers(cluster), cluster.haproxy.statsPort),
  }
}

const folderOf = ({ inventory, name }: Cluster) => join(inventory.directory, 'monitoring', name)

/** The run ends with 15-monitoring in its advice, as long as the local files have other targets than the inventory. */
export const remindOfTargets = (cluster: Cluster): void => {
  const differs = Object.entries(targetFiles(cluster)).some(
    ([name, text]) => textOf(join(folderOf(cluster), name)) !== text,
  )
  if (cluster.monitoring.from.length && differs)
    cluster.reminders.set('targets', ['update the targets of Prometheus:', runbookCommand('15-monitoring')])
}

/** Only after 15-monitoring has written them. So the check for drift fails while Prometheus would miss a member. */
export async function updateTargets(run: Run): Promise<void> {
  const { cluster } = run
  remindOfTargets(cluster)
  // JSON has no header, so this file shows that the folder is managed.
  const jobs = textOf(join(folderOf(cluster), 'prometheus.yml'))
  if (cluster.reminders.has('targets') && jobs?.includes(MANAGED))
    await ensureLocalFiles(run, 'Update the targets of Prometheus', folderOf(cluster), {
      ...targetFiles(cluster),
      'prometheus.yml': jobs,
    })
}
