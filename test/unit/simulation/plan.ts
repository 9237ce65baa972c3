import assert from 'node:assert/strict'
import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import type { Event } from '../../../lib/output/events.ts'
import type { simulate } from './simulation.ts'

/** The files in a local folder, each with the time of its last change. */
export const filesAndTimes = (folder: string) =>
  (existsSync(folder) ? readdirSync(folder, { recursive: true }) : []).map(
    name => `${name} ${statSync(join(folder, String(name))).mtimeMs}`,
  )

/** A dry run of 12 has no new CA yet. So it shows these steps instead of the steps of 05, which its page links to. */
const isStandIn = ({ runbook, title }: { runbook: string; title: string }) =>
  runbook.startsWith('12-') && /^(Install|Remove) .*\bCAs\b/.test(title)

/** The steps that are not on the page of their runbook. That page is made from the source, so this tests its generator. */
const undocumented = (events: Event[]): string[] =>
  events.flatMap(event => {
    if (event.event !== 'step-start' || isStandIn(event)) return []
    const page = new URL(`../../../docs/runbooks/${event.runbook}.md`, import.meta.url)
    if (!existsSync(page)) return []
    const listed =
      readFileSync(page, 'utf8')
        .split('\n## Steps\n')[1]
        ?.match(/(?<=^\d+\. ).*/gm) ?? []
    const form = (title: string) => new RegExp(`^${title.replace(/[^\w …]/g, '\\$&').replaceAll('…', '.*')}$`)
    return listed.some(title => form(title).test(event.title)) ? [] : `${event.runbook}: ${event.title}`
  })

/**
 * The commands that a dry run lists, such as `etcd1: systemctl stop etcd.service`. It must list them all, send none, wait
 * for nothing, and write nothing into `w.fetchTo` or these local folders. The docs must list its steps.
 */
export const planOf = async (
  w: Pick<ReturnType<typeof simulate>, 'events' | 'scripts' | 'fetchTo'>,
  dryRun: () => Promise<unknown>,
  ...folders: string[]
): Promise<string[]> => {
  const effects = () => [w.scripts.length, [w.fetchTo, ...folders].map(filesAndTimes)]
  const before = effects()
  w.events.length = 0
  await dryRun()
  assert.deepEqual(effects(), before)
  const unexpected = w.events.filter(
    event =>
      ['script', 'mutation', 'output', 'progress'].includes(event.event) ||
      (event.event === 'note' && event.message.includes('remaining commands depend on')),
  )
  assert.deepEqual(unexpected, [])
  assert.deepEqual(undocumented(w.events), [])
  return w.events.flatMap(event => (event.event === 'command' ? `${event.host}: ${event.command}` : []))
}
