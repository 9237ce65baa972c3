import { addAbortSignal } from 'node:stream'
import { EXIT } from '../lib/errors/exit-codes.ts'
import {
  refused,
  runbookCommand,
  stopIf,
  unlessInterrupted,
  unreachable,
  usage,
} from '../lib/errors/problem.ts'
import { type Host, reachable } from '../lib/steps/host.ts'
import { sh, upload } from '../lib/steps/script.ts'
import { Secret } from '../lib/util/secret.ts'
import { bytes } from '../lib/util/text.ts'
import { statusFromMetrics } from './etcd/cluster/member-status.ts'
import { requireOneCluster } from './etcd/inventory/cluster.ts'
import { runbook } from './etcd/launcher/runbook.ts'
import { readsInput, refusalOf, withEndpointsFirst } from './tasks/etcdctl/words.ts'

// By hand, you would log in to a member, and run this as root. The admin's key stays there:
//
//   etcdctl --cacert /etc/etcd/ssl/client-ca.crt --cert /etc/etcd/ssl/client/tls.crt --key /etc/etcd/ssl/client/tls.key …

/** Seconds. A watch runs until Ctrl-C, and each other command has etcdctl's own timeout. */
const TIMEOUT = 20 * 86_400
/** Bytes. By default, etcd refuses a request above 1.5 MiB. */
const MAX_INPUT = 20e6

export default runbook(
  import.meta,
  {
    title: 'etcdctl',
    summary: 'Run etcdctl as the admin, on a member',
    examples: [
      'zx runbooks/etcdctl.ts get --prefix --keys-only /billing/',
      'zx runbooks/etcdctl.ts put /billing/rates <rates.json',
      'zx --cluster demo --limit etcd2 runbooks/etcdctl.ts endpoint status',
    ],
    exitCodes: "etcdctl's own, or 2 usage, 3 no ssh login, 5 refused, 130 Ctrl-C",
    readOnly: true,
    wraps: 'etcdctl',
    targetHosts: 'members',
    watches: () => true,
    prepare: (_, { cluster, words }) => {
      requireOneCluster('etcdctl', cluster)
      return stopIf(refusalOf(words))
    },
  },
  async ({ members, options: { words }, ctrlC }) => {
    try {
      // 1. Choose the member.
      const member = await chooseMember(members)

      // 2. Run the command there. Each word is quoted.
      const input = readsInput(words) ? sh`<"$SESSION"/${upload(await readInput(ctrlC!))}` : []
      const stdout = (chunk: Buffer) => process.stdout.write(chunk)
      const result = await member.$({ timeout: TIMEOUT, nothrow: true, stdout })`
        etcdctl_for_operator ${withEndpointsFirst(words)} ${input}`

      // 3. Pass its errors and its exit code on.
      process.stderr.write(result.stderr)
      process.exitCode = result.exitCode ?? EXIT.failed
    } catch (error) {
      // Ctrl-C closes the connections.
      if (!ctrlC?.aborted) throw error
      process.exitCode = EXIT.interrupted
    }
  },
)

/** A member that serves, or else one that runs. Without quorum, that member still answers some commands. */
async function chooseMember(members: Host[]) {
  const rank = async (member: Host) => {
    const [{ status, isFrozen }, { MainPID = '0' }] = await Promise.all([
      statusFromMetrics(member),
      member.unit('etcd.service'),
    ])
    return status?.isLearner === false ? 2 : Number(MainPID !== '0' && !isFrozen)
  }
  const candidates = reachable(members)
  if (!candidates.length) throw members[0]!.unreachable ?? unreachable('Cannot log in to any member')
  // A member whose state is unknown may well answer.
  const ranks = await Promise.all(
    candidates.map(member => rank(member).catch(error => unlessInterrupted(error) && 0.5)),
  )
  const best = Math.max(...ranks)
  if (!best) throw refused('etcd answers on no member', { next: runbookCommand('status') })
  return candidates[ranks.indexOf(best)]!
}

async function readInput(signal: AbortSignal) {
  const chunks: Buffer[] = []
  let size = 0
  for await (const chunk of addAbortSignal(signal, process.stdin)) {
    chunks.push(chunk)
    size += chunk.length
    if (size > MAX_INPUT)
      throw usage(`The input is larger than ${bytes(MAX_INPUT)}`, { state: 'etcdctl did not run' })
  }
  return new Secret(Buffer.concat(chunks))
}
