import { asBoolean, asInteger, asText } from './value-types.ts'

// The values of `etcd.config`. Source: the struct `Config` and its method `Validate` in etcd's embed/config.go.

const isText = (value: unknown) => typeof value === 'string'
const isCount = (value: unknown) => Number.isInteger(value) && Number(value) >= 0

/** A key has the first type that matches it. */
const TYPES = {
  milliseconds: {
    keys: /^(heartbeat-interval|election-timeout)$/,
    accepts: (value: unknown) => isCount(value) && value !== 0,
    form: 'a positive number of milliseconds, without a unit',
  },
  duration: {
    keys: /-(duration|interval|time|timeout)$/,
    accepts: Number.isInteger,
    form: 'a number of nanoseconds, without a unit. 5 seconds are 5000000000',
  },
  bytes: {
    keys: /-bytes$/,
    // A negative quota disables the quota.
    accepts: Number.isInteger,
    form: 'a number of bytes, without a unit. 1 GiB is 1073741824',
  },
  count: {
    keys: /^max-|-(cost|count|entries|limit|megabytes|rate|ttl|validity)$/,
    accepts: isCount,
    form: 'a whole number, without a unit',
  },
  boolean: {
    keys: /\b(debug|enabled?|reuse|skip)\b|-(advance|buffer|check|compatible|defrag|mlock|vote)$/,
    accepts: (value: unknown) => typeof value === 'boolean',
    form: 'true or false',
  },
  list: {
    keys: /^(allowed-.*|cipher-suites|log-outputs?)$/,
    accepts: (value: unknown) => Array.isArray(value) && value.every(isText),
    form: 'a list, such as [a, b]',
  },
  text: { keys: /^/, accepts: isText, form: 'a string. Put it in quotes' },
}
type ValueType = keyof typeof TYPES

/** The type of a key in etcd's file. A `duration` is in nanoseconds there, but like `90s` as a flag. */
export const typeOf = (key: string): ValueType =>
  (Object.keys(TYPES) as ValueType[]).find(type => TYPES[type].keys.test(key))!

const withType = (key: string, value: unknown): unknown => {
  if (value instanceof Object && !Array.isArray(value)) return withEtcdTypes(value as Record<string, unknown>)
  const type = typeOf(key)
  if (type === 'list') return typeof value === 'string' && /^[^\s,]+$/.test(value) ? [value] : value
  if (type === 'text') return typeof value === 'number' ? asText(value) : value
  return type === 'boolean' ? asBoolean(value) : asInteger(value)
}

/** Converts `yes`, `"100"` and similar values to the type of their key. */
export const withEtcdTypes = (config: Record<string, unknown>): Record<string, unknown> =>
  Object.fromEntries(Object.entries(config).map(([key, value]) => [key, withType(key, value)]))

/** A value has the wrong type. The error continues the key's name. */
export const typeProblem = (key: string, value: unknown): string | undefined => {
  const { accepts, form } = TYPES[typeOf(key)]
  return accepts(value) ? undefined : `must be ${form}`
}

/** health/log.sh reads only JSON. etcd logs a refused setting and a wrong cluster ID only as warnings. */
const READABLE_LOG: Record<string, unknown[]> = {
  logger: ['zap'],
  'log-format': ['json'],
  'log-level': ['debug', 'info', 'warn'],
}

/** A value hides the cause of a failure from the runbooks. The error continues the key's name. */
export const logProblem = (key: string, value: unknown): string | undefined => {
  const readable = READABLE_LOG[key]
  if (readable && !readable.includes(value))
    return `must be ${readable.join(' or ')}, because the runbooks read etcd's log. Remove it`
}

const MAX_ELECTION_MS = 50_000

/** A value is out of range, or conflicts with another value or its default. The error continues the key's name. */
export const conflictProblem = (key: string, config: Record<string, unknown>): string | undefined => {
  const retention = config['auto-compaction-retention']
  // The default retention is 1h, which etcd would read as 3600000000000 revisions.
  if (
    key === 'auto-compaction-mode' &&
    config[key] === 'revision' &&
    !(isText(retention) && /^\d+$/.test(retention))
  )
    return 'needs a number of revisions as `auto-compaction-retention`, such as 10000'

  const heartbeat = Number(config['heartbeat-interval'] ?? 100)
  const election = Number(config['election-timeout'] ?? 1000)
  if (key === 'election-timeout' && election > MAX_ELECTION_MS) return `must be at most ${MAX_ELECTION_MS}`
  if (key === 'election-timeout' && election < 5 * heartbeat)
    return `must be at least ${5 * heartbeat}, which is 5 times \`heartbeat-interval\``
  if (key === 'heartbeat-interval' && !('election-timeout' in config) && election < 5 * heartbeat)
    return `needs an \`election-timeout\` of at least ${5 * heartbeat}. The default is ${election}`
}

const SUITE =
  'TLS_((ECDHE_ECDSA|ECDHE_RSA|RSA)_WITH_)?(AES_128_(GCM|CBC)_SHA256|AES_256_GCM_SHA384|CHACHA20_POLY1305(_SHA256)?|(AES_128_CBC|AES_256_CBC|3DES_EDE_CBC|RC4_128)_SHA)'

/** A list of the names in Go's crypto/tls, with commas. etcd refuses any other name. */
export const KNOWN_SUITES = RegExp(`^${SUITE}(,${SUITE})*$`)

/** The kind of key that `cipher-suites` requires with TLS 1.2. Undefined if it names both, or neither. */
export const onlyKeyKind = (config: Record<string, unknown>): 'RSA' | 'ECDSA' | undefined => {
  const kinds = (['RSA', 'ECDSA'] as const).filter(kind =>
    String(config['cipher-suites']).includes(`_${kind}_`),
  )
  return kinds.length === 1 ? kinds[0] : undefined
}
