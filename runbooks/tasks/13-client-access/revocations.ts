import {
  NO_CHANGE,
  Problem,
  paste,
  refused,
  runbookCommand,
  unlessInterrupted,
} from '../../../lib/errors/problem.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { listed, listedFew } from '../../../lib/util/text.ts'
import {
  type ClientFolder,
  clientFolders,
  hasNodes,
  hasRevokedCertificate,
  moveToRevoked,
  recordedClients,
  removedClients,
} from '../../etcd/clients/access.ts'
import { changeCredentials, endCredentials } from '../../etcd/clients/credentials.ts'
import { MOST_USERS } from '../../etcd/clients/users.ts'
import { inspect, serving } from '../../etcd/cluster/state.ts'
import {
  isRevocable,
  type UnownedCertificate,
  unownedCertificates,
} from '../../etcd/health/unowned-certificates.ts'
import { ownersOf } from '../../etcd/health/unowned-credentials.ts'
import type { ClusterSpec } from '../../etcd/inventory/cluster.ts'
import { retire, revokedLocally } from '../../etcd/pki/local-record.ts'
import { revokedOnAnyMember } from '../../etcd/pki/revocation.ts'
import { confirmRemoval } from '../../etcd/service/removed-owners.ts'
import { revoke } from '../../etcd/service/revoke.ts'
import { retireRemovedNodes } from './removed-nodes.ts'

/** Asks, and then marks certificates as revoked in the PKI directory. So a killed run resumes without a question. */
export async function retireCertificates(run: Run<'revoke-unlisted' | 'now'>): Promise<void> {
  const { cluster, options, agree, changeStore } = run
  const unowned = await unownedCertificates(await inspect(cluster))
  await retireRemovedClients(run, unowned)
  await retireRemovedNodes(run)

  const earlier = unowned.filter(one => one.isEarlier && isRevocable(one))
  if (earlier.length) {
    // The operator who revokes the certificate of a client's folder expects that client to be locked out.
    const lockedOut = withRevokedFolder(cluster)
    const working = earlier.filter(({ kind, name }) => kind !== 'client' || !lockedOut.includes(name))
    if (working.length)
      await agree(
        `A program that still uses an earlier certificate of ${ownersOf(working)} is locked out. Revoke those certificates too?`,
      )
    await changeStore(`Revoke the earlier certificates of ${ownersOf(earlier)}`, () =>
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
    await changeStore(`Revoke the certificates of the old ${ownersOf(short)}`, () => retire(cluster, short))
  }
}

/**
 * Gives the members the revocations of the PKI directory. A client with nodes gets its new certificate first, except with --now.
 * `issue` writes the folders of such clients.
 */
export async function revokeCertificates(
  run: Run<'now'>,
  issue: (folders: ClientFolder[]) => Promise<void>,
): Promise<void> {
  const { cluster, options } = run
  const serials = revokedLocally(cluster)
  const due = new Set(serials).difference(new Set(await revokedOnAnyMember(cluster)))
  const ofClients = due.size ? recordedClients(cluster).filter(({ serial }) => due.has(serial)) : []
  const folders = clientFolders(cluster).filter(
    one => hasNodes(one) && ofClients.some(({ name }) => name === one.user),
  )
  const users = folders.map(({ user }) => user)
  const revokeAll = () => revoke(run, 'Update the certificate revocation list', serials)
  if (!folders.length || options.own.has('now') || !serving(await inspect(cluster)).length) {
    return endCredentials(run, folders, true, revokeAll)
  }

  // No delivery delays the other revocations.
  const waiting = new Set(ofClients.flatMap(({ name, serial }) => (users.includes(name) ? serial : [])))
  if (due.size > waiting.size)
    await revoke(
      run,
      'Revoke the certificates of the others',
      serials.filter(serial => !waiting.has(serial)),
    )
  await changeCredentials(run, {
    folders,
    issue: () => issue(folders).catch(error => Promise.reject(notFinished(unlessInterrupted(error), users))),
    end: { waitsFor: 'none', work: revokeAll },
  })
}

const notFinished = ({ exit, message, details }: Problem, users: string[]) =>
  new Problem(exit, message, {
    ...details,
    state: `the revocation of ${listedFew(users)} is not finished: the members still accept the old certificates`,
    next: [details.next, 'To revoke them without a delivery:', runbookCommand('13-client-access', '--now')],
  })

async function retireRemovedClients(run: Run, unowned: UnownedCertificate[]): Promise<void> {
  const { cluster, check, changeStore } = run
  const removed = removedClients(cluster)
  if (!removed.length) return
  await check('Check that the inventory has an access section', !cluster.access && accessIsMissing(removed))
  const shared = unowned.find(
    ({ kind, name, usedAs }) => kind === 'client' && removed.includes(name) && usedAs,
  )
  await check('Check that no other owner has these certificates', shared ? stillInUse(shared) : false)

  const owners = listedFew(removed, MOST_USERS)
  const question = `The certificates of ${owners} stop working permanently. Revoke them?`
  if (!(await confirmRemoval(run, { owners, question, runbook: '13-client-access' }))) return
  await changeStore(`Revoke the certificates of ${owners}`, () => moveToRevoked(cluster, removed))
}

function withRevokedFolder(cluster: ClusterSpec): string[] {
  const revoked = revokedLocally(cluster)
  return clientFolders(cluster).flatMap(one => (hasRevokedCertificate(cluster, one, revoked) ? one.user : []))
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
