import type { Event } from '../../../lib/output/events.ts'

/**
 * The moment right before or right after a change. Step numbers and the order of hosts differ from run to run, so a
 * boundary is the `k`-th begin or end within a runbook. Each host counts, because a kill can come between any two.
 */
export type Boundary = {
  /** `04` */
  runbook: string
  /** The change is on the operator's machine. These changes are counted separately. */
  isLocal: boolean
  phase: 'begin' | 'end'
  /** From 1. */
  k: number
  title: string
}

/** `04 begin 2`, `05 local end 1` */
export const nameOf = ({ runbook, isLocal, phase, k }: Omit<Boundary, 'title'>): string =>
  `${runbook} ${isLocal ? 'local ' : ''}${phase} ${k}`

const withoutDigits = (title: string) => title.replace(/\d/g, '')

/** A check starts like a local change, so only the title distinguishes them. */
export const isAt = (a: Boundary, b: Boundary): boolean =>
  nameOf(a) === nameOf(b) && (!a.isLocal || withoutDigits(a.title) === withoutDigits(b.title))

type Reached = { boundary: Boundary; host?: string }

/** Returns a function that takes the events of one run in order, and returns the boundary at each event. */
export const boundaryReader = (): ((event: Event) => Reached | undefined) => {
  const counts = new Map<string, number>()
  let runbook = ''
  let local: Boundary | undefined
  const next = (kind: string) => (counts.get(`${runbook} ${kind}`) ?? 0) + 1

  return event => {
    if (event.event === 'step-start') {
      runbook = event.runbook.slice(0, 2)
      local = event.hosts.length
        ? undefined
        : { runbook, isLocal: true, phase: 'begin', k: next('local'), title: event.title }
      return local && { boundary: local }
    }
    if (event.event === 'step-end' && event.status === 'changed' && local) {
      counts.set(`${runbook} local`, local.k)
      return { boundary: { ...local, phase: 'end' } }
    }
    if (event.event !== 'mutation') return undefined
    const { phase, step: title, host } = event
    const k = next(phase)
    counts.set(`${runbook} ${phase}`, k)
    return { boundary: { runbook, isLocal: false, phase, k, title }, host }
  }
}

/** All boundaries of a finished run. Checks and steps that changed nothing have no boundary. */
export const boundariesOf = (events: readonly Event[]): Boundary[] => {
  const read = boundaryReader()
  const all = events.flatMap(event => read(event)?.boundary ?? [])
  return all.filter(({ isLocal, phase }, at) => !isLocal || phase === 'end' || all[at + 1]?.phase === 'end')
}

const RUNBOOKS = Array.from({ length: 18 }, (_, number) => String(number).padStart(2, '0'))
const MAX_CHANGES = 60

/** All possible names. They show whether --only or --shard needs a lab, before a run reveals the real boundaries. */
export const NAMES: readonly string[] = RUNBOOKS.flatMap(runbook =>
  [false, true].flatMap(isLocal =>
    (['begin', 'end'] as const).flatMap(phase =>
      Array.from({ length: MAX_CHANGES }, (_, at) => nameOf({ runbook, isLocal, phase, k: at + 1 })),
    ),
  ),
)
