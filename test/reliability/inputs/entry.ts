import type { Case } from '../case.ts'
import type { Running } from '../run.ts'
import type { Testbed } from '../testbed.ts'

/** The expected reaction to an input. */
export type Verdict = 'refuse' | 'warn' | 'inform' | 'accept'

type Common = {
  /** Its number, with a letter where one number is several inputs: `7`, `97e`. */
  id: string
  /** What is wrong: a few words. */
  title: string
  verdict: Verdict
  /** Each of these must be in the run's output. */
  says: string[]
}

/** A runbook with its flags and extra environment variables. */
type Given = {
  /** Default: on this machine `all`, on hosts `00-preflight`, for a cluster `all`. */
  book?: string
  flags?: string[]
  env?: Record<string, string>
  /** Default: 2 where it is refused, otherwise 0. */
  exit?: number
}

/** Needs no host. A refused input must not start ssh, and any other input must get as far as ssh. */
export type Local = Common &
  Given & {
    kind: 'local'
    /** `hosts.yaml` of a folder of its own; undefined: there is none. */
    inventory?: string | Buffer
    /** What else there is in that folder. */
    arrange?: (folder: string) => void | Promise<void>
  }

/** A case that needs lab hosts. */
export type OnHosts = Common &
  Given & {
    kind: 'hosts'
    /** The initial state: empty hosts, or a running cluster. */
    of: 'empty hosts' | 'a cluster'
    /** Causes the fault. `undo` reverts it, even after a partial setup. */
    arrange: (testbed: Testbed) => unknown
    undo?: (testbed: Testbed) => unknown
    /** What its run finds on the descriptors 3, 4 and so on. */
    descriptors?: string[]
    /** Called at the run's first change. A rerun must then succeed. */
    meanwhile?: (testbed: Testbed, running: Running) => unknown
  }

export type Entry = Local | OnHosts

/** The exit code that is expected. Pure. */
export const exitOf = (entry: Entry): number => {
  if (entry.exit !== undefined) return entry.exit
  if (entry.verdict !== 'refuse') return 0
  return entry.kind === 'local' ? 2 : 5
}

type Rest<E extends Entry> = Omit<E, 'kind' | 'id' | 'title' | 'verdict' | 'says'>

/** An entry that is tried on this machine alone. */
export const local = (
  id: string,
  title: string,
  verdict: Verdict,
  rest: Rest<Local>,
  ...says: string[]
): Local => ({ kind: 'local', id, title, verdict, says, ...rest })

const onHosts =
  (of: OnHosts['of']) =>
  (
    id: string,
    title: string,
    verdict: Verdict,
    rest: Omit<Rest<OnHosts>, 'of'>,
    ...says: string[]
  ): OnHosts => ({ kind: 'hosts', of, id, title, verdict, says, ...rest })

/** An entry for hosts without etcd. */
export const machine = onHosts('empty hosts')

/** An entry for a running cluster. */
export const onCluster = onHosts('a cluster')

/** An entry about ssh or sudo. A refusal has exit code 3. */
export const login: typeof machine = (id, title, verdict, rest, ...says) =>
  machine(id, title, verdict, { ...(verdict === 'refuse' && { exit: 3 }), ...rest }, ...says)

/** The test case for an entry. */
export const caseOf = <C = void>({ id, title, verdict }: Entry, run: Case<C>['run']): Case<C> => ({
  part: 'inputs',
  id,
  title: `${title}: ${verdict}`,
  run,
})
