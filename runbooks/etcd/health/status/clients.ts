import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { runbookCommand } from '../../../../lib/errors/problem.ts'
import { textOf } from '../../../../lib/resources/local-files.ts'
import { attempt } from '../../../../lib/util/functions.ts'
import { count } from '../../../../lib/util/text.ts'
import { clientFolders, versionsInUse } from '../../clients/access.ts'
import { confirmHandOut, folderNames } from '../../clients/update-folders.ts'
import type { ClusterSpec } from '../../inventory/cluster.ts'
import { hasProvidedCertificates } from '../../pki/ca.ts'
import { daysLeft, inspectCertificate } from '../../pki/certificate.ts'
import { isDueForRenewal } from '../../pki/validity.ts'
import { type Findings, fail, warn } from '../finding.ts'
import { SOON, URGENT } from './certificates.ts'

const RENEW = runbookCommand('13-client-access')
const certificateAt = (path: string) => attempt(() => inspectCertificate(textOf(path) ?? ''))

/** At most one finding for each client. etcd does not show which certificate a client presents, so this reads pki/. */
export function* expiringClients(cluster: ClusterSpec, now: Date): Findings {
  const isProvided = hasProvidedCertificates(cluster, 'client')
  const unread = clientFolders(cluster).filter(folder => !certificateAt(folder.certificate))
  if (unread.length)
    yield warn(
      'client-unchecked',
      `Cannot check the expiry of ${folderNames(cluster, unread)}: the certificate is missing or unreadable`,
      cluster.backup.elsewhere?.pki && !existsSync(cluster.pki.directory)
        ? runbookCommand('05-pki', '--fetch')
        : RENEW,
    )

  for (const folder of clientFolders(cluster)) {
    const current = certificateAt(folder.certificate)
    if (!current) continue
    const expiring = versionsInUse(folder)
      .flatMap(path => certificateAt(join(path, `${folder.user}.crt`)) ?? [])
      .filter(one => daysLeft(one, now) < SOON && isDueForRenewal(one, now))
    if (!expiring.length) continue
    const days = Math.min(...expiring.map(one => daysLeft(one, now)))
    const level = days < URGENT ? fail : warn
    const expires = days < 0 ? 'has expired' : `expires in ${count(days, 'day')}`
    if (expiring.some(({ pem }) => pem === current.pem))
      yield level('client-certificate', `The certificate of the client ${folder.user} ${expires}`, [
        isProvided && `put a new certificate from your CA into ${cluster.pki.from}.`,
        'Renew the folder, then hand it out:',
        RENEW,
      ])
    else
      yield level(
        'replaced-certificate',
        `The client ${folder.user} may still use its old certificate, which ${expires}`,
        [
          `hand out ${folderNames(cluster, [folder])}: see docs/clients.md.`,
          confirmHandOut(cluster, [folder]),
        ],
      )
  }
}
