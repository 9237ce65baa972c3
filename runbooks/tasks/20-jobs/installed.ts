import { existsSync, readdirSync } from 'node:fs'
import { MANAGED, UNITS } from '../../../lib/resources/files.ts'
import { attempt } from '../../../lib/util/functions.ts'
import { readAsRoot } from './machine.ts'
import { FAILED, SEND_MESSAGE, SERVICES, TIMERS } from './units.ts'

/** A file with the name of a job, or a drop-in for `unit`. Only a managed file names its `inventory`. */
export type Installed = { path: string; text: string; unit: string; isDropIn: boolean; inventory?: string }

const FOLDERS = [UNITS, '/usr/local/lib/systemd/system/', '/usr/lib/systemd/system/', '/lib/systemd/system/']

const inventoryOf = (text: string): string | undefined =>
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

/** Without comments, empty lines and indentation. */
export const settingsIn = (text: string): string =>
  text
    .split('\n')
    .map(line => line.trim())
    .filter(line => /^[^#;]/.test(line))
    .join('\n')
