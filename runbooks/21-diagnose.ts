import { setTimeout as sleep } from 'node:timers/promises'
import { failed, unreachable } from '../lib/errors/problem.ts'
import type { Run } from '../lib/steps/run.ts'
import { requireOneCluster } from './etcd/inventory/cluster.ts'
import { runbook } from './etcd/launcher/runbook.ts'
import { measure } from './tasks/21-diagnose/measure.ts'
import { diagnose } from './tasks/21-diagnose/report.ts'

// Finds out why etcd is slow. By hand, you would read these on each member, wait, and read them again:
//
//   curl -s http://127.0.0.1:2381/metrics     the time of each fsync, and the requests
//   cat /proc/PID/task/*/schedstat            how long etcd waits for a CPU
//   ss -tin                                   the round trip to each peer, and the bytes of each client
//
// On a client's machine, `ss -tnp` then shows which program has a connection.

const SECONDS = { once: 15, watch: 5 }

export default runbook(
  import.meta,
  {
    title: 'Diagnose',
    summary: 'Find out why etcd is slow',
    examples: [
      'zx runbooks/21-diagnose.ts          # measure for 15 s, and name the cause',
      'zx runbooks/21-diagnose.ts --watch  # keep the figures current',
      `zx runbooks/21-diagnose.ts --json | jq 'select(.event == "diagnosis")'`,
    ],
    exitCodes: '0 no fault, 1 a fault or an unread member, 2 usage, 3 no ssh login',
    options: { watch: 'measure again every 5 s until Ctrl-C' },
    readOnly: true,
    needsEveryHost: true,
    watches: options => options.own.has('watch'),
    prepare: (_, { own, cluster }) => {
      if (own.has('watch')) requireOneCluster('--watch', cluster)
    },
  },
  async run => {
    const { cluster, options } = run

    const diagnosis = options.own.has('watch') ? await watch(run) : await showOnce(run)
    if (!diagnosis) return

    const { summary, causes, obstacles } = diagnosis
    if (cluster.members.every(member => member.unreachable))
      throw unreachable(`Cannot log in to any member of ${cluster.name}`)
    if ([...causes, ...obstacles].some(({ level }) => level === 'fail')) throw failed(summary)
  },
)

async function showOnce({ cluster, emit }: Run) {
  cluster.showProgress(`measuring for ${SECONDS.once} s`)
  const diagnosis = diagnose(cluster, await measure(cluster, SECONDS.once))
  emit({ event: 'diagnosis', ...diagnosis })
  return diagnosis
}

/** Returns the last diagnosis that was shown before Ctrl-C. */
async function watch({ cluster, emit, reconnect, ctrlC }: Run) {
  let last: ReturnType<typeof diagnose> | undefined
  while (!ctrlC?.aborted) {
    await reconnect()
    // Without a host that answers, the measurement ends immediately.
    const pause = sleep(SECONDS.watch * 1000, undefined, { signal: ctrlC }).catch(() => {})
    const [measurement] = await Promise.all([measure(cluster, SECONDS.watch), pause])
    // Ctrl-C closes the connections, so no member would be measured.
    if (ctrlC?.aborted) break
    last = diagnose(cluster, measurement)
    emit({ event: 'diagnosis', ...last, watched: { changed: true } })
  }
  return last
}
