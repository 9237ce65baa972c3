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

/** Whether a client with this entry works with the keys below `prefix`. */
export const leadsTo = (access: Access, { key, namespacesOf }: Namespace, prefix: string): boolean =>
  namespacesOf(prefix).some(namespace => namespace === access[key])

/** The line under `access` for the keys below `prefix`. Without a name, it is for a further client. */
export const accessLine = ({ key, namespacesOf }: Namespace, prefix: string, name?: string): string => {
  const [namespace = ''] = namespacesOf(prefix)
  const words = new Set([key, ...(namespace.toLowerCase().match(/[a-z\d]+/g) ?? [])])
  return `${name ?? [...words].join('-')}: { ${key}: ${namespace} }`
}

/** The client with the keys below `prefix`. `paths` names its folders, and is empty if the inventory lacks it. */
export const clientAt = (cluster: ClusterSpec, program: Namespace, prefix: string) => {
  const folders = clientFolders(cluster).filter(({ access }) => leadsTo(access, program, prefix))
  const paths = folderPaths(cluster, folders).join(' or ')
  return { name: `${program.title} (${prefix})`, folders, paths, accessLine: accessLine(program, prefix) }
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

/** The value that the folder has now. A killed run can leave only the previous folder. */
const writtenNamespace = (folder: ClientFolder, { file }: Namespace): string | undefined =>
  [folder.path, ...folder.previous().reverse()]
    .map(path => folder.store.textOf(join(path, file)) ?? '')
    .map(text => /^ *(?:namespace|prefix): ["']?([\w./-]+)/m.exec(text)?.[1]?.replace(/\/?$/, '/'))
    .find(Boolean)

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
  const { key, title, harm, namespacesOf } = program
  const member = await memberToSearch(await inspect(cluster))
  const found = member && (await findPrefixes(member, program.prefixesIn))
  const prefixes = found?.prefixes ?? []
  const written = writtenNamespace(folder, program)
  const isKept = written === access[key]
  const hasKeys = prefixes.some(prefix => leadsTo(access, program, prefix))
  // A client chooses its keys, and must not stop its own revocation with them.
  if (isKept && (hasKeys || hasRevokedCertificate(cluster, folder))) return

  const state = `the folder of ${user} was not written`
  const left = prefixes.filter(prefix => !hasKeys && namespacesOf(prefix).includes(written ?? ''))
  const listed = new Set(Object.values(cluster.access ?? {}).map(other => other[key]))
  const unlisted = prefixes.filter(prefix => !namespacesOf(prefix).some(one => listed.has(one)))
  const used = left.length ? left : unlisted
  const lines = (name?: string): Advice =>
    [...new Set(used.map(prefix => accessLine(program, prefix, name)))].slice(0, MAX_LINES).map(paste)
  if (used.length)
    return refused(
      `${user} has ${access[key]} in the inventory, but etcd has keys of ${title} in ${listedFew(used)}`,
      {
        because: harm,
        state,
        next: [
          `compare with ${title}'s settings, edit access, and run this again. If ${user} is for these keys, replace its line:`,
          lines(user),
          left.length
            ? `For a new ${title} cluster, add a client with another name.`
            : [`If ${user} is for another ${title} cluster, keep its line, and add:`, lines()],
        ],
      },
    )

  const isChecked = found !== undefined && !found.unread
  if (isChecked || isKept || hasKeys || (found && options.own.has('clients-updated'))) return
  return refused(`Cannot list the keys to check that ${title} uses ${access[key]}`, {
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
