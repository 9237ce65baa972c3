import { EXIT } from '../errors/exit-codes.ts'
import { type Problem, type Problems, refused, runbookCommand, warning } from '../errors/problem.ts'
import { command } from '../util/quote.ts'
import { listed, listedFew, names } from '../util/text.ts'
import type { Host } from './host.ts'

/** What stops working with a change. A loss without items does not count. */
export type Loss = {
  /** The start of a sentence that ends with the items: `HAProxy will stop serving`. */
  effect: string
  /** Names, addresses or ports. A run asks about each item once, even if several changes take it away. */
  items: string[]
  /** How to avoid the loss. */
  instead: string
  /** --yes is not enough. Only the cluster's name confirms this loss. */
  isProtection?: true
}

/** The end of something that protects the cluster: `the firewall (firewall.tool)`. */
export const protection = (item: string): Loss => ({
  effect: 'this inventory would end',
  items: [item],
  instead: 'if that is not your own edit, get the current inventory',
  isProtection: true,
})

/** The `kind` of `notEnding`. */
export const UNCONFIRMED = 'unconfirmed-protection'

/** The refusal of a run that has not got the cluster's name. */
export const notEnding = (items: string[], state: string): Problem =>
  refused(`Not ending ${listed(items)}: the inventory may be old`, {
    kind: UNCONFIRMED,
    because: "only the cluster's name ends a protection",
    state,
    next: [
      'get the current inventory, for example with:',
      command('git pull'),
      "If the protection must end, run this and type the cluster's name:",
      runbookCommand('all'),
    ],
  })

/** The parts of the types in ensure.ts that matter here. */
type Change = { resource: string; losses?: Loss[]; refusalWithoutAdopt?: Problem }
/** The owner of a local file has only a name. */
type Owner = Pick<Host, 'name'> & Partial<Pick<Host, 'wouldChange'>>
type Drift = { host: Owner; changes: Change[] }

const MOST_ITEMS = 20

/** The last line of a job without a terminal. A plain “use --yes” would advise the loss. */
export const AVOID_LOSS = 'follow the advice of the warning above. Use --yes only if you accept this loss'

/** `HAProxy will stop serving postgres (*:5000)` */
export const describeLoss = ({ effect, items }: Loss): string => `${effect} ${listedFew(items, MOST_ITEMS)}`

/** Each file that --adopt replaces is a loss, also if its purpose is unknown. */
const lossesIn = (host: Owner, { resource, losses = [], refusalWithoutAdopt }: Change): Loss[] => {
  if (losses.some(({ items }) => items.length) || !refusalWithoutAdopt || host.wouldChange?.(resource))
    return losses
  const unit = /\/([^/]+\.(?:service|timer))$/.exec(resource)?.[1]
  const effect = unit
    ? 'systemd will no longer run the unmanaged'
    : 'this run cannot tell which programs need the unmanaged'
  return [{ effect, items: [unit ?? resource], instead: 'if it is still needed, give it another name first' }]
}

/** The losses of one run. `ensure` and `rolling` confirm them before they change a host. */
export const trackLosses = (
  report: (problems: Problems) => Promise<void>,
  agree: (question: string) => Promise<void>,
  agreeByName: (question: string) => Promise<void>,
) => {
  const named = new Set<string>()
  const ended = new Set<string>()

  /** Warns of the losses that are new in this run, and returns their items. The caller's own question must follow. */
  const show = async (drift: Drift[]): Promise<string[]> => {
    const found = drift
      .flatMap(({ host, changes }) =>
        changes
          .flatMap(change => lossesIn(host, change))
          .map(loss => ({ ...loss, host, items: loss.items.filter(item => !named.has(item)) })),
      )
      .filter(({ items }) => items.length)
    const itemsOf = (losses: Loss[]) => [...new Set(losses.flatMap(({ items }) => items))]
    // All hosts share one warning for each effect, so that the question fits on a screen.
    for (const loss of new Map(found.map(one => [one.effect, one])).values()) {
      const alike = found.filter(({ effect }) => effect === loss.effect)
      const hosts = names([...new Set(alike.map(({ host }) => host))])
      await report(
        warning(`${hosts}: ${describeLoss({ ...loss, items: itemsOf(alike) })}`, { next: loss.instead }),
      )
    }
    for (const item of itemsOf(found)) named.add(item)
    return itemsOf(found)
  }

  /** No other question covers a protection, so it does not matter whether `show` has named it. */
  const confirmProtections = async (drift: Drift[]): Promise<string[]> => {
    const losses = drift.flatMap(({ changes }) => changes.flatMap(({ losses = [] }) => losses))
    const all = new Set(losses.flatMap(({ isProtection, items }) => (isProtection ? items : [])))
    const items = [...all.difference(ended)]
    if (items.length)
      await agreeByName(`This run ends ${listed(items)}.`).catch(error => {
        // The advice for a missing terminal would be the loss itself.
        throw error.exit === EXIT.usage ? notEnding(items, 'this step changed nothing') : error
      })
    for (const item of items) ended.add(item)
    return items
  }

  return {
    show,
    /** Like `show`, with a question. Returns whether there was a new loss. @throws Problem as `agree` does, or `notEnding` */
    confirm: async (drift: Drift[]): Promise<boolean> => {
      const shown = await show(drift)
      const protections = await confirmProtections(drift)
      const items = shown.filter(item => !protections.includes(item))
      if (items.length) await agree(`This run takes away ${listedFew(items, 3)}. Continue?`)
      return items.length + protections.length > 0
    },
    /** Whether an earlier question of this run covered the item. */
    has: (item: string): boolean => named.has(item),
  }
}
export type Losses = ReturnType<typeof trackLosses>
