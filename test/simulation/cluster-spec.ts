import { type TlsPhase, tlsPhaseOf } from '../../runbooks/etcd/config/etcd-yaml.ts'
import { flagsIn } from '../../runbooks/etcd/config/styles.ts'
import type { ClusterSpec, HostSpec } from '../../runbooks/etcd/inventory/cluster.ts'
import { configFile } from '../../runbooks/etcd/inventory/paths.ts'
import { MISSING_PKI } from './missing-pki.ts'

/** A member called `name` at an address; everything else is the default. */
export const member = (name: string, address: string, rest: Partial<HostSpec> = {}): HostSpec => ({
  name,
  role: 'member',
  machine: name,
  address,
  peerAddress: address,
  addresses: [],
  ssh: { host: address },
  ...rest,
})

export const loadBalancer = (name: string, address: string) => member(name, address, { role: 'loadBalancer' })

/** The cluster `demo` with three members. The default version is 3.5.33. */
export const cluster = (
  etcd: Partial<ClusterSpec['etcd']> = {},
  members = [member('etcd1', '10.0.0.11'), member('etcd2', '10.0.0.12'), member('etcd3', '10.0.0.13')],
): ClusterSpec => ({
  name: 'demo',
  authentication: true,
  ssh: {},
  unmanagedUsers: [],
  members,
  loadBalancers: [],
  etcd: {
    dataTimeoutSeconds: 1800,
    version: '3.5.33',
    sha256: {},
    style: 'file',
    discovery: 'static',
    discoveryEndpoints: [],
    clientPort: 2379,
    peerPort: 2380,
    metricsPort: 2381,
    dataBase: '/var/lib/etcd',
    token: 'demo-1',
    config: {},
    ...etcd,
  },
  install: {
    from: 'release',
    url: 'https://releases.example.com',
    archives: '',
    directory: '/opt/etcd',
    bin: '/usr/local/bin',
    packages: [],
  },
  pki: {
    directory: MISSING_PKI,
    algorithm: 'ecdsa-p256',
    caDays: 3650,
    leafDays: 365,
    trustStore: false,
    guardPeers: true,
  },
  haproxy: { port: 2379, balance: 'roundrobin', statsPort: 0, timeoutSeconds: 3600 },
  backup: { directory: '/var/backups/etcd', schedule: 'hourly', keepHourly: 24, keepDaily: 7, fetchTo: '' },
  firewall: { tool: 'off', ssh: [] },
  monitoring: { from: [], textfiles: '/var/lib/prometheus/node-exporter' },
  hostsFile: false,
  warnings: [],
  inventory: { file: '/tmp/hosts.yaml', directory: '/tmp' },
})

/** The TLS phase of an etcd.yaml. */
export const phaseOfFile = (config: string): TlsPhase | undefined =>
  tlsPhaseOf(flagsIn({ [configFile]: config }))

/** A cluster of so many members: etcd1 at 10.0.0.11 and so on. */
export const clusterOf = (size: number): ClusterSpec =>
  cluster(
    {},
    Array.from({ length: size }, (_, index) => member(`etcd${index + 1}`, `10.0.0.${index + 11}`)),
  )
