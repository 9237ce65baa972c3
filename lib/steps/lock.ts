import { hostname, userInfo } from 'node:os'
import { setTimeout as sleep } from 'node:timers/promises'
import { EXIT } from '../errors/exit-codes.ts'
import { NO_CHANGE, Problem, unreachable } from '../errors/problem.ts'
import type { Connection } from '../ssh/connection.ts'
import { oneLine } from '../util/text.ts'

/** `root@ops-1` */
export const operator = (): string => `${userInfo().username}@${hostname()}`

/** Seconds to wait for another run, and for the last command of a killed run. */
type Timeouts = { run: number; orphan: number }

/** Seconds for another run to release the locks that it took at the same moment. A host first ends that run's reads, which wait for a frozen member. */
const RACE_TIMEOUT = 15

const withAge = (holder: string): string =>
  holder.replace(/\d{4}-[\d-]+T([\d:]{8})\S*Z/, (since, time) => {
    const seconds = Math.round((Date.now() - Date.parse(since)) / 1000)
    return `${time} UTC (${Math.max(0, seconds)} s ago)`
  })

/**
 * Locks every machine until its session ends (flock(1) in ssh/session.sh). Other operators see `record`.
 * A run that waits for a machine keeps only the locks that sort before it. So one of two runs wins, even if they reach
 * different machines. Returns whether every lock was free at the first attempt.
 * @throws Problem exit 4 if another run still holds a lock after the timeout
 */
export const takeLocks = async (
  machines: Map<string, Pick<Connection, 'name' | 'lock' | 'unlock'>>,
  record: string,
  timeouts: Timeouts,
  onWait: (message: string) => void,
  hasOtherLocks = false,
): Promise<boolean> => {
  const startedAt = Date.now()
  const reported = new Set<string>()
  const sorted = [...machines.keys()].sort().map(machine => machines.get(machine)!)
  let locked = 0
  // A busy lock is tried alone. All other locks share a round trip.
  let isContested = false
  while (locked < sorted.length) {
    const tried = sorted.slice(locked, isContested ? locked + 1 : undefined)
    const holders = await Promise.all(tried.map(({ lock }) => lock(record)))
    const busy = holders.findIndex(holder => holder !== undefined)
    isContested = busy >= 0
    locked += isContested ? busy : tried.length
    if (!isContested) continue
    for (const [at, { unlock }] of tried.entries()) if (at > busy && holders[at] === undefined) unlock()

    const { name } = tried[busy]!
    const holder = oneLine(holders[busy]!.trim())
    const [, killed] = /^gone (.*)/.exec(holder) ?? []
    const reason = killed
      ? `${name} is still running a command of a killed run: ${withAge(killed).replace(' is ', ' was ')}`
      : withAge(holder)
    const race = locked || hasOtherLocks ? RACE_TIMEOUT : 0
    const limit = Math.max(timeouts.run, killed ? timeouts.orphan : 0, race)
    if (Date.now() >= startedAt + limit * 1000) {
      for (const { unlock } of sorted.slice(0, locked)) unlock()
      const advice = timeouts.run
        ? 'Try later, or wait longer.'
        : `Wait with --wait ${killed ? '30m' : '5m'}, or try later.`
      throw new Problem(EXIT.locked, `${reason}. ${advice}`, { state: NO_CHANGE })
    }
    const key = killed ? name : holder
    if (!reported.has(key)) onWait(`${reason}; waiting for it to end, up to ${limit} s`)
    reported.add(key)
    await sleep(500)
  }
  return !reported.size
}

/** The locks of one run. `activity` is, for example, `04-cluster on demo`. */
export const clusterLock = (activity: string, timeouts: Timeouts, onWait: (message: string) => void) => {
  const holder = `${operator()} is running ${activity} since ${new Date().toISOString()}`
  const held = new Set<Connection>()
  let conflict: Problem | undefined
  return {
    /**
     * Locks these machines, and returns whether they were all free. If another run holds a lock, this run can still read,
     * and passes if nothing needs a change.
     */
    take: async (machines: Map<string, Connection>): Promise<boolean> => {
      const missing = new Map([...machines].filter(([, one]) => !one.unreachable && !held.has(one)))
      if (conflict) return false
      try {
        const wereFree = await takeLocks(missing, holder, timeouts, onWait, held.size > 0)
        for (const connection of missing.values()) held.add(connection)
        return wereFree
      } catch (error) {
        if (!(error instanceof Problem) || error.exit !== EXIT.locked) throw error
        conflict = error
        return false
      }
    },
    /** Call this when a session has ended, so that `take` locks its machine again. */
    forget: (connection: Connection): void => void held.delete(connection),
    /** Why this run does not have the lock of its cluster. Undefined if it has. */
    obstacle: (): Problem | undefined => {
      if (conflict || held.size) return conflict
      return unreachable('No host can be reached, so this run has no lock', {
        because: "only a run with the lock may change the cluster's files on this machine",
        next: 'make one host reachable, then run the same command again',
      })
    },
    /** Call this before each change. Other operators see the step. @throws Problem exit 4 without the locks */
    require: (step: string): void => {
      if (conflict) throw conflict
      for (const connection of held) connection.note(`${holder}, at “${step.split('\n')[0]}”`)
    },
  }
}
