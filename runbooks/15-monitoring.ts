import { join } from 'node:path'
import { schedulePeriod } from '../lib/backup/schedule.ts'
import { hostsWhere } from '../lib/core/host.ts'
import { runbook } from '../lib/core/runbook.ts'
import { notice } from '../lib/errors/problem.ts'
import { dashboard } from '../lib/monitoring/grafana.ts'
import { renderAlerts, renderScrapeConfig, renderTargets } from '../lib/monitoring/prometheus.ts'
import { ensureLocalFiles } from '../lib/system/local-files.ts'
import { names } from '../lib/util/text.ts'
import preflight from './00-preflight.ts'
import startCluster from './04-cluster.ts'
import backup from './08-backup.ts'

export default runbook(
  import.meta,
  {
    title: 'Monitoring',
    about: `
Writes the files that Prometheus and Grafana need into monitoring/<cluster>, next to the inventory: the targets, the scrape
job, alerts and a dashboard. Run it again when members change.

Each alert names the cluster and the member, and ends with the next command. Alerts cover stopped members, lost quorum, a
full or corrupt database, expiring certificates, missing backups, slow disks and frequent elections. A rolling restart
fires no alert.

Metrics are served only on loopback until monitoring.from in the inventory names your Prometheus. Then the metrics port opens
to that address only, with a rolling restart. So this runbook first runs 00, 04 and 08, which also apply other changes of
the inventory. Metrics hold no keys and no values.

The backup service of 08 reports backup age and certificate expiry through node_exporter. No runbook installs
node_exporter.`,
    takes: ['allow-downtime', 'confirm-cluster'],
    examples: [
      'zx runbooks/15-monitoring.ts',
      'zx runbooks/15-monitoring.ts --dry-run   # what would change, here and on the members',
    ],
    next: ['zx runbooks/status.ts'],
    includes: [preflight, startCluster, backup],
  },
  async run => {
    const { cluster, members, include, report, summary } = run

    await include(preflight)
    await include(startCluster)
    await include(backup)

    const folder = `monitoring/${cluster.name}`
    await ensureLocalFiles(run, `Write ${folder}`, join(cluster.inventory.directory, folder), {
      'targets.json': renderTargets(cluster),
      'prometheus.yml': renderScrapeConfig(cluster),
      'alerts.yml': renderAlerts(cluster, await schedulePeriod(cluster.members)),
      'dashboard.json': `${JSON.stringify(dashboard, null, 2)}\n`,
    })

    const { textfiles } = cluster.monitoring
    const withoutExporter = await hostsWhere(members, async member => !(await member.file(textfiles)))
    if (withoutExporter.length)
      await report(
        notice(
          `Backups and certificates on ${names(withoutExporter)} have no alerts, because ${textfiles} is missing. Install node_exporter there. The next backup then writes the metrics`,
        ),
      )

    await summary(() => ({
      columns: ['copy', 'to'],
      rows: [
        [folder, `/etc/prometheus/etcd/${cluster.name}, again after each change`],
        ['its prometheus.yml', '/etc/prometheus/prometheus.yml: merge it once, then reload Prometheus'],
        ['its dashboard.json', 'Grafana: Dashboards, New, Import'],
      ],
    }))
  },
)
