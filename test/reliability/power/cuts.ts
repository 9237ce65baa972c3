import { setTimeout as sleep } from 'node:timers/promises'
import type { Stamped } from '../../../lib/output/events.ts'
import { diskOf } from '../../lab/disk.ts'
import { copyDisk } from '../../lab/power.ts'
import { existing, hostOf } from '../../lab/state.ts'
import { randomFrom } from '../../simulation/random.ts'
import type { TestLab } from '../lab.ts'
import { type RunResult, runToEnd } from '../run.ts'
import {
  begins,
  doneBy,
  type Examined,
  ends,
  examine,
  type Known,
  type Look,
  learn,
  lostIn,
  managedIn,
  type Steps,
  type Tree,
  tornIn,
} from './durability.ts'

/** One cut: where, and what was wrong on that disk. */
export type Cut = { host: string; at: string; files: number; wrong: string[] }

const LONGEST_WAIT_MS = 250

/** Copies that wait to be examined, each some hundred megabytes. */
const MOST_COPIES = 4

/** The managed files as the running host sees them. */
const seenOn = (lab: TestLab, host: string): Tree => managedIn(`${diskOf(lab.name, host).place}/changes`)

/** The finished changes that are still current. */
const still = (done: Tree, now: Tree): Tree =>
  new Map([...done].filter(([path, what]) => now.get(path) === what))

/**
 * Runs a runbook, and copies a host's disk up to `count` times, shortly after mutation events. Checks each copy as after
 * a power cut. `known` has the file versions of earlier runs. @throws Error if a copy fails
 */
export const cutDuring = async (
  lab: TestLab,
  book: string,
  flags: string[],
  { count, seed, known }: { count: number; seed: number; known: Map<string, Known> },
): Promise<{ cuts: Cut[]; ended: RunResult }> => {
  const now = existing(lab.name)
  const random = randomFrom(seed)
  for (const { name } of now.hosts) known.set(name, known.get(name) ?? new Map())
  const steps = new Map<string, Steps>(now.hosts.map(({ name }) => [name, { underWay: 0, look: undefined }]))
  const taken: { host: string; at: string; found: Examined; seen: Tree; look: Look | undefined }[] = []
  const learnAll = () => {
    for (const { name } of now.hosts) learn(known.get(name)!, seenOn(lab, name))
  }
  let copying: Promise<void> | undefined
  let examining: Promise<unknown> = Promise.resolve()
  let waiting = 0
  let begun = 0
  let failure: unknown

  const cut = async (host: string, at: string, file: string) => {
    await sleep(random() * LONGEST_WAIT_MS)
    let seen: Tree = new Map()
    let look: Look | undefined
    await copyDisk(now, hostOf(now, host), file, async () => {
      seen = seenOn(lab, host)
      learn(known.get(host)!, seen)
      look = steps.get(host)!.look
    })
    waiting++
    examining = examining
      .then(async () => {
        taken.push({ host, at, found: await examine(file), seen, look })
        waiting--
      })
      .catch(error => {
        failure ??= error
      })
  }
  const onEvent = (event: Stamped) => {
    if (event.event !== 'mutation') return
    const { host, phase, step } = event
    if (phase === 'begin') begins(steps.get(host)!, Date.parse(event.at))
    else {
      const tree = seenOn(lab, host)
      learn(known.get(host)!, tree)
      ends(steps.get(host)!, tree, Date.now())
    }
    if (copying || waiting >= MOST_COPIES || begun >= count) return
    const file = `${diskOf(lab.name, host).directory}/cut-${begun++}.ext4`
    copying = cut(host, `${step} ${phase === 'begin' ? 'begins' : 'has ended'}`, file)
      .catch(error => {
        failure ??= error
      })
      .finally(() => {
        copying = undefined
      })
  }
  learnAll()
  const ended = await runToEnd(book, lab.inventory, flags, { onEvent })
  await copying
  await examining
  if (failure) throw failure
  learnAll()
  const cuts = taken.map(({ host, at, found: { tree, broken }, seen, look }) => ({
    host,
    at,
    files: tree.size,
    wrong: [...tornIn(tree, known.get(host)!), ...lostIn(tree, still(doneBy(look), seen)), ...broken],
  }))
  return { cuts, ended }
}
