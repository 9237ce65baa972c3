import { isQuoted, type KnownKeys, type Location, label, quoted, type Readable } from './errors.ts'

// Slips that YAML accepts. Where the operator chooses the names, a misplaced key would become a client, a host or a cluster.

export const isMap = (value: unknown): value is Record<string, unknown> =>
  typeof value === 'object' && value !== null && !Array.isArray(value)

const accepts = (type: Readable, value: unknown, location: Location): boolean => {
  const source = { ...location.source, errors: [] }
  type.read(value, { ...location, source })
  return !source.errors.length
}

/** What else an entry of a map can be. The name of an outer key, such as `backup`, is a slip only if the value also fits that key. */
const otherMeaning = (what: string, type: Readable, value: unknown, entry: Location): string | undefined => {
  const name = String(entry.path.at(-1))
  if (name.startsWith('x-')) return 'Only a top-level key with `x-` holds anchors. Move it there'
  const isIn = (keys: KnownKeys = {}, withAnyValue = false) =>
    Object.entries(keys).some(
      ([key, { type }]) =>
        key.toLowerCase() === name.toLowerCase() && (withAnyValue || accepts(type, value, entry)),
    )
  if (isIn(type.keys, !isMap(value))) return `It is also a key of a ${what}. Indent it below its ${what}`
  if (value === null) return
  if (isIn(entry.outerKeys))
    return `It is also a key next to ${label(entry.path.slice(0, -1))}. Indent it less`
  const [section] =
    Object.entries(type.keys ?? {}).find(([, key]) => !isMap(value) && isIn(key.type.keys)) ?? []
  return section && `It is also a key of \`${section}\`. Indent it below that key`
}

/** The error for an entry that is probably not meant as a `what`. A name in quotes is always meant. */
export const misplacedEntry = (what: string, type: Readable, value: unknown, entry: Location) => {
  const meaning = !isQuoted(entry, 'key') && otherMeaning(what, type, value, entry)
  const name = entry.path.at(-1)
  return (
    meaning &&
    `${quoted(name)} is read as a ${what}. ${meaning}. If it is a ${what}, write ${quoted(`"${name}":`)}`
  )
}

/** The error for a text that is probably meant as a switch, or as no value. A text in quotes is always meant. */
export const switchAsText = (text: string, expected: string, location: Location): string | undefined =>
  /^(yes|no|on|off|true|false|none|null|nil|all|any)$/i.test(text) && !isQuoted(location)
    ? `is read as a text. Write ${expected}, or remove the key. If you mean that text, put it in quotes`
    : undefined

/** The error for a list whose items have names, as the members do. */
export const namedItems = (item: Readable, items: unknown[], location: Location): string | undefined => {
  if (!items.some(isMap)) return
  const pairs = items.flatMap(one => Object.entries(isMap(one) ? one : { '': one }))
  // `{ a, b }` has keys without values.
  const values = pairs.map(([key, value]) => (isMap(value) ? value['address'] : (value ?? key)))
  const isValid =
    pairs.every(([key]) => !/pass/i.test(key)) &&
    values.every(value => value !== undefined && accepts(item, value, location))
  return `must be a list without names. Write ${isValid ? quoted(`[${values.join(', ')}]`) : '`[first, second]`'}`
}
