import { retry } from 'zx'
import type { ClusterSpec, HostSpec } from '../../../runbooks/etcd/inventory/cluster.ts'
import { url } from '../../../runbooks/etcd/inventory/formats.ts'
import type { Operation } from '../../reliability/checker/history.ts'
import { writer } from '../../reliability/load/clients.ts'
import type { Identity } from '../../reliability/load/gateway.ts'
import { grpc } from '../../reliability/load/grpc.ts'
import { longestGap, type Window } from '../measure.ts'

const WRITES_PER_SECOND = 20
const TIMEOUT_MS = 2000

/** The longest gap of any one writer, and the failed writes of all writers. Pure. */
export const disruption = (histories: Operation[][], window: Window) => ({
  gapMs: Math.round(Math.max(...histories.map(operations => longestGap(operations, window)))),
  failedWrites: histories
    .flat()
    .filter(({ call, outcome }) => outcome !== 'ok' && call >= window.from && call < window.to).length,
})

/**
 * Starts one writer on `member`. Without it, as many writers as there are members connect to the load balancer.
 * They use gRPC with a certificate. The HTTP gateway needs a token, and a member forgets its tokens when it restarts.
 */
export const startWriters = (
  { members, loadBalancers, haproxy, etcd }: ClusterSpec,
  identity: Identity,
  member?: HostSpec,
) => {
  const endpoint = member
    ? url('https', member.address, etcd.clientPort)
    : url('https', loadBalancers[0]!.address, haproxy.port)
  const histories = (member ? [member] : members).map((): Operation[] => [])
  let isStopped = false
  let number = 0
  const shared = {
    random: Math.random,
    timeout: TIMEOUT_MS,
    prefix: '/writers/',
    stopped: () => isStopped,
    next: () => ++number,
  }
  let errors = new Set<string>()
  const running = histories.map(operations => {
    const call = grpc(identity)
    return writer(
      { ...shared, operations },
      (request, options) =>
        call(endpoint, ...request, options).catch(error => {
          errors.add(error.message)
          throw error
        }),
      WRITES_PER_SECOND,
    )
  })

  const untilAllWrite = async (): Promise<number> => {
    const since = performance.now()
    const writes = (operations: Operation[]) =>
      operations.some(({ call, outcome }) => outcome === 'ok' && call > since)
    await retry(1200, 100, () => {
      if (!histories.every(writes)) throw new Error('a writer got no answer for 2 minutes')
    })
    return performance.now()
  }

  return {
    /** Runs `work`, and adds its `disruption` and the writers' errors. A gap that outlasts the work counts in full. */
    during: async <T>(work: () => Promise<T>) => {
      const from = await untilAllWrite()
      errors = new Set()
      const result = await work()
      const to = await untilAllWrite()
      return { ...result, ...disruption(histories, { from, to }), errors: [...errors] }
    },
    stop: async () => {
      isStopped = true
      await Promise.all(running)
    },
  }
}

export type Writers = ReturnType<typeof startWriters>
