import { basename, join } from 'node:path'
import { runbookCommand } from '../../../../lib/errors/problem.ts'
import { attempt } from '../../../../lib/util/functions.ts'
import {
  type ClientFolder,
  clientFolders,
  folderNames,
  hasNodes,
  versionsInUse,
} from '../../clients/access.ts'
import { confirmHandOut } from '../../clients/update-folders.ts'
import type { ClusterSpec } from '../../inventory/cluster.ts'
import { hasProvidedCertificates, isExternalCa } from '../../pki/ca.ts'
import { daysLeft, inspectCertificate } from '../../pki/certificate.ts'
import { endingIssuer, RENEW_ISSUER } from '../../pki/chain.ts'
import { storeOf } from '../../pki/store.ts'
import { isDueForRenewal } from '../../pki/validity.ts'
import { type Findings, fail, warn } from '../finding.ts'
import { expiryText, howToRenew, SOON, URGENT } from './certificates.ts'

const RENEW = runbookCommand('13-client-access')
const certificateOf = ({ store, certificate }: ClientFolder) =>
  attempt(() => inspectCertificate(store.textOf(certificate) ?? ''))

/** The expiry in one version of a client's folder, if it is near enough for a finding. */
const nearExpiry = (folder: ClientFolder, version: string, now: Date) => {
  const read = (path: string) => attempt(() => folder.store.textOf(join(version, basename(path)))) ?? ''
  const pem = read(folder.certificate)
  const certificate = inspectCertificate(pem)
  if (!certificate) return
  const issuer = endingIssuer(pem, read(folder.ca), now)
  const days = daysLeft(issuer ?? certificate, now)
  if (days < SOON && (issuer || isDueForRenewal(certificate, now)))
    return { version, days, issuer: issuer?.name }
}

/** At most one finding for each client. etcd does not show which certificate a client presents, so this reads pki/. */
export function* expiringClients(cluster: ClusterSpec, now: Date): Findings {
  const isProvided = hasProvidedCertificates(cluster, 'client')
  const unread = clientFolders(cluster).filter(folder => !certificateOf(folder))
  if (unread.length)
    yield warn(
      'client-unchecked',
      `Cannot check the expiry of ${folderNames(cluster, unread)}: the certificate is missing or unreadable`,
      cluster.backup.elsewhere?.pki && !storeOf(cluster).exists(cluster.pki.directory)
        ? runbookCommand('05-pki', '--fetch')
        : RENEW,
    )

  for (const folder of clientFolders(cluster)) {
    if (!certificateOf(folder)) continue
    const expiring = versionsInUse(folder).flatMap(version => nearExpiry(folder, version, now) ?? [])
    const [first] = expiring.sort((a, b) => a.days - b.days)
    if (!first) continue
    const level = first.days < URGENT ? fail : warn
    const expires = expiryText(first.days, first.issuer)
    const current = expiring.find(({ version }) => version === folder.path)
    if (current?.issuer && !isExternalCa(cluster, 'client'))
      yield level(
        'client-certificate',
        `The certificate of the client ${folder.user} ${expires}`,
        howToRenew({ cluster }, 'client CA'),
      )
    else if (current)
      yield level('client-certificate', `The certificate of the client ${folder.user} ${expires}`, [
        current.issuer
          ? `${RENEW_ISSUER}.`
          : isProvided && `put a new certificate from your CA into ${cluster.pki.from}.`,
        hasNodes(folder) ? 'Renew it:' : 'Renew the folder, then hand it out:',
        RENEW,
      ])
    else
      yield level(
        'replaced-certificate',
        `The client ${folder.user} may still use its old certificate, which ${expires}`,
        [`hand out ${folderNames(cluster, [folder])}: see docs/clients.md.`, confirmHandOut([folder])],
      )
  }
}
