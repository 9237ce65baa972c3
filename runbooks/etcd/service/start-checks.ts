import {
  type Advice,
  firstFailure,
  listOption,
  type Problem,
  refused,
  runbookCommand,
} from '../../../lib/errors/problem.ts'
import { onHost } from '../../../lib/ssh/arguments.ts'
import { gather } from '../../../lib/steps/facts.ts'
import { type Host, reachable } from '../../../lib/steps/host.ts'
import { sh } from '../../../lib/steps/script.ts'
import { names } from '../../../lib/util/text.ts'
import type { Member } from '../cluster/state.ts'
import { unwritableData } from '../health/preflight/disks.ts'
import { systemdCannotStart } from '../health/preflight/services.ts'
import { hostsOf } from '../inventory/cluster.ts'
import { clientCaFile, pair, peerCaFile, revokedFile } from '../inventory/paths.ts'
import { type CaKind, isExternalCa } from '../pki/ca.ts'
import { readableCertificates } from '../pki/certificate.ts'
import { RENEW_ISSUER } from '../pki/chain.ts'
import { isIntact } from '../pki/host-certificates.ts'
import { hasDamagedCrl } from '../pki/revocation.ts'
import { faultsOf } from '../pki/validity.ts'

// What etcd needs to start. Restarts, reboots and restores check it before they stop a member, so no advice needs quorum.
// Each message follows the member's name: “etcd1: its peer certificate expired on …”.

const TLS_FILES = [
  ...[pair('server'), pair('peer')].flatMap(({ certificate, key }) => [certificate, key]),
  clientCaFile,
  peerCaFile,
  revokedFile,
]

/** Why etcd would not start on this member, or would refuse its peers or its clients. It does not check the data. */
export const cannotStart = (
  member: Member,
  phase = member.tlsPhase ?? 'plain',
): Promise<Problem | undefined> =>
  firstFailure(
    systemdCannotStart(member),
    unwritableData(member),
    phase !== 'plain' && [
      unusableCertificate(member),
      unusableRevocationList(member),
      unreadableFile(member, TLS_FILES),
    ],
  )

/** 05-pki, without the hosts that it cannot reach. */
export const installCertificates = ({ cluster }: Host): Advice => {
  const hosts = hostsOf(cluster)
  return runbookCommand(
    '05-pki',
    hosts.some(host => host.unreachable) && listOption('--limit', reachable(hosts)),
  )
}

const replaceExpiredCa = ({ cluster }: Host, kind: CaKind): Advice => {
  if (isExternalCa(cluster, kind)) return RENEW_ISSUER
  const away = names(hostsOf(cluster).filter(host => host.unreachable))
  return [
    away &&
      `a new CA needs every host. First bring back ${away}, or put new machines under these names in the inventory.`,
    'Replace the expired CA:',
    runbookCommand('12-rotate-certificates'),
  ]
}

/** The settings name a CRL that is missing or damaged. */
export const unusableRevocationList = async (member: Member) => {
  if (!member.settings?.['client-crl-file']) return
  const [found, isDamaged] = await Promise.all([member.file(revokedFile), hasDamagedCrl(member)])
  if (found && !isDamaged) return
  return refused(`its list of revoked certificates is ${found ? 'damaged' : 'missing'}`, {
    because: 'without this list, etcd refuses all clients',
    next: ['write it again:', installCertificates(member)],
  })
}

/** An installed certificate is expired, damaged, or not signed by an installed CA. */
export const unusablePair = async (
  host: Host,
  name: 'server' | 'peer' | 'client',
  now = new Date(),
): Promise<Problem | undefined> => {
  const kind = name === 'peer' ? 'peer' : 'client'
  const { certificate, cas, intact } = await gather({
    certificate: host.text(pair(name).certificate),
    cas: host.text(kind === 'peer' ? peerCaFile : clientCaFile).then((pem = '') => readableCertificates(pem)),
    intact: isIntact(host, pair(name).directory),
  })
  if (certificate === undefined || host.wouldChange(`pair ${pair(name).directory}`)) return
  const [fault] = faultsOf(readableCertificates(certificate), { cas, purposes: [], now })
  if (!fault && intact) return
  const what = cas.length
    ? (fault?.what ?? 'or key was changed after the installation')
    : `needs the ${kind} CA file, which is missing or damaged`
  const hasExpiredCa = cas.length > 0 && cas.every(({ validToDate }) => validToDate <= now)
  return refused(`its ${name === 'client' ? 'admin' : name} certificate ${what}`, {
    kind: 'certificate',
    because: fault?.because ?? 'etcd does not start if a certificate and its key do not match',
    next: hasExpiredCa
      ? replaceExpiredCa(host, kind)
      : ['reissue the certificate:', installCertificates(host)],
  })
}

/** `unusablePair` for the server and the peer certificate. */
export const unusableCertificate = (host: Host, now = new Date()): Promise<Problem | undefined> =>
  firstFailure(unusablePair(host, 'server', now), unusablePair(host, 'peer', now))

/** One of these files exists, but the user etcd cannot read it. */
export const unreadableFile = async (host: Host, paths: string[]): Promise<Problem | undefined> => {
  const answer = await host.output(sh`unreadable_by_etcd ${paths}`)
  const path = paths.find(path => path === answer)
  if (!path) return
  return refused(`the user etcd cannot read ${path}`, {
    next: [
      'give that user access to the file and its directories. To see their owners and modes:',
      onHost(host, `namei -l ${path}`),
    ],
  })
}
