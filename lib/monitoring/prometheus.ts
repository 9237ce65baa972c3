import { readFileSync } from 'node:fs'
import { quorum } from '../cluster/state.ts'
import type { ClusterSpec } from '../inventory/cluster.ts'
import { bracket } from '../inventory/formats.ts'
import { HEADER } from '../system/files.ts'

const DAY = 86_400

/** targets.json. The member's name goes into `instance`, because common rules count members by dropping that label. */
export const renderTargets = ({ name, members, etcd, monitoring }: ClusterSpec): string => {
  const lines = members.map(member => {
    const address = monitoring.from.length ? bracket(member.address) : '127.0.0.1'
    return JSON.stringify({
      targets: [`${address}:${etcd.metricsPort}`],
      labels: { cluster: name, instance: member.name },
    })
  })
  return `[\n  ${lines.join(',\n  ')}\n]\n`
}

const LOOPBACK_NOTE = `
# Without monitoring.from in the inventory, only an agent on a member itself can read its metrics.
# Keep only that member's line in the agent's targets.json.`

/** The lines for prometheus.yml. */
export const renderScrapeConfig = ({ name, monitoring }: ClusterSpec): string => `${HEADER}
# Merge this into /etc/prometheus/prometheus.yml, and copy this folder to /etc/prometheus/etcd/${name}.
# For another cluster, add a line to both lists.${monitoring.from.length ? '' : LOOPBACK_NOTE}
rule_files:
  - etcd/${name}/alerts.yml
scrape_configs:
  - job_name: etcd # the alerts use this name
    file_sd_configs:
      - files:
          - etcd/${name}/targets.json
`

/** alerts.yml for a cluster that takes a backup every `backupPeriod` seconds. */
export const renderAlerts = ({ name, members, pki }: ClusterSpec, backupPeriod = DAY): string => {
  const values: Record<string, string | number> = {
    CLUSTER: name,
    MEMBERS: members.length,
    QUORUM: quorum(members.length),
    // Short-lived certificates must not fire the alert all the time.
    RENEWAL: Math.min(14, pki.leafDays / 4) * DAY,
    PERIOD: backupPeriod,
  }
  const template = readFileSync(new URL('./alerts.yml', import.meta.url), 'utf8')
  return template.replace(/\b(CLUSTER|MEMBERS|QUORUM|RENEWAL|PERIOD)\b/g, word => String(values[word]))
}
