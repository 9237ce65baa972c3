import {
  address,
  addressRule,
  anyAddress,
  directory,
  dnsName,
  ipAddress,
  LOGIN,
  localPath,
  nameRule,
  network,
  persistentDirectory,
  prefixRule,
  urlRule,
  userRule,
} from './formats.ts'
import {
  anyMap,
  boolean,
  choice,
  integer,
  list,
  mapOf,
  type Rule,
  section,
  shorthand,
  text,
} from './kinds.ts'
import { DEFAULT_VERSION } from './releases.ts'

// Every key of hosts.yaml. To add one, write it here, then: npm run docs

const port = integer('a port', 1, 65_535)
const seconds = (from: number, to: number) => integer('a time in seconds', from, to)
const days = (to: number) => integer('a number of days', 1, to)
const snapshots = integer('a number of snapshots to keep', 1, 10_000)
const domain = text('a domain such as example.com', dnsName())
const networkInterface = text('an interface name such as eth1', /^[A-Za-z0-9][A-Za-z0-9_.:-]{0,14}$/)
const url = text('a URL such as https://mirror.example.com/etcd', urlRule)

// ProxyJump from ssh_config(5), limited to characters that are safe in an ssh argument.
const jumpRule: Rule = value =>
  value.split(',').every(hop => {
    const [, user, host = ''] = /^(?:([^@]*)@)?(\[[^\]]*\]|[^:]*)(?::\d{1,5})?$/.exec(hop) ?? []
    return (user === undefined || LOGIN.test(user)) && !addressRule(host.replace(/^\[(.*)\]$/, '$1'))
  })
    ? undefined
    : 'is not a jump host; write [user@]host[:port], several with commas between'

const ssh = section({
  user: {
    about: 'Login user. Any other than root needs sudo. Default: as your ssh configuration says.',
    kind: text('a login name', LOGIN),
    example: 'root',
  },
  port: {
    about: 'Port of sshd. Default: as your ssh configuration says, in the end 22.',
    kind: port,
    example: 22,
  },
  identityFile: {
    about: 'Private key to log in with, beside your agent’s; ~/ is your home, relative is beside this file.',
    kind: localPath,
    example: '~/.ssh/id_ed25519',
  },
  knownHostsFile: {
    about: 'Host keys to trust instead of ~/.ssh/known_hosts. Host keys are always checked.',
    kind: localPath,
    example: 'known_hosts',
  },
  proxyJump: {
    about: 'Jump host, as ssh -J takes it: [user@]host[:port], several with commas between.',
    kind: text('a jump host', jumpRule),
    example: 'admin@bastion.example.com',
  },
  persist: {
    about:
      'Seconds a connection stays open for the next run. Worth it for hardware keys that want a touch for each login. Default: each run makes its own connections and closes them.',
    kind: seconds(0, 86_400),
    example: 600,
  },
})

const host = section({
  address: {
    about:
      'Where ssh and etcd’s clients reach the host: an IP address (IPv6 without brackets) or a DNS name.',
    kind: address,
    required: true,
    example: '10.0.0.13',
  },
  peerAddress: {
    about: 'Where the other members dial it, if that is another network. Default: its `address`.',
    kind: address,
    example: '10.1.0.13',
  },
  interface: {
    about: 'Network interface that must carry the address; checked before anything changes.',
    kind: networkInterface,
    example: 'eth1',
  },
  addresses: {
    about: 'Further addresses and names that its certificates must cover.',
    kind: list(anyAddress),
    default: [],
    example: ['192.0.2.13', 'etcd3.example.com'],
  },
  hostname: {
    about:
      'The host name 00-preflight gives the machine; certificates cover it, too. Default: the machine keeps the one it has, whatever it is called here.',
    kind: text('a host name of up to 64 characters', dnsName(64)),
    example: 'etcd3',
  },
  ssh: {
    about: 'What differs for this host from the cluster’s `ssh` below; the same keys.',
    kind: ssh,
    example: { user: 'admin', port: 2222 },
  },
})
const hosts = mapOf('host', nameRule, shorthand('address', host))

const virtualAddress = section({
  address: {
    about: 'The address; of the same family as those of the load balancers.',
    kind: ipAddress,
    required: true,
  },
  prefix: {
    about: 'Length of its network’s prefix. Default: 32 or 128, the address alone.',
    kind: integer('a prefix length', 1, 128),
  },
  interface: {
    about: 'Network interface that it goes to, the same on every load balancer.',
    kind: networkInterface,
  },
  routerId: {
    about: 'VRRP’s virtual_router_id, which must be another for each virtual address of a network.',
    kind: integer('a VRRP router id', 1, 255),
  },
})

const discoveryUrlRule: Rule = url =>
  urlRule(url) ??
  (/\/new$/.test(url) ? 'asks for a token itself; leave /new out, 04-cluster adds it' : undefined)
const endpointRule: Rule = url =>
  urlRule(url) || new URL(url).pathname !== '/'
    ? 'is not the URL of an etcd, such as https://registry.example.com:2379'
    : undefined

const sum = {
  about: 'sha256 of this architecture’s archive.',
  kind: text('a sha256 sum, which has 64 hexadecimal digits', /^[0-9A-Fa-f]{64}$/),
}
const sums = section({ amd64: sum, arm64: sum, ppc64le: sum, s390x: sum })
/** A single checksum applies to every architecture. A wrong archive still fails the check. */
const sha256: typeof sums = {
  ...shorthand('amd64', sums),
  read: (value, place) => {
    if (typeof value !== 'string') return sums.read(value, place)
    const all = sum.kind.read(value, place)
    return Object.fromEntries(Object.keys(sums.keys).map(architecture => [architecture, all]))
  },
}

const etcd = section({
  version: {
    about:
      'etcd release to run, in full. A change to another patch release is rolled out one member at a time; another minor release is refused on a running cluster, unless some of its members run it already.',
    kind: text(`a version such as ${DEFAULT_VERSION}`),
    default: DEFAULT_VERSION,
  },
  sha256: {
    about:
      'sha256 of the release archive by architecture (amd64, arm64, ppc64le, s390x), or one sum if all hosts have one architecture. Needed only for releases this project has not pinned, and for archives of your own.',
    kind: sha256,
    default: {},
    example: { amd64: '0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef' },
  },
  style: {
    about:
      'How etcd is told its settings: file = /etc/etcd/etcd.yaml, env = ETCD_… variables in /etc/default/etcd, flags = on the command line in its unit. A change is rolled out one member at a time.',
    kind: choice('file', 'env', 'flags'),
    default: 'file',
  },
  discovery: {
    about:
      'How members of a new cluster find each other: static = they are told the list above; srv = by SRV records in DNS, which 04-cluster checks on every member first and writes down if they are missing; token = by meeting at a discovery service, for which 04-cluster makes a token. Once the cluster has formed, neither DNS nor the service is needed again.',
    kind: choice('static', 'srv', 'token'),
    default: 'static',
  },
  discoveryDomain: {
    about:
      'For srv: the domain that has the records, etcd’s discovery-srv. Server and peer certificates cover it, and each member’s name in it. Default: the cluster’s `domain`.',
    kind: domain,
    example: 'etcd.example.com',
  },
  discoverySrvName: {
    about:
      'For srv: tells the clusters of one domain apart, etcd’s discovery-srv-name: blue stands for _etcd-server-ssl-blue._tcp. Default: none.',
    // A DNS label has at most 63 characters, including `_etcd-server-ssl-` (RFC 1035 section 2.3.4).
    kind: text(
      'a word of up to 46 letters, digits and inner hyphens',
      /^[A-Za-z0-9]([A-Za-z0-9-]{0,44}[A-Za-z0-9])?$/,
    ),
    example: 'blue',
  },
  discoveryUrl: {
    about:
      'For token with etcd up to 3.6: where tokens are made. A discovery service such as https://discovery.example.com, or an etcd 3.4 or 3.5 with enable-v2 and a directory in it: https://registry.example.com:2379/v2/keys/discovery. Members dial it while the cluster forms, and verify https by their system’s own authorities.',
    kind: text('a URL such as https://discovery.example.com', discoveryUrlRule),
    example: 'https://discovery.example.com',
  },
  discoveryEndpoints: {
    about:
      'For token with etcd 3.6 or newer, instead of discoveryUrl: the endpoints of an etcd that is the registry.',
    kind: list(text('a URL such as https://registry.example.com:2379', endpointRule)),
    default: [],
    example: ['https://registry.example.com:2379'],
  },
  discoveryTls: {
    about:
      'For https discoveryEndpoints: PEM files on this machine, which 04-cluster copies to the members. Default: the members’ own authorities, and no client certificate.',
    kind: section({
      ca: { about: 'Authority of the endpoints.', kind: localPath },
      certificate: { about: 'Client certificate to show them.', kind: localPath },
      key: { about: 'Its private key.', kind: localPath },
    }),
    example: { ca: 'registry-ca.crt', certificate: 'registry.crt', key: 'registry.key' },
  },
  clientPort: { about: 'Port for clients.', kind: port, default: 2379 },
  peerPort: { about: 'Port for the other members.', kind: port, default: 2380 },
  metricsPort: {
    about:
      'Port for /metrics and /health in plain http, on loopback only unless `monitoring.from` lets somebody in.',
    kind: port,
    default: 2381,
  },
  dataBase: {
    about: 'A member’s data lies in <dataBase>/<name>.etcd. Nothing here ever empties it.',
    kind: persistentDirectory,
    default: '/var/lib/etcd',
  },
  walBase: {
    about:
      'Puts the write-ahead log on another disk, in <walBase>/<name>.wal. Default: it lies with the data.',
    kind: persistentDirectory,
    example: '/var/lib/etcd-wal',
  },
  token: {
    about:
      'initial-cluster-token, which keeps clusters apart that could otherwise meet. Default: the cluster’s name.',
    kind: text('a word of letters, digits and . _ -', /^[A-Za-z0-9][A-Za-z0-9._-]{0,127}$/),
    example: 'demo',
  },
  config: {
    about:
      'Any other key of etcd’s own configuration file, under etcd’s name, such as `quota-backend-bytes: 8589934592`, written like that whatever the style; checked against the keys of the chosen version. A change is rolled out one member at a time.',
    kind: anyMap,
    default: {},
  },
})

const install = section({
  from: {
    about:
      'Where etcd comes from: release = each host downloads from etcd’s release sites; mirror = from your `url`; push = this machine copies an archive over, for hosts without a way out. The sha256 is checked in each case. package = the distribution’s package of `etcd.version`, by apt, dnf or yum, held there against unattended upgrades.',
    kind: choice('release', 'mirror', 'push', 'package'),
    default: 'release',
  },
  url: {
    about:
      'Base of the download, which has v<version>/etcd-v<version>-linux-<arch>.tar.gz. Needed for mirror; release has https://github.com/etcd-io/etcd/releases/download.',
    kind: url,
    example: 'https://mirror.example.com/etcd',
  },
  fallbackUrl: {
    about:
      'Tried when the first does not answer; the same layout. Default: https://storage.googleapis.com/etcd for release, none for mirror.',
    kind: url,
    example: 'https://mirror2.example.com/etcd',
  },
  archives: {
    about: 'Directory on this machine with the archives for push; relative is beside this file.',
    kind: localPath,
    default: 'archives',
  },
  directory: {
    about:
      'Each release gets a directory of its own in it, so that going back is quick; packages bring theirs to /usr/bin.',
    kind: directory,
    default: '/opt/etcd',
  },
  bin: {
    about: 'Links to the current etcd, etcdctl and etcdutl; put on every login shell’s PATH.',
    kind: directory,
    default: '/opt/etcd/bin',
  },
  packages: {
    about:
      'Names of the packages for package. Default: etcd-server and etcd-client on Debian and Ubuntu, etcd on the RHEL family.',
    kind: list(text('a package name such as etcd-server', /^[A-Za-z0-9][A-Za-z0-9.+_-]*$/)),
    default: [],
    example: ['etcd-server', 'etcd-client'],
  },
  packageVersion: {
    about:
      'Version of those packages in full, where several have the same `etcd.version`. Default: the newest of them.',
    kind: text('a package version such as 3.4.23-4+b4', /^[0-9][A-Za-z0-9.+:~_-]*$/),
    example: '3.4.23-4+b4',
  },
})

const authority = (of: string) => ({
  about: `A CA of your own for ${of} certificates: its certificate and private key in PEM files. Without a key only with \`from\`, which then has what it issued. Default: 05-pki makes one.`,
  kind: section({
    certificate: { about: 'The CA’s certificate, PEM.', kind: localPath, required: true },
    key: { about: 'Its private key, PEM; it may be locked with a passphrase.', kind: localPath },
  }),
  example: { certificate: `my-${of}-ca.crt`, key: `my-${of}-ca.key` },
})

const pki = section({
  directory: {
    about:
      'The authorities and issued certificates lie in <directory>/<cluster> on this machine; relative is beside this file. Back it up, and keep it from others: who has it owns the cluster.',
    kind: localPath,
    default: 'pki',
  },
  algorithm: {
    about: 'Kind of the keys. ECDSA is fast and small; RSA is for clients that know nothing else.',
    kind: choice('ecdsa-p256', 'ecdsa-p384', 'rsa-2048', 'rsa-3072', 'rsa-4096'),
    default: 'ecdsa-p256',
  },
  caDays: { about: 'Life of the authorities.', kind: days(36_500), default: 3650 },
  leafDays: {
    about: 'Life of server, peer and client certificates; renewed with a third left.',
    kind: days(3650),
    default: 365,
  },
  from: {
    about:
      'Directory on this machine with certificates made elsewhere (mkcert, cfssl, openssl, a company CA): nothing is issued then, and nothing renewed. ca.pem, <member>.pem, admin.pem, haproxy-check.pem, with their keys as <name>-key.pem; docs/certificates.md has all names. Relative is beside this file.',
    kind: localPath,
    example: 'certificates',
  },
  clientCa: authority('client'),
  peerCa: authority('peer'),
  passphraseFile: {
    about:
      'File with the passphrases of locked private keys, one a line, for nobody but you to read. Default: you are asked; --pki-passphrase-fd is another way.',
    kind: localPath,
    example: 'passphrases',
  },
  trustStore: {
    about:
      'Whether the client CA goes into the hosts’ own trust store, so that curl and others there accept the members without being told the CA. Taken out again when false.',
    kind: boolean,
    default: false,
  },
  guardPeers: {
    about:
      'Whether members refuse a client that poses as one of them, where one CA has issued the certificates of both. false lets them be as they were in a cluster that 17-adopt has taken over.',
    kind: boolean,
    default: true,
  },
  organization: {
    about: 'Organisation in the subject of everything issued. Default: none.',
    kind: text('a name of up to 64 characters', /^.{1,64}$/),
    example: 'Example Ltd',
  },
})

const haproxy = section({
  port: {
    about: 'Port clients connect to. On a machine that is also a member, choose another than etcd’s.',
    kind: port,
    default: 2379,
  },
  balance: {
    about: 'Which member a new connection goes to: each in turn, or the one with the fewest.',
    kind: choice('roundrobin', 'leastconn'),
    default: 'roundrobin',
  },
  statsPort: {
    about: 'Port of the statistics page, on loopback only; 0 leaves just the admin socket.',
    kind: integer('a port or 0', 0, 65_535),
    default: 8404,
  },
  timeoutSeconds: {
    about: 'A connection without traffic is cut after this time. Long, because watches are quiet for long.',
    kind: seconds(10, 604_800),
    default: 3600,
  },
})

const backup = section({
  directory: {
    about: 'Snapshots lie in <directory>/<cluster> on each member, readable by root alone.',
    kind: persistentDirectory,
    default: '/var/backups/etcd',
  },
  schedule: {
    about: 'When, as systemd’s OnCalendar: hourly, daily, *-*-* 02:30 … (man systemd.time).',
    kind: text('a systemd calendar expression such as hourly', /^[A-Za-z0-9*][A-Za-z0-9*:,./~_+ -]{0,127}$/),
    default: 'hourly',
  },
  keepHourly: {
    about:
      'Number of hourly snapshots to keep. As many of the newest snapshots also stay, even within one hour.',
    kind: snapshots,
    default: 24,
  },
  keepDaily: { about: 'Beyond those, one for each of so many days.', kind: snapshots, default: 7 },
  copy: {
    about:
      'Command line run on the member after each good snapshot, to take it elsewhere; SNAPSHOT and MANIFEST in its environment are the files. Default: none.',
    kind: text('a command line'),
    example: 'rclone copy "$SNAPSHOT" offsite:etcd/',
  },
  fetchTo: {
    about:
      'A snapshot fetched with 08-backup --now goes to <fetchTo>/<cluster> on this machine; relative is beside this file.',
    kind: localPath,
    default: 'backups',
  },
})

const firewall = section({
  tool: {
    about:
      'nftables = a table of its own guards the ports of etcd and HAProxy and leaves all other traffic alone. ufw = rules for them and for ssh are given to ufw, which is switched on, and then refuses whatever else comes in. off = hosts keep the firewall they have; rules of these runbooks are taken out again.',
    kind: choice('off', 'nftables', 'ufw'),
    default: 'off',
  },
  clients: {
    about:
      'Addresses and networks whose clients may reach etcd and HAProxy, besides the hosts of this cluster; [] for none. Default: from anywhere, since without a certificate nobody gets in.',
    kind: list(network),
    example: ['10.0.0.0/8', '192.0.2.7'],
  },
  ssh: {
    about:
      'With ufw: where ssh may come from. The address this is run from is always among them. Default: from anywhere.',
    kind: list(network),
    default: [],
    example: ['10.9.0.0/16'],
  },
})

const keys = list(text('the beginning of keys, such as /team-a/', prefixRule))
const access = section({
  write: { about: 'Keys that it may read and write, by how they begin.', kind: keys, default: [] },
  read: { about: 'Keys that it may only read.', kind: keys, default: [] },
  all: {
    about: 'Whether it may do everything, as a kube-apiserver must: it compacts, which only root may.',
    kind: boolean,
    default: false,
  },
})

const monitoring = section({
  from: {
    about:
      'Addresses and networks of your Prometheus: etcd then tells its metrics at each member’s `address`, too, and the firewall lets only these in, so it needs `firewall: nftables` or ufw. Default: metrics stay on loopback, for an agent on the member itself.',
    kind: list(network),
    default: [],
    example: ['10.0.0.5'],
  },
  textfiles: {
    about:
      'Where node_exporter on the members reads *.prom files. If there is such a directory, the backup service writes there how old backups and certificates are.',
    kind: directory,
    default: '/var/lib/prometheus/node-exporter',
  },
})

const cluster = section({
  members: {
    about:
      'The machines etcd runs on, and what each is called: 1, 3, 5 or 7. The name need not be the machine’s host name; it becomes the member’s name in etcd. A host is its address, or a map with more to say.',
    kind: hosts,
    default: {},
    example: { etcd1: '10.0.0.11', etcd2: '10.0.0.12', etcd3: host },
  },
  loadBalancers: {
    about:
      'The machines HAProxy runs on, written like members; none is fine. A machine may be member and load balancer under two names, if their ports differ.',
    kind: hosts,
    default: {},
    example: { lb1: '10.0.0.21' },
  },
  virtualAddress: {
    about:
      'IP address that clients reach the load balancers by: keepalived keeps it on one of them that works, certificates cover it. The address alone will do. `interface` is where it goes (default: the one whose network has it, else the one with the balancer’s own address); `prefix` is the length of its network, only needed where the balancers have no address in it; `routerId` is VRRP’s virtual_router_id (default: the last byte of the address). Default: none.',
    kind: shorthand('address', virtualAddress),
    example: { address: '10.0.0.20', prefix: 24, interface: 'eth0', routerId: 20 },
  },
  ssh: {
    about:
      'How to reach the hosts with ssh, said once for all of them; a host may have its own `ssh`, which wins key by key. Your ~/.ssh/config is honoured, so often nothing is needed here.',
    kind: ssh,
    default: {},
  },
  etcd: { about: 'etcd itself.', kind: etcd, default: {} },
  install: { about: 'Where etcd’s programs come from and where they go.', kind: install, default: {} },
  pki: { about: 'Certificates.', kind: pki, default: {} },
  haproxy: { about: 'HAProxy on the load balancers.', kind: haproxy, default: {} },
  backup: {
    about: 'Snapshots of the data, taken by a timer on every member.',
    kind: backup,
    default: {},
  },
  firewall: {
    about:
      'Whether the hosts’ firewalls let only those in who need etcd: `firewall: nftables`, or a map with more to say. A change wants the cluster’s name typed, or --confirm-cluster.',
    kind: shorthand('tool', firewall),
    default: {},
  },
  access: {
    about:
      'Clients by name, and the keys that each may read and write, as how they begin; or a map: `write`, `read`, `all`. 13-client-access gives each a certificate, and takes it away again once the name is gone from here. Default: every client certificate may do everything.',
    kind: mapOf('client', userRule, shorthand('write', access)),
    example: {
      'team-a': '/team-a/',
      reports: { read: ['/team-a/', '/team-b/'] },
      'kube-apiserver-etcd-client': { all: true },
    },
  },
  monitoring: {
    about: 'What Prometheus gets to see; 15-monitoring makes what it needs.',
    kind: monitoring,
    default: {},
  },
  adminGroup: {
    about:
      'Login users in this group may use etcdctl with the admin certificate on members. Default: root only.',
    kind: text('a group', LOGIN),
    example: 'etcd-admin',
  },
  hostsFile: {
    about: 'Whether 00-preflight keeps the hosts’ names and addresses in a block in /etc/hosts.',
    kind: boolean,
    default: true,
  },
  domain: {
    about: 'Domain appended to the names in /etc/hosts. Default: none.',
    kind: domain,
    example: 'example.com',
  },
})

/** The whole file. */
export const inventory = section({
  clusters: {
    about:
      'The clusters, each under a name of your choice: --cluster NAME picks one, --cluster all takes every one.',
    kind: mapOf('cluster', nameRule, cluster),
    default: {},
    example: { demo: cluster },
  },
})

/** A cluster as written in the file, with only the constant defaults. */
export type ClusterInput = ReturnType<typeof cluster.read>
