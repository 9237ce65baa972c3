import { type Problem, refused, runbookCommand } from '../../../lib/errors/problem.ts'
import { type Cluster, except, type Host, hostsWhere } from '../../../lib/steps/host.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { listed, listedFew } from '../../../lib/util/text.ts'
import { backUpPki } from '../../etcd/backup/restic/pki.ts'
import { clientFolders, hasNodes } from '../../etcd/clients/access.ts'
import { connectedClients } from '../../etcd/clients/endpoints.ts'
import { checkNamespaces } from '../../etcd/clients/folder.ts'
import { readNodes } from '../../etcd/clients/nodes/delivery.ts'
import { requireCurrentNodes, sourceAddresses } from '../../etcd/clients/nodes/ready.ts'
import { withRejectedPassword } from '../../etcd/clients/passwords.ts'
import { SEE_RESTART } from '../../etcd/clients/patroni.ts'
import { deliverFolders, folderNames, updateFolders } from '../../etcd/clients/update-folders.ts'
import { isAuthEnabled, readUsersAndRoles } from '../../etcd/clients/users.ts'
import { inspect, inspectMember, serving } from '../../etcd/cluster/state.ts'
import { pair } from '../../etcd/inventory/paths.ts'
import { caPaths, loadCa } from '../../etcd/pki/ca.ts'
import { confirmClients, waitsForClients } from '../../etcd/pki/ca-lifecycle.ts'
import { issuerAmong, readableCertificates } from '../../etcd/pki/certificate.ts'
import { pairFor } from '../../etcd/pki/provided.ts'
import { wantedCas } from '../../etcd/pki/trusted-cas.ts'

// Unless the old CA has cross-signed the new CA, a client needs the new CA before the first new server certificate.

const state = 'the members still have their old certificates, so every client keeps working'

/** Whether a client that trusts only the CA of this member's certificate would refuse the next certificate. */
async function cutsOffClients(member: Host): Promise<boolean> {
  const { cluster } = member
  const cas = readableCertificates(wantedCas(cluster, 'client'))
  if (cas.length < 2) return false
  const [{ status, tlsPhase = 'plain' }, pem = ''] = await Promise.all([
    inspectMember(member),
    member.text(pair('server').certificate),
  ])
  const installed = readableCertificates(pem)
  if (!status || tlsPhase === 'plain' || !installed[0] || new Date(installed[0].validTo) < new Date())
    return false
  const ofSigningCa = () => {
    const { certificate, chain } = loadCa(caPaths(cluster, 'client'), new Date())
    return readableCertificates(certificate + chain)
  }
  const next = pairFor(cluster, 'server', member)?.file.certificates ?? ofSigningCa()
  const current = cas.filter(ca => installed.some(one => issuerAmong(one, [ca])))
  return current.length > 0 && !next.some(one => issuerAmong(one, current))
}

/** The listed clients without nodes, and the connected addresses that are not nodes. */
export async function clientsWithoutNodes(cluster: Cluster): Promise<string[]> {
  const folders = clientFolders(cluster)
  const [connected, nodes] = await Promise.all([
    connectedClients(cluster),
    readNodes(cluster, folders.filter(hasNodes)).then(sourceAddresses),
  ])
  return [
    ...folders.flatMap(folder => (hasNodes(folder) ? [] : folder.user)),
    ...connected.filter(address => !nodes.includes(address)),
  ]
}

/** A folder would lock its client out. */
async function loginsNotSet(cluster: Cluster): Promise<Problem | false> {
  const [member] = serving(await inspect(cluster))
  if (!member || !(await isAuthEnabled(member))) return false
  const [{ users }, rejected] = await Promise.all([readUsersAndRoles(member), withRejectedPassword(member)])
  const lockedOut = clientFolders(cluster).filter(({ user }) => !users.has(user) || rejected.has(user))
  return (
    lockedOut.length > 0 &&
    refused(
      `Authentication is on, and etcd does not accept the login in ${folderNames(cluster, lockedOut)}`,
      {
        state,
        next: ['set up the users, then run the same command again:', runbookCommand('13-client-access')],
      },
    )
  )
}

async function notHandedOut(cluster: Cluster): Promise<Problem | false> {
  const clients = await clientsWithoutNodes(cluster)
  const folders = clientFolders(cluster).filter(folder => !hasNodes(folder))
  return (
    clients.length > 0 &&
    refused(`Certificates from the new CA may cut off ${listedFew(clients)}`, {
      because: 'no run delivers files to these clients',
      state,
      next: [
        'if a client is not under access, list it there. Then run the same command again.',
        folders.length > 0 &&
          `Hand out ${listedFew(folders.map(folder => folderNames(cluster, [folder])))}, as each README.md shows, and restart the clients.`,
        folders.some(({ program }) => program === 'patroni') && `For Patroni, ${SEE_RESTART}.`,
        'When every client uses its folder:',
        runbookCommand('12-rotate-certificates', '--finish', '--clients-updated'),
      ],
    })
  )
}

/** The members that can get their next certificates. A change of members does not wait for the clients. */
export async function membersForNewCa(run: Run, clientsUpdated: boolean): Promise<Host[]> {
  const waiting = await hostsWhere(run.members, cutsOffClients)
  if (run.name === '11-members' && waitsForClients(run.cluster)) return except(run.members, waiting)
  if (waiting.length) await prepareClients(run, clientsUpdated)
  return run.members
}

/**
 * Gives the nodes both CAs. The guides for your own CA prepare the other clients in an earlier step.
 * After 12-rotate-certificates has created the CA, every run waits for `clientsUpdated` instead.
 */
async function prepareClients(run: Run, clientsUpdated: boolean) {
  const { cluster, options, checkRealRun } = run
  const waits = waitsForClients(cluster)
  const folders = clientFolders(cluster).filter(folder => waits || hasNodes(folder))
  if (!waits && !folders.length) return

  await checkNamespaces(run, folders)
  if (folders.length && !(await updateFolders(run, folders)))
    throw refused(`The new CA is not in the folders of ${listed(folders.map(({ user }) => user))} yet`, {
      state,
      next: 'see the warning above. If you have changed more than the CA in the inventory, undo that for now. Then run the same command again',
    })
  if (waits) {
    // The clients can take days, and the members already trust the new CAs.
    await backUpPki(run)
    await checkRealRun('Check that etcd has the users of the folders', loginsNotSet(cluster))
  }
  await deliverFolders(run)
  await requireCurrentNodes(run, 'Check that the nodes of the clients trust the new CA', state)
  if (!waits) return
  await checkRealRun('Check that no other client needs the new CA', !clientsUpdated && notHandedOut(cluster))
  if (!options.dryRun) confirmClients(cluster)
}
