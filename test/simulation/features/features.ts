import type { Settings } from './world.ts'

// The rows of the table.

/** Hosts by name, each with the last byte of its address. */
export type Site = { members: Record<string, number>; balancers: Record<string, number>; settings: Settings }
type Feature = {
  settings?: Settings
  balancers?: Site['balancers']
  /** The inventory from before the feature. By default, it has no settings and no load balancer. */
  before?: Pick<Feature, 'settings' | 'balancers'>
  /** The refusal of `all.ts --yes` with that inventory, or false if the feature protects nothing. See protections.test.ts. */
  refusal: RegExp | false
}

const NFTABLES = { 'firewall.tool': 'nftables' }
const RESTIC = {
  ...{ repository: 'sftp:etcd@store:/first', passwordFile: 'first.password', environmentFile: 'first.env' },
  ...{ identityFile: 'first.key', knownHostsFile: 'first.hosts' },
}
const PKI_COPY = { pki: { repository: 'sftp:etcd@store:/pki', passwordFile: 'pki.password' } }
const BALANCERS = { lb1: 21, lb2: 22 }
const CLIENTS = /would lock out billing and pg/
export const BILLING = { directory: '/etc/billing/etcd', owner: 'billing', unit: 'billing', check: 'true' }
/** A new inventory key that changes hosts gets a row here. */
const SINGLE: Record<string, Feature> = {
  nftables: { settings: NFTABLES, refusal: /Not ending the firewall/ },
  ufw: { settings: { 'firewall.tool': 'ufw' }, refusal: /Not ending the firewall/ },
  'firewall.clients': {
    settings: { ...NFTABLES, 'firewall.clients': ['10.0.9.0/24'] },
    before: { settings: NFTABLES },
    refusal: /Not ending the limit on clients/,
  },
  authentication: {
    settings: { access: { billing: '/billing/', pg: { patroni: '/service/' } } },
    refusal: CLIENTS,
  },
  nodes: {
    settings: {
      access: {
        billing: { write: '/billing/', nodes: ['10.0.0.41'], ...BILLING },
        pg: { patroni: '/service/', nodes: ['10.0.0.42', '10.0.0.43'] },
      },
    },
    refusal: CLIENTS,
  },
  'virtual IP': {
    settings: { virtualAddress: '10.0.0.20' },
    balancers: BALANCERS,
    before: { balancers: BALANCERS },
    refusal: /Not ending the virtual IP/,
  },
  restic: {
    settings: { 'backup.elsewhere': { ...RESTIC, ...PKI_COPY } },
    refusal: /Not ending the copies of the backups .* the copies of pki/,
  },
  // monitoring.from needs a firewall.
  monitoring: {
    settings: { ...NFTABLES, 'monitoring.from': ['10.0.0.5'] },
    before: { settings: NFTABLES },
    refusal: /Not ending the metrics/,
  },
  'pki.from': { settings: { 'pki.from': 'certs' }, refusal: /pki/ },
  package: { settings: { 'install.from': 'package' }, refusal: false },
  env: { settings: { 'etcd.style': 'env' }, refusal: false },
  flags: { settings: { 'etcd.style': 'flags' }, refusal: false },
  walBase: { settings: { 'etcd.walBase': '/srv/wal' }, refusal: /write-ahead log|wal/ },
  peerAddress: { settings: { peerNetwork: true }, refusal: /Not ending the separate network of the peers/ },
  hostsFile: { settings: { hostsFile: true }, refusal: false },
  domain: { settings: { domain: 'example.com' }, refusal: false },
  adminGroup: { settings: { adminGroup: 'operators' }, refusal: false },
  'shared machine': {
    settings: { 'haproxy.port': 2479 },
    balancers: { lb1: 13 },
    refusal: /Not revoking .*lb1/,
  },
}

/** A protection that is a part of another feature. `given` stays in the inventory. */
const part = (refusal: RegExp, settings: Settings, given: Settings = {}, balancers = {}): Feature => ({
  ...{ settings: { ...given, ...settings }, balancers },
  ...{ before: { settings: given, balancers }, refusal },
})
const ofRestic = (refusal: RegExp, keys: Settings) =>
  part(refusal, { 'backup.elsewhere': { ...RESTIC, ...keys } }, { 'backup.elsewhere': RESTIC })
const PARTS: Record<string, Feature> = {
  'backup.copy': part(/the copies of the backups .backup.copy/, { 'backup.copy': 'upload "$SNAPSHOT"' }),
  'backup.schedule': part(/the backup schedule “minutely”/, { 'backup.schedule': 'minutely' }),
  'backup.keepHourly': part(/the retention of 48 backups/, { 'backup.keepHourly': 48 }),
  'backup.keepDaily': part(/the retention of 90 backups/, { 'backup.keepDaily': 90 }),
  'restic keepDaily': ofRestic(/the retention of 365 backups/, { keepDaily: 365 }),
  'restic prune': ofRestic(/the retention of all copies/, { prune: false }),
  'restic pki': ofRestic(/the copies of pki/, PKI_COPY),
  textfiles: part(/the metrics of the backups/, { 'monitoring.textfiles': '/srv/metrics' }),
  'HAProxy metrics': part(
    /the metrics for Prometheus/,
    { 'monitoring.from': ['10.0.0.5'] },
    NFTABLES,
    BALANCERS,
  ),
  'firewall.ssh': part(/the limit on ssh/, { 'firewall.ssh': ['10.9.0.0/16'] }, { 'firewall.tool': 'ufw' }),
  'virtual IP, firewall': part(/the virtual IP/, { virtualAddress: '10.0.0.20' }, NFTABLES, BALANCERS),
  'load balancers': { ...SINGLE['virtual IP'], before: {}, refusal: /Not revoking .*lb1/ },
  compaction: part(
    /compaction/,
    { 'etcd.config': {} },
    { 'etcd.config': { 'auto-compaction-retention': '0' } },
  ),
  history: part(/the history of 72h/, { 'etcd.config': { 'auto-compaction-retention': '72h' } }),
  guardPeers: part(
    /names of peers/,
    { 'pki.guardPeers': true },
    { 'pki.from': 'certs', 'pki.guardPeers': false },
  ),
  'tls-min-version': part(/the limit on TLS/, { 'etcd.config': { 'tls-min-version': 'TLS1.3' } }),
}
const together = (...without: string[]): Feature => {
  const parts = Object.entries(SINGLE).flatMap(([name, one]) => (without.includes(name) ? [] : one))
  const settings = Object.assign({}, ...parts.map(one => one.settings))
  if (without.includes('ufw') && !without.includes('nftables')) Object.assign(settings, NFTABLES)
  if (without.includes('nftables') && !without.includes('ufw')) settings['firewall.tool'] = 'ufw'
  return { settings, balancers: { lb1: without.includes('shared machine') ? 21 : 13, lb2: 22 }, refusal: /./ }
}
const FIREWALL = ['nftables', 'ufw', 'firewall.clients', 'monitoring']
// Two firewalls and two styles exclude each other. The last rows show what a fault of one feature hides.
export const FEATURES: Record<string, Feature> = {
  none: { refusal: false },
  'all (nftables, env)': together('ufw', 'flags'),
  'all (ufw, flags, own CA)': together('nftables', 'env', 'pki.from'),
  ...SINGLE,
  ...PARTS,
  'all but firewall': together(...FIREWALL, 'flags'),
  'all but firewall, pki.from, shared': together(...FIREWALL, 'env', 'pki.from', 'shared machine'),
}

/** The inventory of a site. */
export const settingsOf = ({
  members,
  balancers,
  settings: { peerNetwork, ...settings },
}: Site): Settings => {
  const hosts = (all: Site['members'], hasPeers: unknown) =>
    Object.fromEntries(
      Object.entries(all).map(([name, last]) => [
        name,
        { address: `10.0.0.${last}`, peerAddress: hasPeers ? `10.1.0.${last}` : undefined },
      ]),
    )
  const loadBalancers = Object.keys(balancers).length ? hosts(balancers, false) : undefined
  return { 'etcd.version': '3.5.33', members: hosts(members, peerNetwork), loadBalancers, ...settings }
}
