import { join, posix } from 'node:path'
import { type Advice, paste, runbookCommand } from '../../../lib/errors/advice.ts'
import { type Problem, refused } from '../../../lib/errors/problem.ts'
import { textOf } from '../../../lib/resources/local-files.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { listedFew } from '../../../lib/util/text.ts'
import { inspect } from '../cluster/state.ts'
import type { Access } from '../inventory/cluster.ts'
import type { ClientFolder } from './access.ts'
import { findPrefixes, memberToSearch } from './search.ts'

// A folder sets the namespace of Patroni, and the prefix of APISIX. With a wrong value, the program starts without its keys.

const PROGRAMS = {
  patroni: {
    title: 'Patroni',
    file: 'patroni.yml',
    harm: 'a node that restarts with another namespace becomes a second primary, and PostgreSQL loses rows',
  },
  apisix: {
    title: 'APISIX',
    file: 'config.yaml',
    harm: 'a node that restarts with another prefix has no routes',
  },
}
type Program = keyof typeof PROGRAMS

/** A client can make up any number of clusters. */
const MAX_LINES = 20

/** The values under `access` that lead to these keys, the likely value first. Citus adds a group to Patroni's scope. */
const namespacesOf = (program: Program, prefix: string): string[] =>
  program === 'apisix'
    ? [prefix]
    : [/^(\/.+\/)[^/]+\/\d+\/$/.exec(prefix)?.[1] ?? [], posix.join(prefix, '../')].flat()

/** Whether a client with this entry works with the keys below `prefix`. */
export const leadsTo = (access: Access, program: Program, prefix: string): boolean =>
  namespacesOf(program, prefix).some(namespace => namespace === access[program])

/** The line under `access` for the keys below `prefix`. Without a name, it is for a further client. */
export const accessLine = (program: Program, prefix: string, name?: string): string => {
  const [namespace = ''] = namespacesOf(program, prefix)
  const words = new Set([program, ...(namespace.toLowerCase().match(/[a-z\d]+/g) ?? [])])
  return `${name ?? [...words].join('-')}: { ${program}: ${namespace} }`
}

/** The value that the folder has now. A killed run can leave only the previous folder. */
const writtenNamespace = (folder: ClientFolder, program: Program): string | undefined =>
  [folder.path, ...folder.previous().reverse()]
    .map(path => textOf(join(path, PROGRAMS[program].file)) ?? '')
    .map(text => /^ *(?:namespace|prefix): ["']?([\w./-]+)/m.exec(text)?.[1]?.replace(/\/?$/, '/'))
    .find(Boolean)

/**
 * Refuses a folder that may lead its program away from its keys. The keys do not show which client belongs to which cluster,
 * so a new namespace needs a client for each cluster. A folder that keeps its namespace is also written while etcd cannot answer.
 */
export const wrongNamespace = async (run: Run, folder: ClientFolder): Promise<Problem | undefined> => {
  const { cluster, options } = run as Run<string>
  const { program, user, access } = folder
  if (program !== 'patroni' && program !== 'apisix') return
  const { title, harm } = PROGRAMS[program]
  const member = await memberToSearch(await inspect(cluster))
  const found = member && (await findPrefixes(member))
  const prefixes = found?.[program] ?? []
  const written = writtenNamespace(folder, program)
  const isKept = written === access[program]
  const hasKeys = prefixes.some(prefix => leadsTo(access, program, prefix))
  if (isKept && hasKeys) return

  const state = `the folder of ${user} was not written`
  const left = prefixes.filter(prefix => !hasKeys && namespacesOf(program, prefix).includes(written ?? ''))
  const listed = new Set(Object.values(cluster.access ?? {}).map(other => other[program]))
  const unlisted = prefixes.filter(prefix => !namespacesOf(program, prefix).some(one => listed.has(one)))
  const used = left.length ? left : unlisted
  const lines = (name?: string): Advice =>
    [...new Set(used.map(prefix => accessLine(program, prefix, name)))].slice(0, MAX_LINES).map(paste)
  if (used.length)
    return refused(
      `${user} has ${access[program]} in the inventory, but etcd has keys of ${title} in ${listedFew(used)}`,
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
  return refused(`Cannot list the keys to check that ${title} uses ${access[program]}`, {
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
