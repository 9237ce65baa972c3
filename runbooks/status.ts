import { setTimeout as sleep } from 'node:timers/promises'
import { failed, unreachable } from '../lib/errors/problem.ts'
import type { Run } from '../lib/steps/run.ts'
import { count } from '../lib/util/text.ts'
import { refusesLogin } from './etcd/health/finding.ts'
import { readStatus } from './etcd/health/status/status.ts'
import { type Status, statusTable } from './etcd/health/status/table.ts'
import { requireOneCluster } from './etcd/inventory/cluster.ts'
import { load } from './etcd/inventory/load.ts'
import { runbook } from './etcd/launcher/runbook.ts'

export default runbook(
  import.meta,
  {
    title: 'Status',
    summary: 'Show health, problems and how to fix them',
    examples: [
      'zx runbooks/status.ts                         # show all clusters',
      'zx runbooks/status.ts --cluster demo --watch  # watch one cluster',
      `zx runbooks/status.ts --json | jq 'select(.event == "status")'`,
    ],
    exitCodes: '0 healthy, 1 degraded, 2 usage, 3 no member answers',
    options: { watch: 'refresh the status every 5 s until Ctrl-C' },
    readOnly: true,
    clusters: ({ hosts, cluster, limit, own }) =>
      cluster || limit.length || own.has('watch') ? undefined : load(hosts),
    watches: options => options.own.has('watch'),
    prepare: (_, { own, cluster }) => {
      if (own.has('watch')) requireOneCluster('--watch', cluster)
    },
  },
  async run => {
    const { cluster, options } = run

    const status = options.own.has('watch') ? await watch(run) : await showOnce(run)
    if (!status) return

    const state = status.summary
    const urgent = status.findings.filter(({ level }) => level === 'fail').length
    if (cluster.members.every(refusesLogin))
      throw unreachable(`Cannot log in to any member of ${cluster.name}`, { state })
    if (status.health === 'down') throw unreachable(`No member of ${cluster.name} answers`, { state })
    if (urgent) throw failed(`${cluster.name} has ${count(urgent, 'urgent problem')}`, { state })
  },
)

async function showOnce({ cluster, hosts, table, emit }: Run): Promise<Status> {
  const status = await readStatus(cluster, hosts)
  table(statusTable(status))
  emit({ event: 'status', ...status })
  return status
}

/** Returns the last status that was shown before Ctrl-C. */
async function watch({ cluster, hosts, emit, reconnect, ctrlC }: Run): Promise<Status | undefined> {
  let last: Status | undefined
  while (!ctrlC?.aborted) {
    await reconnect()
    const status = await readStatus(cluster, hosts)
    // Ctrl-C closes the connections, so this status would show every host as unreachable.
    if (ctrlC?.aborted) break
    emit({ event: 'status', ...status, watched: { changed: !last || hasChanged(last, status) } })
    last = status
    await sleep(5000, undefined, { signal: ctrlC }).catch(() => {})
  }
  return last
}

/** Ignores sizes, ages and raft indexes, which change all the time. */
export const hasChanged = (before: Status, after: Status): boolean => {
  const essentials = ({ summary, members, findings }: Status) =>
    JSON.stringify([
      summary.replace(/, from [^.]*$/, ''),
      members.map(({ id, role, version, backends }) => [id, role, version, backends]),
      findings.map(({ host, kind }) => [host, kind]),
    ])
  return essentials(before) !== essentials(after)
}
