import { isIP } from 'node:net'
import { attempt } from '../util/functions.ts'

// What a host answers is data. Check its form where it is read: quoting does not stop an option or a `../`.

/** A pattern for the JSON of a value, or the forms of an object's fields. A missing value has the empty text. */
export type Form = RegExp | { [field: string]: Form }

export const INTEGER = /^\d{1,15}$/
export const SHA256 = /^"[0-9a-f]{64}"$/
/** A 64-bit ID. It is in hex, because it can exceed 2^53. */
export const HEX_ID = /^"[0-9a-f]{1,16}"$/
/** Three numbers. A version becomes a part of paths and URLs. */
export const VERSION = /^"\d{1,5}\.\d{1,5}\.\d{1,5}"$/

/** Like `form`, but the value may be missing. */
export const optional = (form: RegExp): RegExp => new RegExp(`^$|${form.source}`)

/** Whether a value has this form. */
export const hasForm = (value: unknown, form: Form): boolean =>
  form instanceof RegExp
    ? form.test(JSON.stringify(value) ?? '')
    : Object.entries(form).every(([field, one]) => hasForm(Object(value)[field], one))

/** Parses a JSON object, and returns only the fields of `form`. Undefined if it is truncated, or has another form. */
export const parseJson = <Record>(
  json: string | undefined,
  form: Exclude<Form, RegExp>,
): Record | undefined => {
  const found = attempt(() => JSON.parse(json ?? ''))
  if (!(found instanceof Object) || !hasForm(found, form)) return
  return Object.fromEntries(Object.entries(found).filter(([field]) => Object.hasOwn(form, field))) as Record
}

/** Whether a value is an absolute path without `.` or `..`, whose characters need no quotes. Use it only on its own host. */
export const isPath = (value: unknown): value is string =>
  hasForm(value, /^"(\/(?!\.\.?[/"])[\w@%+=:,.-]{1,255}){1,100}"$/)

/** For a message: at most 255 characters. Special characters of a shell, a leading `-` and a `..` in a path become `?`. */
export const asWord = (value: unknown): string =>
  (value instanceof Object ? '?' : String(value))
    .slice(0, 255)
    .replace(/^-|(?<![\w.@+-])\.\.(?=\/|$)|[^\w@%+=:,./-]/g, '?')

/** Like `asWord`, but the result is also neither a path nor a list. A usual name stays as it is. */
export const asName = (value: unknown): string => asWord(value).replace(/[%=,/]/g, '?')

/** The first 16 URLs in a list that have only a scheme, a host and a port. */
export const validUrls = (urls: unknown): string[] =>
  [urls]
    .flat()
    .filter((url): url is string => hasForm(url, /^"\w+:\/\/[\w[][\w.:\]-]*"$/) && URL.canParse(`${url}`))
    .slice(0, 16)

/**
 * The first eight IP addresses among these words, with IPv6 as in RFC 5952. Each can become a firewall rule.
 * It leaves out a zone, an unspecified address, and IPv4 inside IPv6, which programs spell in different ways.
 */
export const validAddresses = (words?: readonly string[] | null): string[] => {
  const addresses = (words ?? [])
    .filter(word => isIP(word) && !word.includes('%'))
    .map(word => (isIP(word) === 4 ? word : new URL(`http://[${word}]`).hostname.slice(1, -1)))
  return [...new Set(addresses)].filter(one => !/^0\.|^::(ffff:)?\w+:\w+$|^::$/.test(one)).slice(0, 8)
}
