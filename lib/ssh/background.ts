import { setTimeout as sleep } from 'node:timers/promises'
import { failed, Problem } from '../errors/problem.ts'
import type { Session } from './session.ts'

// A session answers one script at a time. A script in the background writes its answer to files, which this side reads
// again and again. So its waits delay no other script, and it needs no second login.

type Query = (queries: string[]) => Promise<Map<string, unknown>>

/** Milliseconds between two reads. */
const INTERVAL = 200
/** Seconds to wait after the deadline of a script, before this side gives up. */
const GRACE = 30

/** Returns a `run` for one script with these uploads. `query` resolves a relative path in $SESSION. */
export const backgroundScripts = (session: () => Session, query: Query) => {
  let started = 0
  const queries: string[] = []
  let answers: ReturnType<typeof query> | undefined

  /** All scripts share one round trip. */
  const read = async (path: string) => {
    queries.push(`text ${path}`)
    answers ??= sleep(INTERVAL).then(() => {
      answers = undefined
      return query(queries.splice(0))
    })
    return (await answers).get(`text ${path}`) as string | Problem | undefined
  }

  return (files: Map<string, Buffer>): Session['run'] =>
    async ({ text, deadline, onOutput }) => {
      const job = `job${++started}`
      for (const [file, bytes] of files) session().put(`${job}/${file}`, bytes)
      session().start(job, text, deadline)
      const end = performance.now() + (deadline + GRACE) * 1000
      let shown = 0
      for (;;) {
        // The exit code is written last, and read first.
        const all = await Promise.all(['code', 'out', 'err'].map(name => read(`${job}.${name}`)))
        const unread = all.find(one => one instanceof Problem)
        const [code = '', stdout = '', stderr = ''] = unread ? [] : (all as (string | undefined)[])
        const lines = stdout.slice(shown, stdout.lastIndexOf('\n') + 1)
        shown += lines.length
        if (lines) onOutput?.(lines)
        if (/^\d{1,3}\n$/.test(code)) return { code: Number(code), stdout, stderr }
        if (performance.now() > end)
          throw failed(`A command on ${session().name} has no result after ${deadline} s`, {
            because: unread?.details.because,
            state: 'the command may have changed the host',
            next: 'run the same command again',
          })
      }
    }
}
