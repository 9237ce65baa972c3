import { join } from 'node:path'
import type { Change } from '../../../lib/steps/ensure.ts'
import type { Host } from '../../../lib/steps/host.ts'
import { render, sh } from '../../../lib/steps/script.ts'
import { bytesOf } from '../../../lib/util/secret.ts'
import type { ClusterSpec, HostSpec, KeyAlgorithm } from '../../../runbooks/etcd/inventory/cluster.ts'
import { ensureCa } from '../../../runbooks/etcd/pki/ca-lifecycle.ts'
import type { CertificateSpec } from '../../../runbooks/etcd/pki/certificate.ts'
import { member } from '../cluster-spec.ts'
import { fakeCluster } from '../fake-hosts.ts'
import { temporaryFolder } from '../temporary-folder.ts'
import { writable } from '../writable.ts'

/** The current time in tests without a real handshake. */
export const NOW = new Date('2026-09-01T12:00:00Z')
export const DAY = 86_400_000
export const later = (days: number) => new Date(NOW.getTime() + days * DAY)

/** Fails if the code asks for a passphrase. */
export const NO_PROMPTS = { secret: () => Promise.reject(new Error('asked')) }

export const host = (name: string, address: string, more: Partial<HostSpec> = {}): HostSpec =>
  member(name, address, { machine: address, ...more })

/** A cluster with only the settings that certificates depend on. */
export const cluster = (directory: string, pki: Partial<ClusterSpec['pki']> = {}): ClusterSpec =>
  ({
    name: 'demo',
    members: [host('etcd1', '10.0.0.11'), host('etcd2', '10.0.0.12'), host('etcd3', '10.0.0.13')],
    loadBalancers: [host('lb1', '10.0.0.21', { role: 'loadBalancer', addresses: ['etcd.example.org'] })],
    virtualAddress: { address: '10.0.0.20', prefix: 32, routerId: 20 },
    warnings: [],
    etcd: { discovery: 'static' },
    pki: {
      directory: join(directory, 'pki', 'demo'),
      algorithm: 'ecdsa-p256',
      caDays: 3650,
      leafDays: 365,
      ...pki,
    },
    inventory: { file: join(directory, 'hosts.yaml'), directory },
  }) as unknown as ClusterSpec

export const spec = (more: Partial<CertificateSpec> = {}): CertificateSpec => ({
  commonName: 'etcd1 server',
  sans: ['DNS:etcd1', 'DNS:localhost', 'IP:10.0.0.11', 'IP:127.0.0.1', 'IP:::1'],
  purposes: ['serverAuth', 'clientAuth'],
  days: 365,
  algorithm: 'ecdsa-p256',
  ...more,
})

/** A new CA in a temporary folder. */
export const authority = (
  algorithm: KeyAlgorithm = 'ecdsa-p256',
  now = NOW,
  kind: 'client' | 'peer' = 'client',
) => ensureCa(writable(cluster(temporaryFolder(), { algorithm })), kind, now)

/** The texts that a change would upload. */
export const uploadsOf = (change: Change | undefined) =>
  Promise.all(
    [...render(change?.script ?? sh``).uploads.values()].map(async ({ read }) =>
      bytesOf(await read()).toString(),
    ),
  )

/** The first member of a cluster. It answers queries such as `text /etc/hosts`, found by their prefix. */
export const memberWith = async (spec: ClusterSpec, answers: Record<string, unknown> = {}): Promise<Host> => {
  const answer = (query: string) => Object.entries(answers).find(([prefix]) => query.startsWith(prefix))?.[1]
  return (await fakeCluster(spec, () => answer)).members[0]!
}
