import type { Event } from '../../../lib/output/events.ts'
import { hashOf } from '../../simulation/random.ts'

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

/** What is killed: the runbook itself, its connections, or the host that it is changing. */
const TARGETS = ['process', 'ssh', 'host'] as const
export type Target = (typeof TARGETS)[number]

export type Kill = { boundary: Boundary; target: Target }

/** Each target at each boundary. A local change has no host. */
export const allKills = (boundaries: Boundary[]): Kill[] =>
  boundaries.flatMap(boundary =>
    TARGETS.filter(target => target !== 'host' || !boundary.isLocal).map(target => ({ boundary, target })),
  )

type Share = { name: string; share: number; books: string[]; step?: string }

/**
 * `share` kills at even distances, with the targets in turn. If that misses one of `books`, the nearest spare kill moves
 * there. Two more kills follow, at the begin and at the end of `step`. @throws Error if `step` or one of `books` has no boundary
 */
export const shareOf = (boundaries: Boundary[], { name, share, books, step }: Share): Kill[] => {
  const places = Array.from({ length: share }, (_, n) => Math.floor(((n + 0.5) * boundaries.length) / share))
  const bookAt = (at: number) => books.find(book => book.startsWith(boundaries[at]!.runbook))
  const isSpare = (at: number) =>
    !bookAt(at) || places.filter(other => bookAt(other) === bookAt(at)).length > 1
  for (const book of books) {
    if (places.some(at => bookAt(at) === book)) continue
    const own = [...boundaries.keys()].filter(at => bookAt(at) === book)
    const middle = own[Math.floor(own.length / 2)]
    if (middle === undefined) throw new Error(`${book} changed nothing in the scenario ${name}`)
    const [nearest] = places.filter(isSpare).sort((a, b) => Math.abs(a - middle) - Math.abs(b - middle))
    places[places.indexOf(nearest!)] = middle
  }
  for (const phase of step ? ['begin', 'end'] : []) {
    const at = boundaries.findIndex(one => one.title === step && one.phase === phase)
    if (at < 0) throw new Error(`“${step}” changed nothing in the scenario ${name}`)
    places.push(at)
  }
  return places.map((at, n) => {
    const boundary = boundaries[at]!
    const target = TARGETS[(hashOf(name) + n) % TARGETS.length]!
    return { boundary, target: target === 'host' && boundary.isLocal ? 'process' : target }
  })
}
