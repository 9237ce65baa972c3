import { HEADER } from '../../../lib/resources/files.ts'
import { attempt, memoize } from '../../../lib/util/functions.ts'
import { oneLine } from '../../../lib/util/text.ts'
import { SECTION_FLAGS } from '../inventory/etcd-keys.ts'
import { typeOf } from '../inventory/etcd-values.ts'
import {
  BOOTSTRAP_ONLY,
  type Flags,
  type Settings,
  type SettingsInput,
  settingsGroups,
  wantedSettings,
} from './etcd-yaml.ts'
import { template } from './template.ts'
import { yaml } from './yaml.ts'

const UNITS: [unit: string, nanoseconds: number][] = [
  ['h', 3600e9],
  ['m', 60e9],
  ['s', 1e9],
  ['ms', 1e6],
  ['us', 1e3],
]

/** A number of nanoseconds in Go's notation, in the largest unit that divides it: 90e9 → `90s` (Go, time.ParseDuration). */
export const goDuration = (nanoseconds: number): string => {
  const [unit, size] = UNITS.find(([, size]) => nanoseconds % size === 0) ?? ['ns', 1]
  return nanoseconds === 0 ? '0s' : `${nanoseconds / size}${unit}`
}

/** `1m30s` → 90e9. Undefined if the text is not a duration. */
export const nanoseconds = (text: string): number | undefined => {
  const parts = [...text.matchAll(/([\d.]+)(h|ms|m|us|s)/gy)]
  return text && parts.map(([part]) => part).join('') === text
    ? parts.reduce((sum, [, number, unit]) => sum + Number(number) * new Map(UNITS).get(unit!)!, 0)
    : undefined
}

const flagValue = (value: unknown): string =>
  oneLine(Array.isArray(value) ? value.join() : String(value ?? ''))

/**
 * Converts the settings of etcd.yaml to flags. A key without a value is empty. Nested keys without a flag are left out.
 * A line break becomes a space, because messages show the settings of a host.
 */
export const flagsOf = (settings: Settings): Flags =>
  Object.fromEntries(
    Object.entries(settings).flatMap(([key, value]) => {
      const flags = Object.hasOwn(SECTION_FLAGS, key) && SECTION_FLAGS[key]
      if (flags)
        return Object.entries(Object(value)).flatMap(([inner, content]) =>
          flags[inner] ? [[flags[inner], flagValue(content)]] : [],
        )
      const isTime = typeof value === 'number' && typeOf(key) === 'duration'
      // The key experimental-snapshot-catch-up-entries is spelled differently as a flag.
      return [[oneLine(key).replace('catch-up', 'catchup'), isTime ? goDuration(value) : flagValue(value)]]
    }),
  )

/** Sorted JSON without the bootstrap keys. If it is unchanged, etcd needs no restart. */
export const canonical = (settings: object): string =>
  JSON.stringify(settings, (_, value: unknown) =>
    value instanceof Object && !Array.isArray(value)
      ? Object.fromEntries(
          Object.entries(value)
            .filter(([key]) => !BOOTSTRAP_ONLY.test(key))
            .sort(([a], [b]) => (a < b ? -1 : 1)),
        )
      : value,
  )

/** Converts JSON to YAML. etcd's parser mixes YAML 1.1 and 1.2, so strings are quoted if either version needs it. */
export const asYaml = memoize((json): string => {
  const { Document, visit } = yaml()
  const document = new Document(JSON.parse(json), { version: '1.1' })
  visit(document, {
    Scalar: (place, node) => {
      // The inventory accepts a name with `x-` only in quotes.
      const needsQuotes = place === 'key' ? /^(0o[0-7]+$|x-)/ : /^0o[0-7]+$/
      if (typeof node.value === 'string' && needsQuotes.test(node.value)) node.type = 'QUOTE_DOUBLE'
    },
  })
  return document.toString({ lineWidth: 0 })
})

/** The complete etcd.yaml of a member, for `etcd.style: file`. `defaults` is the filled template. */
export const renderConfig = (input: SettingsInput, defaults?: string): string =>
  [
    `${HEADER}\n# Put your own settings under etcd.config in the inventory.\n`,
    ...settingsGroups(input, defaults).map(
      ({ comment, values }) => comment.map(line => `# ${line}\n`).join('') + asYaml(JSON.stringify(values)),
    ),
  ].join('\n')

/** Parses etcd.yaml. As in etcd, the last of two equal keys applies. Undefined if the text is not a YAML mapping. */
export const parseConfig = memoize((text): Readonly<Settings> | undefined => {
  const value = attempt((): unknown =>
    yaml().parse(text, { logLevel: 'error', maxAliasCount: 0, uniqueKeys: false }),
  )
  return value instanceof Object && !Array.isArray(value) ? (value as Settings) : undefined
})

/** Parses a file of another tool as Go and PyYAML do: YAML 1.1 with anchors, and the last of two equal keys applies. */
export const parseYaml = (text: string): Settings | undefined => {
  const options = { version: '1.1', uniqueKeys: false, logLevel: 'error' } as const
  const value = attempt((): unknown => yaml().parse(text, options) ?? {})
  return value instanceof Object && !Array.isArray(value) ? (value as Settings) : undefined
}

/** Quotes a value for an EnvironmentFile (systemd.exec(5)). */
export const environmentValue = (value: string): string => `"${value.replace(/["\\`$]/g, '\\$&')}"`

/** The complete /etc/default/etcd of a member, for `etcd.style: env` (etcd docs, "Configuration options"). */
export const renderEnvironment = (input: SettingsInput): string =>
  template('default/etcd', {
    groups: settingsGroups(input).map(({ comment, values }) => ({
      comment,
      variables: Object.entries(flagsOf(values)).map(([flag, value]) => ({
        name: flag.toUpperCase().replaceAll('-', '_'),
        value: environmentValue(value),
      })),
    })),
  })

/** The name and the raw value of each variable in an EnvironmentFile. */
export const VARIABLES = /(?<![^\r\n])[ \t]*(\w+)[ \t]*=([^\r\n]*)/g

/** Parses an EnvironmentFile whose values have one line each. As in systemd, a quote after unquoted text is literal. */
export const parseEnvironment = (text: string): Record<string, string> =>
  Object.fromEntries(
    [...text.matchAll(VARIABLES)].map(([, name, value = '']) => [
      name,
      value
        .trim()
        .replace(
          /"((?:[^"\\]|\\.)*)"\s*|'([^']*)'\s*|.+/gs,
          (rest, double?: string, single?: string) =>
            double?.replace(/\\(["\\`$])/g, '$1') ?? single ?? rest.replace(/\\(.)/g, '$1'),
        ),
    ]),
  )

/** The flag of a variable, without its prefix ETCD_: `DATA_DIR` → `data-dir`. */
export const flagOfVariable = (name: string): string => name.toLowerCase().replaceAll('_', '-')

/** The ETCD_ variables of an EnvironmentFile, as flags. */
export const readEnvironment = (text: string): Flags =>
  Object.fromEntries(
    Object.entries(parseEnvironment(text.trimStart())).flatMap(([name, value]) =>
      /^ETCD_./.test(name) ? [[flagOfVariable(name.slice('ETCD_'.length)), value]] : [],
    ),
  )

/** Quotes a word without control characters for ExecStart (systemd.service(5), "Command lines"). */
export const execWord = (word: string): string => {
  const literal = word.replace(/[%$]/g, '$&$&')
  return /^[\w@%+=:,./$*-]+$/.test(literal) ? literal : `"${literal.replace(/["\\]/g, '\\$&')}"`
}

/** Removes the quotes and the escapes from a word of ExecStart. */
const unquoted = (word: string): string =>
  word.replace(
    /"((?:[^"\\]|\\.)*)"|'([^']*)'|\\(.)/gs,
    (_, double?: string, single?: string, character = '') =>
      double?.replace(/\\(.)/gs, '$1') ?? single ?? character,
  )

/** Splits and unquotes an ExecStart line. */
export const execWords = (line: string): string[] =>
  [...line.matchAll(/(?:"(?:[^"\\]|\\.)*"|'[^']*'|\\.|[^\s"'\\])+/gs)].map(([word]) =>
    unquoted(word).replace(/%%|\$\$/g, pair => pair[0]!),
  )

/** The quoted flags of a member, for `etcd.style: flags`. */
export const renderFlags = (input: SettingsInput): string[] =>
  Object.entries(flagsOf(wantedSettings(input))).map(([flag, value]) => execWord(`--${flag}=${value}`))

/** The flags of a command line: Go takes one dash or two, and the value after `=` or as the next word. */
export const readFlags = (command: readonly string[]): Flags => {
  const flags: Flags = {}
  for (let at = 1; at < command.length; at++) {
    const [, flag, value] = /^--?([a-z0-9-]+)(?:=(.*))?$/s.exec(command[at]!) ?? []
    if (!flag) continue
    const next = command[at + 1]
    const takesNext = value === undefined && next !== undefined && !/^-\D/.test(next)
    flags[flag] = value ?? (takesNext ? next : 'true')
    if (takesNext) at++
  }
  return flags
}

/** The lines of a unit as systemd joins them, without comments (systemd.syntax(7)). */
export const unitLines = memoize((text): readonly string[] =>
  text
    .replaceAll('\r\n', '\n')
    .split('\n')
    .filter(line => !/^\s*[#;]/.test(line))
    .join('\n')
    .replace(/(?:(?<!\s)\s+)?\\\n\s*/g, ' ')
    .split('\n')
    .map(line => line.trim().replace(/(?<!\s)\s*=\s*/, '='))
    .filter(Boolean),
)

/** The words of a unit's ExecStart. Empty if there is none. */
export const commandOf = memoize((unit): readonly string[] => {
  const line = unitLines(unit).findLast(line => line.startsWith('ExecStart='))
  return line ? execWords(line.slice('ExecStart='.length)) : []
})
