import { command, type Resource, type Rule, type Told, table } from '../hosts/actions.ts'
import { type Attributes, difference, MANAGED } from '../hosts/files.ts'
import type { Host } from '../hosts/host.ts'
import { group, sourceTowards } from '../hosts/system.ts'
import type { Cluster } from '../inventory/cluster.ts'
import { balancerSsl, configFile, environmentFile, pair as placeOf, unitFile } from '../inventory/paths.ts'
import { refused } from '../show/problem.ts'
import { type AuthorityKind, authorityFiles, hasAuthority, isProvided, loadAuthority } from './authority.ts'
import {
  bare,
  type CertificateSpec,
  covers,
  day,
  daysLeft,
  inspectCertificate,
  isIssuedBefore,
  pemOf,
  san,
} from './certificate.ts'
import { type KeyPair, openKey, revealKey } from './keys.ts'
import { ADMIN_USER, clientSpec, HAPROXY_USER, peerSpec, serverSpec, type Use } from './profiles.ts'
import { type Pair, pairFor } from './provided.ts'
import { revocationList, revokedOnMembers } from './revocation.ts'
import { systemTrust } from './trusted-cas.ts'
import { whyReissue } from './validity.ts'

/** On every member: the server and the peer pair, whose keys only etcd can read, and who is let in no more. */
export const memberCertificates = (host: Host): Resource[] => {
  const { cluster } = host
  const server = leaf(host, 'server', serverSpec(cluster, host, advertised(host)))
  const peer = leaf(host, 'peer', peerSpec(cluster, host, [...sourcesOf(host), ...advertised(host)]))
  return [
    keyPair(placeOf('server').directory, server, { owner: 'etcd' }),
    keyPair(placeOf('peer').directory, peer, { owner: 'etcd' }),
    revocationList,
    systemTrust,
  ]
}

/** On every member: the admin certificate, for etcdctl and backups; root's, or the inventory's adminGroup's as well. */
export const adminCertificate = (host: Host): Resource[] => {
  const { adminGroup } = host.cluster
  const admin = leaf(host, 'admin', clientSpec(host.cluster, ADMIN_USER))
  return [
    ...(adminGroup ? [group(adminGroup)] : []),
    keyPair(placeOf('client').directory, admin, { group: adminGroup, mode: adminGroup ? '0640' : '0600' }),
  ]
}

/** On a load balancer: the certificate its health checks show; no user's name, no rights. */
export const balancerCertificates = (host: Host): Resource[] => {
  const check = leaf(host, 'check', clientSpec(host.cluster, HAPROXY_USER))
  return [keyPair(balancerSsl.pairDirectory, check, { joined: true }), systemTrust]
}

/** All of a host. */
export const certificatesOf = (host: Host): Resource[] =>
  host.role === 'member'
    ? [...memberCertificates(host), ...adminCertificate(host)]
    : balancerCertificates(host)

/** Where a certificate and its key come from. */
type Origin = {
  /** Why the installed one (PEM; undefined: there is none) has to be replaced; undefined while it may stay. */
  why: (installed: string | undefined) => string | undefined
  make: () => Promise<KeyPair>
}

const leaf = (host: Host, use: Use, spec: CertificateSpec): Origin => {
  const kind = use === 'peer' ? 'peer' : 'client'
  // A machine that left and joins again still has its revoked certificates.
  const revoked = revokedOnMembers(host.cluster)
  if (isProvided(host.cluster, kind)) {
    const pair = pairFor(host.cluster, use, host)!
    if (revoked.includes(pair.file.certificates[0]!.serialNumber))
      throw refused(`${pair.file.shown} is revoked, so ${host.name} cannot use it`, {
        state: 'the certificate was not installed',
        next: 'replace the file with a new certificate for a new key, then run this again',
      })
    return provided(pair)
  }
  const { why, make } = issued(host.cluster, kind, spec)
  const isRevoked = (pem = '') => revoked.includes(inspectCertificate(pem)?.serial ?? '')
  return { why: installed => (isRevoked(installed) ? 'it is revoked' : why(installed)), make }
}

/** Issued here: when there is none, or when what it must say has changed or its end is near. */
export const issued = (cluster: Cluster, kind: AuthorityKind, spec: CertificateSpec): Origin => {
  const files = authorityFiles(cluster, kind)
  return {
    why: installed => {
      if (!hasAuthority(files)) return 'its authority is yet to be made'
      const now = new Date()
      const { renewBefore } = cluster.pki
      const facts = installed && renewBefore && inspectCertificate(installed)
      return facts && isIssuedBefore(facts, renewBefore)
        ? 'all are renewed now'
        : whyReissue(spec, installed, loadAuthority(files, now).certificate, now)
    },
    make: async () => {
      const { issue } = await import('./issue.ts')
      const now = new Date()
      return issue(spec, loadAuthority(files, now), now)
    },
  }
}

/** Made elsewhere and handed on: replaced when another one lies in the directory. */
export const provided = ({ file: { certificates, shown }, key }: Pair): Origin => ({
  why: installed => {
    if (installed === undefined) return 'there is none yet'
    return installed.trim() === pemOf(certificates).trim() ? undefined : `${shown} is another one`
  },
  // A pair that is not whole was refused before any host was contacted.
  make: async () => ({ certificate: pemOf(certificates), key: openKey(key!.text) }),
})

/** Whether certificate and key are those that were put there together: sha256sum(1) wrote their sums then. */
export const isIntact = (host: Host, place: string, secret = 'tls.key'): boolean => {
  const sums = host.text(`${place}/.sums`)?.split('\n') ?? []
  const found = ['tls.crt', secret].map(name => `${host.file(`${place}/${name}`)?.sha256}  ${name}`)
  return found.every(sum => sums.includes(sum))
}

type Options = Partial<Attributes> & {
  /** Both in one file, as HAProxy wants them. */
  joined?: boolean
}

/** A certificate and its private key, replaced together: `place` is a link to a directory that has both. */
export const keyPair =
  (place: string, { why, make }: Origin, options: Options = {}): Resource =>
  host => {
    const { owner = 'root', group = owner, mode = '0600', joined = false } = options
    const secret = joined ? 'tls.pem' : 'tls.key'
    const resource = `pair ${place}`
    const installed = host.text(`${place}/tls.crt`)
    const isAltered = !isIntact(host, place, secret)
    const reason = why(installed) ?? (isAltered ? 'its files are not what was installed' : undefined)
    if (!reason) {
      const how = difference({ mode, owner, group }, host.file(`${place}/${secret}`)!)
      const mend = command('set_attributes', `${place}/${secret}`, mode, owner, group)
      return how ? { resource, how: `key ${how}`, commands: [mend] } : undefined
    }
    let made: Promise<KeyPair> | undefined
    const pair = () => {
      made ??= make()
      return made
    }
    const version = crypto.randomUUID().slice(0, 8)
    return {
      resource,
      how: installed === undefined ? 'create' : `replace: ${reason}`,
      commands: [
        {
          call: ['put_pair', place, version, mode, owner, group, joined ? 'joined' : 'split'],
          inputs: [
            async () => Buffer.from((await pair()).certificate),
            async () => revealKey((await pair()).key),
          ],
        },
      ],
    }
  }

/** The addresses from which a member dials the others, as its kernel routes now. */
const sourcesOf = (host: Host): string[] => {
  const others = host.cluster.members.filter(({ machine }) => machine !== host.machine)
  return [...new Set(others.flatMap(({ peerAddress }) => sourceTowards(host, peerAddress) ?? []))].sort()
}

/** Where its settings say that it is: until it restarts with others, clients and members find a member that moves there. */
const advertised = (host: Host): string[] =>
  [configFile, environmentFile, unitFile]
    .map(path => host.text(path) ?? '')
    .filter(text => text.includes(MANAGED))
    .flatMap(text => [...text.matchAll(/advertise[-_](?:client|peer)[-_]urls\b.*/gi)])
    .flatMap(([line]) => [...line.matchAll(/\/\/(?:\[([^\]]+)\]|([^:/\s]+)):\d/g)])
    .map(([, ip6, other]) => (ip6 ?? other)!)

/** Members compare where a connection comes from with the certificate (etcd docs, "Transport security model"). */
export const dialsFromElsewhere: Rule = host => {
  const file = pairFor(host.cluster, 'peer', host)?.file
  const leaf = file?.certificates[0]
  const missing = leaf ? sourcesOf(host).filter(source => !covers(leaf, san(source))) : []
  if (!missing.length) return
  return refused(`${host.name}: its peer certificate ${file!.shown} does not cover ${missing.join(', ')}`, {
    because: `${host.name} dials the other members from there, and they would refuse it`,
    state: 'no certificate was changed',
    next: `have it issued anew with ${missing.join(' ')} as well, and put it in its place`,
  })
}

/** The certificates on a host, by the name people are told; those that are not there are undefined. */
export const leavesOn = (host: Host): Record<string, string | undefined> =>
  host.role === 'member'
    ? {
        server: host.text(placeOf('server').certificate),
        peer: host.text(placeOf('peer').certificate),
        admin: host.text(placeOf('client').certificate),
      }
    : { check: host.text(`${balancerSsl.pairDirectory}/tls.crt`) }

/** All pairs of a member lie there; whether they are good is another question. */
export const isCertified = (host: Host): boolean =>
  (['server', 'peer', 'client'] as const).map(name => host.file(placeOf(name).certificate)).every(Boolean)

/** What each certificate on these hosts says: for whom, for what, for which names, for how long. */
export const certificateTable = (hosts: Host[], now: Date): Told[] => {
  const rows = hosts.flatMap(host =>
    Object.entries(leavesOn(host)).flatMap(([name, pem]) => {
      const found = inspectCertificate(pem ?? '')
      if (!found) return []
      const until = `${day(found.notAfter)}, ${daysLeft(found, now)} days`
      const names = found.sans.map(bare).join(' ')
      return [[host.name, name, found.commonName ?? '', found.purposes.join(' '), until, names || '–']]
    }),
  )
  return rows.length ? [table(['HOST', 'PAIR', 'COMMON NAME', 'FOR', 'VALID UNTIL', 'NAMES'], rows)] : []
}
