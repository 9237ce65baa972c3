import { Problem } from '../../../lib/errors/problem.ts'
import type { File } from '../../../lib/ssh/batch.ts'
import type { Connection } from '../../../lib/ssh/connection.ts'
import { connectCluster } from '../../../lib/steps/connect.ts'
import { factCache } from '../../../lib/steps/facts.ts'
import type { HostSpec } from '../../../runbooks/etcd/inventory/cluster.ts'
import { runSpecOf, type TestSpec } from './run-spec.ts'

/** An empty file that belongs to root. */
export const FILE: File = { type: 'file', mode: '0644', owner: 'root', group: 'root', size: 0, modified: 0 }

/** Answers a query such as `text /etc/hosts` or `output uname -m`. A problem makes the host unreachable. */
type Answerer = ((query: string) => unknown) | Problem

/** A connection that only reads. */
export const fakeConnection = ({ name }: HostSpec, answerer: Answerer): Connection => {
  const answer = (query: string) => {
    if (answerer instanceof Problem) throw answerer
    return answerer(query) ?? (query === 'clock' ? { offsetMs: 0, uncertaintyMs: 0 } : undefined)
  }
  return {
    name,
    unreachable: answerer instanceof Problem ? answerer : undefined,
    query: async queries => new Map(queries.map(query => [query, answer(query)])),
    run: async ({ text, stdout: onBytes }) => {
      const stdout = answer(`output ${text}`) as string | undefined
      if (stdout) onBytes?.(Buffer.from(stdout, 'latin1'))
      return { code: stdout === undefined ? 1 : 0, stdout: stdout ?? '', stderr: '' }
    },
    testLogin: async () => undefined,
    logInAgain: async () => {},
    lock: async () => undefined,
    unlock: () => {},
    note: () => {},
    close: async () => {},
  }
}

/** A cluster whose hosts give fixed answers. */
export const fakeCluster = async (spec: TestSpec, answererOf: (host: HostSpec) => Answerer) =>
  (await connectCluster(runSpecOf(spec), async host => fakeConnection(host, answererOf(host)), factCache()))
    .cluster
