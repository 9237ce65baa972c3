import { type Problem, type Problems, warning } from '../errors/problem.ts'
import { listedFew, names } from '../util/text.ts'
import type { Host } from './host.ts'

/** What stops working with a change. A loss without items does not count. */
export type Loss = {
  /** The start of a sentence that ends with the items: `HAProxy will stop serving`. */
  effect: string
  /** Names, addresses or ports. A run asks about each item once, even if several changes take it away. */
  items: string[]
  /** How to avoid the loss. */
  instead: string
}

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
) => {
  const named = new Set<string>()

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

  return {
    show,
    /** Like `show`, with a question. Returns whether there was a new loss. @throws Problem as `agree` does */
    confirm: async (drift: Drift[]): Promise<boolean> => {
      const items = await show(drift)
      if (items.length) await agree(`This run takes away ${listedFew(items, 3)}. Continue?`)
      return items.length > 0
    },
    /** Whether an earlier question of this run covered the item. */
    has: (item: string): boolean => named.has(item),
  }
}
export type Losses = ReturnType<typeof trackLosses>
