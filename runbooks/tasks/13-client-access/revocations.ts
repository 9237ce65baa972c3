import { NO_CHANGE, paste, refused, stopIf } from '../../../lib/errors/problem.ts'
import { ifUnread } from '../../../lib/ssh/read-error.ts'
import { compare } from '../../../lib/steps/ensure.ts'
import { type Host, hostsWhere, reachable } from '../../../lib/steps/host.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { listed, listedFew } from '../../../lib/util/text.ts'
import {
  type ClientFolder,
  clientFolders,
  hasRevokedCertificate,
  moveToRevoked,
  removedClients,
} from '../../etcd/clients/access.ts'
import { isOutdated, readNode } from '../../etcd/clients/nodes/delivery.ts'
import { changedNodes, describeNodes, readRecord } from '../../etcd/clients/nodes/record.ts'
import {
  recordedChange,
  revokes,
  serialsToRevoke,
  waitingCertificates,
} from '../../etcd/clients/plan/change.ts'
import { askPrograms } from '../../etcd/clients/programs/index.ts'
import { MOST_USERS } from '../../etcd/clients/users.ts'
import { inspect } from '../../etcd/cluster/state.ts'
import {
  isRevocable,
  type UnownedCertificate,
  unownedCertificates,
} from '../../etcd/health/unowned-certificates.ts'
import { ownersOf } from '../../etcd/health/unowned-credentials.ts'
import type { ClusterSpec } from '../../etcd/inventory/cluster.ts'
import { retire, revokedLocally } from '../../etcd/pki/local-record.ts'
import { revokeSerials } from '../../etcd/pki/revocation.ts'
import { confirmRemoval } from '../../etcd/service/removed-owners.ts'
import { revoke } from '../../etcd/service/revoke.ts'
import { deleteUsers } from './update-users.ts'

/** Asks, and then marks certificates as revoked in the PKI directory. So a killed run resumes without a question. */
async function retireCertificates(run: Run<'revoke-unlisted'>): Promise<void> {
  const { cluster, options, agree, changeStore } = run
  const unowned = await unownedCertificates(await inspect(cluster))
  await retireRemovedClients(run, unowned)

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

async function mayLackFolder(node: Host, folder: ClientFolder) {
  const state = await readNode(node, folder)
  return state.problem !== undefined || isOutdated(state)
}

/** Ends the access of all that the inventory no longer lists, and the revoked certificates that wait for no delivery. */
export async function revokeWithoutPlan(run: Run<'revoke-unlisted' | 'revoke' | 'now'>): Promise<void> {
  const { cluster, members, options } = run
  if (!options.own.has('now'))
    await stopIf(
      askPrograms(({ stillNeeded }) => stillNeeded?.(cluster, options.own.list('revoke'), mayLackFolder)),
    )
  const removed = removedClients(cluster)
  await retireCertificates(run)
  await deleteUsers(run, removed)
  const serials = await serialsToRevoke(cluster)
  // A later step updates the list anyway.
  const comesAgain = options.own.has('revoke') || serials.length < new Set(revokedLocally(cluster)).size
  const differs = (member: Host) =>
    compare(member, revokeSerials(serials)).then(changes => changes.length, ifUnread(true))
  const isDue = async () => (await hostsWhere(reachable(members), differs)).length > 0
  if (!comesAgain) await revoke(run, 'Update the certificate revocation list', serials)
  else if (await isDue()) await revoke(run, 'Revoke the certificates of the others', serials)
}

/** The folders of the clients whose certificates may end in this run, if there are any. Then all other folders. */
export async function revokedFirst({ cluster, options }: Run<'revoke'>): Promise<ClientFolder[][]> {
  const [waiting, { leaving }] = await Promise.all([waitingCertificates(cluster), changedNodes(cluster)])
  const users = [
    ...options.own.list('revoke'),
    ...waiting.map(({ name }) => name),
    ...leaving.map(({ user }) => user),
  ]
  const { revoked, others = [] } = Object.groupBy(clientFolders(cluster), folder =>
    users.includes(folder.user) || revokes(recordedChange(folder)) ? 'revoked' : 'others',
  )
  return revoked ? [revoked, others] : [others]
}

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
  const nodes = (await readRecord(cluster)).filter(
    ({ user, isRetired }) => removed.includes(user) && !isRetired,
  )
  const cost = nodes.length ? ` This locks out ${describeNodes(nodes)}.` : ''
  const question = `The certificates of ${owners} stop working permanently.${cost} Revoke them?`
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
