import { existsSync, readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { Liquid, LiquidError, LiquidOptions } from 'liquidjs'
import { failed } from './errors/problem.ts'
import { commandLine } from './util/quote.ts'

// Templates are Liquid (https://liquidjs.com). runbooks/templates/README.md explains the syntax.

/** liquidjs and yaml are loaded on first use, to keep --help fast. */
const require = createRequire(import.meta.url)

type Value = string | number | boolean | readonly Value[] | Values
/** The values of a template. An absent value is `''`, `0` or `false`, because `undefined` is an error, also in a condition. */
export type Values = { readonly [name: string]: Value }

const TAG_LINE = /^[ \t]*(?:# *)?(\{%(?:(?!%\}).)*?)(-?%\})[ \t]*$\n?/gm
/** Comments for shellcheck and for the plan, in a file of shell functions. */
const SHELL_DIRECTIVE = /^# (shellcheck shell=\w+|Shown as: .*)\n/gm
/** Prometheus' own templates: `{{ $value }}`, `{{ if lt $value 1 }}`, `{{ end }}`. A raw block is matched to skip it. */
const GO_ACTION = /\{%-? *raw\b.*?endraw|(\{\{(?:[^{}]*\$\w[^{}]*| *(?:else|end) *)\}\})/gs

/** The path of each source. The error for a missing value has only the source. */
const paths = new Map<string, string>()

/** A line that vanishes moves its newline into a tag, so errors have the line numbers of the file. */
const liquidSource = (path: string): string => {
  const source = readFileSync(path, 'utf8')
    .replace(SHELL_DIRECTIVE, '{% #\n%}')
    .replace(TAG_LINE, '$1\n$2')
    .replace(GO_ACTION, (match, action) => (action ? `{% raw %}${action}{% endraw %}` : match))
  paths.set(source, path)
  return source
}

const scalar = (value: unknown): string => {
  if (['string', 'number', 'boolean'].includes(typeof value)) return String(value)
  throw new TypeError(Array.isArray(value) ? 'a list needs a loop or `join`' : 'the value is not a text')
}

const shellWords = (value: unknown): string => commandLine([value].flat().map(scalar))

/** The value of a YAML key, on one line. It is quoted for YAML 1.1, where `no` and `12:30` are not strings. */
const yamlScalar = (value: unknown): string => {
  if (scalar(value).includes('\n')) return JSON.stringify(value)
  const { stringify }: typeof import('yaml') = require('yaml')
  return stringify({ key: value }, { lineWidth: 0, version: '1.1' }).slice('key: '.length, -1)
}

const engineFor = (root: string, outputEscape: LiquidOptions['outputEscape']): Liquid => {
  const { Liquid }: typeof import('liquidjs') = require('liquidjs')
  const engine = new Liquid({
    root,
    outputEscape,
    cache: true,
    strictVariables: true,
    strictFilters: true,
    jsTruthy: true,
    relativeReference: false,
    // Detecting the locale takes 20 ms.
    locale: 'en-US',
    fs: {
      resolve: (folder, name) => resolve(folder, name),
      existsSync,
      readFileSync: liquidSource,
      exists: async path => existsSync(path),
      readFile: async path => liquidSource(path),
    },
  })
  engine.registerFilter('quote', { handler: shellWords, raw: true })
  engine.registerFilter('yaml', yamlScalar)
  return engine
}

/**
 * Returns the function that fills the templates of a folder. It parses each file once, and quotes the values of `*.sh`.
 * That function throws a Problem (exit 1) with the file and the line, for a missing value or wrong syntax.
 */
export const templatesIn = (folder: URL) => {
  const root = fileURLToPath(folder)
  const engines: { shell?: Liquid; text?: Liquid } = {}
  return (name: string, values: Values = {}): string => {
    const kind = name.endsWith('.sh') ? 'shell' : 'text'
    engines[kind] ??= engineFor(root, kind === 'shell' ? shellWords : scalar)
    try {
      return engines[kind].renderFileSync(name, values)
    } catch (error) {
      const { message, token } = error as Partial<LiquidError> & Error
      const place = token
        ? `${paths.get(token.input) ?? name}:${token.getPosition()[0]}`
        : resolve(root, name)
      throw failed(`Cannot fill the template ${place}`, {
        because: message.replace(/, (file|line):.*/s, ''),
        state: 'its file was not written',
        next: 'correct the template, or the values that the runbook passes to it. Then run the same command again',
      })
    }
  }
}
