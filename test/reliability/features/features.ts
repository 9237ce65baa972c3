import type { Settings } from './world.ts'

// The rows of the table.

/** Hosts by name, each with the last byte of its address. */
export type Site = { members: Record<string, number>; balancers: Record<string, number>; settings: Settings }
type Feature = { settings?: Settings; balancers?: Site['balancers'] }

const NFTABLES = { 'firewall.tool': 'nftables' }
export const BILLING = { directory: '/etc/billing/etcd', owner: 'billing', unit: 'billing', check: 'true' }
/** A new inventory key that changes hosts gets a row here. */
const SINGLE: Record<string, Feature> = {
  nftables: { settings: NFTABLES },
  ufw: { settings: { 'firewall.tool': 'ufw' } },
  'firewall.clients': { settings: { ...NFTABLES, 'firewall.clients': ['10.0.9.0/24'] } },
  authentication: { settings: { access: { billing: '/billing/', pg: { patroni: '/service/' } } } },
  nodes: {
    settings: {
      access: {
        billing: { write: '/billing/', nodes: ['10.0.0.41'], ...BILLING },
        pg: { patroni: '/service/', nodes: ['10.0.0.42', '10.0.0.43'] },
      },
    },
  },
  'virtual IP': { settings: { virtualAddress: '10.0.0.20' }, balancers: { lb1: 21, lb2: 22 } },
  restic: {
    settings: {
      'backup.elsewhere': {
        ...{
          repository: 'sftp:etcd@store:/first',
          passwordFile: 'first.password',
          environmentFile: 'first.env',
        },
        ...{ identityFile: 'first.key', knownHostsFile: 'first.hosts' },
        pki: { repository: 'sftp:etcd@store:/pki', passwordFile: 'pki.password' },
      },
    },
  },
  // monitoring.from needs a firewall.
  monitoring: { settings: { ...NFTABLES, 'monitoring.from': ['10.0.0.5'] } },
  'pki.from': { settings: { 'pki.from': 'certs' } },
  package: { settings: { 'install.from': 'package' } },
  env: { settings: { 'etcd.style': 'env' } },
  flags: { settings: { 'etcd.style': 'flags' } },
  walBase: { settings: { 'etcd.walBase': '/srv/wal' } },
  peerAddress: { settings: { peerNetwork: true } },
  hostsFile: { settings: { hostsFile: true } },
  domain: { settings: { domain: 'example.com' } },
  adminGroup: { settings: { adminGroup: 'operators' } },
  'shared machine': { settings: { 'haproxy.port': 2479 }, balancers: { lb1: 13 } },
}
const together = (...without: string[]): Feature => {
  const parts = Object.entries(SINGLE).flatMap(([name, one]) => (without.includes(name) ? [] : one))
  const settings = Object.assign({}, ...parts.map(one => one.settings))
  if (without.includes('ufw') && !without.includes('nftables')) Object.assign(settings, NFTABLES)
  if (without.includes('nftables') && !without.includes('ufw')) settings['firewall.tool'] = 'ufw'
  return { settings, balancers: { lb1: without.includes('shared machine') ? 21 : 13, lb2: 22 } }
}
const FIREWALL = ['nftables', 'ufw', 'firewall.clients', 'monitoring']
// Two firewalls and two styles exclude each other. The last rows show what a fault of one feature hides.
export const FEATURES: Record<string, Feature> = {
  none: {},
  'all (nftables, env)': together('ufw', 'flags'),
  'all (ufw, flags, own CA)': together('nftables', 'env', 'pki.from'),
  ...SINGLE,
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
