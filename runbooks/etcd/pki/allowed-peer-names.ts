import { X509Certificate } from 'node:crypto'
import { usage } from '../../../lib/errors/problem.ts'
import type { ClusterSpec } from '../inventory/cluster.ts'
import { supports } from '../inventory/releases.ts'
import { CA_KINDS, hasProvidedCertificates } from './ca.ts'
import { certificatesIn, covers, inspectCertificate, nameOf } from './certificate.ts'
import { peerCommonName, type Use } from './profiles.ts'
import { type Provided, type ProvidedFile, readProvidedCertificates } from './provided.ts'
import { wantedCas } from './trusted-cas.ts'

// If one CA signs client and peer certificates, a client can impersonate a member. etcd then needs a name that only peer
// certificates have (etcd docs, "Transport security model", peer-cert-allowed-cn).

type AllowedPeerNames = { 'allowed-cn'?: string[]; 'allowed-hostname'?: string[] }

/** Keys for `peer-transport-security`. Empty if peers have their own CA, or if the inventory sets these keys. */
export const allowedPeerNames = (cluster: ClusterSpec): AllowedPeerNames => {
  if (isSetInInventory(cluster) || !sharesCa(cluster)) return {}
  return hasProvidedCertificates(cluster, 'peer')
    ? nameOfOnlyPeers(readProvidedCertificates(cluster)!)
    : { 'allowed-cn': [peerCommonName(cluster)] }
}

/** @throws Problem exit 2 if a client could impersonate a member */
export const requireDistinctPeerCertificates = (cluster: ClusterSpec): void => {
  if (!sharesCa(cluster)) return
  const { style, version } = cluster.etcd
  const name = nameOf(new X509Certificate(wantedCas(cluster, 'peer')).subject)
  const because = `${name} signs client and peer certificates, so any client could impersonate a member`
  if (style === 'file' && !supports(version, 'allowedCnList'))
    throw usage(`etcd ${version} cannot read peer-cert-allowed-cn from a configuration file`, {
      because,
      next: 'give peers their own CA (pki.peerCa), or set etcd.style: flags, or use etcd 3.5.15 or later',
    })
  if (!isSetInInventory(cluster) && !Object.keys(allowedPeerNames(cluster)).length)
    throw usage('etcd cannot distinguish the peer certificates from client certificates', {
      because,
      next: 'reissue all peer certificates with one common name, or one DNS name, that no client has. Or give peers their own CA (peer-ca.pem)',
    })
}

const isSetInInventory = ({ etcd }: ClusterSpec): boolean => {
  const section = Object(etcd.config['peer-transport-security'])
  return 'allowed-cn' in section || 'allowed-hostname' in section
}

const sharesCa = (cluster: ClusterSpec): boolean => {
  const { from, clientCa, peerCa, guardPeers } = cluster.pki
  if (guardPeers === false || (!from && !clientCa && !peerCa)) return false
  const [clients, peers] = CA_KINDS.map(kind => certificatesIn(wantedCas(cluster, kind)))
  return clients!.some(one => peers!.some(other => other.publicKey.equals(one.publicKey)))
}

/** Finds a common name, or else a DNS name, that is in all peer certificates and in no client certificate. */
const nameOfOnlyPeers = ({ pairs, files }: Provided): AllowedPeerNames => {
  const filesFor = (...uses: Use[]) =>
    pairs.flatMap(({ need, file }) => (uses.includes(need.use) ? file : []))
  const leaves = (of: ProvidedFile[]) => of.flatMap(({ certificates: [leaf] }) => leaf ?? [])
  const peers = leaves(filesFor('peer'))
  // Only members have server certificates, so those may match.
  const members = filesFor('peer', 'server')
  const clients = leaves(files.filter(file => !members.includes(file))).filter(leaf => !leaf.ca)
  const onlyPeers = (match: (leaf: X509Certificate) => boolean) => peers.every(match) && !clients.some(match)

  const commonName = (leaf: X509Certificate) => inspectCertificate(String(leaf))?.commonName
  const [first] = peers
  const name = first && commonName(first)
  // etcd splits the flag at commas.
  if (name && !name.includes(',') && onlyPeers(leaf => commonName(leaf) === name))
    return { 'allowed-cn': [name] }
  // The choice must be stable, because another name would restart every member.
  const host = [...(first?.subjectAltName ?? '').matchAll(/DNS:([^,\s"]+)/g)]
    .map(([, host = '']) => host)
    .filter(host => !host.includes('*') && host !== 'localhost')
    .find(host => onlyPeers(leaf => covers(leaf, `DNS:${host}`)))
  return host ? { 'allowed-hostname': [host] } : {}
}
