import { isDeepStrictEqual } from 'node:util'
import { sha256 } from '../../../../lib/resources/files.ts'
import { asWord } from '../../../../lib/steps/answers.ts'
import type { Host } from '../../../../lib/steps/host.ts'
import { attempt } from '../../../../lib/util/functions.ts'
import { Secret } from '../../../../lib/util/secret.ts'
import { listed } from '../../../../lib/util/text.ts'
import { environmentValue } from '../../config/formats.ts'
import { yaml } from '../../config/yaml.ts'
import { LOGIN } from '../../inventory/formats.ts'
import { readSmallFile } from './files.ts'
import type { NodeFile } from './layout.ts'
import { unknownLayout } from './programs.ts'

// Edits single settings in another program's file. All other lines stay, byte for byte.

/** New values by key. Undefined removes a key. */
export type Edits = Record<string, string | string[] | undefined>
export type Values = Record<string, unknown>

/** A file with settings. `text` can have passwords. */
export type SettingsFile = { path: string; text: string; values: Values }

/** PyYAML and Go read YAML 1.1, where `on` and `0600` are not texts. */
const OPTIONS = { version: '1.1', uniqueKeys: false, logLevel: 'error' } as const

export const asValues = (value: unknown): Values | undefined =>
  value instanceof Object && !Array.isArray(value) ? (value as Values) : undefined

export const parseYaml = (text: string): Values | undefined =>
  asValues(attempt(() => yaml().parse(text, OPTIONS)))

const VARIABLE = /^[ \t]*(\w+)=(.*)/

/** The variables of a file for EnvironmentFile=, without their quotes. */
export const parseEnvironment = (text: string): Values =>
  Object.fromEntries(
    text.split('\n').flatMap(line => {
      const [, name, value = ''] = VARIABLE.exec(line) ?? []
      const unquoted = value
        .trim()
        .replace(/^"(.*)"$|^'(.*)'$/, (_, double, single) => double?.replace(/\\(["\\`$])/g, '$1') ?? single)
      return name ? [[name, unquoted]] : []
    }),
  )

/** @throws Problem if the file is missing, or if an edit could not write it back as it is */
export const readSettings = async (node: Host, path: string, parse: (text: string) => Values | undefined) => {
  const [text, found] = await Promise.all([readSmallFile(node, path), node.file(path)])
  if (text === undefined) throw unknownLayout(`${path} does not exist`)
  const values = sha256(text) === found?.sha256 ? parse(text) : undefined
  if (!values) throw unknownLayout(`${path} is not valid, or is not in UTF-8`)
  return { path, text, values } satisfies SettingsFile
}

const withEdits = (values: Values, edits: Edits): Values =>
  Object.fromEntries(Object.entries({ ...values, ...edits }).filter(([, value]) => value !== undefined))

/** Leaves out the settings that have their value. */
const needed = (values: Values, edits: Edits): Edits =>
  Object.fromEntries(Object.entries(edits).filter(([key, value]) => !isDeepStrictEqual(values[key], value)))

/** Applies the edits to one top-level entry. Only that entry is formatted again, and it keeps its comments. */
const editEntry = (text: string, entry: string, edits: Edits, isSection: boolean): string => {
  const { isMap, isNode, isScalar, parseDocument, visit } = yaml()
  const { contents } = parseDocument(text, OPTIONS)
  const { key, value } = (isMap(contents) && contents.items.findLast(one => String(one.key) === entry)) || {}
  const from = isNode(key) ? key.range![0] : text.length
  const rest = isNode(value) ? value.range![1] : from
  const to =
    text[rest - 1] === '\n' || from === text.length ? rest : text.indexOf('\n', rest) + 1 || text.length
  const document = parseDocument(text.slice(from, to) || '{}', OPTIONS)
  for (const [name, value] of Object.entries(edits)) {
    const path = isSection ? [entry, name] : [name]
    const old = document.getIn(path, true)
    if (value === undefined) document.deleteIn(path)
    else if (isScalar(old) && typeof value === 'string') Object.assign(old, { value, type: undefined })
    else {
      const comments: string[] = []
      if (isNode(old))
        visit(old, { Node: (_, one) => void comments.push(one.commentBefore ?? '', one.comment ?? '') })
      const commentBefore = comments.filter(Boolean).join('\n') || undefined
      document.setIn(path, Object.assign(document.createNode(value), { commentBefore }))
    }
  }
  const isEmpty = isMap(document.contents) && !Object.assign(document.contents, { flow: false }).items.length
  const edited = isEmpty ? '' : document.toString({ lineWidth: 0, directives: false })
  return `${text.slice(0, from).replace(/(?<=[^\n])$/, '\n')}${edited}${text.slice(to)}`
}

/** The new text of a YAML file. The edits apply below `section`, if there is one. @throws Problem if other values would change */
export const editYaml = ({ path, text, values }: SettingsFile, edits: Edits, section?: string) => {
  const before = section ? (asValues(values[section]) ?? {}) : values
  const changes = needed(before, edits)
  const keys = Object.keys(changes)
  const wanted = section ? { ...values, [section]: withEdits(before, changes) } : withEdits(values, changes)
  const edit = () =>
    section
      ? editEntry(text, section, changes, true)
      : keys.reduce((sofar, key) => editEntry(sofar, key, { [key]: changes[key] }, false), text)
  const edited = keys.length ? attempt(edit) : text
  if (edited === undefined || !isDeepStrictEqual(parseYaml(edited), wanted))
    throw unknownLayout(`an edit of ${section ?? listed(keys)} in ${path} would change other settings`)
  return { text: edited, keys: keys.map(key => (section ? `${section}.${key}` : key)) }
}

/** The new text of a file for EnvironmentFile=. A variable keeps its line. */
export const editEnvironment = ({ path, text, values }: SettingsFile, edits: Edits) => {
  const changes = needed(values, edits)
  const keys = Object.keys(changes)
  if (keys.length && /\\\r?$/m.test(text)) throw unknownLayout(`${path} has a value with several lines`)
  const lineOf = (key: string) =>
    changes[key] === undefined ? '' : `${key}=${environmentValue(String(changes[key]))}\n`
  const kept = text.replace(/.*\n?/g, line => {
    const [, key = ''] = VARIABLE.exec(line) ?? []
    return keys.includes(key) ? lineOf(key) : line
  })
  const added = keys.flatMap(key => (key in values ? [] : lineOf(key))).join('')
  return { text: added ? kept.replace(/(?<=[^\n])$/, '\n') + added : kept, keys }
}

/** The edited file. It keeps its owner and mode. But with a password, only the program's group replaces “all users”. */
export const settingsFile = async (
  node: Host,
  path: string,
  { text, keys }: { text: string; keys: string[] },
  { group: ownGroup, hasPassword }: { group: string; hasPassword: boolean },
): Promise<NodeFile> => {
  const { owner = '', group = '', mode = '' } = (await node.file(path)) ?? {}
  if (![owner, group].every(name => LOGIN.test(name) && name !== 'UNKNOWN') || !/^0[0-7]{3}$/.test(mode))
    throw unknownLayout(`${asWord(path)} has an unusual owner or mode`)
  const isExposed = hasPassword && !mode.endsWith('0')
  return {
    path,
    content: new Secret(text),
    owner,
    ...(isExposed ? { group: ownGroup, mode: '0640' } : { group, mode }),
    how: keys.length ? `update ${listed(keys)}` : undefined,
    keepsCopy: keys.length > 0,
  }
}
