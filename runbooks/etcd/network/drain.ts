import { failed, firstFailure, type Problem, refused, runbookCommand } from '../../../lib/errors/problem.ts'
import { gather } from '../../../lib/steps/facts.ts'
import { type Cluster, type Host, hostsWhere, onAll, reachable } from '../../../lib/steps/host.ts'
import type { DrainedWork } from '../../../lib/steps/rolling-restart.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { sh } from '../../../lib/steps/script.ts'
import { waitFor } from '../../../lib/steps/wait.ts'
import type { Member } from '../cluster/state.ts'
import { haproxySocket } from '../inventory/paths.ts'
import { backends, hasHaproxy, runsHaproxy } from './haproxy.ts'

/** Seconds. HAProxy needs two health checks, one second apart. */
const RISE_TIMEOUT = 5

type Named = { name: string }

/** `states` is empty for an unmanaged HAProxy. A drain needs a client for HAProxy's socket. */
export const readDrains = async (host: Host) => {
  const { isManaged, isActive, canDrain, states } = await gather({
    isManaged: hasHaproxy(host),
    isActive: runsHaproxy(host),
    canDrain: host.test('has_socket_client'),
    states: backends(host),
  })
  return {
    canDrain,
    isUnread: isManaged && isActive && !states.size,
    states: isManaged ? states : new Map<string, string>(),
  }
}

/** Reads the load balancers while `reading` reads the members, so that the next drain or its end needs no round trip. */
export const withDrainsRead = async <T>(cluster: Cluster, reading: Promise<T>): Promise<T> =>
  (await Promise.all([reading, Promise.allSettled(reachable(cluster.loadBalancers).map(readDrains))]))[0]

const setState = (member: string, state: 'drain' | 'ready') =>
  sh`haproxy_command ${haproxySocket} ${`set server etcd/${member} state ${state}`}`

const needsDrain = async (host: Host, member: string) => {
  const { canDrain, states } = await readDrains(host)
  const hasOther = [...states].some(([other, state]) => other !== member && state === 'UP')
  return canDrain && hasOther && states.get(member) === 'UP'
}

/** A load balancer may have no other member, so its clients would get no answer. `doing` starts the message. */
export const lastBackend = async (
  { cluster, name, status }: Member,
  doing = `Not restarting ${name}`,
): Promise<Problem | undefined> => {
  const state = `${name} is unchanged, and still serves`
  const next = [
    'update and test HAProxy:',
    runbookCommand('07-haproxy'),
    'Then run the same command again. To accept an outage instead, add --allow-downtime',
  ]
  const problemOn = async (host: Host) => {
    const { canDrain, isUnread, states } = await readDrains(host)
    const up = [...states.keys()].filter(member => states.get(member) === 'UP')
    if (up.length === 1 && up[0] === name)
      return refused(`${doing}: it is the last member that HAProxy on ${host.name} can use.`, {
        because: 'the other members are drained, fail its health checks, or are missing in its settings',
        state,
        next,
      })
    if (isUnread && status)
      return refused(`${doing}: the statistics of HAProxy on ${host.name} cannot be read.`, {
        because: `${name} may be the last member that HAProxy can use`,
        state,
        next: [!canDrain && `install socat on ${host.name}, for HAProxy's admin socket`, next],
      })
  }
  return firstFailure(reachable(cluster.loadBalancers).map(problemOn))
}

/**
 * HAProxy sends new connections to other members, if it has any. Call it inside a step that changes hosts.
 * `disconnect` also closes the open connections, with their requests.
 */
export const drain = (cluster: Cluster, { name }: Named, { disconnect = false } = {}) =>
  onAll(reachable(cluster.loadBalancers), async host => {
    if (!(await needsDrain(host, name))) return
    await host.change`
      ${setState(name, 'drain')}
      ${disconnect ? sh`haproxy_command ${haproxySocket} ${`shutdown sessions server etcd/${name}`}` : []}`
  })

/**
 * Ends a drain, and waits until HAProxy sends clients to the member.
 * A timeout is only a warning, because HAProxy gets a new address or port later, from 07-haproxy.
 */
export const undrain = ({ cluster, report }: Run, { name }: Named) =>
  onAll(reachable(cluster.loadBalancers), async host => {
    const { canDrain, isUnread, states } = await readDrains(host)
    // The member may be drained. A hanging HAProxy must not stop a repair, and status reports it.
    if (canDrain && isUnread) await host.change({ nothrow: true })`${setState(name, 'ready')}`
    const state = cluster.isPlan() && (await needsDrain(host, name)) ? 'DRAIN' : states.get(name)
    // HAProxy shows a drained member as DOWN while its health check fails.
    if (canDrain && (state === 'DRAIN' || state === 'DOWN')) await host.change`${setState(name, 'ready')}`
    if (state === 'DOWN') await report(waitFor(cluster, () => stillDown(host, name), RISE_TIMEOUT))
  })

const stillDown = async (host: Host, member: string) =>
  (await backends(host)).get(member) === 'DOWN' &&
  failed(`HAProxy on ${host.name} sends no clients to ${member} yet`, { next: runbookCommand('status') })

/** Drains the member while `work` runs, or until it calls `endDrain`. The drain also ends after a failure. */
export const whileDrained = async (
  run: Run,
  member: Named,
  { disconnect }: { disconnect: boolean },
  work: DrainedWork,
) => {
  let ended: Promise<unknown> | undefined
  const endDrain = () => (ended ??= undrain(run, member))
  try {
    await drain(run.cluster, member, { disconnect })
    await work(endDrain)
  } catch (error) {
    // A second error must not hide the first.
    await endDrain().catch(() => {})
    throw error
  }
  await endDrain()
}

/** The steps that end the drains of a killed run. */
export const endDrains = async ({ cluster, loadBalancers, change }: Run): Promise<void> => {
  for (const { name } of cluster.members) {
    const draining = await hostsWhere(reachable(loadBalancers), async host => {
      const { canDrain, states } = await readDrains(host)
      return canDrain && states.get(name) === 'DRAIN'
    })
    await change(`Send clients to ${name} again`, draining, host => host.change`${setState(name, 'ready')}`)
  }
}
