import assert from 'node:assert/strict'
import { existsSync, readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import type { simulate } from './simulation.ts'

/** The files in a local folder, each with the time of its last change. */
export const filesAndTimes = (folder: string) =>
  (existsSync(folder) ? readdirSync(folder, { recursive: true }) : []).map(
    name => `${name} ${statSync(join(folder, String(name))).mtimeMs}`,
  )

/**
 * The commands that a dry run lists, such as `etcd1: systemctl stop etcd.service`. It must list them all, send none, wait
 * for nothing, and write nothing into `w.fetchTo` or these local folders.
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
      (event.event === 'warning' && event.message.includes('would be refused')) ||
      (event.event === 'note' && event.message.includes('remaining commands depend on')),
  )
  assert.deepEqual(unexpected, [])
  return w.events.flatMap(event => (event.event === 'command' ? `${event.host}: ${event.command}` : []))
}
