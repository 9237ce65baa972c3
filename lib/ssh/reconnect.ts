import { setTimeout as sleep } from 'node:timers/promises'
import { EXIT } from '../errors/exit-codes.ts'
import { Problem, unreachable } from '../errors/problem.ts'
import type { Connection } from './connection.ts'
import { LOGIN_REFUSED } from './login-errors.ts'

/**
 * A connection for runs that only read. A query still throws if its session ends, or if the host answers neither the query
 * nor a new login within `seconds` each. But the host is then `unreachable`, so the run can continue without it, and
 * `reconnect` logs in again.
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
  const answerOrTimeout = async <T>(answer: Promise<T>, used: Connection): Promise<T> => {
    const isAnswered = answer.then(() => true)
    // A hung service or disk also delays the answer. Then the host's own timeout ends the query.
    const isAlive =
      (await Promise.race([isAnswered, deadline()])) ||
      (await Promise.race([isAnswered, used.testLogin().then(failure => !failure), deadline()]))
    if (isAlive) return answer
    throw unreachable(`${used.name} does not answer`, { because: `no answer within ${seconds} s` })
  }

  return {
    ...current,
    get unreachable() {
      return problem?.exit === EXIT.unreachable ? problem : undefined
    },
    run: request => current.run(request),
    query: async queries => {
      if (problem) throw problem
      const used = current
      return answerOrTimeout(used.query(queries), used).catch(error => {
        if (error instanceof Problem && used === current && !problem) {
          const { because = error.message } = error.details
          problem = error.exit === EXIT.unreachable ? unreachable(error.message, { because }) : error
          closing = used.close()
        }
        throw error
      })
    },
    reconnect: async () => {
      // fail2ban would ban this machine for repeating a refused login.
      if (!problem || problem.kind === LOGIN_REFUSED) return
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
