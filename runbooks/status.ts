import { setTimeout as sleep } from 'node:timers/promises'
import { failed, unreachable, usage } from '../lib/errors/problem.ts'
import type { Run } from '../lib/steps/run.ts'
import { count } from '../lib/util/text.ts'
import { readStatus } from './etcd/health/status/status.ts'
import { type Status, statusTable } from './etcd/health/status/table.ts'
import { load } from './etcd/inventory/load.ts'
import { runbook } from './etcd/launcher/runbook.ts'

export default runbook(
  import.meta,
  {
    title: 'Status',
    summary: 'Show health, problems and how to fix them',
    about: `
Shows each member's role, database size, certificate expiry, HAProxy state and last good backup. Each member is queried on
its own host, on its client port, and must answer a linearizable read. A member that runs but cannot be queried has the
role "unknown". The usual cause is a wrong certificate.

Each finding is printed below the table, with the next command. ✗ is urgent, and ! can wait until the morning. The findings
include the etcd items of the CIS Kubernetes Benchmark: file permissions, and ports that require no certificate.
A file that cannot be read is a finding too. It is urgent, unless it belongs to a feature that the cluster does not use.
Hashes are compared to find a member with corrupt data. Above 100 MB, these are the hashes of the last compaction.

It changes nothing, takes no lock, and also works when members or hosts are down. The exit code is 0 if the cluster is
healthy, 1 if it is degraded (any ✗), and 3 if no member answers. Without --cluster, it shows all clusters.

--watch refreshes the status every 5 seconds until Ctrl-C. Without a terminal, it prints a new block after each change. It
reconnects to hosts that come back. The last status decides the exit code.

To check by hand, use etcdctls or curl on any member. The v3 API answers POST requests under /v3/. The v2 API (/v2/members)
is off. These runbooks refuse enable-v2 in etcd 3.4 and 3.5, and etcd 3.6 has removed it.

  etcdctls endpoint health --cluster -w table
  etcdctls member list -w table
  cd /etc/etcd/ssl
  set -- --cacert client-ca.crt --cert client/tls.crt --key client/tls.key
  curl "$@" https://etcd1:2379/health
  curl "$@" https://etcd1:2379/version
  curl "$@" https://etcd1:2379/v3/cluster/member/list -d '{}'`,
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
    prepare: (_, { own, cluster = '' }) => {
      if (own.has('watch') && /^all$|[,/]/.test(cluster))
        throw usage('--watch shows one cluster at a time', { next: 'name it: --cluster NAME' })
    },
  },
  async run => {
    const { cluster, options } = run

    const status = options.own.has('watch') ? await watch(run) : await showOnce(run)
    if (!status) return

    const state = status.summary
    const urgent = status.findings.filter(({ level }) => level === 'fail').length
    if (status.health === 'down') throw unreachable(`No member of ${cluster.name} answers`, { state })
    if (urgent) throw failed(`${cluster.name} is degraded: ${count(urgent, 'urgent problem')}`, { state })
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
      summary,
      members.map(({ id, role, version, backends }) => [id, role, version, backends]),
      findings.map(({ host, kind }) => [host, kind]),
    ])
  return essentials(before) !== essentials(after)
}
