import { Problem } from '../../lib/errors/problem.ts'
import type { File } from '../../lib/ssh/batch.ts'
import type { Connection } from '../../lib/ssh/connection.ts'
import { answerOf } from '../../lib/ssh/read-error.ts'
import { connectCluster } from '../../lib/steps/connect.ts'
import { factCache } from '../../lib/steps/facts.ts'
import type { HostSpec } from '../../runbooks/etcd/inventory/cluster.ts'
import { runSpecOf, type TestSpec } from './run-spec.ts'

/** An empty file that belongs to root. */
export const FILE: File = { type: 'file', mode: '0644', owner: 'root', group: 'root', size: 0, modified: 0 }

/** The answer to a query whose script fails. */
export const exitsWith = (code: number, host: HostSpec, query: string, errors = '') =>
  answerOf(host, query.replace(/^test /, 'output '), { code, errors, text: '' }) as Problem

/** Answers a query such as `text /etc/hosts` or `output uname -m`. A problem makes the host unreachable. */
type Answerer = ((query: string) => unknown) | Problem

/** What a host answers if the test gives no answer. Other scripts print nothing. */
const defaultsOf = ({ address, peerAddress, addresses }: HostSpec): Record<string, unknown> => ({
  clock: { offsetMs: 0, uncertaintyMs: 0 },
  'output uname -m': 'x86_64',
  'output ip -o addr show': [...new Set([address, peerAddress, ...addresses])]
    .map(one => `2: eth0 inet ${one}/24`)
    .join('\n'),
})

/** These scripts fail while etcd does not answer. */
const ASKS_ETCD = /^output (etcdctl\w* (?!.*(2>&1|\| head))|metrics |has_keys |probe_commit )/

/** A connection that only reads. The script of a `test` is asked as an `output`, and passes if it has an answer. */
export const fakeConnection = (host: HostSpec, answerer: Answerer): Connection => {
  const [{ name }, defaults] = [host, defaultsOf(host)]
  const answer = (query: string) => {
    if (answerer instanceof Problem) throw answerer
    return answerer(query) ?? defaults[query] ?? /^output readlink -m (\/\S*)$/.exec(query)?.[1]
  }
  const read = (query: string) => {
    const given = answer(query.replace(/^test /, 'output '))
    if (query.startsWith('test '))
      return given instanceof Problem
        ? !given.details.because?.endsWith('with code 1') && given
        : given !== undefined
    if (given !== undefined || !query.startsWith('output ')) return given
    return ASKS_ETCD.test(query) ? exitsWith(1, host, query, 'Error: context deadline exceeded') : ''
  }
  return {
    name,
    unreachable: answerer instanceof Problem ? answerer : undefined,
    query: async queries => new Map(queries.map(query => [query, read(query)])),
    run: async ({ text, files, stdout: onBytes }) => {
      // An upload, such as a password, stands in the place of its name.
      const stdout = answer(`output ${text.replace(/\bupload\d+\b/g, name => String(files.get(name)))}`) as
        | string
        | Problem
        | undefined
      if (stdout instanceof Problem) return { code: 1, stdout: '', stderr: stdout.details.because ?? '' }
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
