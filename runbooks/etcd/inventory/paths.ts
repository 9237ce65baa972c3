import type { ClusterSpec, HostSpec } from './cluster.ts'

// The absolute paths and the unit names that the runbooks manage on hosts. The templates repeat the fixed paths.

/** Whether `inner` is `outer`, or is below it. */
export const isInDirectory = (inner: string, outer: string): boolean => `${inner}/`.startsWith(`${outer}/`)

export const ETCD_USER = 'etcd'
export const UNIT = 'etcd.service'
export const unitFile = '/etc/systemd/system/etcd.service'
export const etcdDirectory = '/etc/etcd'
export const configFile = `${etcdDirectory}/etcd.yaml`
export const environmentFile = '/etc/default/etcd'
export const profileFile = '/etc/profile.d/etcd.sh'
export const stateDirectory = '/var/lib/etcd-runbooks'
/** Has an empty file for each package that these runbooks have installed. */
export const installedPackages = `${stateDirectory}/installed`

/** Has the CA files, and one symlinked directory for each key pair, so a pair is replaced atomically. */
export const sslDirectory = `${etcdDirectory}/ssl`
export const clientCaFile = `${sslDirectory}/client-ca.crt`
export const peerCaFile = `${sslDirectory}/peer-ca.crt`
/** The files of `etcd.discoveryTls`. */
export const discoverySsl = `${sslDirectory}/discovery`
/** The certificate revocation list. etcd reads it at each handshake, and rejects all clients if it is missing. */
export const revokedFile = `${sslDirectory}/revoked.crl`
/** Serial numbers of issued certificates, past and present, by the role of the host. */
export const certificateRecord = {
  member: `${sslDirectory}/member-serials`,
  loadBalancer: '/etc/haproxy/etcd/serials',
}
export const certificateRecordOn = ({ role }: { role: string }): string =>
  certificateRecord[role === 'member' ? role : 'loadBalancer']
/** The files that can have etcd's settings, one for each `etcd.style`. */
export const settingsFiles = [configFile, environmentFile, unitFile]
/** Files that are read only when etcd starts. Key pairs are read at each handshake. */
export const startupFiles: readonly string[] = [clientCaFile, peerCaFile, ...settingsFiles]

/** `client` is the admin certificate (CN root) that etcdctl and backups on the member use. */
export const pair = (name: 'server' | 'peer' | 'client') => ({
  directory: `${sslDirectory}/${name}`,
  certificate: `${sslDirectory}/${name}/tls.crt`,
  key: `${sslDirectory}/${name}/tls.key`,
})

/** The files for HAProxy's health checks. `check` has both the certificate and the key. */
export const balancerSsl = {
  directory: '/etc/haproxy/etcd',
  ca: '/etc/haproxy/etcd/client-ca.crt',
  pairDirectory: '/etc/haproxy/etcd/check',
  check: '/etc/haproxy/etcd/check/tls.pem',
}
export const haproxyUnit = 'haproxy.service'
export const haproxyDropIn = `/etc/systemd/system/${haproxyUnit}.d/etcd-runbooks.conf`
export const haproxyConfig = '/etc/haproxy/haproxy.cfg'
export const haproxySocket = '/run/haproxy/admin.sock'
export const keepalivedUnit = 'keepalived.service'
export const keepalivedDropIn = `/etc/systemd/system/${keepalivedUnit}.d/etcd-runbooks.conf`
export const keepalivedConfig = '/etc/keepalived/keepalived.conf'
/** SELinux lets keepalived run scripts only from this directory (keepalived_selinux(8)). */
export const keepalivedCheckScript = '/usr/libexec/keepalived/etcd-balancer'
export const needrestartFile = (service: string) => `/etc/needrestart/conf.d/etcd-runbooks-${service}.conf`

export const releaseDirectory = (cluster: ClusterSpec, version = cluster.etcd.version) =>
  `${cluster.install.directory}/${version}`
type Program = 'etcd' | 'etcdctl' | 'etcdutl'
/** The path of a binary from the distribution's packages. */
export const program = (name: Program) => `/usr/bin/${name}`
/** The path of a binary of the inventory's etcd version. */
export const binary = (cluster: ClusterSpec, name: Program) =>
  cluster.install.from === 'package' ? program(name) : `${releaseDirectory(cluster)}/${name}`
/** Size, time and sha256 of the packaged binaries. A release has its manifest in its own directory. */
export const manifestFile = (cluster: ClusterSpec) => `${cluster.install.directory}/packages.manifest`
/** A drop-in that blocks the package's unit until the managed unit is installed. */
export const unitDropInDirectory = `${unitFile}.d`
export const packagedUnitDropIn = `${unitDropInDirectory}/etcd-runbooks.conf`
/** Hides the package's file of the same name in /usr/lib (tmpfiles.d(5)). */
export const tmpfilesOverride = '/etc/tmpfiles.d/etcd-server.conf'
/** A drop-in that 19-remove leaves. It blocks the unit that the managed unit had replaced. */
export const removedClusterDropIn = `${unitDropInDirectory}/removed-cluster.conf`

/** etcd.dataBase and etcd.walBase. */
export const dataParents = ({ etcd }: ClusterSpec) => [
  ...new Set([etcd.dataBase, etcd.walBase ?? etcd.dataBase]),
]
export const dataDirectory = (cluster: ClusterSpec, member: HostSpec) =>
  `${cluster.etcd.dataBase}/${member.name}.etcd`
/** Undefined if the WAL is inside the data directory. */
export const walDirectory = (cluster: ClusterSpec, member: HostSpec) =>
  cluster.etcd.walBase && `${cluster.etcd.walBase}/${member.name}.wal`
/** The directory with the WAL files. etcd creates it as `wal.tmp` and renames it, so its parent must be writable. */
export const walFilesDirectory = (cluster: ClusterSpec, member: HostSpec) => {
  const wal = walDirectory(cluster, member)
  return wal ? `${wal}/wal` : `${dataDirectory(cluster, member)}/member/wal`
}
/** Exists from before a member's first start until the cluster has formed. */
export const bootstrapMarker = (cluster: ClusterSpec, member: HostSpec) =>
  `${dataDirectory(cluster, member)}.bootstrapping`
/** Exists from before a restore stops the member until the member is verified. Then it becomes `.restored`. */
export const operationMarker = (cluster: ClusterSpec, member: HostSpec) =>
  `${dataDirectory(cluster, member)}.restoring`
export const restoredMarker = (cluster: ClusterSpec, member: HostSpec) =>
  `${dataDirectory(cluster, member)}.restored`
/** On the same file system as the data, so restored data needs only a rename. */
export const restoreStaging = (cluster: ClusterSpec, member: HostSpec) =>
  `${dataDirectory(cluster, member)}.restore`
/** Holds a copy of a backup while --keys or --rehearse runs. */
export const scratchDirectory = (cluster: ClusterSpec, member: HostSpec) =>
  `${dataDirectory(cluster, member)}.scratch`

/** The only directory where etcd may write a log file. systemd creates it. */
export const logDirectory = '/var/log/etcd'
/** The entries of `log-outputs`, which is a list or a text with commas. */
export const logOutputs = ({ config }: ClusterSpec['etcd']) =>
  String(config['log-outputs'] ?? 'stderr').split(',')
/** The values of `log-outputs` that are not files. */
export const LOG_STREAMS = ['default', 'stderr', 'stdout', 'systemd/journal']
export const logFiles = (etcd: ClusterSpec['etcd']) =>
  logOutputs(etcd).filter(output => !LOG_STREAMS.includes(output))

export const wrapperFile = (cluster: ClusterSpec) => `${cluster.install.bin}/etcdctls`
export const backupScript = (cluster: ClusterSpec) => `${cluster.install.directory}/libexec/etcd-backup`
export const metricsScript = (cluster: ClusterSpec) => `${backupScript(cluster)}-metrics`
export const backupDirectory = (cluster: ClusterSpec) => `${cluster.backup.directory}/${cluster.name}`
export const backupService = 'etcd-backup.service'
export const backupTimer = 'etcd-backup.timer'

/** Copies backups to `backup.elsewhere`. */
export const copyService = 'etcd-backup-copy.service'
export const copyScript = (cluster: ClusterSpec) => `${backupScript(cluster)}-copy`
export const copyState = '/var/lib/etcd-backup-copy'
/** The credentials of the restic repository. */
export const resticDirectory = `${etcdDirectory}/restic`
export const resticEnvironment = `${resticDirectory}/environment`

/** Has the rules for each firewall tool, so the host can load them at boot. */
export const firewallDirectory = '/etc/etcd-runbooks'
export const firewallRules = {
  nftables: `${firewallDirectory}/firewall.nft`,
  ufw: `${firewallDirectory}/firewall.ufw`,
}
export const firewallProgram = (cluster: ClusterSpec) => `${cluster.install.directory}/libexec/etcd-firewall`
export const firewallUnit = 'etcd-firewall.service'
export const firewallUnitFile = `/etc/systemd/system/${firewallUnit}`

/** systemd recreates this link at every start of etcd, so its mtime is the start time. */
export const startedLink = `/run/systemd/units/invocation:${UNIT}`

/** The unit copies etcd.yaml here at each start. */
export const loadedConfigFile = '/run/etcd-runbooks/loaded.yaml'

/** Exists from a machine's turn in 18-reboot until the end of that run. */
export const rebootMarker = `${stateDirectory}/reboot`
/** Exists from when a machine leaves the cluster on purpose until it is added again. */
export const leftMarker = `${stateDirectory}/left`
/** Exists from the end of a restore until 13-client-access has applied `access` again. */
export const restoredAccessMarker = `${stateDirectory}/restored-access`
/** The IDs of the members that the cluster had before 16-move. */
export const moveMarker = `${stateDirectory}/move`
/** The nodes that have got the credentials of each client. */
export const nodeRecord = `${stateDirectory}/client-nodes`
