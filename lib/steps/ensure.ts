import type { Options } from '../cli/options.ts'
import { failed, type Problem } from '../errors/problem.ts'
import { unifiedDiff } from '../output/diff.ts'
import type { ChangeNote, Emit } from '../output/events.ts'
import { linesOf } from '../util/text.ts'
import { COMMAND_TIMEOUT, type Host, onAll } from './host.ts'
import type { Loss, Losses } from './losses.ts'
import { PART } from './parts.ts'
import { render, type Script, sh } from './script.ts'
import type { Apply, Steps } from './steps.ts'

/** How a host differs from a resource, and the script that fixes it. */
export type Change = {
  /** `file /etc/etcd/etcd.yaml` */
  resource: string
  /** `create`, `mode 0644 -> 0640` */
  how: string
  /** None if a restart is all that is needed. */
  script?: Script
  /** A unified diff without secrets. */
  diff?: string
  /** The text of a new file, unless it is a secret. */
  content?: string
  /** The text of a file after the change, if a diff may show it. Later steps of a dry run compare with it. */
  text?: string
  /** A running service must restart to see the change, or must test it. So `rolling` changes one host at a time. */
  restarts?: boolean
  /** systemd must reload its units afterwards. `included`: the script does that, also for the change before it. */
  daemonReload?: boolean | 'included'
  /** These runbooks did not write what is there. Only --adopt replaces it. */
  refusalWithoutAdopt?: Problem
  /** What stops working. The run names it, and asks. */
  losses?: Loss[]
  /** Seconds, if the script takes more than a minute. */
  timeout?: number
}

/** Something that a host should have, such as a file. It reads the host, and returns undefined if nothing differs. */
export type Resource = (host: Host) => Promise<Change | undefined>

/** Lists the resources of a host. It is called again after the change, so it must read the host itself. */
export type ResourcesOf = (host: Host) => Resource[] | Promise<Resource[]>

/** A host that differs from its resources. */
export type Drift = { host: Host; changes: Change[] }

/** Adds losses to the change of a resource. `lossesOf` runs only if the host differs, so an idle run reads nothing for it. */
export const withLosses =
  (resource: Resource, lossesOf: () => Loss[] | Promise<Loss[]>): Resource =>
  async host => {
    const change = await resource(host)
    return change && { ...change, losses: await lossesOf() }
  }

/** Compares a host with its resources, and changes nothing. */
export const compare = async (host: Host, resources: Resource[]): Promise<Change[]> =>
  (await Promise.all(resources.map(resource => resource(host)))).flatMap(change => change ?? [])

/** The `text` of each note's change. It is not a field of the note, because events would repeat the whole file. */
const textAfter = new WeakMap<ChangeNote, string | undefined>()

const noteOf = ({ name }: Host, { resource, how, diff, content, text }: Change): ChangeNote => {
  const note = { host: name, what: resource, how, diff, content }
  textAfter.set(note, text)
  return note
}

/** A dry run writes nothing, so a later step finds the `planned` differences again. Returns only its own difference. */
const withoutPlanned = (planned: ChangeNote[], host: Host, change: Change): Change[] => {
  const note = noteOf(host, change)
  const earlier = planned.filter(other => other.host === note.host && other.what === note.what)
  if (earlier.some(other => JSON.stringify(other) === JSON.stringify(note))) return []
  const before = earlier.map(other => textAfter.get(other)).at(-1)
  if (before === undefined || change.text === undefined) return [change]
  const diff = unifiedDiff(before, change.text)
  return diff ? [{ ...change, how: 'update', diff, content: undefined }] : []
}

/** @throws Problem exit 5 for an unmanaged file, unless --adopt was given */
export const findDrift = async (
  { options, log }: Steps,
  hosts: Host[],
  resourcesOf: ResourcesOf,
): Promise<Drift[]> => {
  const all = await onAll(hosts, async host => ({
    host,
    changes: (await compare(host, await resourcesOf(host))).flatMap(one =>
      withoutPlanned(log.planned, host, one),
    ),
  }))
  const [unmanaged] = all.flatMap(({ host, changes }) =>
    changes.flatMap(change => (host.wouldChange(change.resource) ? [] : (change.refusalWithoutAdopt ?? []))),
  )
  if (unmanaged && !options.adopt) throw unmanaged
  return all.filter(({ changes }) => changes.length)
}

/** One script for these changes. Consecutive changes share one `daemon-reload`. */
export const scriptOf = (changes: Change[]): Script =>
  sh`${changes.flatMap(({ script, daemonReload }, at) => [
    ...(script ? [script] : []),
    ...(daemonReload === true && !changes[at + 1]?.daemonReload ? [sh`systemctl daemon-reload`] : []),
  ])}`

/** The notes for people, and the longest timeout in seconds. */
export const describe = (drift: Drift[], minimumTimeout = COMMAND_TIMEOUT) => ({
  notes: drift.flatMap(({ host, changes }) => changes.map(change => noteOf(host, change))),
  timeout: Math.max(minimumTimeout, ...drift.flatMap(({ changes }) => changes.map(one => one.timeout ?? 0))),
})

/** Shows how hosts differ from their resources, above a question that covers a later step. */
export const showDrift = async (
  { options, emit, losses }: { options: Options; emit: Emit; losses: Losses },
  hosts: Host[],
  resourcesOf: ResourcesOf,
): Promise<void> => {
  if (options.yes || options.dryRun) return
  const drift = await onAll(hosts, async host => ({
    host,
    changes: await compare(host, await resourcesOf(host)),
  }))
  await losses.show(drift)
  emit({ event: 'plan', changes: describe(drift).notes })
}

/** Changes all these hosts at the same time. A long script gets a second for each line. */
export const writeAll = async (steps: Steps, apply: Apply, title: string, drift: Drift[]): Promise<void> => {
  if (!drift.length) return
  const scripts = new Map(drift.map(({ host, changes }) => [host, scriptOf(changes)]))
  const lines = [...scripts.values()].map(script => linesOf(render(script).text).length)
  const { notes, timeout } = describe(drift, Math.max(COMMAND_TIMEOUT, ...lines))
  await apply(title, { notes, timeout }, () =>
    steps.mutate(title, [...scripts.keys()], notes, host => host.change({ timeout })`${scripts.get(host)!}`),
  )
}

/** Like `writeAll`, with one script for each `PART` changes. Ctrl-C stops between them, and the next run finds the rest. */
const writeInParts = async (steps: Steps, apply: Apply, title: string, drift: Drift[]): Promise<void> => {
  const total = Math.max(0, ...drift.map(({ changes }) => changes.length))
  for (let done = 0; done < total; done += PART) {
    const part = drift
      .map(({ host, changes }) => ({ host, changes: changes.slice(done, done + PART) }))
      .filter(({ changes }) => changes.length)
    if (done && !steps.options.dryRun) part[0]!.host.cluster.showProgress(`made ${done} of ${total} changes`)
    await writeAll(steps, apply, title, part)
  }
}

/** The error for a host that differs again right after its change. */
export const stillDiffers = ({ host, changes }: Drift): Problem =>
  failed(`${host.name} still differs after the change`, {
    output: changes.map(({ resource, how }) => `${resource}: ${how}`).join('\n'),
    state: 'the change was written, later steps did not start',
    next: 'check whether another program changes these resources. Then run the same command again with --verbose',
  })

/** Compares hosts with their resources, writes what differs, and compares them again. A dry run shows the diff. */
export const ensure = async (steps: Steps, title: string, hosts: Host[], resourcesOf: ResourcesOf) => {
  if (!hosts.length) return
  await steps.step(title, hosts, async (apply, confirm) => {
    // Hosts can change while a question waits for an answer, so they are compared again afterwards.
    if (steps.options.confirm && (await findDrift(steps, hosts, resourcesOf)).length) await confirm()
    let drift = await findDrift(steps, hosts, resourcesOf)
    while (await steps.forRunbooks.losses.confirm(drift)) drift = await findDrift(steps, hosts, resourcesOf)
    await writeInParts(steps, apply, title, drift)
    if (!drift.length || steps.options.dryRun) return
    const [remaining] = await findDrift(steps, hosts, resourcesOf)
    if (remaining) throw stillDiffers(remaining)
  })
}
