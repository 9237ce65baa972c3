import { existsSync, mkdirSync, readdirSync, renameSync } from 'node:fs'
import { join } from 'node:path'
import { notice, type Problem } from '../errors/problem.ts'
import type { ClusterSpec } from '../inventory/cluster.ts'
import { REVOKED, serialsIn } from '../pki/revocation.ts'
import { sync, textOf } from '../system/local-files.ts'
import { quote } from '../util/quote.ts'
import { listed } from '../util/text.ts'
import { type ClientFolder, endpointsOf } from './folder.ts'

// The clients that the inventory lists under `access`.

/** The key prefixes that a client may read and write. */
export type Access = NonNullable<ClusterSpec['access']>[string]

/** The last arguments of `etcdctl role grant-permission`. */
export type Permission = { type: string; range: string[] }

export const clientNames = ({ access = {} }: ClusterSpec): string[] => Object.keys(access)

/** One permission for each prefix. A prefix ends with `/`, so its range ends with the next character, `0`. */
export const permissionsFor = ({ read, write }: Access): Permission[] =>
  [...new Set([...read, ...write])].map(prefix => ({
    type: write.includes(prefix) ? 'readwrite' : 'read',
    range: [prefix, prefix.replace(/\/$/, '0')],
  }))

/** Completes the sentence "The client may …". */
export const describeAccess = ({ all, read, write }: Access): string => {
  if (all) return 'do everything'
  const parts = [write.length && `read and write ${listed(write)}`, read.length && `read ${listed(read)}`]
  return parts.filter(Boolean).join(', ') || 'do nothing'
}

const accessDirectory = ({ pki }: ClusterSpec) => join(pki.directory, 'access')
const revokedDirectory = ({ pki }: ClusterSpec) => join(pki.directory, REVOKED)

/** The folder of each client, in pki/<cluster>/access. */
export const clientFolders = (cluster: ClusterSpec): ClientFolder[] =>
  Object.entries(cluster.access ?? {}).map(([user, access]) => {
    const path = join(accessDirectory(cluster), user)
    return {
      user,
      path,
      ca: join(path, 'ca.crt'),
      certificate: join(path, `${user}.crt`),
      key: join(path, `${user}.key`),
      extraFiles: {
        [join(path, 'etcdctl.env')]: environmentFile(cluster, user),
        [join(path, 'README.md')]: readme(cluster, user, access),
      },
    }
  })

const environmentFile = (cluster: ClusterSpec, user: string): string => {
  const { members, loadBalancers } = endpointsOf(cluster)
  return `export ETCDCTL_ENDPOINTS=${(loadBalancers.length ? loadBalancers : members).join(',')}
# bash and zsh find this folder. Other shells must be in it when they read this file.
etcd_folder=$(CDPATH= cd "$(dirname "\${BASH_SOURCE:-\${ZSH_VERSION:+$0}}")" && pwd)
export ETCDCTL_CACERT="$etcd_folder/ca.crt"
export ETCDCTL_CERT="$etcd_folder/${user}.crt"
export ETCDCTL_KEY="$etcd_folder/${user}.key"
`
}

/** A notice about client folders that were written before the members or load balancers changed. */
export const outdatedClientFolders = (cluster: ClusterSpec): Problem | undefined => {
  const outdated = clientNames(cluster).filter(user => {
    const text = textOf(join(accessDirectory(cluster), user, 'etcdctl.env'))
    return text && text !== environmentFile(cluster, user)
  })
  if (!outdated.length) return
  return notice(
    `The endpoints for ${listed(outdated)} are out of date. Update the client folders:\nzx runbooks/13-client-access.ts`,
  )
}

const readme = (cluster: ClusterSpec, user: string, access: Access): string => {
  const [prefix = '/'] = [...access.write, ...access.read]
  const commands = [
    '. ./etcdctl.env',
    ...(access.write.length ? [`etcdctl put ${quote(`${prefix}hello`)} world`] : []),
    `etcdctl get --prefix --limit 10 ${quote(prefix)}`,
  ]
  return `# ${user} in the etcd cluster ${cluster.name}

${user} may ${describeAccess(access)}. To test this, run these commands in this folder:

${commands.map(line => `    ${line}\n`).join('')}
Other programs need the endpoints from etcdctl.env, and the files ca.crt, ${user}.crt and ${user}.key.
There is no password. Keep ${user}.key secret.

Set a request timeout and gRPC keepalive (10 s or more) in your client. Otherwise it can hang when a machine loses power.
`
}

/** Leaves out unfinished folders, whose names start with a dot. */
const foldersIn = (directory: string): string[] =>
  (existsSync(directory) ? readdirSync(directory, { withFileTypes: true }) : [])
    .filter(entry => entry.isDirectory() && !entry.name.startsWith('.'))
    .map(entry => entry.name)

/** A replaced folder also counts, because its certificate is still valid. */
const ownerOf = (folder: string): string => folder.replace(/\.before-\w+$/, '')

const unlistedOwners = (cluster: ClusterSpec, directory: string): string[] =>
  [...new Set(foldersIn(directory).map(ownerOf))].filter(name => !clientNames(cluster).includes(name))

/** Clients that were removed from the inventory, and are not revoked yet. */
export const removedClients = (cluster: ClusterSpec) => unlistedOwners(cluster, accessDirectory(cluster))

/** Clients that were removed from the inventory, and whose folders are in pki/<cluster>/revoked. */
export const revokedClients = (cluster: ClusterSpec) => unlistedOwners(cluster, revokedDirectory(cluster))

const foldersOf = (cluster: ClusterSpec, clients: string[]): string[] =>
  foldersIn(accessDirectory(cluster)).filter(folder => clients.includes(ownerOf(folder)))

/** Serial numbers of the certificates that `moveToRevoked` would move. */
export const serialsOfClients = (cluster: ClusterSpec, clients: string[]): string[] =>
  foldersOf(cluster, clients).flatMap(folder => serialsIn(cluster, join('access', folder)))

/** Moves all folders of these clients to pki/<cluster>/revoked. */
export const moveToRevoked = (cluster: ClusterSpec, clients: string[]): void => {
  const [from, to] = [accessDirectory(cluster), revokedDirectory(cluster)]
  for (const folder of foldersOf(cluster, clients)) {
    mkdirSync(join(to, ownerOf(folder)), { recursive: true, mode: 0o700 })
    renameSync(join(from, folder), join(to, ownerOf(folder), `${folder}.${Date.now()}`))
  }
  sync(from)
  sync(to)
}
