import minimist from 'minimist'
import { wrapAround } from '../show/commands.ts'
import { nearest } from '../show/did-you-mean.ts'
import { usage } from '../show/problem.ts'
import { behind, wrap } from '../show/text.ts'
import type { Runbook } from './runbook.ts'

/** The options that runbooks have in common, with the form of a value where they take one. */
const COMMON = {
  'hosts FILE': 'the inventory (hosts.yaml)',
  'cluster NAME,…': 'these clusters of several, side by side; all; 3/20: the third of twenty equal shares',
  'limit HOST,…': 'only these hosts; the quorum rules still look at all',
  'dry-run': 'show what would change, touch nothing; exit 10 if anything would',
  yes: 'do not ask before rolling restarts and migrations',
  confirm: 'ask before each step: continue, skip, quit',
  'confirm-cluster NAME': 'types the name of the cluster where it must be typed; --yes never does',
  'wait 5m': 'wait for another run on this cluster to end',
  'allow-downtime': 'allow an outage on clusters with one or two members',
  adopt: 'take over files that somebody else wrote; theirs stay beside as .before',
  list: 'check the inventory and print the steps, contact nothing',
  json: 'one event a line',
  verbose: 'every step; with --dry-run the very calls',
  'sudo-password-fd N': 'read the sudo password from descriptor N',
  'pki-passphrase-fd N': 'read passphrases of locked private keys from descriptor N, one a line',
  timings: 'show at the end how long each host took, and how often it was asked',
  help: 'this',
}
type Name<Option> = Option extends `${infer Word} ${string}` ? Word : Option
export type Common = Name<keyof typeof COMMON>
const nameOf = (option: string): string => option.split(' ')[0]!

/** What a runbook is, as far as its options depend on it. */
type Kind = Partial<Pick<Runbook, 'options' | 'takes' | 'tolerant' | 'wholeCluster'>>

/** The options that would mean nothing to a runbook, with the reason: they are neither shown nor taken. */
export const senselessIn = ({ takes = [], tolerant, wholeCluster }: Kind) => {
  const looks = 'it changes no host'
  const reasons: Partial<Record<Common, string>> = {
    'allow-downtime': 'it has no rolling restart of members',
    'confirm-cluster': 'it does nothing that the name must be typed for',
    'pki-passphrase-fd': 'it opens no private key',
    ...(tolerant && { 'dry-run': looks, yes: looks, confirm: looks, wait: looks, adopt: looks }),
    ...(wholeCluster && { limit: 'it needs every host at once' }),
  }
  for (const option of takes) delete reasons[option]
  return reasons
}

/** All that a runbook takes, each with its sentence; its own come first. */
export const optionsOf = (book: Kind): [string, string][] => {
  const senseless = senselessIn(book)
  return Object.entries({ ...book.options, ...COMMON }).filter(([option]) => !(nameOf(option) in senseless))
}

/** `90`, `90s`, `5m`, `1h` in seconds. @throws Problem exit 2 */
export const seconds = (text: string): number => {
  const [, number, unit = 's'] = /^(\d+)(s|m|h)?$/.exec(text) ?? []
  if (!number) throw usage(`--wait ${text} is not a time`, { next: 'write it like 30s, 5m or 1h' })
  return Number(number) * { s: 1, m: 60, h: 3600 }[unit as 's' | 'm' | 'h']
}

/** Reads the words after the script's name. @throws Problem exit 2, naming the nearest right option */
export const parseOptions = (words: string[], book: Kind = {}) => {
  /** Each with the form of its value; none for a flag, and in brackets it may be left out. */
  const forms = new Map(
    Object.keys({ ...book.options, ...COMMON }).map(option => [nameOf(option), option.split(' ')[1]]),
  )
  const unknown: string[] = []
  const parsed = minimist(words, {
    boolean: [...forms.keys()].filter(name => !forms.get(name)),
    // Without this, `--hosts 10` would become a number.
    string: [...forms.keys()].filter(name => forms.get(name)),
    alias: { h: 'help', v: 'verbose', y: 'yes', n: 'dry-run' },
    unknown: word => {
      unknown.push(word)
      return false
    },
  })
  // What follows `--` is not offered as unknown; silently dropping a --dry-run there would be the worst of answers.
  const [first] = [...unknown, ...parsed._]
  if (first !== undefined) {
    const name = first.replace(/^--?/, '').replace(/=.*/, '')
    const known = nearest(
      name,
      optionsOf(book).map(([option]) => nameOf(option)),
    )
    throw usage(`${first} is not an option of this runbook${known ? `; did you mean --${known}?` : ''}`, {
      next: 'see --help',
    })
  }
  for (const [option, why] of Object.entries(senselessIn(book)))
    if (parsed[option])
      throw usage(`--${option} means nothing to this runbook: ${why}`, { next: 'leave it out; see --help' })
  for (const [name, form] of forms) {
    const value = parsed[name] as string | string[] | boolean | undefined
    if (Array.isArray(value)) throw usage(`--${name} was given twice`, { next: 'give it once' })
    if (form && (value === false || (value === '' && !form.startsWith('['))))
      throw usage(`--${name} needs a value`, { next: 'see --help' })
    if (form === 'N' && value !== undefined && !/^\d+$/.test(String(value)))
      throw usage(`--${name} ${value} is not a number`, { next: 'see --help' })
  }
  const flag = (name: Common): boolean => parsed[name]
  const text = (name: Common): string | undefined => parsed[name]
  const descriptor = (name: Common) => (text(name) === undefined ? undefined : Number(text(name)))
  const limit = text('limit')
  return {
    hosts: text('hosts') ?? 'hosts.yaml',
    cluster: text('cluster'),
    // A lone comma names no host, and must not mean all.
    limit: limit === undefined ? [] : (limit.match(/[^\s,]+/g) ?? [limit]),
    dryRun: flag('dry-run'),
    yes: flag('yes'),
    confirm: flag('confirm'),
    /** The cluster's name, where it must be typed. */
    confirmCluster: text('confirm-cluster'),
    /** Seconds to wait for the lock. */
    wait: seconds(text('wait') || '0'),
    allowDowntime: flag('allow-downtime'),
    list: flag('list'),
    json: flag('json'),
    verbose: flag('verbose'),
    timings: flag('timings'),
    help: flag('help'),
    adopt: flag('adopt'),
    sudoPasswordFd: descriptor('sudo-password-fd'),
    pkiPassphraseFd: descriptor('pki-passphrase-fd'),
    /** A runbook's own that were given, such as --plaintext or --snapshot FILE, with their values. */
    own: new Map(
      Object.keys(book.options ?? {})
        .map(nameOf)
        .filter(name => ![undefined, false].includes(parsed[name]))
        .map(name => [name, String(parsed[name])]),
    ),
  }
}
/** What the command line says. */
export type Options = ReturnType<typeof parseOptions>

/** Paragraphs flow; an indented line stays one, as a list of names and what they mean, or a command. */
const prose = (text: string, width: number): string[] =>
  text
    .trim()
    .replace(/^(\S.*)\n(?=\S)/gm, '$1 ')
    .split('\n')
    .flatMap(line => {
      const [, name, rest] = /^( +\S+ {2,})(.+)/.exec(line) ?? []
      if (name) return behind(name, wrap(rest!, width - name.length))
      return line.startsWith(' ') ? [line] : wrap(line, width)
    })

/** `--help` in a window of so many columns: examples first, then what it does, then the options that mean anything here. */
export const help = (book: Runbook, columns = 80): string => {
  const { title, about, examples } = book
  const width = Math.min(columns, 110)
  const rows = optionsOf(book)
  const column = Math.max(...rows.map(([option]) => option.length)) + '  --'.length + 2
  return [
    ...examples.flatMap(example => behind('$ ', wrapAround(example, width - 2))),
    '',
    title,
    '',
    ...prose(about, width),
    '',
    'Options',
    ...rows.flatMap(([option, text]) => behind(`  --${option}`.padEnd(column), wrap(text, width - column))),
    '',
  ].join('\n')
}
