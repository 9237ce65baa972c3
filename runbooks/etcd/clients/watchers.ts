import { type Problem, refused } from '../../../lib/errors/problem.ts'
import { INTEGER } from '../../../lib/steps/answers.ts'
import { onAll, reachable } from '../../../lib/steps/host.ts'
import { sh } from '../../../lib/steps/script.ts'
import { listedFew } from '../../../lib/util/text.ts'
import { type ClusterState, serving } from '../cluster/state.ts'
import { clientFolders } from './access.ts'
import { RESTART_VIP_MANAGER } from './patroni-commands.ts'

// vip-manager and confd watch Patroni's keys with Patroni's login, and write no key that would show them.
// While etcd refuses them, they keep running, and miss each switchover.

const numberIn = (output?: string) => (INTEGER.test(output?.trim() ?? '') ? Number(output) : undefined)

/** The open watch streams. Each Patroni node has one, and so has each vip-manager. Undefined if a member does not report them. */
export const countWatchStreams = async (state: ClusterState): Promise<number | undefined> => {
  if (reachable(state.members).length < state.members.length) return
  const read = sh`metrics ${state.etcd.metricsPort} 's/^etcd_debugging_mvcc_watch_stream_total //p'`
  const counts = await onAll(serving(state), ({ output }) => output(read).then(numberIn))
  return counts.includes(undefined) ? undefined : counts.reduce((sum, count) => sum! + count!, 0)
}

/** A locked-out program repeats its request at least once a second. The probes of a run cause fewer refusals. */
const [SECONDS, MANY_REFUSALS] = [15, 10]

/** For status: whether etcd keeps refusing a program that uses a folder of Patroni. */
export const lockedOutWatcher = async (state: ClusterState): Promise<Problem | undefined> => {
  const users = clientFolders(state).flatMap(({ program, user }) => (program === 'patroni' ? user : []))
  if (!users.length) return
  const read = sh`refused_requests ${SECONDS} ${users}`
  const counts = await onAll(serving(state), ({ output }) => output(read).then(numberIn))
  if (counts.reduce((sum: number, count = 0) => sum + count, 0) < MANY_REFUSALS) return
  return refused('etcd keeps refusing a program, such as vip-manager, that lacks the current password', {
    next: [
      `it misses each switchover. Give Patroni, vip-manager and confd their password, as the README.md in the folder of ${listedFew(users)} shows. Then, on each node:`,
      RESTART_VIP_MANAGER,
      `This finding ends ${SECONDS} s after the last refusal.`,
    ],
  })
}
