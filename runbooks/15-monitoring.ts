import { basename, join, relative } from 'node:path'
import { fileURLToPath } from 'node:url'
import { notice, runbookCommand, warning } from '../lib/errors/problem.ts'
import { type Cluster, type Host, hostsWhere, onAll, reachable } from '../lib/steps/host.ts'
import { partOf } from '../lib/steps/run.ts'
import { quote } from '../lib/util/quote.ts'
import { names } from '../lib/util/text.ts'
import preflight from './00-preflight.ts'
import startCluster from './04-cluster.ts'
import haproxy, { setUpLoadBalancers } from './07-haproxy.ts'
import backup from './08-backup.ts'
import { schedulePeriod } from './etcd/backup/schedule.ts'
import { quorum } from './etcd/cluster/state.ts'
import { checkVersionsFirst } from './etcd/cluster/versions.ts'
import { template } from './etcd/config/template.ts'
import type { ClusterSpec } from './etcd/inventory/cluster.ts'
import { clientCaFile, peerCaFile } from './etcd/inventory/paths.ts'
import { runbook } from './etcd/launcher/runbook.ts'
import { keepsOldRules } from './etcd/network/firewall/in-use.ts'
import { ensureLocalFiles } from './etcd/network/monitoring-files.ts'
import { scrapedLoadBalancers, targetFiles } from './etcd/network/scrape-targets.ts'
import { inspectCertificate, YEAR } from './etcd/pki/certificate.ts'
import { daysToReplaceCa } from './etcd/pki/validity.ts'
import { dashboard } from './tasks/15-monitoring/grafana.ts'

const DAY = 86_400

export default runbook(
  import.meta,
  {
    title: 'Monitoring',
    summary: 'Write Prometheus alerts and a dashboard',
    traits: { appliesInventory: 'part' },
    extraCommonOptions: ['allow-downtime', 'confirm-cluster'],
    examples: [
      'zx runbooks/15-monitoring.ts --dry-run  # show what would change',
      'zx runbooks/15-monitoring.ts            # write monitoring/<cluster>',
    ],
    next: runbookCommand('status'),
    includes: [preflight, startCluster, haproxy, backup],
    changesSettings: () => /^(listen-metrics-urls|etcd\.metricsPort|monitoring\.from)$/,
  },
  async run => {
    const { cluster, members, include, report, summary } = run

    await checkVersionsFirst(run)
    await include(preflight)
    const hasOldRules = await keepsOldRules(run)
    await include(startCluster)
    if (cluster.loadBalancers.length) await include(partOf(haproxy, setUpLoadBalancers))
    await include(backup)
    // The firewall needed its rules for the old metrics port until now.
    if (hasOldRules) await include(preflight)

    const folder = `monitoring/${cluster.name}`
    await ensureLocalFiles(run, `Write ${folder}`, join(cluster.inventory.directory, folder), {
      ...targetFiles(cluster),
      'prometheus.yml': template('prometheus.yml', {
        cluster: cluster.name,
        isLoopbackOnly: !cluster.monitoring.from.length,
      }),
      'alerts.yml': template('alerts.yml', await alertValues(cluster)),
      'dashboard.json': `${JSON.stringify(dashboard, null, 2)}\n`,
    })

    const { from, textfiles } = cluster.monitoring
    if (!from.length)
      await report(
        warning(
          'Members serve metrics only on 127.0.0.1, so a Prometheus on another machine cannot use these targets',
          {
            next: 'set monitoring.from to its address and turn on firewall in the inventory, then run this again',
          },
        ),
      )
    else if (cluster.loadBalancers.length && !cluster.haproxy.statsPort)
      await report(warning('No alert covers the load balancers, because haproxy.statsPort is 0'))
    const withoutExporter = await hostsWhere(members, async member => !(await member.file(textfiles)))
    if (withoutExporter.length)
      await report(
        notice(
          `${textfiles} is missing on ${names(withoutExporter)}. Install node_exporter there, or no alert covers the certificates there. The next backup then writes the metrics`,
        ),
      )

    await summary(() => ({
      columns: ['copy', 'to'],
      rows: [
        [folder, `/etc/prometheus/etcd/${cluster.name}, again after each change`],
        ['its prometheus.yml', '/etc/prometheus/prometheus.yml: add to the existing lists, then reload'],
        ['its dashboard.json', 'Grafana: Dashboards, New, Import'],
      ],
    }))
  },
)

/** The options that select this cluster, in the root of the repository, or else in the inventory's folder. */
function targetOptions({ name, inventory }: ClusterSpec) {
  const inside = relative(fileURLToPath(new URL('..', import.meta.url)), inventory.file)
  const file = inside.startsWith('..') ? basename(inventory.file) : inside
  return `${file === 'hosts.yaml' ? '' : `--hosts ${quote(file)} `}--cluster ${name}`
}

/** How long before its expiry this CA fires an alert. That is never later than 60 days. */
async function caSeconds(members: Host[], path: string) {
  const cas = (await onAll(reachable(members), member => member.text(path))).flatMap(
    (pem = '') => inspectCertificate(pem) ?? [],
  )
  return (cas.length ? Math.max(60, ...cas.map(daysToReplaceCa)) : YEAR) * DAY
}

/** The values of alerts.yml. */
async function alertValues(cluster: Cluster) {
  const { name, members, pki } = cluster
  return {
    cluster: name,
    clusterOptions: targetOptions(cluster),
    members: members.length,
    quorum: quorum(members.length),
    // Short-lived certificates must not fire the alert all the time.
    renewalSeconds: Math.min(14, (pki.leafDays ?? YEAR) / 4) * DAY,
    clientCaSeconds: await caSeconds(members, clientCaFile),
    peerCaSeconds: await caSeconds(members, peerCaFile),
    backupSeconds: (await schedulePeriod(members)) ?? DAY,
    hasLoadBalancers: scrapedLoadBalancers(cluster).length > 0,
    virtualIp: cluster.virtualAddress?.address ?? '',
    hasCopies: Boolean(cluster.backup.elsewhere),
    textfiles: cluster.monitoring.textfiles,
  }
}
