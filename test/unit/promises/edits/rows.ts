// What an edit of each key must do on a running cluster. The expectations are written by hand.

/** Values by their path in a cluster of hosts.yaml. Undefined removes a key. fixture.ts has the local files. */
export type Settings = Record<string, unknown>

export type Row = {
  key: string
  value: unknown
  /** Settings that the cluster has before the edit. */
  given?: Settings
  /** Settings that must change together with the key. */
  also?: Settings
} & Outcome
type Outcome = Applied | Refused | WithoutEffect | OfClient

/** The patterns are for the lines of `contents` in hosts.ts: `host path: line`. */
export type Applied = {
  adds?: RegExp
  removes?: RegExp
  /** Inactive remains after the edit is taken back. */
  leaves?: RegExp
  /** A warning of status that the new value deserves. */
  warns?: RegExp
  /** An option without which all.ts refuses. */
  needs?: string
  /** Only 10-upgrade --back takes the edit back. */
  isUpgrade?: boolean
}
/** The runbook or the guide in the refusal. */
type Refused = { names: RegExp }
/** The commands for the first client, and then the logins. 13-client-access/in-all.test.ts has the later edits. */
type OfClient = { setsUp: RegExp }
/** A sentence in hosts.example.yaml, at the key or at its section. */
type WithoutEffect = { says: string }

const row = (key: string, value: unknown, rest: Pick<Row, 'given' | 'also'> & Outcome): Row => ({
  key,
  value,
  ...rest,
})

const NO_EFFECT = { says: 'no effect on a running cluster' }
const MEMBERS = { names: /11-members/ }
const DISK = { names: /docs\/bigger-disk\.md/ }

const NFTABLES = { 'firewall.tool': 'nftables' }
const UFW = { 'firewall.tool': 'ufw' }
const VIRTUAL_IP = { 'virtualAddress.address': '10.0.0.20' }
const PACKAGES = { 'install.from': 'package' }
const SRV = { 'etcd.discovery': 'srv', 'etcd.discoveryDomain': 'etcd.example.com' }
const TOKEN = { 'etcd.discovery': 'token' }
const REGISTRY = { ...TOKEN, 'etcd.discoveryEndpoints': ['https://registry.example.com:2379'] }
const REGISTRY_CLIENT = {
  ...REGISTRY,
  'etcd.discoveryTls': { certificate: 'certs/admin.pem', key: 'certs/admin-key.pem' },
}
const ownCa = (name: string) => ({ certificate: `certs/${name}.pem`, key: `certs/${name}-key.pem` })
const SHARED_CA = { 'pki.clientCa': ownCa('ca'), 'pki.peerCa': ownCa('ca') }
const RESTIC = {
  'backup.elsewhere': {
    repository: 'sftp:etcd@store:/first',
    passwordFile: 'first.password',
    environmentFile: 'first.env',
    identityFile: 'first.key',
    knownHostsFile: 'first.hosts',
    pki: { repository: 'sftp:etcd@store:/pki', passwordFile: 'pki.password' },
  },
}
const restic = (adds: RegExp, removes?: RegExp) => ({ given: RESTIC, adds, removes })

const SSH = {
  user: 'admin',
  port: 2222,
  identityFile: 'first.key',
  knownHostsFile: 'first.hosts',
  proxyJump: 'bastion',
  persist: 600,
}

export const ROWS: Row[] = [
  row('members.etcd3', undefined, MEMBERS),
  row('members.etcd4', '10.0.0.14', MEMBERS),
  row('members.etcd3.address', '10.1.0.13', {
    adds: /haproxy.cfg: .*etcd3 10.1.0.13:2379/,
    removes: /10\.0\.0\.13/,
  }),
  row('members.etcd3.peerAddress', '10.1.0.13', {
    adds: /etcd3 process: listen-peer-urls: .*10.1.0.13/,
    removes: /10.0.0.13:2380/,
  }),
  row('members.etcd3.interface', 'eth0', NO_EFFECT),
  row('members.etcd3.addresses', ['db.example.com'], { adds: /etcd3 .*server.tls.crt: .*db.example.com/ }),
  row('members.etcd3.hostname', 'db3', { adds: /etcd3 .etc.hostname: db3/, leaves: /\/hostname: / }),
  row('loadBalancers.lb2', '10.0.0.22', { adds: /lb2 active haproxy/, leaves: /^lb2 / }),
  row('loadBalancers.lb1.address', '10.1.0.21', {
    adds: /server.tls.crt: .*10.1.0.21/,
    removes: /10\.0\.0\.21/,
  }),
  row('loadBalancers.lb1.peerAddress', '10.1.0.21', {
    given: { ...NFTABLES, 'firewall.clients': [] },
    adds: /etcd1 .*nft: .*10.1.0.21/,
  }),
  row('loadBalancers.lb1.interface', 'eth0', NO_EFFECT),
  row('loadBalancers.lb1.addresses', ['db.example.com'], {
    adds: /etcd1 .*server.tls.crt: .*db.example.com/,
  }),
  row('loadBalancers.lb1.hostname', 'proxy', { adds: /lb1 .etc.hostname: proxy/, leaves: /\/hostname: / }),
  ...['ssh', 'members.etcd3.ssh', 'loadBalancers.lb1.ssh'].flatMap(section =>
    Object.entries(SSH).map(([key, value]) => row(`${section}.${key}`, value, NO_EFFECT)),
  ),

  row('virtualAddress', '10.0.0.20', { adds: /active keepalived/, leaves: /package keepalived/ }),
  row('virtualAddress.address', '10.0.0.30', {
    given: VIRTUAL_IP,
    adds: /keepalived.conf: .*10.0.0.30/,
    removes: /10\.0\.0\.20/,
  }),
  row('virtualAddress.prefix', 24, { given: VIRTUAL_IP, adds: /10.0.0.20\/24/, removes: /10.0.0.20\/32/ }),
  row('virtualAddress.interface', 'eth1', { given: VIRTUAL_IP, adds: /dev eth1/, removes: /dev eth0/ }),
  row('virtualAddress.routerId', 7, { given: VIRTUAL_IP, adds: /virtual_router_id 7/ }),

  row('etcd.version', '3.6.18', {
    also: { 'etcd.sha256': 'a'.repeat(64) },
    adds: /ExecStart=.opt.etcd.3.6.18/,
    removes: /: .*\/3\.6\.17\//,
    leaves: /^\w+ .opt.etcd.3.6.18/,
    isUpgrade: true,
  }),
  row('etcd.version', '3.7.1', { names: /10-upgrade/ }),
  ...['amd64', 'arm64', 'ppc64le', 's390x'].map(name =>
    row(`etcd.sha256.${name}`, 'a'.repeat(64), NO_EFFECT),
  ),
  row('etcd.style', 'env', { adds: /default.etcd: ETCD_NAME/, removes: /etcd.yaml: / }),
  row('etcd.discovery', 'srv', { also: SRV, adds: /peer.tls.crt: .*etcd.example.com/ }),
  row('etcd.discoveryDomain', 'db.example.com', { also: SRV, adds: /peer.tls.crt: .*etcd1.db.example.com/ }),
  row('etcd.discoverySrvName', 'blue', { also: SRV, adds: /peer.tls.crt: .*etcd.example.com/ }),
  row('etcd.discoveryUrl', 'https://discovery.example.com', { also: TOKEN, ...NO_EFFECT }),
  row('etcd.discoveryEndpoints', ['https://registry.example.com:2379'], { also: TOKEN, ...NO_EFFECT }),
  row('etcd.discoveryTls.ca', 'certs/ca.pem', {
    also: REGISTRY,
    adds: /ssl.discovery.*CN=ca/,
    leaves: /ssl.discovery/,
  }),
  row('etcd.discoveryTls.certificate', 'certs/admin.pem', {
    also: REGISTRY_CLIENT,
    adds: /ssl.discovery.*CN=admin/,
    leaves: /ssl.discovery/,
  }),
  row('etcd.discoveryTls.key', 'certs/admin-key.pem', {
    also: REGISTRY_CLIENT,
    adds: /ssl.discovery.*key: /,
    leaves: /ssl.discovery/,
  }),
  row('etcd.clientPort', 2479, {
    given: UFW,
    needs: '--allow-downtime',
    adds: /process: listen-client-urls: .*:2479/,
    removes: /^etcd.*2379/,
  }),
  row('etcd.peerPort', 2480, { given: UFW, adds: /process: listen-peer-urls: .*:2480/, removes: /2380/ }),
  row('etcd.metricsPort', 2481, {
    given: NFTABLES,
    adds: /process: listen-metrics-urls: .*:2481/,
    removes: /2381/,
  }),
  row('etcd.peerPort', 2580, {
    given: NFTABLES,
    also: { 'etcd.style': 'env', 'members.etcd3.address': '10.1.0.13', 'install.bin': '/usr/local/bin' },
    removes: /2380|10\.0\.0\.13|opt.etcd.bin/,
  }),
  row('etcd.walBase', undefined, { given: { 'etcd.walBase': '/srv/wal' }, ...DISK }),
  row('etcd.dataBase', '/srv/data', DISK),
  row('etcd.walBase', '/srv/wal', DISK),
  row('etcd.token', 'other', { names: /set etcd.token: demo.*docs\/inventory\.md/s }),
  row('etcd.dataTimeoutSeconds', 900, { adds: /STEP_TIMEOUT=900/, removes: /=1800/ }),
  row('etcd.config', { 'snapshot-count': 5000 }, { adds: /process: snapshot-count: 5000/ }),

  row('install.from', 'mirror', { also: { 'install.url': 'https://mirror.example.com' }, ...NO_EFFECT }),
  row('install.from', 'package', {
    adds: /ExecStart=.usr.bin.etcd/,
    removes: /: .*\/3\.6\.17\//,
    leaves: /^\w+ (package|.usr.bin|\S+manifest|\S+etcd.service.d)/,
  }),
  row('install.url', 'https://mirror.example.com', NO_EFFECT),
  row('install.fallbackUrl', 'https://mirror.example.com', NO_EFFECT),
  row('install.archives', 'downloads', { also: { 'install.from': 'push' }, ...NO_EFFECT }),
  row('install.directory', '/srv/etcd', {
    given: NFTABLES,
    adds: /ExecStart=.srv.etcd.3/,
    removes: /^\w+ .(etc|opt.etcd.bin).*: .*opt.etcd.(3|libexec)/,
    leaves: /^\w+ .srv.etcd/,
  }),
  row('install.bin', '/usr/local/bin', { adds: /local.bin.etcdctls: /, removes: /opt.etcd.bin/ }),
  row('install.packages', ['etcd'], { given: PACKAGES, adds: /package etcd: /, leaves: /package etcd: / }),
  row('install.packageVersion', '3.6.17-1', {
    given: { ...PACKAGES, 'install.packageVersion': '3.6.17-2' },
    adds: /3.6.17-1/,
    removes: /3.6.17-2/,
  }),

  row('pki.directory', 'other', { names: /docs\/team\.md/ }),
  row('pki.algorithm', 'ecdsa-p384', {
    adds: /server.tls.crt: .*secp384r1/,
    removes: /tls.crt: .*prime256v1/,
  }),
  row('pki.caDays', 1000, NO_EFFECT),
  row('pki.leafDays', 90, NO_EFFECT),
  row('pki.from', 'certs', { names: /12-rotate-certificates|docs\/own-certificates/ }),
  ...['clientCa', 'peerCa'].flatMap(ca =>
    Object.entries(ownCa('ca')).map(([key, value]) =>
      row(`pki.${ca}.${key}`, value, {
        also: { [`pki.${ca}`]: ownCa('ca') },
        names: /12-rotate-certificates|docs\/own-certificates/,
      }),
    ),
  ),
  row('pki.passphraseFile', 'first.password', NO_EFFECT),
  row('pki.trustStore', true, { adds: /trust store: / }),
  row('pki.guardPeers', false, { given: SHARED_CA, warns: /cis-2.7/, removes: /process: .*allowed-cn/ }),
  row('pki.organization', 'Example', { adds: /server.tls.crt: .*O=Example/ }),

  row('haproxy.port', 2479, { given: UFW, adds: /bind \*:2479/, removes: /bind \*:2379|lb1 .*ufw: .*2379/ }),
  row('haproxy.balance', 'leastconn', { adds: /balance leastconn/, removes: /roundrobin/ }),
  row('haproxy.statsPort', 8405, { adds: /bind 127.0.0.1:8405/, removes: /8404/ }),
  row('haproxy.timeoutSeconds', 600, { adds: /timeout client +600s/, removes: /3600s/ }),

  row('backup.directory', '/srv/backups', {
    adds: /DIRECTORY=.srv.backups.demo/,
    removes: /: .*var.backups/,
    leaves: /^\w+ .srv.backups/,
  }),
  row('backup.schedule', 'daily', { adds: /OnCalendar=daily/, removes: /OnCalendar=hourly/ }),
  row('backup.keepHourly', 5, { adds: /KEEP_HOURLY=5/ }),
  row('backup.keepDaily', 5, { adds: /KEEP_DAILY=5/ }),
  row('backup.copy', 'upload', { adds: /COPY=upload/ }),
  row('backup.fetchTo', 'downloads', NO_EFFECT),
  row('backup.elsewhere', undefined, { given: RESTIC, removes: /etcd.restic.|etcd-backup-copy.service: / }),
  row('backup.elsewhere.repository', 'sftp:etcd@store:/second', restic(/store:.second/, /store:.first/)),
  row('backup.elsewhere.passwordFile', 'second.password', restic(/second-password/, /first-password/)),
  row('backup.elsewhere.environmentFile', 'second.env', restic(/second-variable/, /first-variable/)),
  row('backup.elsewhere.identityFile', 'second.key', restic(/second-key/, /first-key/)),
  row('backup.elsewhere.knownHostsFile', 'second.hosts', restic(/second-host/, /first-host/)),
  row('backup.elsewhere.keepDaily', 5, restic(/copy: KEEP_DAILY=5/)),
  row('backup.elsewhere.prune', false, restic(/PRUNE=false/)),
  row('backup.elsewhere.pki.passwordFile', 'second.password', restic(/^restic: .*second-password/)),
  row('backup.elsewhere.pki.repository', 'sftp:etcd@store:/keys', restic(/^restic: .*store:.keys/)),
  ...Object.entries({
    environmentFile: 'env',
    identityFile: 'key',
    knownHostsFile: 'hosts',
  }).map(([key, suffix]) =>
    row(`backup.elsewhere.pki.${key}`, `second.${suffix}`, { given: RESTIC, ...NO_EFFECT }),
  ),

  row('firewall.tool', 'nftables', { adds: /nft: .*dport 2380 counter drop/, leaves: /package nftables/ }),
  row('firewall.tool', 'ufw', {
    given: NFTABLES,
    adds: /firewall.ufw: /,
    removes: /firewall.nft: /,
    leaves: /package ufw/,
  }),
  row('firewall.clients', ['192.0.2.7'], {
    given: NFTABLES,
    adds: /192.0.2.7 tcp dport 2379/,
    removes: /: tcp dport 2379 accept/,
  }),
  row('firewall.ssh', ['192.0.2.7'], { given: UFW, adds: /192.0.2.7 to any port 22/, removes: /allow 22/ }),

  ...Object.entries({
    write: '/a/',
    read: '/a/',
    all: true,
    patroni: '/a/',
    apisix: '/a/',
    kubernetes: true,
  }).map(([key, value]) => row(`access.app.${key}`, value, { setsUp: /user grant-role app / })),
  row('access.app.scope', 'db', {
    also: { 'access.app.patroni': '/a/' },
    setsUp: /grant-permission app readwrite \/a\/db\/ /,
  }),
  row('access.app.httpGateway', true, {
    also: { 'access.app.write': '/a/' },
    setsUp: /user add app --interactive=false/,
  }),
  ...Object.entries({
    nodes: ['10.0.0.41'],
    directory: '/etc/app',
    owner: 'app',
    unit: 'app.service',
    check: 'true',
    ...Object.fromEntries(Object.entries(SSH).map(([key, value]) => [`ssh.${key}`, value])),
  }).map(([key, value]) =>
    row(`access.app.${key}`, value, {
      also: { 'access.app': { write: '/a/', nodes: ['10.0.0.41'], directory: '/etc/app' } },
      setsUp: /user add app.*10\.0\.0\.41/s,
    }),
  ),
  row('authentication', true, {
    given: { authentication: false, 'access.app.write': '/a/' },
    names: /13-client-access/,
  }),
  row('authentication', false, { names: /docs\/clients\.md/ }),
  row('unmanagedUsers', ['legacy-app'], NO_EFFECT),

  row('monitoring.from', ['10.0.0.5'], {
    given: NFTABLES,
    adds: /process: listen-metrics-urls: .*10.0.0.11/,
  }),
  row('monitoring.textfiles', '/srv/metrics', { adds: /srv.metrics.etcd.prom/, removes: /node-exporter/ }),
  row('adminGroup', 'operators', { adds: /client.tls.key: 0640 root:operators/, leaves: /group operators/ }),
  row('hostsFile', false, { given: { hostsFile: true }, removes: /etc.hosts: 10/ }),
  row('domain', 'example.com', { given: { hostsFile: true }, adds: /etc.hosts: .*etcd1.example.com/ }),
]
