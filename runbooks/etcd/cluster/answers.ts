import { attempt } from '../../../lib/util/functions.ts'

// What a host answers is data. A record is used only if it has the expected form. A name or a path that must be shown
// anyway becomes a single word.

/** A pattern for the JSON of a value, or the forms of an object's fields. A missing value has the empty text. */
export type Form = RegExp | { [field: string]: Form }

export const INTEGER = /^\d{1,15}$/
export const SHA256 = /^"[0-9a-f]{64}"$/
/** A cluster ID or a member ID. IDs are in hex, because they exceed 2^53. */
export const HEX_ID = /^"[0-9a-f]{1,16}"$/
/** A release of etcd. It becomes a part of paths and URLs. */
export const VERSION = /^"\d{1,5}\.\d{1,5}\.\d{1,5}"$/

/** Like `form`, but the value may be missing. */
export const optional = (form: RegExp): RegExp => new RegExp(`^$|${form.source}`)

/** Whether a value has this form. */
export const hasForm = (value: unknown, form: Form): boolean =>
  form instanceof RegExp
    ? form.test(JSON.stringify(value) ?? '')
    : Object.entries(form).every(([field, one]) => hasForm(Object(value)[field], one))

/** Parses JSON. Undefined if it is truncated, or has another form. */
export const parseJson = <Record>(json: string | undefined, form: Form): Record | undefined => {
  const found = attempt(() => JSON.parse(json ?? ''))
  return hasForm(found, form) ? found : undefined
}

/** Cuts a value to 255 characters, and replaces spaces, quotes and other special characters of a shell with `?`. */
export const asWord = (value: unknown): string =>
  String(value)
    .slice(0, 255)
    .replace(/[^\w@%+=:,./-]/g, '?')

/** The URLs in a list that have only a scheme, a host and a port. */
export const validUrls = (urls: unknown): string[] =>
  [urls]
    .flat()
    .filter((url): url is string => hasForm(url, /^"\w+:\/\/[\w[][\w.:\]-]*"$/) && URL.canParse(`${url}`))
