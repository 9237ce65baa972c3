import { isDeepStrictEqual } from 'node:util'
import { sha256 } from '../../../../lib/resources/files.ts'
import { asWord } from '../../../../lib/steps/answers.ts'
import type { Host } from '../../../../lib/steps/host.ts'
import { attempt } from '../../../../lib/util/functions.ts'
import { Secret } from '../../../../lib/util/secret.ts'
import { listed } from '../../../../lib/util/text.ts'
import { environmentValue, parseYaml, VARIABLES } from '../../config/formats.ts'
import { yaml } from '../../config/yaml.ts'
import { LOGIN } from '../../inventory/formats.ts'
import { readSmallFile, realPath } from './files.ts'
import type { NodeFile } from './layout.ts'
import { unknownLayout } from './processes.ts'

// Edits single settings in another program's file. All other lines stay, byte for byte.

/** New values by key. Undefined removes a key. */
export type Edits = Record<string, string | string[] | undefined>
export type Values = Record<string, unknown>

/** A file with settings. `text` can have passwords. */
export type SettingsFile = { path: string; link?: string; text: string; values: Values }

/** PyYAML and Go read YAML 1.1, where `on` and `0600` are not texts. */
const OPTIONS = { version: '1.1', uniqueKeys: false, logLevel: 'error' } as const

export const asValues = (value: unknown): Values | undefined =>
  value instanceof Object && !Array.isArray(value) ? (value as Values) : undefined

/** A backslash or an open quote continues a value on the next line. */
const CONTINUED = /\\$|^[ \t]*\w+[ \t]*=[ \t]*("[^"\n]*|'[^'\n]*)$/m

/** Follows links. @throws Problem if the file is missing, or if an edit could not write it back as it is */
export const readSettings = async (node: Host, link: string, parse: (text: string) => Values | undefined) => {
  const path = await realPath(node, link)
  if (!path) throw unknownLayout('a file with settings has an unusual path')
  const [text, found] = await Promise.all([readSmallFile(node, path), node.file(path)])
  if (text === undefined) throw unknownLayout(`${path} does not exist`)
  const values = sha256(text) === found?.sha256 ? parse(text) : undefined
  if (!values) throw unknownLayout(`${path} is not valid, or is not in UTF-8`)
  return { path, link, text, values } satisfies SettingsFile
}

const withEdits = (values: Values, edits: Edits): Values =>
  Object.fromEntries(Object.entries({ ...values, ...edits }).filter(([, value]) => value !== undefined))

/** Leaves out the settings that have their value. */
const needed = (values: Values, edits: Edits): Edits =>
  Object.fromEntries(Object.entries(edits).filter(([key, value]) => !isDeepStrictEqual(values[key], value)))

const newlineOf = (text: string) => (text.includes('\r\n') ? '\r\n' : '\n')

/** A value on one line. JSON is also YAML. */
const inline = (value: unknown): string =>
  typeof value === 'string' && /^[a-z/][\w./-]*$/i.test(value) && parseYaml(`a: ${value}`)?.a === value
    ? value
    : JSON.stringify(value, null, 1).replace(/,\n */g, ', ').replace(/\n */g, '')

/** Where the keys of the file or of a section start, and where their values end. Undefined for `{ … }` and for an alias. */
const entriesOf = (text: string, section?: string) => {
  const { isCollection, isMap, isNode, parseDocument } = yaml()
  const endOf = (node: unknown): number =>
    isCollection(node) && !node.flow
      ? endOf(isMap(node) ? node.items.at(-1)!.value : node.items.at(-1))
      : text.slice(0, isNode(node) ? node.range![1] : undefined).trimEnd().length
  const root = parseDocument(text, OPTIONS).contents
  const map = section && isMap(root) ? root.items.findLast(({ key }) => String(key) === section)?.value : root
  if (!isMap(map) || (section && map.flow)) return
  return map.items.map(({ key, value }) => {
    const [from, endOfKey] = key.range
    const indent = text.slice(text.slice(0, from).lastIndexOf('\n') + 1, from).replace(/[^ ]/g, '')
    return { name: String(key), key: text.slice(from, endOfKey), indent, from, to: endOf(value) }
  })
}

/** Sets or removes one key. Comments between the replaced lines move above the key. */
const editKey = (text: string, name: string, value: unknown, section?: string): string => {
  const entries = entriesOf(text, section)!
  const entry = entries.findLast(one => one.name === name)
  const { key, indent, from, to } = entry ?? entries.at(-1)!
  const [, comment = '', lineEnd = ''] = /^([ \t]*(?:#.*)?)(\r?\n)?/.exec(text.slice(to))!
  const [end, newline] = [to + comment.length, newlineOf(text)]
  if (!entry) return `${text.slice(0, end)}${newline}${indent}${name}: ${inline(value)}${text.slice(end)}`

  const keepsLine = value !== undefined && !text.slice(from, to).includes('\n')
  const replaced = text.slice(from, keepsLine ? to : end)
  const lines = [...new (yaml().Lexer)().lex(replaced)].filter(token => token.startsWith('#'))
  if (value !== undefined) lines.push(`${key}: ${inline(value)}`)
  if (!lines.length) return text.slice(0, from - indent.length) + text.slice(end + lineEnd.length)
  const edited = lines.map(line => line.trimEnd()).join(newline + indent)
  return text.slice(0, from) + edited + text.slice(from + replaced.length)
}

/** The new text of a YAML file. The edits apply below `section`, if there is one. @throws Problem if other values would change */
export const editYaml = ({ path, text, values }: SettingsFile, edits: Edits, section?: string) => {
  const before = section ? (asValues(values[section]) ?? {}) : values
  const changes = needed(before, edits)
  const keys = Object.keys(changes)
  const after = withEdits(before, changes)
  const wanted = section ? { ...values, [section]: after } : after
  // Removals come last, so that a new key finds a line with its indent.
  const edit = () =>
    section && !entriesOf(text, section)
      ? editKey(text, section, after)
      : keys
          .toSorted((a, b) => Number(b in after) - Number(a in after))
          .reduce((sofar, key) => editKey(sofar, key, changes[key], section), text)
  const edited = keys.length ? attempt(edit) : text
  if (edited === undefined || !isDeepStrictEqual(parseYaml(edited), wanted))
    throw unknownLayout(`an edit of ${section ?? listed(keys)} in ${path} would change other settings`)
  return { text: edited, keys: keys.map(key => (section ? `${section}.${key}` : key)) }
}

/** The new text of a file for EnvironmentFile=. A variable keeps its line. */
export const editEnvironment = ({ path, text, values }: SettingsFile, edits: Record<string, string>) => {
  const keys = Object.keys(needed(values, edits))
  if (keys.length && CONTINUED.test(text)) throw unknownLayout(`${path} has a value with several lines`)
  const lineOf = (key: string) => `${key}=${environmentValue(edits[key]!)}`
  const kept = text.replace(VARIABLES, (line, key) => (keys.includes(key) ? lineOf(key) : line))
  const added = keys.flatMap(key => (key in values ? [] : lineOf(key) + newlineOf(text))).join('')
  return { text: added ? kept.replace(/(?<=[^\n])$/, newlineOf(text)) + added : kept, keys }
}

/** The edited file. It keeps its owner and mode. But with a password, only the program's group replaces “all users”. */
export const settingsFile = async (
  node: Host,
  { path, link }: SettingsFile,
  { text, keys }: { text: string; keys: string[] },
  { group: ownGroup, hasPassword }: { group: string; hasPassword: boolean },
): Promise<NodeFile> => {
  const { owner = '', group = '', mode = '' } = (await node.file(path)) ?? {}
  if (![owner, group].every(name => LOGIN.test(name) && name !== 'UNKNOWN') || !/^0[0-7]{3}$/.test(mode))
    throw unknownLayout(`${asWord(path)} has an unusual owner or mode`)
  const isExposed = hasPassword && !mode.endsWith('0')
  return {
    path,
    link,
    content: new Secret(text),
    owner,
    ...(isExposed ? { group: ownGroup, mode: '0640' } : { group, mode }),
    how: keys.length ? `update ${listed(keys)}` : undefined,
    keepsCopy: keys.length > 0,
  }
}
