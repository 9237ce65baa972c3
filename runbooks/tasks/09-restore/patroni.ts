import { type Problem, warning } from '../../../lib/errors/problem.ts'
import type { Cluster } from '../../../lib/steps/host.ts'
import { command } from '../../../lib/util/quote.ts'
import { linesOf } from '../../../lib/util/text.ts'
import { listedNamespaces, patroniPrefixes } from '../../etcd/clients/patroni.ts'
import { inspect, serving } from '../../etcd/cluster/state.ts'
import { bringsBackAccess } from './access.ts'
import type { RestoreRun } from './options.ts'

/** Bytes. etcd loads all values to list the keys, so a larger database would delay a restore. */
const QUICK_TO_LIST = 100e6

/** Whether Patroni uses the cluster, in any namespace. `unknown` if the cluster is down or large. */
export const patroniUse = async (cluster: Cluster): Promise<PatroniUse> => {
  if (listedNamespaces(cluster).length) return 'yes'
  const [member] = serving(await inspect(cluster))
  if (!member || member.status!.used > QUICK_TO_LIST) return 'unknown'
  const keys = linesOf(await member.output('client_keys'))
  if (patroniPrefixes(keys).length) return 'yes'
  return keys.at(-1) === 'complete' ? 'no' : 'unknown'
}
type PatroniUse = 'yes' | 'no' | 'unknown'

// A restore brings back an old `leader` and `status`. A running replica can find its own name in `leader`, and promote itself.
// The old WAL position in `status` also lets a lagging replica pass `maximum_lag_on_failover`.
const OLD_KEYS =
  "The restore sets back Patroni's keys, so a lagging replica can become the primary and lose rows."

const ifUsed = (uses: PatroniUse[], sentence: string) => {
  if (uses.includes('yes')) return sentence
  if (uses.includes('unknown')) return `${sentence}. Ignore this if no Patroni uses the cluster`
}

/** Asks for the cluster's name before a restore. A pause of Patroni does not help, because the restore also sets it back. */
export async function confirmRestore({ cluster, report, agreeByName }: RestoreRun, question: string) {
  await report(bringsBackAccess(cluster))
  const use = await patroniUse(cluster)
  const message = ifUsed([use], 'Stop Patroni on every replica before the restore')
  if (!message) return agreeByName(question)
  // --confirm-cluster and --dry-run do not show the question.
  const next = [
    `${OLD_KEYS} Note the node with the PostgreSQL primary. On each other node:`,
    command('systemctl stop patroni'),
  ]
  await report(warning(message, { next }))
  await agreeByName(`${question}
${message}.
PostgreSQL becomes read-only until you restart Patroni, if the restored data has authentication on.`)
}

/** A warning after a restore. With authentication on, etcd also does not answer requests with a token from before it. */
export const restartPatroni = (...uses: PatroniUse[]): Problem | undefined => {
  const message = ifUsed(uses, 'Restart Patroni now, but only on the last primary')
  if (!message) return
  return warning(message, {
    next: [
      `${OLD_KEYS} Keep Patroni stopped on the replicas. On the last primary:`,
      command('systemctl restart patroni'),
      'Wait until this shows that node as the leader:',
      command('patronictl list'),
      'Only then, on each other node:',
      command('systemctl restart patroni'),
    ],
  })
}
