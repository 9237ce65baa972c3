import type { X509Certificate } from 'node:crypto'
import { join, relative } from 'node:path'
import { type Advice, notice, refused, runbookCommand } from '../../../lib/errors/problem.ts'
import { type Cluster, onAll } from '../../../lib/steps/host.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { listed, names } from '../../../lib/util/text.ts'
import { clientFolders, hasNodes } from '../../etcd/clients/access.ts'
import { changeCredentials } from '../../etcd/clients/credentials.ts'
import { clientsOf } from '../../etcd/clients/endpoints.ts'
import { foldersWithNodes, readNodes } from '../../etcd/clients/nodes/delivery.ts'
import { notCurrent, sourceAddresses } from '../../etcd/clients/nodes/ready.ts'
import { howToRestart } from '../../etcd/clients/programs/index.ts'
import { type ClusterSpec, hostsOf } from '../../etcd/inventory/cluster.ts'
import { type CaKind, caPaths } from '../../etcd/pki/ca.ts'
import { isFinishing, isRotating, managedCas, oldCas } from '../../etcd/pki/ca-lifecycle.ts'
import { day } from '../../etcd/pki/certificate.ts'
import { localRecord, validClientCertificates } from '../../etcd/pki/local-record.ts'

// The clients that may still need the old client CA.

type Client = { name: string; reason: string; path?: string }
export function clientNames(clients: Client[]) {
  return listed([...new Set(clients.map(({ name }) => name))])
}

/** The clients that may use a certificate from these CAs. The certificate of an open connection is not visible. */
export async function clientsOfCas(cluster: Cluster, cas: X509Certificate[]): Promise<Client[]> {
  if (!cas.length) return []
  // An adoption has copied the certificates of the members.
  const ofHosts = new Set(
    localRecord(cluster).flatMap(({ kind, serial }) => (kind === 'client' ? [] : serial)),
  )
  const issued = validClientCertificates(cluster, cas)
    .filter(({ serial }) => !ofHosts.has(serial))
    .map(({ commonName, organization = 'an unnamed client', path, notAfter }) => {
      const file = join(cluster.pki.directory, path)
      const reason = `has ${relative(cluster.inventory.directory, file)}, valid until ${day(notAfter)}`
      return { name: commonName ?? organization, reason, path: file }
    })

  const hosts = hostsOf(cluster)
  const sources = await onAll(hosts, clientsOf)
  const connected = [...new Set(sources.flat())].map(address => {
    const targets = hosts.filter((_, at) => sources[at]!.includes(address))
    return { name: address, reason: `is connected to ${names(targets)}` }
  })
  return [...issued, ...connected]
}

/** Like `clientsOfCas`, without the clients that runs deliver to. */
export async function withoutNodes(cluster: Cluster, cas: X509Certificate[]): Promise<Client[]> {
  const clients = await clientsOfCas(cluster, cas)
  const nodes = clients.length ? await readNodes(cluster) : []
  const names = [...nodes.map(({ folder }) => folder.user), ...(await sourceAddresses(nodes))]
  return clients.filter(({ name }) => !names.includes(name))
}

/** Like `clientsOfCas`, without the clients whose nodes show that they use the current folder. */
export async function notUpdated(cluster: Cluster, cas: X509Certificate[]): Promise<Client[]> {
  const clients = await clientsOfCas(cluster, cas)
  const nodes = clients.length ? await readNodes(cluster) : []
  const current = nodes.filter(
    ({ folder }) => !nodes.some(one => one.folder.user === folder.user && notCurrent(one)),
  )
  // A folder keeps its old certificate until the new CA signs.
  const updated = current.filter(({ folder }) => !clients.some(({ path }) => path === folder.certificate))
  const names = [...updated.map(({ folder }) => folder.user), ...(await sourceAddresses(updated))]
  return clients.filter(({ name }) => !names.includes(name))
}

/** --clients-updated stands in only for a node that is down. @throws Problem if another node still needs the old CA */
export async function updateNodes(run: Run, clientsUpdated: boolean) {
  const state = 'the old client CA is still trusted, so every client keeps working'
  const end = { waitsFor: clientsUpdated ? 'reachable' : 'all', state } as const
  await changeCredentials(run, { folders: foldersWithNodes(run.cluster), end })
}

/** Members cannot detect which CA a client has loaded, so the operator must confirm the restarts. */
export async function clientsNotUpdated(cluster: Cluster, requested: CaKind[]) {
  const startsRotation = requested.includes('client') && !isFinishing(cluster, 'client')
  if (!startsRotation && !isRotating(cluster, 'client')) return
  const old = oldCas(cluster, 'client')
  const clients = await withoutNodes(cluster, old.length ? old : managedCas(cluster, 'client'))
  if (!clients.length) return
  const rotate = runbookCommand('12-rotate-certificates', '--ca', !requested.includes('peer') && 'client')
  return refused(`Removing the old client CA may cut off ${clientNames(clients)}`, {
    because: 'each client needs new files and a restart. kube-apiserver reads its CA file only at startup',
    next: old.length ? howToUpdateClients(cluster) : ['Add the new CA first. Clients keep working:', rotate],
  })
}

export async function showClientsOfOldCa({ cluster, report, table, suggest }: Run) {
  const old = oldCas(cluster, 'client')
  const clients = await notUpdated(cluster, old)
  if (!clients.length && (await clientsOfCas(cluster, old)).length)
    suggest([
      'all known clients use the new CA. Remove the old client CA:',
      runbookCommand('12-rotate-certificates', '--finish'),
    ])
  if (!clients.length) return
  await report(
    notice(`The old client CA stays trusted, so no client is cut off.`, {
      next: howToUpdateClients(cluster),
    }),
  )
  table({
    columns: ['client', 'why it may need the old CA'],
    rows: clients.map(({ name, reason }) => [name, reason]),
  })
}

function howToUpdateClients(cluster: ClusterSpec): Advice {
  const caFile = relative(cluster.inventory.directory, caPaths(cluster, 'client').certificate)
  return [
    `Give each client its updated folder, or a new certificate and ${caFile}.`,
    howToRestart(clientFolders(cluster).filter(folder => !hasNodes(folder))),
    'Restart each client that reads its CA file only at startup, such as kube-apiserver (docs/clients.md). Then:',
    runbookCommand('12-rotate-certificates', '--finish', '--clients-updated'),
  ]
}
