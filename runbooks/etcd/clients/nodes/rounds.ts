import { basename } from 'node:path'
import { unlessInterrupted } from '../../../../lib/errors/problem.ts'
import { dependentsOn } from '../../cluster/dependent-units.ts'
import type { NodeState } from './layout.ts'
import { restartsOf } from './turn.ts'

// Which nodes get their files at the same time. A round has at most one node with a change that no node has passed yet.
// So bad files reach only one working node. Nodes that may stand in for each other never share a round.

/** Many more restarts could overload a machine, and its checks would then fail. */
const MOST_ON_MACHINE = 32

/** The nodes of a client that wait for their files, in their order. */
export type Queue = {
  nodes: NodeState[]
  restartsAll: boolean
  /** The client works on no node until it has its files. So its nodes wait for no other node. */
  isLockedOut: boolean
}

/** `app` for app.service and app@1.service. Clients without a unit may be replicas too, so they share the empty name. */
const serviceOf = (unit = ''): string => unit.split('@')[0]!.replace(/\.service$/, '')

/** `create ca.crt`, `update .key`: the same words for the same change of any client. A bare restart also needs a pass. */
const changesOf = ({ folder, delivery }: NodeState): string[] => [
  'restart',
  ...delivery!.changes
    .filter(({ resource }) => resource.startsWith('file '))
    .map(({ how, resource }) => `${how} ${basename(resource).replace(`${folder.user}.`, '.')}`),
]

/** Only a restart or a check shows that the client works with its files. A change without `restarts` gets no check. */
const isProof = (state: NodeState, restartsAll: boolean): boolean => {
  const { check, changes } = state.delivery!
  const isChecked = check && (state.isResumed || changes.some(({ restarts }) => restarts))
  return Boolean(isChecked || restartsOf(state, restartsAll).length)
}

/** What a node needs for itself. `serving` protects working replicas, and `local` the files and units of its machine. */
async function claimsOf(state: NodeState) {
  const { node, folder, delivery } = state
  const own = delivery!.processes.map(({ name }) => name)
  // systemd restarts these with the unit. Undefined if they are unknown.
  const dependents = folder.program
    ? []
    : await dependentsOn(node, own).catch(error => void unlessInterrupted(error))
  const units = [...own, ...(dependents ?? []).map(({ name }) => name)]
  return {
    isUnknown: !dependents,
    serving: [`client ${folder.user}`, ...[folder.access.unit, ...units].map(serviceOf)],
    local: [...units, ...delivery!.files.map(({ path }) => path)].map(one => `${node.machine} ${one}`),
  }
}

/** `next` removes the nodes of the next round from their queues. `passed` records a node whose delivery has succeeded. */
export async function roundsOf<Own extends Queue>(queues: Own[], isOneAtATime: boolean) {
  const all = await Promise.all(
    queues.flatMap(queue =>
      queue.nodes.map(async state => ({
        queue,
        state,
        isProof: isProof(state, queue.restartsAll),
        ...(await claimsOf(state)),
      })),
    ),
  )
  const passed = new Set<string>()
  const rankOf = ({ queue, state, isProof }: (typeof all)[number]) =>
    [queue.isLockedOut, state.isResumed, isProof, true].findIndex(Boolean)

  const next = () => {
    const round: typeof all = []
    const taken = new Set<string>()
    let hasTrial = false
    const candidates = all.filter(({ queue, state }) =>
      queue.isLockedOut ? queue.nodes.includes(state) : queue.nodes[0] === state,
    )
    for (const one of candidates.toSorted((a, b) => rankOf(a) - rankOf(b))) {
      const { queue, state, serving, local } = one
      const isTrial = !queue.isLockedOut && !changesOf(state).every(change => passed.has(change))
      const isFull =
        round.filter(other => other.state.node.machine === state.node.machine).length >= MOST_ON_MACHINE
      const isTaken = [...local, ...(queue.isLockedOut ? [] : serving)].some(claim => taken.has(claim))
      const isAlone = isOneAtATime || [one, ...round].some(({ isUnknown }) => isUnknown)
      if (round.length && (isAlone || isFull || isTaken || (isTrial && hasTrial))) continue
      round.push(one)
      hasTrial ||= isTrial
      for (const claim of [...serving, ...local]) taken.add(claim)
      queue.nodes.splice(queue.nodes.indexOf(state), 1)
    }
    return round
  }
  return {
    next,
    passed: (state: NodeState): void => {
      if (all.find(one => one.state === state)!.isProof)
        for (const change of changesOf(state)) passed.add(change)
    },
  }
}
