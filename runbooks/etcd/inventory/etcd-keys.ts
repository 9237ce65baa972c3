import { nearest } from '../../../lib/errors/did-you-mean.ts'
import { memoize } from '../../../lib/util/functions.ts'
import { conflictProblem, logProblem, typeProblem } from './etcd-values.ts'
import { compareVersions, minor, supports } from './releases.ts'

/**
 * The keys of etcd's configuration file, by the first release of each minor version that reads them. Earlier releases
 * ignore them silently. Nested keys are listed only if the inventory may set them.
 * Source: the `json:` tags of embed/config.go at v3.4.45, v3.5.33, v3.6.14 and v3.7.1.
 */
const KEYS = {
  '3.4': `debug experimental-backend-bbolt-freelist-type log-output log-package-levels`,
  '3.4.31': 'next-cluster-version-compatible',
  '3.4 3.5': 'enable-v2 experimental-enable-v2v3',
  '3.4 3.5 3.6': `discovery discovery-proxy experimental-compaction-batch-limit
    experimental-corrupt-check-time experimental-enable-lease-checkpoint experimental-initial-corrupt-check`,
  '3.4.11 3.5 3.6': 'experimental-watch-progress-notify-interval',
  '3.4.16 3.5 3.6': 'experimental-warning-apply-duration',
  '3.4.20 3.5 3.6': 'experimental-enable-lease-checkpoint-persist',
  '3.4 3.5 3.6 3.7': `advertise-client-urls auth-token auto-compaction-mode auto-compaction-retention
    backend-batch-interval backend-batch-limit bcrypt-cost cipher-suites client-transport-security cors data-dir
    discovery-srv discovery-srv-name election-timeout enable-grpc-gateway enable-pprof force-new-cluster
    grpc-keepalive-interval grpc-keepalive-min-time grpc-keepalive-timeout heartbeat-interval host-whitelist
    initial-advertise-peer-urls initial-cluster initial-cluster-state initial-cluster-token
    initial-election-tick-advance listen-client-urls listen-metrics-urls listen-peer-urls log-level log-outputs
    logger max-request-bytes max-snapshots max-txn-ops max-wals metrics name peer-transport-security pre-vote
    quota-backend-bytes snapshot-count strict-reconfig-check wal-dir`,
  '3.4.10 3.5 3.6 3.7': 'auth-token-ttl unsafe-no-fsync',
  '3.4.20 3.5.5 3.6 3.7': 'max-concurrent-streams',
  '3.4.25 3.5.8 3.6 3.7': 'listen-client-http-urls tls-max-version tls-min-version',
  '3.5 3.6': `experimental-bootstrap-defrag-threshold-megabytes experimental-distributed-tracing-address
    experimental-distributed-tracing-instance-id experimental-distributed-tracing-service-name
    experimental-downgrade-check-time experimental-enable-distributed-tracing experimental-memory-mlock
    experimental-txn-mode-write-with-shared-buffer`,
  '3.5.5 3.6': 'experimental-compact-hash-check-enabled experimental-compact-hash-check-time',
  '3.5.11 3.6': 'experimental-distributed-tracing-sampling-rate',
  '3.5.14 3.6': 'experimental-snapshot-catch-up-entries experimental-stop-grpc-service-on-defrag',
  '3.5.16 3.6': 'experimental-compaction-sleep-interval',
  '3.5 3.6 3.7': `backend-bbolt-freelist-type enable-log-rotation log-rotation-config-json
    self-signed-cert-validity v2-deprecation`,
  '3.5.10 3.6 3.7': 'socket-options socket-options.reuse-address socket-options.reuse-port',
  '3.5.15 3.6 3.7': `client-transport-security.allowed-cn client-transport-security.allowed-hostname
    peer-transport-security.allowed-cn peer-transport-security.allowed-hostname`,
  '3.6': 'experimental-peer-skip-client-san-verification experimental-warning-unary-request-duration',
  '3.6 3.7': `bootstrap-defrag-threshold-megabytes compact-hash-check-time compaction-batch-limit
    compaction-sleep-interval corrupt-check-time discovery-config distributed-tracing-address
    distributed-tracing-instance-id distributed-tracing-sampling-rate distributed-tracing-service-name
    downgrade-check-time enable-distributed-tracing feature-gates log-format max-learners memory-mlock
    snapshot-catchup-entries warning-apply-duration warning-unary-request-duration
    watch-progress-notify-interval peer-transport-security.skip-client-san-verification`,
}

/** Settings that etcd reads only as a flag or variable, and ignores in its file. */
const FLAG_ONLY = {
  '3.4 3.5': `experimental-peer-skip-client-san-verification client-transport-security.allowed-hostname
    peer-transport-security.allowed-cn peer-transport-security.allowed-hostname`,
  '3.4 3.5 3.6 3.7': 'peer-crl-file',
  '3.5 3.6 3.7': 'raft-read-timeout raft-write-timeout',
}

/** Keys that became feature gates in 3.6, and are removed in 3.7 (server/features/etcd_features.go at v3.6.14). */
const GATES: Record<string, string> = {
  'experimental-compact-hash-check-enabled': 'CompactHashCheck',
  'experimental-initial-corrupt-check': 'InitialCorruptCheck',
  'experimental-enable-lease-checkpoint': 'LeaseCheckpoint',
  'experimental-enable-lease-checkpoint-persist': 'LeaseCheckpointPersist',
  'experimental-stop-grpc-service-on-defrag': 'StopGRPCServiceOnDefrag',
  'experimental-txn-mode-write-with-shared-buffer': 'TxnModeWriteWithSharedBuffer',
}

/** The flag for each nested key, or '' if there is no flag (server/etcdmain/config.go, embed/config.go). */
export const SECTION_FLAGS: Record<string, Record<string, string>> = {
  'client-transport-security': {
    'cert-file': 'cert-file',
    'key-file': 'key-file',
    'trusted-ca-file': 'trusted-ca-file',
    'client-cert-auth': 'client-cert-auth',
    'auto-tls': 'auto-tls',
    'allowed-cn': '',
    'allowed-hostname': 'client-cert-allowed-hostname',
  },
  'peer-transport-security': {
    'cert-file': 'peer-cert-file',
    'key-file': 'peer-key-file',
    'trusted-ca-file': 'peer-trusted-ca-file',
    'client-cert-auth': 'peer-client-cert-auth',
    'auto-tls': 'peer-auto-tls',
    'allowed-cn': 'peer-cert-allowed-cn',
    'allowed-hostname': 'peer-cert-allowed-hostname',
    'skip-client-san-verification': 'peer-skip-client-san-verification',
  },
  ClientTLSInfo: { CRLFile: 'client-crl-file' },
  PeerTLSInfo: { CRLFile: 'peer-crl-file' },
  'socket-options': { 'reuse-port': 'socket-reuse-port', 'reuse-address': 'socket-reuse-address' },
}

/** Keys that `etcd.config` must not set, by their error message. */
const RESERVED = {
  "is the member's name in the inventory. Remove it": 'name',
  'is derived from `etcd.dataBase`. Set that instead': 'data-dir',
  'is derived from `etcd.walBase`. Set that instead': 'wal-dir',
  "is derived from the member's `address` and `etcd.clientPort`. Set those instead":
    'listen-client-urls advertise-client-urls',
  "is derived from the member's `peerAddress` and `etcd.peerPort`. Set those instead":
    'listen-peer-urls initial-advertise-peer-urls',
  'is derived from `etcd.metricsPort` and `monitoring.from`. Set those instead': 'listen-metrics-urls',
  'would open a second client port that is unmanaged. Remove it': 'listen-client-http-urls',
  'is the old name of `log-outputs`. Set that instead': 'log-output',
  'is derived from `members`. Remove it': 'initial-cluster',
  'depends on the data directories. Remove it': 'initial-cluster-state',
  'is `etcd.token`. Set that instead': 'initial-cluster-token',
  'is derived from `etcd.discoveryUrl`. Set that instead': 'discovery',
  'is always exit, so that an extra member cannot become a proxy. Remove it': 'discovery-fallback',
  'is chosen with `etcd.discovery`. Remove it': 'discovery-proxy',
  'is `etcd.discoveryDomain`. Set that instead': 'discovery-srv',
  'is `etcd.discoverySrvName`. Set that instead': 'discovery-srv-name',
  'is derived from `etcd.discoveryEndpoints`. Set that instead': 'discovery-config',
  'removes all other members at each start. If quorum is lost, use 09-restore --from-survivor':
    'force-new-cluster',
  'protects quorum when members change, and is always on. Remove it': 'strict-reconfig-check',
  'loses acknowledged writes when a machine stops. Remove it': 'unsafe-no-fsync',
  'enables the v2 API, which v3 permissions do not protect. Remove it': 'enable-v2 experimental-enable-v2v3',
  'is managed by the TLS runbooks. Remove it': 'cert-file key-file client-cert-file client-key-file',
  'is managed by the runbooks. To revoke a client, use 13-client-access.ts --revoke':
    'client-crl-file ClientTLSInfo PeerTLSInfo',
  'is managed by the TLS runbooks. Set your own CA under `pki`': 'trusted-ca-file',
  'is always on with TLS. Remove it': 'client-cert-auth',
  'creates certificates that cannot be verified. Remove it, and use 05-pki': 'auto-tls',
}

/** These two settings decide which keys etcd reads. */
type Etcd = { version: string; style: 'file' | 'env' | 'flags' }

const words = memoize(text => text.split(/\s+/))
/** The headings under which a table lists a key. */
const headingsOf = (table: Record<string, string>, key: string): string[] =>
  Object.entries(table).flatMap(([heading, keys]) => (words(keys).includes(key) ? heading : []))
const releasesOf = (table: Record<string, string>, key: string) => headingsOf(table, key).flatMap(words)

/** The first release of this version's minor that reads a key. */
const firstReleaseWith = (key: string, version: string): string | undefined =>
  releasesOf(KEYS, key).find(first => minor(first) === minor(version))

const isInFile = (key: string, version: string): boolean =>
  compareVersions(version, firstReleaseWith(key, version) ?? '9.9.9') >= 0

/** All top-level keys of a version's configuration file, including the managed keys. */
export const keysOf = (version: string): string[] =>
  Object.values(KEYS)
    .flatMap(words)
    .filter(key => !key.includes('.') && isInFile(key, version))

/** One setting is spelled differently as a flag. */
export const keyOfFlag = (flag: string): string => flag.replace(/^(experimental-snapshot-catch)up/, '$1-up')

/** Whether any version of etcd has this flag. */
export const isFlag = (name: string): boolean =>
  [KEYS, FLAG_ONLY, RESERVED].some(table => headingsOf(table, keyOfFlag(name)).length > 0) ||
  Object.values(SECTION_FLAGS).some(flags => Object.values(flags).includes(name))

/** The name that a key has from etcd 3.6 on. */
const currentName = (key: string) => key.replace('experimental-', '').replace('catch-up', 'catchup')

/** Returns an error that continues the key's name. */
const keyProblem = (key: string, { version, style }: Etcd, section?: string): string | undefined => {
  const [reserved] = headingsOf(RESERVED, key)
  if (reserved) return reserved
  const release = minor(version)
  const flags = section && SECTION_FLAGS[section]
  // etcd does not read a dotted key as a nested key.
  const path = section ? `${section}.${key}` : key.replaceAll('.', ' ')
  const first = firstReleaseWith(path, version)
  if (isInFile(path, version))
    return style === 'file' || !flags || flags[key]
      ? undefined
      : `has neither flag nor variable in etcd ${version}. Set \`etcd.style\` to file, or remove it`
  if (releasesOf(FLAG_ONLY, path).includes(release))
    return style === 'file'
      ? `is not read in a file by etcd ${first ? version : release}, only as a flag or variable. Set \`etcd.style\` to env or flags, or remove it`
      : undefined
  if (first) return `is not read by etcd ${version} yet, only from ${first} on. Remove it or upgrade`
  const keys = flags ? Object.keys(flags) : keysOf(version)
  const renamed = keys.find(other => other !== key && currentName(other) === currentName(key))
  if (renamed) return `is called \`${renamed}\` in etcd ${release}. Write that instead`
  if (Object.hasOwn(GATES, key) && supports(version, 'featureGates'))
    return `is the gate ${GATES[key]} of \`feature-gates\` in etcd ${release}. Set it there instead`
  const minors = releasesOf(KEYS, path).map(minor)
  if (minors.length) return `does not exist in etcd ${release}, only in ${minors.join(' and ')}. Remove it`
  // It may be written as a flag or variable.
  const suggestion = nearest(key.replace(/^(--|ETCD_)/i, '').replaceAll('_', '-'), keys)
  return `is not a key of etcd ${release}${suggestion ? `: did you mean \`${suggestion}\`?` : ', which would ignore it'}`
}

/** Finds values that a flag or variable would silently change. */
const styleProblem = (key: string, value: unknown, { version, style }: Etcd): string | undefined => {
  if (style === 'file') return undefined
  const form = style === 'env' ? 'a variable' : 'a flag'
  const items = Array.isArray(value) ? value : [value]
  if (!items.length || items.includes('')) return `is empty, which etcd ignores in ${form}. Remove the key`
  if (items.some(item => item instanceof Object))
    return `contains a map or list, which ${form} cannot contain`
  if (items.some(item => /\p{Cc}/u.test(item)))
    return `has a newline or control character, which ${form} cannot contain. Set \`etcd.style\` to file`
  if (Array.isArray(value) && items.some(item => String(item).includes(',')))
    return `has a comma inside an item, where ${form} would split it. Set \`etcd.style\` to file`
  return items.length > 1 && key.startsWith('allowed-') && !supports(version, 'allowedCnList')
    ? `takes one item as ${form} in this release of etcd`
    : undefined
}

const valueProblem = (key: string, value: unknown, etcd: Etcd): string | undefined =>
  value === null
    ? 'has no value. Set a value, or remove the key'
    : (styleProblem(key, value, etcd) ?? typeProblem(key, value) ?? logProblem(key, value))

/** The entries of `etcd.config` that are managed, or that etcd would refuse, ignore or misread. */
export const configProblems = ({
  config,
  ...etcd
}: Etcd & { config: Record<string, unknown> }): { key: string; problem: string }[] =>
  Object.entries(config).flatMap(([key, value]) => {
    const report = (problem: string | undefined, path = key) => (problem ? [{ key: path, problem }] : [])
    const error = keyProblem(key, etcd)
    if (error) return report(error)
    if (!Object.hasOwn(SECTION_FLAGS, key))
      return report(valueProblem(key, value, etcd) ?? conflictProblem(key, config))
    if (!(value instanceof Object) || Array.isArray(value)) return report('needs keys below it')
    return Object.entries(value).flatMap(([name, inner]) =>
      report(keyProblem(name, etcd, key) ?? valueProblem(name, inner, etcd), `${key}.${name}`),
    )
  })
