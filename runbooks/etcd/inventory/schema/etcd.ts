import { isFlag } from '../etcd-keys.ts'
import { withEtcdTypes } from '../etcd-values.ts'
import { directory, domain, localPath, persistentDirectory, port, seconds, urlRule } from '../formats.ts'
import { DEFAULT_VERSION, FALLBACK_URL, RELEASES_URL } from '../releases.ts'
import { anyMap, choice, list, section, shorthand, text, type Validator } from '../value-types.ts'

const url = text('a URL such as https://mirror.example.com/etcd', urlRule)
const discoveryUrlRule: Validator = url =>
  urlRule(url) ?? (/\/new$/.test(url) ? 'ends with /new. Remove that part: 04-cluster adds it' : undefined)
const endpointRule: Validator = url =>
  urlRule(url) || new URL(url).pathname !== '/'
    ? 'is not the URL of an etcd, such as https://registry.example.com:2379'
    : undefined

const sum = {
  about: 'sha256 of this architecture’s archive.',
  type: text('a sha256 sum, which has 64 hexadecimal digits', /^[0-9A-Fa-f]{64}$/),
}
const sums = section({ amd64: sum, arm64: sum, ppc64le: sum, s390x: sum })
/** A single checksum applies to every architecture. A wrong archive still fails the check. */
const sha256: typeof sums = {
  ...shorthand('amd64', sums),
  read: (value, location) => {
    if (typeof value !== 'string') return sums.read(value, location)
    const all = sum.type.read(value, location)
    return Object.fromEntries(Object.keys(sums.keys).map(architecture => [architecture, all]))
  },
}

export const etcd = section({
  version: {
    about:
      'Full etcd version. all.ts rolls out a new patch release, one member at a time. For a new minor version, use 10-upgrade.',
    type: text(`a version such as ${DEFAULT_VERSION}`, undefined, version =>
      version.replace(/^v(?=\d)/i, ''),
    ),
    default: DEFAULT_VERSION,
  },
  sha256: {
    about:
      'sha256 of the release archive: one sum, or one for each of amd64, arm64, ppc64le and s390x. Needed only for your own archives, and for releases without a pinned sum. A change has no effect on a running cluster.',
    type: sha256,
    default: {},
    example: { amd64: '0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef' },
  },
  style: {
    about:
      'Location of etcd’s settings. file: /etc/etcd/etcd.yaml. env: /etc/default/etcd. flags: the unit. A change is rolled out one member at a time.',
    type: choice('file', 'env', 'flags'),
    default: 'file',
  },
  discovery: {
    about:
      'Discovery method, used only to bootstrap a new cluster. static: the list in `members`. srv: DNS SRV records. 04-cluster checks them and prints the missing records. token: a discovery service. 04-cluster creates the token.',
    type: choice('static', 'srv', 'token'),
    default: 'static',
  },
  discoveryDomain: {
    about:
      'For srv: domain of the records (discovery-srv). Server and peer certificates include the domain and <member>.<domain>. Default: the cluster’s `domain`.',
    type: domain,
    example: 'etcd.example.com',
  },
  discoverySrvName: {
    about: 'For srv: suffix of the service name, as in _etcd-server-ssl-blue._tcp. Default: none.',
    // A DNS label has at most 63 characters, including `_etcd-server-ssl-` (RFC 1035 section 2.3.4).
    type: text(
      'a word of up to 46 letters, digits and inner hyphens',
      /^[A-Za-z0-9]([A-Za-z0-9-]{0,44}[A-Za-z0-9])?$/,
    ),
    example: 'blue',
  },
  discoveryUrl: {
    about:
      'For token, up to etcd 3.6: URL of a discovery service. It can also be a directory in an etcd 3.4 or 3.5 with enable-v2: https://registry.example.com:2379/v2/keys/discovery. Members verify https with their system’s CAs. A change has no effect on a running cluster.',
    type: text('a URL such as https://discovery.example.com', discoveryUrlRule),
    example: 'https://discovery.example.com',
  },
  discoveryEndpoints: {
    about:
      'For token, from etcd 3.6: endpoints of the discovery etcd. Replaces `discoveryUrl`. A change has no effect on a running cluster.',
    type: list(text('a URL such as https://registry.example.com:2379', endpointRule)),
    default: [],
    example: ['https://registry.example.com:2379'],
  },
  discoveryTls: {
    about:
      'For https `discoveryEndpoints`: local PEM files that 04-cluster copies to the members. Only a bootstrap uses them, and only 19-remove deletes them. Default: the system’s CAs, and no client certificate.',
    type: section({
      ca: { about: 'CA of the endpoints.', type: localPath },
      certificate: { about: 'Client certificate.', type: localPath },
      key: { about: 'Its private key.', type: localPath },
    }),
    example: { ca: 'registry-ca.crt', certificate: 'registry.crt', key: 'secrets/registry.key' },
  },
  clientPort: {
    about: 'Port for clients. A change needs all.ts --allow-downtime.',
    type: port,
    default: 2379,
  },
  peerPort: { about: 'Port for the other members.', type: port, default: 2380 },
  metricsPort: {
    about: 'HTTP port for /metrics and /health. It is on loopback only, unless `monitoring.from` is set.',
    type: port,
    default: 2381,
  },
  dataBase: {
    about: 'Parent of the data directory, <dataBase>/<name>.etcd. No runbook deletes a data directory.',
    type: persistentDirectory,
    default: '/var/lib/etcd',
  },
  walBase: {
    about: 'Parent of a separate WAL directory, <walBase>/<name>.wal. Default: the WAL is with the data.',
    type: persistentDirectory,
    example: '/var/lib/etcd-wal',
  },
  token: {
    about: 'etcd’s initial-cluster-token, unique for each cluster. Default: the cluster’s name.',
    type: text('a word of letters, digits and . _ -', /^[A-Za-z0-9][A-Za-z0-9._-]{0,127}$/),
    example: 'demo',
  },
  dataTimeoutSeconds: {
    about:
      'Timeout for each task that takes longer with more data: start, catch-up, snapshot, copy, hash and defragmentation. A change restarts no member.',
    type: seconds(1, 86_400),
    default: 1800,
  },
  config: {
    about:
      'Other etcd settings, such as `quota-backend-bytes: 8589934592`. Use the keys of etcd’s configuration file with every `style`. They must exist in your etcd version. A change is rolled out one member at a time.',
    type: { ...anyMap, read: (value, location) => withEtcdTypes(anyMap.read(value, location) ?? {}) },
    holds: isFlag,
    default: {},
  },
})

export const install = section({
  from: {
    about:
      'Source of etcd. release: each host downloads the official archive. mirror: each host downloads from `url`. push: this machine uploads the archive. The sha256 of an archive is always checked. package: apt or dnf installs `etcd.version` and holds it. A change between the first three has no effect on a running cluster.',
    type: choice('release', 'mirror', 'push', 'package'),
    default: 'release',
  },
  url: {
    about: `Base URL of v<version>/etcd-v<version>-linux-<arch>.tar.gz. Required for mirror. Default: ${RELEASES_URL}. A change has no effect on a running cluster.`,
    type: url,
    example: 'https://mirror.example.com/etcd',
  },
  fallbackUrl: {
    about: `Base URL to try if \`url\` fails. Default for release: ${FALLBACK_URL}. A change has no effect on a running cluster.`,
    type: url,
    example: 'https://mirror2.example.com/etcd',
  },
  archives: {
    about: 'For push: local directory of the archives. A change has no effect on a running cluster.',
    type: localPath,
    default: 'archives',
  },
  directory: {
    about:
      'Directory with a subdirectory for each release, for fast rollbacks. Packages use /usr/bin. After a change, the old directory stays unused.',
    type: directory,
    default: '/opt/etcd',
  },
  bin: {
    about:
      'Directory for links to etcd, etcdctl and etcdutl. It is added to the PATH of login shells, so use `sudo -i etcdctl`.',
    type: directory,
    default: '/opt/etcd/bin',
  },
  packages: {
    about: 'For package: package names. Default: etcd-server and etcd-client, or etcd on the RHEL family.',
    type: list(text('a package name such as etcd-server', /^[A-Za-z0-9][A-Za-z0-9.+_-]*$/)),
    default: [],
    example: ['etcd-server', 'etcd-client'],
  },
  packageVersion: {
    about:
      'For package: full package version. It also replaces the default of `etcd.version`. Default: the newest package of `etcd.version`.',
    type: text('a package version such as 3.4.23-4+b4', /^[0-9][A-Za-z0-9.+:~_-]*$/),
    example: '3.4.23-4+b4',
  },
})
