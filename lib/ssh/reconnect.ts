import { setTimeout as sleep } from 'node:timers/promises'
import { Problem, unreachable } from '../errors/problem.ts'
import type { Connection } from './connection.ts'

/**
 * A connection for runs that only read. A query that fails, or takes more than `seconds`, still throws. But the host is then
 * `unreachable`, so the run can continue without it, and `reconnect` logs in again.
 */
export const reconnectable = async (
  logIn: () => Promise<Connection>,
  seconds: number,
): Promise<Connection> => {
  let current = await logIn()
  let problem = current.unreachable
  let closing: Promise<void> | undefined
  let login: Promise<void> | undefined

  const deadline = () => sleep(seconds * 1000, undefined, { ref: false })
  const timeout = async (): Promise<never> => {
    await deadline()
    throw unreachable(`${current.name} does not answer`, { because: `no answer within ${seconds} s` })
  }

  return {
    ...current,
    get unreachable() {
      return problem
    },
    run: request => current.run(request),
    query: async queries => {
      if (problem) throw problem
      const used = current
      return Promise.race([used.query(queries), timeout()]).catch(error => {
        if (error instanceof Problem && used === current && !problem) {
          problem = unreachable(error.message, { because: error.details.because ?? error.message })
          closing = used.close()
        }
        throw error
      })
    },
    reconnect: async () => {
      if (!problem) return
      // A slow login continues in the background.
      login ??= logIn().then(connection => {
        current = connection
        problem = connection.unreachable
        login = undefined
      })
      await Promise.race([login, deadline()])
    },
    close: async () => {
      await Promise.all([login, closing])
      if (!problem) await current.close()
    },
  }
}
