import { NO_CHANGE, paste, refused } from '../../../lib/errors/problem.ts'
import { textOf } from '../../../lib/resources/local-files.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { listed, listedFew } from '../../../lib/util/text.ts'
import { certificatesOf, clientFolders, moveToRevoked, removedClients } from '../../etcd/clients/access.ts'
import { MOST_USERS } from '../../etcd/clients/users.ts'
import { inspect } from '../../etcd/cluster/state.ts'
import {
  isRevocable,
  type UnownedCertificate,
  unownedCertificates,
} from '../../etcd/health/unowned-certificates.ts'
import { ownersOf } from '../../etcd/health/unowned-credentials.ts'
import type { ClusterSpec } from '../../etcd/inventory/cluster.ts'
import { inspectCertificate } from '../../etcd/pki/certificate.ts'
import { asRetired, type Recorded, retire, revokedLocally } from '../../etcd/pki/local-record.ts'
import { confirmRemoval } from '../../etcd/service/removed-owners.ts'

/**
 * Asks, and then marks certificates as revoked in the PKI directory. So a killed run resumes without a question.
 * Returns the entries that a dry run has not written there.
 */
export async function retireCertificates(run: Run<'revoke-unlisted'>): Promise<Recorded[]> {
  const { cluster, options, agree, changeLocally } = run
  const unowned = await unownedCertificates(await inspect(cluster))
  const removed = await retireRemovedClients(run, unowned)

  const earlier = unowned.filter(one => one.isEarlier && isRevocable(one))
  if (earlier.length) {
    // The operator who revokes the certificate of a client's folder expects that client to be locked out.
    const lockedOut = withRevokedFolder(cluster)
    const working = earlier.filter(({ kind, name }) => kind !== 'client' || !lockedOut.includes(name))
    if (working.length)
      await agree(
        `A program that still uses an earlier certificate of ${ownersOf(working)} is locked out. Revoke those certificates too?`,
      )
    await changeLocally(`Revoke the earlier certificates of ${ownersOf(earlier)}`, () =>
      retire(cluster, earlier),
    )
  }

  const short = unowned.filter(
    one => options.own.has('revoke-unlisted') && one.isAccepted && !one.usedAs && !isRevocable(one),
  )
  if (short.length) {
    const serials = listed([...new Set(short.map(({ serial }) => serial))])
    await agree(
      `Each certificate with the serial number ${serials} stops working permanently, from any CA. Revoke the certificates of the old ${ownersOf(short)}?`,
    )
    await changeLocally(`Revoke the certificates of the old ${ownersOf(short)}`, () => retire(cluster, short))
  }
  return options.dryRun ? [...certificatesOf(cluster, removed), ...earlier, ...short].map(asRetired) : []
}

async function retireRemovedClients(run: Run, unowned: UnownedCertificate[]): Promise<string[]> {
  const { cluster, check, changeLocally } = run
  const removed = removedClients(cluster)
  if (!removed.length) return []
  await check('Check that the inventory has an access section', !cluster.access && accessIsMissing(removed))
  const shared = unowned.find(
    ({ kind, name, usedAs }) => kind === 'client' && removed.includes(name) && usedAs,
  )
  await check('Check that no other owner has these certificates', shared ? stillInUse(shared) : false)

  const owners = listedFew(removed, MOST_USERS)
  const question = `The certificates of ${owners} stop working permanently. Revoke them?`
  if (!(await confirmRemoval(run, { owners, question, runbook: '13-client-access' }))) return []
  await changeLocally(`Revoke the certificates of ${owners}`, () => moveToRevoked(cluster, removed))
  return removed
}

function withRevokedFolder(cluster: ClusterSpec): string[] {
  const revoked = new Set(revokedLocally(cluster))
  return clientFolders(cluster).flatMap(({ user, certificate }) =>
    revoked.has(inspectCertificate(textOf(certificate) ?? '')?.serial ?? '') ? user : [],
  )
}

function stillInUse({ name, usedAs }: UnownedCertificate) {
  return refused(`The certificate of ${name} is also used as ${usedAs}`, {
    because: 'revoking it would cut off an owner that the inventory still lists',
    next: `put ${name} back under access. Give the other owner its own certificate in pki.from, and run all.ts. Then remove ${name} again`,
  })
}

function accessIsMissing(clients: string[]) {
  return refused(`Removing access from the inventory would lock out ${listedFew(clients, MOST_USERS)}`, {
    because: 'removed clients are revoked permanently, and authentication is not switched off',
    state: NO_CHANGE,
    next: [
      'put the access section back. To give a client full access, write:',
      paste(`${clients[0]}: { all: true }`),
      'To revoke all clients, write:',
      paste('access: {}'),
    ],
  })
}
