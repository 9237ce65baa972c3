import { join } from 'node:path'
import { type Advice, paste, runbookCommand } from '../../../../lib/errors/advice.ts'
import { type Problem, refused, warning } from '../../../../lib/errors/problem.ts'
import type { Run } from '../../../../lib/steps/run.ts'
import { listedFew } from '../../../../lib/util/text.ts'
import { inspect } from '../../cluster/state.ts'
import type { Access, ClusterSpec } from '../../inventory/cluster.ts'
import { type ClientFolder, clientFolders, folderPaths, hasRevokedCertificate } from '../access.ts'
import { findPrefixes, memberToSearch } from '../search.ts'
import type { FoundClient } from './program.ts'

// A folder can set the namespace of its program. With a wrong value, the program starts without its keys.

export type Namespace = {
  /** Its key under `access`. */
  key: 'patroni' | 'apisix'
  title: string
  /** The file of the folder that has the value. */
  file: string
  harm: string
  /** The prefixes of the program among these keys. */
  prefixesIn: (keys: string[]) => string[]
  /** The values under `access` that lead to the keys below `prefix`, the likely value first. */
  namespacesOf: (prefix: string) => string[]
}

/** A client can make up any number of clusters. */
const MAX_LINES = 20

/** The keys of a client: a whole namespace, or one scope in it. */
type Place = { namespace?: string; scope?: string }

const placeOf = (access: Access, { key }: Namespace): Place => ({
  namespace: access[key],
  scope: access.scope,
})

const pathOf = ({ namespace, scope }: Place) => (scope ? `${namespace}${scope}/` : namespace)

const includes = (place: Place, { namespacesOf }: Namespace, prefix: string) =>
  namespacesOf(prefix).some(one => one === place.namespace) && prefix.startsWith(pathOf(place)!)

const entriesFor = ({ access = {} }: ClusterSpec, program: Namespace, prefix: string) =>
  Object.values(access).filter(one => includes(placeOf(one, program), program, prefix))

/** Whether a client with this entry works with the keys below `prefix`. A client for one scope outranks that of its namespace. */
export const leadsTo = (cluster: ClusterSpec, access: Access, program: Namespace, prefix: string): boolean =>
  includes(placeOf(access, program), program, prefix) &&
  (Boolean(access.scope) || !entriesFor(cluster, program, prefix).some(({ scope }) => scope))

/** The line under `access` for the keys below `prefix`. Without a name, it is for a further client. */
export const accessLine = (
  cluster: ClusterSpec,
  program: Namespace,
  prefix: string,
  name?: string,
): string => {
  const { key, namespacesOf } = program
  const [namespace = ''] = namespacesOf(prefix)
  const hasScopes = Object.entries(cluster.access ?? {}).some(
    ([user, other]) => other.scope && (user === name || other[key] === namespace),
  )
  const [scope] = hasScopes ? prefix.slice(namespace.length).split('/') : []
  const words = new Set([key, ...((scope || namespace).toLowerCase().match(/[a-z\d]+/g) ?? [])])
  const ofScope = scope ? `, scope: ${/^[\d.]+$/.test(scope) ? `"${scope}"` : scope}` : ''
  return `${name ?? [...words].join('-')}: { ${key}: ${namespace}${ofScope} }`
}

/** The client with the keys below `prefix`. `paths` names its folders, and is empty if the inventory lacks it. */
export const clientAt = (cluster: ClusterSpec, program: Namespace, prefix: string) => {
  const folders = clientFolders(cluster).filter(({ access }) => leadsTo(cluster, access, program, prefix))
  const paths = folderPaths(cluster, folders).join(' or ')
  return {
    name: `${program.title} (${prefix})`,
    folders,
    paths,
    accessLine: accessLine(cluster, program, prefix),
  }
}

export const lockedOutWithoutFolder = ({ name, folders, accessLine }: FoundClient): Problem | undefined =>
  folders.length
    ? undefined
    : warning(`Authentication is on, so ${name} cannot connect without a password`, {
        next: [
          'If it is locked out now, see docs/clients.md, “End a lockout”. To create a password, add this under access in the inventory, then run this again:',
          paste(accessLine),
        ],
      })

/** The values in the `file` of a folder. */
export const placeIn = (text = ''): Place => ({
  namespace: /^ *(?:namespace|prefix): ["']?([\w./-]+)/m.exec(text)?.[1]?.replace(/\/?$/, '/'),
  scope: /^scope: ["']?([\w.-]+)/m.exec(text)?.[1],
})

/** The values that the folder has now. A killed run can leave only the previous folder. */
const writtenPlace = (folder: ClientFolder, { file }: Namespace): Place =>
  [folder.path, ...folder.previous().reverse()]
    .map(path => placeIn(folder.store.textOf(join(path, file))))
    .find(({ namespace }) => namespace) ?? {}

/**
 * Refuses a folder that may lead its program away from its keys. The keys do not show which client belongs to which cluster,
 * so a new namespace needs a client for each cluster. A folder that keeps its namespace is also written while etcd cannot answer.
 */
export const wrongNamespace = async (
  run: Run,
  folder: ClientFolder,
  program: Namespace,
): Promise<Problem | undefined> => {
  const { cluster, options } = run as Run<string>
  const { user, access } = folder
  const { title, harm } = program
  const member = await memberToSearch(await inspect(cluster))
  const found = member && (await findPrefixes(member, program.prefixesIn))
  const prefixes = found?.prefixes ?? []
  const [wanted, written] = [placeOf(access, program), writtenPlace(folder, program)]
  const isKept = written.namespace === wanted.namespace && written.scope === wanted.scope
  const hasKeys = prefixes.some(prefix => includes(wanted, program, prefix))
  // A client chooses its keys, and must not stop its own revocation with them.
  if (isKept && (hasKeys || hasRevokedCertificate(cluster, folder))) return

  const state = `the folder of ${user} was not written`
  const hadAccess = (prefix: string) => includes(written, program, prefix)
  const left = hasKeys ? [] : prefixes.filter(hadAccess)
  // A scope that has keys names its cluster. So the other clusters count only if they lose this client.
  const unlisted = prefixes.filter(
    prefix =>
      !entriesFor(cluster, program, prefix).length && (!wanted.scope || !hasKeys || hadAccess(prefix)),
  )
  const used = left.length ? left : unlisted
  const lines = (name?: string): Advice =>
    [...new Set(used.map(prefix => accessLine(cluster, program, prefix, name)))]
      .slice(0, MAX_LINES)
      .map(paste)
  if (used.length)
    return refused(
      `${user} has ${pathOf(wanted)} in the inventory, but etcd has keys of ${title} in ${listedFew(used)}`,
      {
        because: harm,
        state,
        next: [
          `compare with ${title}'s settings, edit access, and run this again. If ${user} is for these keys, replace its line:`,
          lines(user),
          left.length
            ? `For a new ${title} cluster, add a client with another name.`
            : [`If ${user} is for another ${title} cluster, keep its line, and add:`, lines()],
          `If no ${title} uses these keys any more, delete them.`,
        ],
      },
    )

  const isChecked = found !== undefined && !found.unread
  if (isChecked || isKept || hasKeys || (found && options.own.has('clients-updated'))) return
  return refused(`Cannot list the keys to check that ${title} uses ${pathOf(wanted)}`, {
    because: harm,
    state,
    next: found
      ? [
          `run this again. Or compare that value with ${title}'s settings, and skip this check:`,
          runbookCommand('13-client-access', '--clients-updated'),
        ]
      : [
          'no member serves requests. Find the cause, then run the same command again:',
          runbookCommand('status'),
        ],
  })
}
