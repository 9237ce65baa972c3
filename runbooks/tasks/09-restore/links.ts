import { EXIT } from '../../../lib/errors/exit-codes.ts'
import { failed, Problem, refused } from '../../../lib/errors/problem.ts'
import { type Host, onAll } from '../../../lib/steps/host.ts'
import { closedPorts } from '../../etcd/network/closed-ports.ts'
import { resumeOrGiveUp } from './give-up.ts'
import { includedMembers, type RestoreRun } from './options.ts'
import { membersIn, type RestoreMarker } from './progress.ts'
import { hasNewMachine } from './set-up.ts'

// The restored members form a new cluster, so they must be able to connect to each other.

/** The first pair of members whose peer ports are closed in both directions. One direction is enough for raft. */
async function cutLink(members: Host[]) {
  const closed = (await onAll(members, member => closedPorts(member, members)))
    .flat()
    .filter(({ to, ports }) => ports.includes(to.cluster.etcd.peerPort))
  const link = closed.find(one => closed.some(({ from, to }) => from === one.to && to === one.from))
  if (!link) return
  const { from, to, next } = link
  return {
    message: `${from.name} and ${to.name} cannot connect to each other`,
    because: `the restored members need port ${to.cluster.etcd.peerPort} to form a cluster`,
    next: [`repair the network between them. Start with ${to.name}:`, next],
  }
}

/** Only for a new restore. An interrupted restore has stopped the members, and its majority may be able to serve. */
export async function cannotFormCluster(run: RestoreRun) {
  const { cluster, options } = run
  if (options.own.has('rehearse')) return
  // A dry run has not opened the managed firewalls for a new machine.
  if (options.dryRun && cluster.firewall.tool !== 'off' && (await hasNewMachine(run))) return
  const link = await cutLink(includedMembers(run))
  if (!link) return
  const { message, because, next } = link
  return refused(message, { because, next: [next, 'Then run the restore again'] })
}

/** Throws the error of a restored member that does not become healthy. If a link is cut, it names that link instead. */
export const suspectLinks =
  (run: RestoreRun, marker: RestoreMarker) =>
  async (error: unknown): Promise<never> => {
    if (!(error instanceof Problem) || error.exit !== EXIT.failed) throw error
    run.cluster.facts.clear()
    // The first error is the better one if a host no longer answers.
    const link = await cutLink(membersIn(run, marker.newCluster)).catch(() => undefined)
    if (!link) throw error
    throw failed(link.message, {
      output: error.details.output,
      because: link.because,
      state: 'the restored data is in place. Members that started keep running',
      next: [link.next, resumeOrGiveUp(marker)],
    })
  }
