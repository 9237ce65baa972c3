import type { X509Certificate } from 'node:crypto'
import { join } from 'node:path'
import { type Problem, refused, runbookCommand } from '../../../lib/errors/problem.ts'
import { type Cluster, type Host, hostsWhere } from '../../../lib/steps/host.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { listed, listedFew } from '../../../lib/util/text.ts'
import { backUpPki } from '../../etcd/backup/restic/pki.ts'
import { type ClientFolder, clientFolders, folderNames, hasNodes } from '../../etcd/clients/access.ts'
import { changeCredentials } from '../../etcd/clients/credentials.ts'
import { connectedClients } from '../../etcd/clients/endpoints.ts'
import { checkNamespaces } from '../../etcd/clients/folder.ts'
import { readNodes } from '../../etcd/clients/nodes/delivery.ts'
import { sourceAddresses } from '../../etcd/clients/nodes/ready.ts'
import { withRejectedPassword } from '../../etcd/clients/passwords.ts'
import { howToRestart } from '../../etcd/clients/programs/index.ts'
import { updateFolders } from '../../etcd/clients/update-folders.ts'
import { readUsersAndRoles } from '../../etcd/clients/users.ts'
import { inspect, inspectMember, serving } from '../../etcd/cluster/state.ts'
import { authUnlessRejected } from '../../etcd/health/etcdctl-faults.ts'
import { pair } from '../../etcd/inventory/paths.ts'
import { caPaths, loadCa } from '../../etcd/pki/ca.ts'
import { confirmClients, waitsForClients } from '../../etcd/pki/ca-lifecycle.ts'
import { issuerAmong, readableCertificates } from '../../etcd/pki/certificate.ts'
import { pairFor } from '../../etcd/pki/provided.ts'
import { wantedCas } from '../../etcd/pki/trusted-cas.ts'

// Unless the old CA has cross-signed the new CA, a client needs the new CA before the first new server certificate.

const state = 'the members still have their old server certificates, so every client keeps working'

/** Whether a client that trusts only the CA of this member's certificate would refuse the next certificate. */
async function cutsOffClients(member: Host): Promise<boolean> {
  const { cluster } = member
  const cas = readableCertificates(wantedCas(cluster, 'client'))
  if (cas.length < 2) return false
  const [{ tlsPhase = 'plain' }, pem = ''] = await Promise.all([
    inspectMember(member),
    member.text(pair('server').certificate),
  ])
  const installed = readableCertificates(pem)
  if (tlsPhase === 'plain' || !installed[0] || installed[0].validToDate < new Date()) return false
  const ofSigningCa = () => {
    const { certificate, chain } = loadCa(caPaths(cluster, 'client'), new Date())
    return readableCertificates(certificate + chain)
  }
  const next = pairFor(cluster, 'server', member)?.file.certificates ?? ofSigningCa()
  const current = cas.filter(ca => installed.some(one => issuerAmong(one, [ca])))
  // An intermediate CA does not sign itself.
  const isTrusted = (one: X509Certificate) =>
    issuerAmong(one, current) || current.some(ca => ca.fingerprint256 === one.fingerprint256)
  return current.length > 0 && !next.some(isTrusted)
}

/** Until 12-rotate-certificates has confirmed the clients, no run replaces this certificate. All other work goes on. */
export const keepsServerCertificate = async (member: Host): Promise<boolean> =>
  waitsForClients(member.cluster) && cutsOffClients(member)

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
  if (!member || !(await authUnlessRejected(member))) return false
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
        howToRestart(folders),
        'When every client uses its folder:',
        runbookCommand('12-rotate-certificates', '--finish', '--clients-updated'),
      ],
    })
  )
}

async function writeFolders(run: Run, folders: ClientFolder[]) {
  await checkNamespaces(run, folders)
  if (folders.length && !(await updateFolders(run, folders)))
    throw refused(`The new CA is not in the folders of ${listed(folders.map(({ user }) => user))} yet`, {
      state,
      next: 'see the warning above. If you have changed more than the CA in the inventory, undo that for now. Then run the same command again',
    })
}

/** For your own new CA. Its guide prepares the clients without nodes in an earlier step. */
export async function giveNodesNewCa(run: Run) {
  const folders = clientFolders(run.cluster).filter(hasNodes)
  if (!folders.length || waitsForClients(run.cluster)) return
  if (!run.traits.managesCertificates) return
  if (!(await hostsWhere(serving(await inspect(run.cluster)), cutsOffClients)).length) return
  await changeCredentials(run, {
    folders,
    issue: () => writeFolders(run, folders),
    end: { waitsFor: 'all', state },
  })
}

/** @throws Problem exit 5 while a member `keepsServerCertificate` */
export async function requireConfirmedClients(run: Run) {
  // The rotation applies no inventory, and confirms the clients itself.
  if (!run.traits.managesCertificates || !run.traits.appliesInventory) return
  if (!(await hostsWhere(run.members, keepsServerCertificate)).length) return
  throw refused('The clients may not have the new CA yet', {
    state,
    next: ['finish the replacement of the CA:', runbookCommand('12-rotate-certificates', '--finish')],
  })
}

/** For 12-rotate-certificates: gives the clients both CAs. `clientsUpdated` speaks for those without nodes. */
export async function prepareClientsForNewCa(run: Run, clientsUpdated: boolean) {
  const { cluster, checkRealRun } = run
  const folders = clientFolders(cluster)
  const { certificate } = loadCa(caPaths(cluster, 'client'), new Date())
  // No client can have a folder that this run has yet to write.
  const isWritten = folders.every(
    one => hasNodes(one) || one.store.textOf(join(one.path, 'ca.crt'))?.includes(certificate),
  )
  const issue = async () => {
    await writeFolders(run, folders)
    // The clients can take days, and the members already trust the new CAs.
    await backUpPki(run)
    await checkRealRun('Check that etcd has the users of the folders', loginsNotSet(cluster))
  }
  await changeCredentials(run, { folders, issue, end: { waitsFor: 'all', state } })
  await checkRealRun(
    'Check that no other client needs the new CA',
    !(clientsUpdated && isWritten) && notHandedOut(cluster),
  )
  confirmClients(cluster)
}
