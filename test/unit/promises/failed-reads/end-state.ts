import { readdirSync, readFileSync } from 'node:fs'
import { join, relative } from 'node:path'
import { serialsIn } from '../../../../runbooks/etcd/pki/crl.ts'

// What a run has changed, in a form that is equal for two runs with other keys and at other times.

/** Values by their place, such as `hosts 10.0.0.11:22 files /etc/etcd/etcd.yaml text`. */
export type State = Map<string, string>

export const flatten = (value: unknown, place = '', state: State = new Map()): State => {
  if (value instanceof Set || Array.isArray(value))
    return flatten(new Map([...value].entries()), place, state)
  if (!(value instanceof Object)) return value === undefined ? state : state.set(place, String(value))
  for (const [key, inner] of value instanceof Map ? value : Object.entries(value))
    if (!/^(modified|sha256|size|MainPID|lease)$/.test(key)) flatten(inner, `${place} ${key}`, state)
  return state
}

export const filesBelow = (folder: string) =>
  new Map(
    readdirSync(folder, { recursive: true, withFileTypes: true })
      .filter(entry => entry.isFile())
      .map(entry => join(entry.parentPath, entry.name))
      .map(path => [relative(folder, path), readFileSync(path, 'latin1')]),
  )

const withoutChance = (text: string) =>
  text
    .replace(/(?<=-----BEGIN [A-Z ]+-----)[^-]+/g, '')
    // A restore records that it could not read whether authentication was on. The users show the effect.
    .replace(/,"hadAuth":\w+/, '')
    .replace(/['"]|(?<="busyMs":)\d+/g, '')
    .replace(/\d{4}-?\d\d-?\d\d[T ][\d:.]+Z?|[\da-f]{8,}|\b[\da-f]{6,}\b/gi, '…')

const shown = (place: string, text: string): string => {
  if (place.endsWith('.db')) return 'a snapshot'
  if (place.endsWith('revoked.crl text'))
    return `${serialsIn(Buffer.from(text, 'latin1')).length} serial numbers`
  return withoutChance(text).split('\n').sort().join('\n')
}

/** One line for each value that is new, has changed, or is gone. */
export const changesBetween = (before: State, after: State): string[] =>
  [...new Set([...before.keys(), ...after.keys()])]
    .filter(place => before.get(place) !== after.get(place))
    .map(place => `${withoutChance(place)}: ${shown(place, after.get(place) ?? 'gone')}`)
    // Any member can take a backup.
    .map(line =>
      /^[^\n]*\bbackups\/(etcd\/)?demo\/[^\n]*: /.test(line)
        ? line.replace(/etcd\d|10\.0\.0\.1\d/g, 'a member')
        : line,
    )
    .sort()
