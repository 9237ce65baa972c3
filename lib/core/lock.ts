import { hostname, userInfo } from 'node:os'
import { setTimeout as sleep } from 'node:timers/promises'
import { EXIT } from '../errors/exit-codes.ts'
import { Problem } from '../errors/problem.ts'
import type { Connection } from '../ssh/connection.ts'

/** `root@ops-1` */
export const operator = (): string => `${userInfo().username}@${hostname()}`

/** Seconds to wait for the last command of a killed run. A large restore takes minutes. */
const ORPHAN_TIMEOUT = 300

const withAge = (holder: string): string =>
  holder.replace(/\d{4}-[\d-]+T([\d:]{8})\S*Z/, (since, time) => {
    const seconds = Math.round((Date.now() - Date.parse(since)) / 1000)
    return `${time} UTC (${Math.max(0, seconds)} s ago)`
  })

/**
 * Locks every machine until its session ends (flock(1) in ssh/session.sh). Other operators see `record`.
 * The machine that sorts first is locked first, so exactly one of two runs wins.
 * @throws Problem exit 4 if another run still holds a lock after `waitSeconds`
 */
export const takeLocks = async (
  machines: Map<string, Pick<Connection, 'name' | 'lock'>>,
  record: string,
  waitSeconds: number,
  onWait: (message: string) => void,
): Promise<void> => {
  const startedAt = Date.now()
  const reported = new Set<string>()
  const take = async (machine: string): Promise<void> => {
    const { name, lock } = machines.get(machine)!
    for (let holder = await lock(record); holder !== undefined; holder = await lock(record)) {
      const [, killed] = /^gone (.*)/.exec(holder) ?? []
      const reason = killed
        ? `${name} is still running a command of a killed run: ${withAge(killed).replace(' is ', ' was ')}`
        : withAge(holder)
      const limit = killed ? Math.max(waitSeconds, ORPHAN_TIMEOUT) : waitSeconds
      if (Date.now() >= startedAt + limit * 1000)
        throw new Problem(
          EXIT.locked,
          `${reason}. Wait with --wait ${killed ? '30m' : '5m'}, or try later.`,
          {
            state: 'nothing was changed',
          },
        )
      const key = killed ? name : holder
      if (!reported.has(key)) onWait(`${reason}; waiting for it to end, up to ${limit} s`)
      reported.add(key)
      await sleep(500)
    }
  }
  const [first, ...others] = [...machines.keys()].sort()
  if (first) await take(first)
  await Promise.all(others.map(take))
}

/** The locks of one run. `activity` is, for example, `04-cluster on demo`. */
export const clusterLock = (activity: string, waitSeconds: number, onWait: (message: string) => void) => {
  const holder = `${operator()} is running ${activity} since ${new Date().toISOString()}`
  const held = new Set<Connection>()
  let conflict: Problem | undefined
  return {
    /** Locks these machines. If another run holds a lock, this run can still read, and passes if nothing needs a change. */
    take: async (machines: Map<string, Connection>): Promise<void> => {
      const missing = new Map([...machines].filter(([, one]) => !one.unreachable && !held.has(one)))
      if (conflict) return
      try {
        await takeLocks(missing, holder, waitSeconds, onWait)
        for (const connection of missing.values()) held.add(connection)
      } catch (error) {
        if (!(error instanceof Problem) || error.exit !== EXIT.locked) throw error
        conflict = error
      }
    },
    /** Call this before each change. Other operators see the step. @throws Problem exit 4 without the locks */
    require: (step: string): void => {
      if (conflict) throw conflict
      for (const connection of held) connection.note(`${holder}, at “${step.split('\n')[0]}”`)
    },
  }
}
