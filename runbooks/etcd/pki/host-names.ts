import { type Problem, refused } from '../../../lib/errors/problem.ts'
import { sourceTowards } from '../../../lib/resources/network.ts'
import { gather } from '../../../lib/steps/facts.ts'
import type { Host } from '../../../lib/steps/host.ts'
import { hostsOf } from '../inventory/cluster.ts'
import { normalizeAddress } from '../inventory/formats.ts'
import { pair } from '../inventory/paths.ts'
import { decisionOn, LOAD_BALANCERS, VIRTUAL_IP } from '../inventory/protections.ts'
import { advertisedAddresses } from './advertised.ts'
import { hasProvidedCertificates } from './ca.ts'
import {
  certificatesIn,
  covers,
  inspectCertificate,
  issuerAmong,
  readableCertificates,
  san,
  sanValue,
} from './certificate.ts'
import { namesOf, peerSpec, serverSpec } from './profiles.ts'
import { pairFor } from './provided.ts'
import { revokedOnAnyMember } from './revocation.ts'
import { wantedCas } from './trusted-cas.ts'

// The names in a member's certificates come from the inventory. Its host can only keep a name that it was given before.

/** The source addresses of a member's connections to its peers. */
const sourceAddresses = async (host: Host): Promise<string[]> => {
  const peers = host.cluster.members.filter(({ machine }) => machine !== host.machine)
  const sources = await Promise.all(peers.map(({ peerAddress }) => sourceTowards(host, peerAddress)))
  return [...new Set(sources.flatMap(source => (source ? normalizeAddress(source) : [])))].sort()
}

/** Certificates are public, so a host can show any. Only a certificate for this member counts. */
const certifiedNames = async (host: Host, ofServer: boolean): Promise<string[]> => {
  const { cluster } = host
  const [use, kind, spec] = ofServer
    ? (['server', 'client', serverSpec(cluster, host)] as const)
    : (['peer', 'peer', peerSpec(cluster, host, [])] as const)
  const [pem = '', revoked] = await Promise.all([
    host.text(pair(use).certificate),
    revokedOnAnyMember(cluster),
  ])
  const facts = inspectCertificate(pem)
  if (!facts || facts.commonName !== spec.commonName || revoked.includes(facts.serial)) return []
  // All peer certificates have the same common name.
  if (!facts.sans.includes(san(host.name))) return []
  if (!issuerAmong(certificatesIn(pem)[0]!, certificatesIn(wantedCas(cluster, kind)))) return []
  return facts.sans.map(sanValue).filter(name => !name.includes('*'))
}

/** Its certified names, without the names of other hosts. */
const grantedNames = async (host: Host): Promise<string[]> => {
  const { cluster } = host
  const certified = await certifiedNames(host, hasProvidedCertificates(cluster, 'peer'))
  const taken = hostsOf(cluster)
    .filter(({ machine }) => machine !== host.machine)
    .flatMap(other => [...namesOf(cluster, other), other.peerAddress].map(normalizeAddress))
  return certified.filter(name => !taken.includes(name))
}

/** The names that a member still uses, and that its certificates may therefore keep. */
export const keptNames = async (host: Host) => {
  const keepsEndpoints = [VIRTUAL_IP, LOAD_BALANCERS].some(item => decisionOn(host.cluster, item) === 'kept')
  const { granted, advertised, sources, endpoints } = await gather({
    endpoints: keepsEndpoints ? certifiedNames(host, true) : [],
    granted: grantedNames(host),
    advertised: advertisedAddresses(host),
    sources: sourceAddresses(host),
  })
  const ofMachine = host.cluster.members.flatMap(one => (one.machine === host.machine ? one.peerAddress : []))
  const kept = (names: string[]) => names.filter(name => granted.includes(name) || ofMachine.includes(name))
  return { server: [...kept(advertised), ...endpoints], peer: kept([...sources, ...advertised]) }
}

/** The source addresses that the installed peer certificate lacks. It needs no local `pki/`. */
export const sourcesNotInCertificate = async (host: Host): Promise<string[]> => {
  const [sources, pem = ''] = await Promise.all([sourceAddresses(host), host.text(pair('peer').certificate)])
  const [leaf] = readableCertificates(pem)
  return sources.filter(source => leaf && !covers(leaf, san(source)))
}

/** The peer certificate would lack a source address, which peers verify (etcd docs, "Transport security model"). */
export const uncoveredSourceAddress = async (host: Host): Promise<Problem | undefined> => {
  if (host.unreachable || host.role !== 'member') return
  const file = pairFor(host.cluster, 'peer', host)?.file
  const leaf = file?.certificates[0]
  const [sources, kept] = await Promise.all([sourceAddresses(host), keptNames(host)])
  const { sans } = peerSpec(host.cluster, host, kept.peer)
  const missing = sources.filter(source => !(leaf ? covers(leaf, san(source)) : sans.includes(san(source))))
  if (!missing.length) return
  const brief = `its peer certificate ${file ? `${file.shown} does` : 'would'} not cover ${missing.join(', ')}`
  return refused(`${host.name}: ${brief}`, {
    brief,
    because: `${host.name} connects to its peers from there, so they would refuse the certificate`,
    state: 'no certificate was changed',
    next: file
      ? `reissue it with ${missing.join(' ')} added, and replace the file`
      : `if that address belongs to ${host.name}, add “addresses: [${missing.join(', ')}]” to the member in the inventory`,
  })
}
