import { didYouMean } from '../../../lib/errors/did-you-mean.ts'
import { addError, has, isQuoted, type Location, label, pathKey, quoted } from './errors.ts'
import { isMap, misplacedEntry, namedItems, switchAsText } from './slips.ts'

/** The type of a value in the inventory. */
export type ValueType<T> = {
  /** The expected value, for messages: `a path`. */
  expected: string
  /** JSON Schema (draft-07), for editors. */
  json: Record<string, unknown>
  /** Returns the value with its defaults. Errors are collected in `location.source`. */
  read: (value: unknown, location: Location) => T
}

const child = (location: Location, name: string | number): Location => ({
  ...location,
  path: [...location.path, name],
})

/** A key of the inventory. The docs, the JSON Schema, the validation and the types all come from it. */
export type Key = {
  /** The description for operators. */
  about: string
  type: ValueType<unknown>
  /** In the form that the inventory uses. */
  default?: unknown
  /** Shown as a comment in hosts.example.yaml, instead of a default. */
  example?: unknown
  required?: true
  /** For a map without fixed keys: whether a misplaced key belongs in it. */
  holds?: (name: string) => boolean
}
export type Keys = Record<string, Key>

/** Records an error. The result is never used, because loading then fails. */
export const invalid = (location: Location, error: string): never => {
  addError(location, `${label(location.path)} ${error}`)
  return undefined as never
}

/** `yes`, `Off` and `"true"` are booleans too. Any other value stays as it is. */
export const asBoolean = (value: unknown): unknown => {
  if (typeof value !== 'string') return value
  return /^(true|yes|on)$/i.test(value) || (/^(false|no|off)$/i.test(value) ? false : value)
}

/** `"22"` is a number too. */
export const asInteger = (value: unknown): unknown =>
  typeof value === 'string' && /^-?(0|[1-9]\d{0,14})$/.test(value) ? Number(value) : value

/** `1000` is a text too. A block such as `copy: |` ends with a line break. */
export const asText = (value: unknown): unknown =>
  typeof value === 'number' || typeof value === 'string' ? String(value).replace(/(?<!\n)\n+$/, '') : value

/** A string, number or boolean. `convert` accepts the other ways to write it. */
const scalar = <T>(
  expected: string,
  json: ValueType<T>['json'],
  convert: (given: unknown) => unknown,
  validate: (value: unknown, location: Location) => string | undefined,
  normalize = (value: T, _directory: string): T => value,
): ValueType<T> => ({
  expected,
  json,
  read: (given, location) => {
    const value = convert(given)
    if (value === null || value === '')
      return invalid(location, `has no value. Write ${expected}, or remove the key`)
    if (typeof value === 'object') return invalid(location, `is a list or a map. Write ${expected}`)
    const error = validate(value, location)
    return error
      ? invalid(location, `${quoted(given)} ${error}`)
      : normalize(value as T, location.source.directory)
  },
})

/** Returns an error that continues the value, such as `is not a URL`. Undefined for a valid value. */
export type Validator = (text: string) => string | undefined

/** A string. `normalize` gets a valid value and the inventory's directory. */
export const text = (
  expected: string,
  validator: Validator | RegExp = () => undefined,
  normalize?: (text: string, directory: string) => string,
): ValueType<string> => {
  const pattern = validator instanceof RegExp && { pattern: validator.source }
  const validate =
    validator instanceof RegExp
      ? (text: string) => (validator.test(text) ? undefined : `is not ${expected}`)
      : validator
  return scalar(
    expected,
    { type: 'string', ...pattern },
    asText,
    (value, location) => {
      if (typeof value !== 'string') return `is read as a ${typeof value}. Put it in quotes`
      if (/\p{Cc}/u.test(value)) return 'has a line break or a control character. Remove it'
      if (value !== value.trim()) return 'starts or ends with a space. Remove it'
      return validate(value) ?? switchAsText(value, expected, location)
    },
    normalize,
  )
}

const oneOf = <T>(
  expected: string,
  json: ValueType<T>['json'],
  convert: (given: unknown) => unknown,
  is: (value: unknown) => boolean,
): ValueType<T> => scalar(expected, json, convert, value => (is(value) ? undefined : `is not ${expected}`))

const asWord = (given: unknown) => {
  if (asBoolean(given) === false) return 'off'
  return typeof given === 'string' ? given.toLowerCase() : given
}

export const choice = <const W extends string>(...words: W[]) =>
  oneOf<W>(`one of ${words.join(', ')}`, { enum: words }, asWord, value => words.includes(value as W))

export const boolean = oneOf<boolean>(
  'true or false',
  { type: 'boolean' },
  asBoolean,
  value => typeof value === 'boolean',
)

/** An integer between `from` and `to`, inclusive. */
export const integer = (expected: string, from: number, to: number) =>
  oneOf<number>(
    `${expected}, a whole number from ${from} to ${to}`,
    { type: 'integer', minimum: from, maximum: to },
    asInteger,
    value => typeof value === 'number' && value >= from && value <= to,
  )

/** A list. A single value counts as a list with one item. */
export const list = <T>(item: ValueType<T>): ValueType<T[]> => ({
  expected: 'a list',
  json: { type: 'array', items: item.json },
  read: (value, location) => {
    if (value === null) return invalid(location, 'has no value. Write a list, or remove the key')
    const items = Array.isArray(value) ? value : [value]
    const named = namedItems(item, items, location)
    if (named) return invalid(location, named)
    return items.map((one, index) => {
      const place = child(location, index)
      // YAML reads `a, b`, and two lines without dashes, as one text.
      const parts =
        typeof one === 'string' && !(has(place) && isQuoted(place)) ? one.trim().split(/[\s,;]+/) : []
      if (parts.length < 2) return item.read(one, place)
      const form = `[${parts.filter(part => !/^-?$/.test(part)).join(', ')}]`
      return invalid(
        place,
        `${quoted(one)} is read as one item. Write ${quoted(form)}, or ["…"] if it is one item`,
      )
    })
  },
})

/** A map whose keys are validated elsewhere. `null` counts as empty. */
export const anyMap: ValueType<Record<string, unknown>> = {
  expected: 'a map of keys and values',
  json: { type: ['object', 'null'] },
  read: (value, location) =>
    value === null || isMap(value) ? (value ?? {}) : invalid(location, 'must be a map of keys and values'),
}

/** A map from names of the operator's choice to values of one type. */
export const mapOf = <T>(
  what: string,
  validator: Validator,
  type: ValueType<T>,
  limit = Number.POSITIVE_INFINITY,
): ValueType<Record<string, T>> => ({
  expected: 'a map',
  json: { type: ['object', 'null'], additionalProperties: type.json },
  read: (value, location) => {
    if (value !== null && !isMap(value))
      return invalid(location, `must be a map: one line \`${what}: …\` each`)
    const size = Object.keys(value ?? {}).length
    if (size > limit) return invalid(location, `has ${size} ${what}s. The limit is ${limit}`)
    const entries = Object.entries(value ?? {}).map(([name, one]) => {
      const entry = child(location, name)
      const slip = misplacedEntry(what, type, one, entry)
      if (slip) return [name, addError(entry, slip, 'key')]
      const error = validator(name)
      if (error) addError(entry, `the ${what} ${quoted(name)} ${error}`, 'key')
      return [name, type.read(one, entry)]
    })
    return Object.fromEntries(entries)
  },
})

type AlwaysSet<K extends Keys> = {
  [P in keyof K]: K[P] extends { default: unknown } | { required: true } ? P : never
}[keyof K]
type Read<K extends Keys> = { [P in keyof K]: ReturnType<K[P]['type']['read']> }
/** Keys without a default are optional. The mapped types keep "go to definition" working. */
type Values<K extends Keys> = Read<Pick<K, AlwaysSet<K>>> & Partial<Read<Omit<K, AlwaysSet<K>>>>
export type Section<K extends Keys> = ValueType<Values<K>> & { keys: K }

/** The path of a section below `keys` that has this key. A direct child comes first. */
const parentOf = (name: string, keys: Keys): string | undefined => {
  const sections = Object.entries(keys).map(([key, { type, holds }]) => ({
    key,
    holds,
    inner: 'keys' in type ? (type.keys as Keys) : {},
  }))
  const direct = sections.find(({ holds, inner }) => Object.hasOwn(inner, name) || holds?.(name))
  if (direct) return direct.key
  for (const { key, inner } of sections) {
    const path = parentOf(name, inner)
    if (path) return `${key}.${path}`
  }
}

const unknownKey = (name: string, keys: Keys): string => {
  const parent = parentOf(name, keys)
  return parent ? `; it belongs under \`${parent}\`` : didYouMean(name, Object.keys(keys), 'valid keys')
}

const jsonOf = ({ about, type, default: value }: Key) => ({
  ...type.json,
  description: about,
  ...(value !== undefined && typeof value !== 'object' && { default: value }),
})

/** A map with known keys. */
export const section = <K extends Keys>(keys: K): Section<K> => {
  const all = Object.entries(keys)
  const required = all.filter(([, key]) => key.required).map(([name]) => name)
  return {
    expected: anyMap.expected,
    keys,
    json: {
      type: required.length ? 'object' : ['object', 'null'],
      properties: Object.fromEntries(all.map(([name, key]) => [name, jsonOf(key)])),
      additionalProperties: false,
      ...(required.length && { required }),
    },
    read: (value, location) => {
      const given = anyMap.read(value, location)
      // The error is already recorded.
      if (!given) return given
      const unknown = Object.keys(given).filter(name => !Object.hasOwn(keys, name))
      for (const name of unknown) {
        const message = `${label(location.path)} has the unknown key ${quoted(name)}${unknownKey(name, keys)}`
        addError(child(location, name), message, 'key')
      }
      const values = all.flatMap(([name, key]) => {
        const one = Object.hasOwn(given, name) ? given[name] : structuredClone(key.default)
        if (one !== undefined)
          return [[name, key.type.read(one, { ...child(location, name), outerKeys: keys })]]
        // Do not report a misspelled key as missing, too.
        if (key.required && !unknown.length) invalid(location, `has no \`${name}\`. Add ${key.type.expected}`)
        return []
      })
      return Object.fromEntries(values)
    },
  }
}

/** A section that can also be written as only the value of `key`. `short` reads that form. */
export const shorthand = <K extends Keys>(
  key: keyof K & string,
  full: Section<K>,
  short = full,
): Section<K> => ({
  ...full,
  json: { anyOf: [jsonOf(full.keys[key]!), full.json] },
  read: (value, location) => {
    if (Array.isArray(value) && full.keys[key]!.type.json['type'] !== 'array')
      return invalid(location, `is a list. Write one ${key}, IPv6 without brackets`)
    if (value === null || isMap(value)) return full.read(value, location)
    // The items of a list keep their positions.
    const { ranges } = location.source
    for (const at of Array.isArray(value) ? value.keys() : []) {
      const range = ranges.get(pathKey([...location.path, at]))
      if (range) ranges.set(pathKey([...location.path, key, at]), range)
    }
    return short.read({ [key]: value }, location)
  },
})
