import {
  address,
  directory,
  domain,
  folderRule,
  GROUP,
  LOGIN,
  localPath,
  nameRule,
  network,
  persistentDirectory,
  port,
  prefixRule,
  SERVICE,
  seconds,
  shellCommand,
  userRule,
} from '../formats.ts'
import { boolean, choice, integer, list, mapOf, section, shorthand, text } from '../value-types.ts'
import { elsewhere } from './elsewhere.ts'
import { etcd, install } from './etcd.ts'
import { host, hosts, ssh, virtualAddress } from './hosts.ts'
import { jobs } from './jobs.ts'
import { pki } from './pki.ts'

// This folder defines every key of hosts.yaml. After a change, run: npm run docs
// A new key also needs a row in test/unit/promises/edits/rows.ts.

const haproxy = section({
  port: {
    about: 'Port for clients. It must differ from etcd’s ports if the machine is also a member.',
    type: port,
    default: 2379,
  },
  balance: {
    about: 'Algorithm that chooses the member for a new connection: roundrobin or leastconn.',
    type: choice('roundrobin', 'leastconn'),
    default: 'roundrobin',
  },
  statsPort: {
    about:
      'Port of the statistics page on loopback, and of the metrics for `monitoring.from`. 0 disables both.',
    type: integer('a port or 0', 0, 65_535),
    default: 8404,
  },
  timeoutSeconds: {
    about: 'Timeout for idle connections. Keep it long, because watches are often idle.',
    type: seconds(10, 604_800),
    default: 3600,
  },
})

const snapshots = integer('a number of snapshots to keep', 1, 10_000)
const backup = section({
  directory: {
    about:
      'Directory for snapshots on each member, in <directory>/<cluster>. Only root can read it. After a change, move or delete the old snapshots yourself.',
    type: persistentDirectory,
    default: '/var/backups/etcd',
  },
  schedule: {
    about: 'Schedule in systemd’s OnCalendar format: hourly, daily, *-*-* 02:30 (man systemd.time).',
    type: text('a systemd calendar expression such as hourly', /^[A-Za-z0-9*][A-Za-z0-9*:,./~_+ -]{0,127}$/),
    default: 'hourly',
  },
  keepHourly: {
    about:
      'Number of hourly snapshots to keep. As many of the newest snapshots also stay, even within one hour.',
    type: snapshots,
    default: 24,
  },
  keepDaily: { about: 'Number of daily snapshots to keep in addition.', type: snapshots, default: 7 },
  elsewhere: {
    about:
      'restic repository that gets an encrypted copy of each snapshot. Credentials are in local files: `passwordFile`, `environmentFile` for S3 and others, `identityFile` and `knownHostsFile` for SFTP. `pki` also copies the CAs. Its credentials stay on this machine, and have no effect on a running cluster. See docs/restic.md. Default: none.',
    type: elsewhere,
    example: { repository: 's3:s3.example.com/etcd', passwordFile: 'secrets/restic' },
  },
  copy: {
    about:
      'Command that copies each verified snapshot off the member. The variables SNAPSHOT and MANIFEST have the paths. Default: none.',
    type: shellCommand,
    example: 'rclone copy "$SNAPSHOT" offsite:etcd/',
  },
  fetchTo: {
    about:
      'Local directory for snapshots that 08-backup --now downloads, in <fetchTo>/<cluster>. A change has no effect on a running cluster.',
    type: localPath,
    default: 'backups',
  },
})

const firewall = section({
  tool: {
    about:
      'Firewall tool. nftables: a separate table filters only the ports of etcd and HAProxy. ufw: enables ufw and allows these ports and ssh. ufw then blocks other incoming traffic. off: removes the managed rules, and keeps all other rules.',
    type: choice('off', 'nftables', 'ufw'),
    default: 'off',
  },
  clients: {
    about:
      'Addresses and networks that may connect to etcd and HAProxy, in addition to the cluster’s hosts. Write [] for none. Default: all. Clients still need a certificate.',
    type: list(network),
    example: ['10.0.0.0/8', '192.0.2.7'],
  },
  ssh: {
    about:
      'For ufw: addresses and networks that may use ssh, in addition to this machine. Default: as before.',
    type: list(network),
    default: [],
    example: ['10.9.0.0/16'],
  },
})

/** The keys of a client that name its program. */
export const PROGRAMS = ['patroni', 'apisix', 'kubernetes'] as const

const prefixes = list(text('a key prefix such as /team-a/', prefixRule))
const access = section({
  write: { about: 'Key prefixes that the client may read and write.', type: prefixes, default: [] },
  read: { about: 'Key prefixes that the client may only read.', type: prefixes, default: [] },
  all: {
    about: 'Whether the client has the role root, which can also change users and members.',
    type: boolean,
    default: false,
  },
  httpGateway: {
    about: 'Whether the client uses the HTTP gateway, as curl does. It then gets a password.',
    type: boolean,
  },
  patroni: {
    about: 'Namespace of a Patroni client. It gets a password, patroni.yml and variables for autobase.',
    type: text('a namespace with both slashes, such as /service/', /^\/([\w.-]+\/)*$/),
  },
  scope: {
    about:
      'Scope of one Patroni cluster. The client may then use only the keys of that cluster. Default: every scope in its namespace.',
    type: text('the scope in Patroni’s settings, such as main', /^\w[\w.-]{0,99}$/),
  },
  apisix: {
    about: 'Key prefix of an APISIX client. It gets a password and config.yaml.',
    type: text('a key prefix with both slashes, such as /apisix/', /^\/([\w.-]+\/)+$/),
  },
  kubernetes: {
    about:
      'Whether the client is kube-apiserver. It gets the root role, and files for kubeadm, k0s and kubespray.',
    type: boolean,
  },
  nodes: {
    about:
      'Addresses of the client’s machines. Runs install its files there, and restart it if needed. They may connect through the firewall. Default: you copy its folder yourself.',
    type: list(address),
  },
  ssh: { about: 'Overrides of the cluster’s `ssh` options for the nodes.', type: ssh },
  directory: {
    about: 'Directory for the client’s files on its nodes. Patroni and Kubernetes need none.',
    type: persistentDirectory,
  },
  owner: {
    about:
      'User on the nodes that can read the key. Default: the present owner if the client works, or else User= of the unit, or else root.',
    type: text('a user', LOGIN),
  },
  unit: {
    about: 'Service on the nodes that restarts after its files change.',
    type: text('a service such as billing.service', SERVICE, name =>
      name.replace(/(\.service)?$/, '.service'),
    ),
  },
  check: {
    about:
      'Command that root runs on a node after a change, and for status. If a change makes it fail for 5 minutes, the node is rolled back.',
    type: shellCommand,
  },
})

const folders = list(text('a key prefix such as /team-a/', folderRule))
const shortAccess = section({ ...access.keys, write: { ...access.keys.write, type: folders } })

const monitoring = section({
  from: {
    about:
      'Addresses and networks of your Prometheus servers. etcd and HAProxy then serve metrics to them. Needs `firewall: nftables` or ufw. Default: metrics are on loopback only.',
    type: list(network),
    default: [],
    example: ['10.0.0.5'],
  },
  textfiles: {
    about:
      'Textfile directory of node_exporter. If it exists, the backup service writes metrics about backups and certificates there.',
    type: directory,
    default: '/var/lib/prometheus/node-exporter',
  },
})

const cluster = section({
  members: {
    about:
      'Hosts that run etcd, by member name: 1, 3, 5 or 7. The name may differ from the host name. Each value is an address or a map.',
    type: hosts,
    default: {},
    example: { etcd1: '10.0.0.11', etcd2: '10.0.0.12', etcd3: host },
  },
  loadBalancers: {
    about:
      'Optional hosts that run HAProxy, in the same form as `members`. A member’s machine can also be a load balancer, with another name and other ports.',
    type: hosts,
    default: {},
    example: { lb1: '10.0.0.21' },
  },
  virtualAddress: {
    about:
      'Virtual IP that keepalived keeps on a healthy load balancer. The certificates include it. Write an address or a map. `interface` defaults to the interface in its network, or else the interface with the host’s address. `prefix` is needed only if the load balancers have no address in that network. `routerId` is the VRRP virtual_router_id, and defaults to the last byte of the address. Default: none.',
    type: shorthand('address', virtualAddress),
    example: { address: '10.0.0.20', prefix: 24, interface: 'eth0', routerId: 20 },
  },
  ssh: {
    about:
      'ssh options for all hosts. Your ~/.ssh/config also applies. A change has no effect on a running cluster.',
    type: ssh,
    default: {},
  },
  etcd: { about: 'Version and settings of etcd.', type: etcd, default: {} },
  install: { about: 'Source and location of the etcd binaries.', type: install, default: {} },
  pki: { about: 'Certificates.', type: pki, default: {} },
  haproxy: { about: 'HAProxy on the load balancers.', type: haproxy, default: {} },
  backup: { about: 'Snapshots that a timer takes on every member.', type: backup, default: {} },
  firewall: {
    about:
      'Firewall of the hosts: `firewall: nftables`, or a map. To confirm a change, type the cluster’s name or use --confirm-cluster.',
    type: shorthand('tool', firewall),
    default: {},
  },
  access: {
    about:
      'Clients by name, each with its program (`patroni`, `apisix`, `kubernetes`), its writable key prefixes, or a map of `write`, `read` and `all`. Only in the map may a prefix end without a slash. 13-client-access writes their certificates and configuration, and revokes clients that you remove. Until it switches authentication on, every client certificate has full access.',
    type: mapOf('client', userRule, shorthand('write', access, shortAccess), 1000),
    example: {
      'pg-main': { patroni: '/service/', scope: 'main', nodes: ['10.0.0.41', '10.0.0.42'] },
      production: { kubernetes: true },
      billing: '/billing/',
    },
  },
  authentication: {
    about:
      'Whether each certificate needs a user. A new cluster gets authentication at its start, and an existing cluster from 13-client-access. No run switches it off.',
    type: boolean,
    default: true,
  },
  unmanagedUsers: {
    about:
      'etcd users that you manage by hand. The runbooks never change them. With authentication on, status and all.ts report each other user that is not under `access`. A change has no effect on a running cluster.',
    type: list(text('a user name')),
    default: [],
    example: ['legacy-app'],
  },
  monitoring: { about: 'Prometheus metrics. See 15-monitoring.', type: monitoring, default: {} },
  adminGroup: {
    about: 'Group that may use etcdctl with the admin certificate on members. Default: root only.',
    type: text('a group', GROUP),
    example: 'etcd-admin',
  },
  hostsFile: {
    about:
      'Block with the hosts’ names in /etc/hosts. It overrides DNS for all programs. false removes it. Default: no change.',
    type: boolean,
    example: true,
  },
  domain: {
    about: 'Domain appended to the names in certificates and in /etc/hosts. Default: none.',
    type: domain,
    example: 'example.com',
  },
})

/** The whole file. */
export const inventory = section({
  clusters: {
    about: 'Clusters by name. Select them with --cluster NAME or --cluster all.',
    type: mapOf('cluster', nameRule, cluster, 5000),
    default: {},
    example: { demo: cluster },
  },
  jobs: {
    about: 'The nightly jobs for all clusters. After a change, run 20-jobs.',
    type: jobs,
    default: {},
  },
})

/** A cluster as written in the file, with only the constant defaults. */
export type ClusterInput = ReturnType<typeof cluster.read>
