import { join, relative } from 'node:path'
import { notice, paste, warning } from '../../../lib/errors/problem.ts'
import type { Cluster, Host } from '../../../lib/steps/host.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { names } from '../../../lib/util/text.ts'
import { clientFolders, clientNames, describeAccess } from '../../etcd/clients/access.ts'
import { askPrograms } from '../../etcd/clients/programs/index.ts'
import { certificatesWithoutUser, isAuthEnabled, missingAuth } from '../../etcd/clients/users.ts'
import { unownedCredentials } from '../../etcd/health/unowned-credentials.ts'
import { day, inspectCertificate } from '../../etcd/pki/certificate.ts'
import { REVOKED, revokedLocally } from '../../etcd/pki/local-record.ts'
import { detectClients, needPasswords } from './lockout.ts'

// What 13-client-access prints at its end.

const pkiPath = ({ inventory, pki }: Cluster, path: string) =>
  relative(inventory.directory, join(pki.directory, path))

async function showClients({ cluster, table, report }: Run) {
  if (!clientNames(cluster).length) return
  table({
    columns: ['client', 'may', 'expires', 'folder'],
    optional: ['expires'],
    rows: clientFolders(cluster).map(({ user, access, path, certificate }) => {
      const expiry = inspectCertificate(cluster.store.textOf(certificate) ?? '')?.notAfter
      return [
        user,
        describeAccess(access),
        expiry ? day(expiry) : '–',
        relative(cluster.inventory.directory, path),
      ]
    }),
  })
  await report(
    notice(`The README.md in each folder of ${pkiPath(cluster, 'access')} shows how to connect the client.`),
  )
}

async function showAuthentication({ cluster, table, report }: Run, member: Host, isSwitching: boolean) {
  const isEnabled = isSwitching || (await isAuthEnabled(member))
  if (!cluster.authentication)
    return report(
      isEnabled
        ? warning('Authentication is on, but the inventory has authentication: false', {
            next: 'remove that line and run this again. Until then, the configuration files have no password',
          })
        : notice('Authentication stays off (authentication: false). Every client has full access.'),
    )
  if (isEnabled)
    return report(
      !clientNames(cluster).length &&
        notice('The inventory lists no clients under access, so only the admin has access'),
    )

  const withoutUser = await certificatesWithoutUser(member)
  if (!withoutUser[0]) return report(!clientNames(cluster).length && missingAuth(cluster))
  table({
    columns: ['client without a user', 'certificate'],
    rows: withoutUser.map(({ commonName = '', path }) => [commonName, pkiPath(cluster, path)]),
  })
  await report(
    notice(
      'Authentication stays off, because it would lock out these clients. Every client still has full access.',
    ),
    notice(
      `Move their certificates to ${pkiPath(cluster, REVOKED)}, or list them under access. Then run this again. For example:`,
      { next: paste(`${withoutUser[0].commonName ?? 'NAME'}: { all: true }`) },
    ),
  )
}

async function showRemainingAccess({ cluster, members, options, isIncluded, hasChanged, report }: Run) {
  // all.ts checks this at its end.
  if (!isIncluded && !(options.dryRun && hasChanged())) await report(unownedCredentials(cluster))

  const skipped = cluster.members.filter(host => !members.includes(host))
  if (skipped.length && revokedLocally(cluster).length)
    await report(notice(`${names(skipped)} may accept revoked certificates until a run without --limit`))
}

export async function showSummary(run: Run, member: Host, isSwitching: boolean) {
  await showClients(run)
  await showAuthentication(run, member, isSwitching)
  await showRemainingAccess(run)
  await run.report(askPrograms(({ remarks }) => remarks?.(member)))
  if (!(await isAuthEnabled(member))) return
  const { found, clients, unread } = await detectClients(member)
  await run.report(
    unread,
    found.map(({ remainingSteps }) => remainingSteps?.(isSwitching)),
    isSwitching && needPasswords(run.cluster, clients),
  )
}
