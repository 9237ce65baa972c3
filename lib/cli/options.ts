import { isIP } from 'node:net'
import minimist from 'minimist'
import { nearest } from '../errors/did-you-mean.ts'
import { usage } from '../errors/problem.ts'
import { quote } from '../util/quote.ts'

const SAFETY = {
  'dry-run': 'show the changes, and change nothing',
  yes: 'do not ask before rolling restarts and migrations',
  'allow-downtime': 'allow an outage, as with only one or two members',
  'confirm-cluster NAME': 'confirm a dangerous step; --yes is not enough',
  confirm: 'ask before each step: continue or quit',
  adopt: 'replace unmanaged files; keep copies as *.before',
  'wait 5m': 'wait for another run on this cluster to end',
}
const HOSTS = {
  'hosts FILE': 'use this inventory instead of hosts.yaml',
  'cluster NAME,…': 'select clusters: names, all, or a shard like 3/20',
  'limit HOST,…': 'select hosts; quorum checks still read all members',
}
const OUTPUT = {
  verbose: 'show the commands, new files and every step',
  quiet: 'print nothing until a warning, question or error',
  json: 'print all events as JSON, one on each line',
  timings: 'show the time and the round trips for each host',
  version: 'show the version of etcd-runbooks',
  help: 'show examples and options',
}
const SECRETS = {
  'sudo-password-fd N': 'read the sudo password from file descriptor N',
  'pki-passphrase-fd N': 'read key passphrases from file descriptor N, one on each line',
}

/** The options of all runbooks, the most important first. A second word is the form of the value. */
const COMMON = { ...SAFETY, ...HOSTS, ...OUTPUT, ...SECRETS }
/** The same options, by their headings in --help. */
export const GROUPS = { Safety: SAFETY, Hosts: HOSTS, Output: OUTPUT, Secrets: SECRETS }
const SHORT: Record<string, string> = { 'dry-run': 'n', yes: 'y', verbose: 'v', quiet: 'q', help: 'h' }

/** `-n, --dry-run` or `--hosts FILE` */
export const optionLabel = (option: string): string =>
  `${SHORT[option] ? `-${SHORT[option]}, ` : ''}--${option}`

/** `snapshot` for `snapshot FILE`. */
export type Name<Option> = Option extends `${infer Word} ${string}` ? Word : Option
export type Common = Name<keyof typeof COMMON>
const nameOf = (option: string): string => option.split(' ')[0]!

/** The part of a runbook's definition that decides which options it takes. */
export type OptionSpec<Declared extends string = string> = {
  /** Its own options: `{ now: 'take a backup now', 'snapshot FILE': 'restore this file' }`. `[VALUE]` is optional. */
  options?: Record<Declared, string>
  /** Its own options that may be given several times. */
  repeatable?: string[]
  /** For an option, the options that contradict it or have no effect with it. A key can have a value: `snapshot list`. */
  excludes?: Record<string, string[]>
  /** For an option, the options of which it needs one. */
  requires?: Record<string, string[]>
  /** It changes only these hosts, so --limit must name one of them. */
  targetHosts?: 'members' | 'loadBalancers'
  /** Common options that only some runbooks take. See `unsupportedOptions`. */
  extraCommonOptions?: Common[]
  /** It logs in to no host, and takes only these common options, besides --help and --version. */
  onlyCommonOptions?: Common[]
  /** It needs every host, so --limit is refused. */
  needsEveryHost?: boolean
  /** It changes no host. It also runs with unreachable hosts, and writes no report. */
  readOnly?: boolean
  /** The name of a program. It gets all words after the script, and owns standard output. So options stand before the script. */
  wraps?: string
}

/** The common options that a runbook refuses, each with the reason. */
export const unsupportedOptions = (runbook: OptionSpec): Partial<Record<Common, string>> => {
  const { extraCommonOptions = [], onlyCommonOptions, readOnly, needsEveryHost, wraps } = runbook
  if (onlyCommonOptions) {
    const taken = [...onlyCommonOptions, 'help', 'version']
    const others = Object.keys(COMMON)
      .map(nameOf)
      .filter(name => !taken.includes(name))
    return Object.fromEntries(others.map(name => [name, 'it changes only this machine']))
  }
  const changesNothing = wraps ? `it only runs ${wraps}` : 'it changes no host'
  const reasons: Partial<Record<Common, string>> = {
    'allow-downtime': 'it has no rolling restart of members',
    'confirm-cluster': 'it never asks for the cluster name',
    'pki-passphrase-fd': 'it opens no private key',
    ...(readOnly && {
      'dry-run': changesNothing,
      yes: changesNothing,
      confirm: changesNothing,
      wait: changesNothing,
      adopt: changesNothing,
    }),
    ...(needsEveryHost && { limit: 'it needs every host' }),
    ...(wraps &&
      Object.fromEntries(
        ['json', 'quiet', 'verbose', 'timings'].map(name => [name, `it prints only the output of ${wraps}`]),
      )),
  }
  for (const option of extraCommonOptions) delete reasons[option]
  return reasons
}

/** The options of a runbook with their descriptions, its own options first. */
export const optionsOf = (runbook: OptionSpec): [string, string][] => {
  const unsupported = unsupportedOptions(runbook)
  return Object.entries({ ...runbook.options, ...COMMON }).filter(
    ([option]) => !(nameOf(option) in unsupported),
  )
}

/** `90`, `90s`, `5m`, `1h` in seconds. @throws Problem exit 2 */
export const seconds = (text: string, option = 'wait'): number => {
  const [, number, unit = 's'] = /^(\d+)(s|m|h)?$/.exec(text) ?? []
  if (!number) throw usage(`--${option} ${text} is not a time`, { next: 'write it like 30s, 5m or 1h' })
  return Number(number) * { s: 1, m: 60, h: 3600 }[unit as 's' | 'm' | 'h']
}

/** --help wins over all other arguments, even invalid ones. --version counts only if it is alone. */
export const infoOption = (words: string[]): Common | undefined => {
  if (words.some(word => /^(--help|-[nyvq]*h[nyvq]*)(?![a-z])/.test(word))) return 'help'
  return words.join(' ') === '--version' ? 'version' : undefined
}

/** The options that a runbook declares itself. Any other name does not compile. */
type OwnOptions<Own extends string> = {
  has: (name: Own) => boolean
  get: (name: Own) => string | undefined
  /** Each value of a `repeatable` option. */
  all: (name: Own) => string[]
  /** The words of a value such as `etcd2,etcd3`. Empty without the option. */
  list: (name: Own) => string[]
}

const ownOptions = (declared: string[], parsed: minimist.ParsedArgs): OwnOptions<string> => {
  const has = (name: string) => declared.includes(name) && ![undefined, false].includes(parsed[name])
  const get = (name: string) => (has(name) ? String(parsed[name]) : undefined)
  const all = (name: string): string[] => (has(name) ? [parsed[name]].flat() : [])
  return { has, get, all, list: name => wordsIn(get(name)) }
}

/** A lone comma names nothing, and must not count as a missing option. */
const wordsIn = (list?: string): string[] => (list === undefined ? [] : (list.match(/[^\s,]+/g) ?? [list]))

/** The options in a word: `--hosts=a` has one, and `-ny` has two. */
const namesIn = (word: string): string[] => {
  const [name = ''] = word.split('=')
  if (name.startsWith('--')) return [name.slice(2)]
  return [...name.slice(1)].map(letter => Object.keys(SHORT).find(long => SHORT[long] === letter) ?? '')
}

/** Refuses the forms of a flag that minimist would guess at. It reads `--yes=0` as yes, and `--yes false` as no. */
const requirePlainFlags = (words: string[], flags: string[]): void => {
  for (const [at, word] of words.entries()) {
    const names = word.startsWith('-') ? namesIn(word) : []
    const hasValue = word.includes('=') || /^(true|false)$/.test(words[at + 1] ?? '')
    if (hasValue && names.length && names.every(name => flags.includes(name)))
      throw usage(`--${names.at(-1)} takes no value`, { next: 'give it alone, or leave it out' })
  }
}

const COMMON_EXCLUDES = { json: ['quiet', 'timings'] }

const requireValidCombination = (parsed: minimist.ParsedArgs, { excludes, requires = {} }: OptionSpec) => {
  const isGiven = (option: string) => {
    const [name = '', value] = option.split(' ')
    return value ? parsed[name] === value : ![undefined, false].includes(parsed[name])
  }
  const given = (rules: Record<string, string[]>) =>
    Object.entries(rules).filter(([option]) => isGiven(option))
  for (const [option, others] of given({ ...COMMON_EXCLUDES, ...excludes })) {
    const other = others.find(isGiven)
    if (other)
      throw usage(`--${option} cannot be combined with --${other}`, { next: 'leave one out; see --help' })
  }
  for (const [option, others] of given(requires))
    if (!others.some(isGiven))
      throw usage(`--${option} applies only with --${others.join(' or --')}`, { next: 'see --help' })
}

/** The options of ansible-playbook that have another name here. */
const ANSIBLE = new Map<string, Common>([
  ['check', 'dry-run'],
  ['C', 'dry-run'],
  ['diff', 'dry-run'],
  ['D', 'dry-run'],
  ['inventory', 'hosts'],
  ['i', 'hosts'],
  ['l', 'limit'],
  ['step', 'confirm'],
])

/** The runbook's option with this name, also in another spelling or by its name in Ansible. */
export const optionMeant = (name: string, runbook: OptionSpec): string | undefined => {
  const bare = (text: string) => text.replace(/[-_]/g, '')
  return optionsOf(runbook)
    .map(([option]) => nameOf(option))
    .find(option => bare(option) === bare(name) || option === ANSIBLE.get(name))
}

/** The error for a word that is neither an option nor a value, with what the operator may have meant. */
const unknownWord = (word: string, runbook: OptionSpec) => {
  const valid = optionsOf(runbook).map(([option]) => nameOf(option))
  // A word processor turns two hyphens into a dash.
  const name = word.replace(/^[-–—]+|=.*/g, '')
  const exact = optionMeant(name, runbook)
  if (!exact && !word.startsWith('-')) {
    const host = valid.includes('limit') ? ` For a host, use --limit ${word}.` : ''
    return usage(`${word} needs an option before it`, {
      next: /\.ya?ml$/.test(word)
        ? `use --hosts ${quote(word)}`
        : `for a cluster, use --cluster ${word}.${host} For other options, see --help`,
    })
  }
  // The most similar option would mean the opposite.
  const meant = exact ?? (name.startsWith('no-') ? undefined : nearest(name, valid))
  return usage(`${word} is not an option of this runbook${meant ? `; did you mean --${meant}?` : ''}`, {
    next: 'see --help',
  })
}

/** The error for `--limit a, b`, where the shell has made `stray` a word of its own. */
const splitList = (words: string[], stray: string, forms: Map<string, string | undefined>) => {
  const start = words.slice(0, words.lastIndexOf(stray)).findLastIndex(word => word.startsWith('-'))
  const [option = '', ...inOption] = words[start]?.split('=') ?? []
  if (stray.startsWith('-') || !forms.get(option.slice(2))?.endsWith(',…')) return
  const end = words.findIndex((word, at) => at > start && word.startsWith('-'))
  const values = [...inOption, ...words.slice(start + 1, end < 0 ? undefined : end)]
  const items = values.flatMap(wordsIn)
  if (!/, | ,/.test(values.join(' ')) && !items.every(isIP)) return
  return usage(`${stray} is not part of ${option}, because a space ends its value`, {
    next: `write the list without spaces: ${option} ${quote(items.join(','))}`,
  })
}

/** Parses the command-line arguments. `passedOn` is for the program that the runbook `wraps`. @throws Problem exit 2, with the most similar valid option */
export const parseOptions = (words: string[], runbook: OptionSpec = {}, passedOn: string[] = []) => {
  /** The form of each value. A flag has none. */
  const forms = new Map(
    Object.keys({ ...runbook.options, ...COMMON }).map(option => [nameOf(option), option.split(' ')[1]]),
  )
  const flags = [...forms.keys()].filter(name => !forms.get(name))
  // minimist would accept `--no-yes`, and `--constructor`.
  const unknown = words.filter(
    word => /^-./.test(word) && word !== '--' && !namesIn(word).every(name => forms.has(name)),
  )
  const parsed = minimist(unknown.length ? [] : words, {
    boolean: flags,
    // Without this, `--hosts 10` would become a number.
    string: [...forms.keys()].filter(name => forms.get(name)),
    alias: SHORT,
  })
  // `--version 3.6` must not look like a successful upgrade.
  if (words.some(word => /^--version(=|$)/.test(word)))
    throw usage('--version takes no value and no other option', {
      next: 'to choose a version of etcd, set etcd.version in the inventory',
    })
  requirePlainFlags(words, flags)
  const late = words.includes('--') && words[words.indexOf('--') + 1]
  if (late) throw usage(`${late} comes after --, which ends the options`, { next: 'leave out the --' })
  const [first] = [...unknown, ...parsed._.map(String)]
  if (first !== undefined) throw splitList(words, first, forms) ?? unknownWord(first, runbook)
  for (const [option, why] of Object.entries(unsupportedOptions(runbook)))
    if (parsed[option])
      throw usage(`--${option} does not apply to this runbook: ${why}`, { next: 'leave it out; see --help' })
  for (const [name, form] of forms) {
    const value = parsed[name] as string | string[] | boolean | undefined
    if (Array.isArray(value) && !runbook.repeatable?.includes(name))
      throw usage(`--${name} was given twice`, { next: 'give it once' })
    if (form && [value].flat().some(one => one === '' && !form.startsWith('[')))
      throw usage(`--${name} needs a value`, { next: 'see --help' })
    if (form === 'N' && value !== undefined && !/^\d+$/.test(String(value)))
      throw usage(`--${name} ${value} is not a number`, { next: 'see --help' })
  }
  requireValidCombination(parsed, runbook)
  const flag = (name: Common): boolean => parsed[name]
  const text = (name: Common): string | undefined => parsed[name]
  const descriptor = (name: Common) => (text(name) === undefined ? undefined : Number(text(name)))
  return {
    hosts: text('hosts') ?? 'hosts.yaml',
    cluster: text('cluster'),
    limit: wordsIn(text('limit')),
    dryRun: flag('dry-run'),
    yes: flag('yes'),
    confirm: flag('confirm'),
    /** The cluster's name, where it must be typed. */
    confirmCluster: text('confirm-cluster'),
    /** Seconds to wait for the lock. */
    wait: seconds(text('wait') || '0'),
    allowDowntime: flag('allow-downtime'),
    json: flag('json'),
    verbose: flag('verbose'),
    timings: flag('timings'),
    quiet: flag('quiet'),
    adopt: flag('adopt'),
    sudoPasswordFd: descriptor('sudo-password-fd'),
    pkiPassphraseFd: descriptor('pki-passphrase-fd'),
    words: passedOn,
    own: ownOptions(Object.keys(runbook.options ?? {}).map(nameOf), parsed),
  }
}

/** The parsed command line. `Own` has the names of the runbook's own options that the reader needs. */
export type Options<Own extends string = never> = Omit<ReturnType<typeof parseOptions>, 'own'> & {
  own: OwnOptions<Own>
}
