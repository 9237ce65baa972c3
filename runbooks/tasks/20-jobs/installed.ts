import { existsSync, readdirSync } from 'node:fs'
import { type Problem, refused, runbookCommand } from '../../../lib/errors/problem.ts'
import { MANAGED, UNITS } from '../../../lib/resources/files.ts'
import { attempt } from '../../../lib/util/functions.ts'
import { listed } from '../../../lib/util/text.ts'
import { readAsRoot } from './machine.ts'
import { FAILED, SEND_MESSAGE, SERVICES, TIMERS } from './units.ts'

/** A file with the name of a job, or a drop-in for `unit`. Only a managed file names its `inventory`. */
export type Installed = { path: string; text: string; unit: string; isDropIn: boolean; inventory?: string }

const FOLDERS = [UNITS, '/usr/local/lib/systemd/system/', '/usr/lib/systemd/system/', '/lib/systemd/system/']

export const inventoryOf = (text: string): string | undefined =>
  text.includes(MANAGED) ? attempt(() => JSON.parse(/^# Inventory: (".*")$/m.exec(text)![1]!)) : undefined

/** The files that systemd uses for the jobs. The drop-ins of a unit follow that unit. */
export const readInstalled = async (): Promise<Installed[]> => {
  const places = [FAILED, ...SERVICES, ...TIMERS].flatMap(unit => {
    const path = FOLDERS.map(folder => folder + unit).find(existsSync) ?? UNITS + unit
    const dropIns = (attempt(() => readdirSync(`${UNITS}${unit}.d`)) ?? []).filter(name =>
      name.endsWith('.conf'),
    )
    return [
      { unit, path, isDropIn: false },
      ...dropIns.sort().map(name => ({ unit, path: `${UNITS}${unit}.d/${name}`, isDropIn: true })),
    ]
  })
  const found: Installed[] = []
  for (const place of [{ unit: '', path: SEND_MESSAGE, isDropIn: false }, ...places]) {
    const text = await readAsRoot(place.path)
    if (text !== undefined) found.push({ ...place, text, inventory: inventoryOf(text) })
  }
  return found
}

/** Whether the jobs must replace this file. A drop-in stays, unless it changes the command or the user. */
export const isUnmanaged = (file: Installed): boolean =>
  file.isDropIn ? /^(ExecStart|User) *=/m.test(settingsIn(file.text)) : !file.inventory

export const requireAdopt = (unmanaged: Installed[]): Problem | false =>
  unmanaged.length > 0 &&
  refused(`The jobs would replace ${listed(unmanaged.map(({ path }) => path))}`, {
    because: '20-jobs did not write these files',
    next: [
      'if they have an address, a window or a command that you need, first see docs/runbooks/20-jobs.md. Then replace them, and keep copies as *.before:',
      runbookCommand('20-jobs', '--adopt'),
    ],
  })

/** Without comments, empty lines and indentation. */
export const settingsIn = (text: string): string =>
  text
    .split('\n')
    .map(line => line.trim())
    .filter(line => /^[^#;]/.test(line))
    .join('\n')
