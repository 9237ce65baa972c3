import { join, relative } from 'node:path'
import type { Store } from '../../../lib/store/store.ts'
import { listed, listedFew } from '../../../lib/util/text.ts'
import type { Access, ClusterSpec } from '../inventory/cluster.ts'
import { PROGRAMS } from '../inventory/schema/inventory.ts'
import { inspectCertificate } from '../pki/certificate.ts'
import {
  HANDED_OUT,
  localRecord,
  type Recorded,
  retire,
  revokedDirectory,
  revokedLocally,
} from '../pki/local-record.ts'
import { storeOf, type WithStore } from '../pki/store.ts'

// The clients that the inventory lists under `access`.

/** A client, and its files as absolute paths on the operator's machine. */
export type ClientFolder = {
  user: string
  access: Access
  program?: (typeof PROGRAMS)[number]
  path: string
  ca: string
  certificate: string
  key: string
  /** Has these files. */
  store: Store
  /** The paths of its replaced folders, the oldest first. After a write, get the folders again. */
  previous: () => string[]
}

/** The last arguments of `etcdctl role grant-permission`. */
export type Permission = { type: string; range: string[] }

export const clientNames = ({ access = {} }: ClusterSpec): string[] => Object.keys(access)

/** Whether the client uses etcd's HTTP gateway. It then needs a password, and a certificate without a common name. */
export const usesGateway = ({ patroni, apisix, httpGateway }: Access): boolean =>
  Boolean(patroni ?? apisix ?? httpGateway)

/** Whether runs deliver this folder. */
export const hasNodes = ({ access }: Pick<ClientFolder, 'access'>): boolean => Boolean(access.nodes?.length)

/** A user has one role: root, or a role with the user's name. */
export const roleOf = (user: string, { all }: Access): string => (all ? 'root' : user)

/** One permission for each prefix. Its range ends with the next character: `/a/` to `/a0`. */
export const permissionsFor = ({ read, write }: Access): Permission[] =>
  [...new Set([...read, ...write])].map(prefix => ({
    type: write.includes(prefix) ? 'readwrite' : 'read',
    range: [prefix, prefix.replace(/.$/, last => String.fromCharCode(last.charCodeAt(0) + 1))],
  }))

/** Completes the sentence "The client may …". */
export const describeAccess = ({ all, read, write }: Access): string => {
  if (all) return 'do everything'
  const parts = [write.length && `read and write ${listed(write)}`, read.length && `read ${listed(read)}`]
  return parts.filter(Boolean).join(', ') || 'do nothing'
}

const accessDirectory = ({ pki }: ClusterSpec) => join(pki.directory, 'access')

/** The folder of each client, in pki/<cluster>/access. */
export const clientFolders = (cluster: ClusterSpec): ClientFolder[] => {
  const directory = accessDirectory(cluster)
  let byOwner: Map<string, string[]> | undefined
  const previous = (user: string) => {
    byOwner ??= Map.groupBy(foldersIn(cluster, directory).sort(), ownerOf)
    return (byOwner.get(user) ?? []).flatMap(name => (name === user ? [] : join(directory, name)))
  }
  return Object.entries(cluster.access ?? {}).map(([user, access]) => {
    const path = join(directory, user)
    return {
      user,
      access,
      program: PROGRAMS.find(program => access[program]),
      path,
      ca: join(path, 'ca.crt'),
      certificate: join(path, `${user}.crt`),
      key: join(path, `${user}.key`),
      store: storeOf(cluster),
      previous: () => previous(user),
    }
  })
}

/** The paths of folders, relative to the inventory. */
export const folderPaths = ({ inventory }: ClusterSpec, folders: ClientFolder[]): string[] =>
  folders.map(({ path }) => relative(inventory.directory, path))

export const folderNames = (cluster: ClusterSpec, folders: ClientFolder[]): string =>
  listed(folderPaths(cluster, folders))

/** `billing and pg` */
export const describeFolders = (folders: ClientFolder[]): string =>
  listedFew(
    folders.map(({ user }) => user),
    50,
  )

/** The user that a client has while its own user gets a new password. No client can have a plus in its name. */
export const secondUser = (user: string): string => `${user}+next`

/** Leaves out unfinished folders, whose names start with a dot. */
const foldersIn = (cluster: ClusterSpec, directory: string): string[] =>
  storeOf(cluster)
    .list(directory)
    .filter(entry => entry.type === 'directory' && !entry.name.startsWith('.'))
    .map(entry => entry.name)

/** A replaced folder also counts, because its certificate is still valid. */
const ownerOf = (folder: string): string => folder.replace(/\.before-\w+$/, '')

/** The paths of the folders that the client may use: the last that was handed out, and all later folders. */
export const versionsInUse = (folder: ClientFolder): string[] => {
  // Nodes show their own version.
  if (hasNodes(folder)) return [folder.path]
  const all = [...folder.previous(), folder.path]
  const last = all.findLastIndex(path => folder.store.exists(join(path, HANDED_OUT)))
  return all.slice(Math.max(0, last))
}

/** Whether the operator has revoked the certificate that the folder has now. */
export const hasRevokedCertificate = (
  cluster: ClusterSpec,
  { certificate, store }: ClientFolder,
  revoked = revokedLocally(cluster),
): boolean => revoked.includes(inspectCertificate(store.textOf(certificate) ?? '')?.serial ?? '')

/** The certificates that clients have had, including revoked certificates. */
export const recordedClients = (cluster: ClusterSpec) =>
  localRecord(cluster).filter(({ kind }) => kind === 'client')

/** The record also has the clients whose folder was deleted or lost. */
const unlistedOwners = (cluster: ClusterSpec, directory: string, isRetired: boolean): string[] => {
  const recorded = recordedClients(cluster).flatMap(one => (one.isRetired === isRetired ? one.name : []))
  const all = new Set([...foldersIn(cluster, directory).map(ownerOf), ...recorded])
  return [...all].filter(name => !Object.hasOwn(cluster.access ?? {}, name))
}

/** Clients that were removed from the inventory, and are not revoked yet. */
export const removedClients = (cluster: ClusterSpec) =>
  unlistedOwners(cluster, accessDirectory(cluster), false)

/** Clients that were removed from the inventory, and are revoked. */
export const revokedClients = (cluster: ClusterSpec) =>
  unlistedOwners(cluster, revokedDirectory(cluster), true)

/** All certificates that these clients have had. */
export const certificatesOf = (cluster: ClusterSpec, clients: string[]): Recorded[] => {
  const owners = new Set(clients)
  return recordedClients(cluster).filter(({ name }) => owners.has(name))
}

/** Whether a run has removed this client, which the inventory lists again. */
export const wasRemoved = (cluster: ClusterSpec, { user, path, store, previous }: ClientFolder): boolean => {
  const certificates = store.exists(path) || previous().length ? [] : certificatesOf(cluster, [user])
  return certificates.length > 0 && certificates.every(({ isRetired }) => isRetired)
}

/** Marks the certificates of these clients as revoked, and moves their folders to pki/<cluster>/revoked. */
export const moveToRevoked = (cluster: WithStore, clients: string[]): void => {
  const [from, to] = [accessDirectory(cluster), revokedDirectory(cluster)]
  retire(cluster, certificatesOf(cluster, clients))
  const owners = new Set(clients)
  for (const folder of foldersIn(cluster, from).filter(folder => owners.has(ownerOf(folder))))
    cluster.store.move(join(from, folder), join(to, ownerOf(folder), `${folder}.${Date.now()}`))
}
