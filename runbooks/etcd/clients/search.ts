import { warning } from '../../../lib/errors/problem.ts'
import { lastLinesOf } from '../../../lib/ssh/last-lines.ts'
import { except, type Host, hostsWhere } from '../../../lib/steps/host.ts'
import { inParts } from '../../../lib/steps/parts.ts'
import { sh } from '../../../lib/steps/script.ts'
import { linesOf } from '../../../lib/util/text.ts'
import { type ClusterState, inspectMember, type Member, serving } from '../cluster/state.ts'
import { isStalled } from '../cluster/writes.ts'
import type { ClusterSpec } from '../inventory/cluster.ts'

// Which programs use the cluster, read from their keys. One search serves all programs.

const DEFAULT_NAMESPACE = '/service/'

/** A client chooses its keys and values. Only a short, plain prefix becomes an argument or advice. */
export const isPlainPrefix = (prefix: string): boolean => /^\/[\p{L}\p{N}_.@+=~ /-]{0,199}$/u.test(prefix)

export const notChecked = (message: string, printed: string[]) => {
  const error = printed.find(line => line.startsWith('Error: '))
  return warning(message, {
    kind: 'patroni-unread',
    ...(error
      ? { output: lastLinesOf(error, 1) }
      : { because: 'the read failed, or reached its limit of time or size' }),
    next: 'check Patroni yourself before a member stops: see “Patroni was not checked” in docs/patroni.md',
  })
}

/** The namespaces under `access`. */
export const listedNamespaces = ({ access = {} }: ClusterSpec) =>
  Object.values(access).flatMap(({ patroni }) => patroni ?? [])

/** A member for a search, if possible one that accepts the admin. The search could wait for ever on a hung disk. */
export const memberToSearch = async (state: ClusterState): Promise<Member | undefined> => {
  const [usable, rejecting] = await Promise.all([
    hostsWhere(serving(state), async member => !(await isStalled(member))),
    hostsWhere(serving(state), member => !member.unmanaged && member.output('etcdctl_error')),
  ])
  return except(usable, rejecting)[0] ?? usable[0]
}

/** Each namespace needs a request, and each script searches the database file again. */
const NAMESPACES_IN_SCRIPT = 200

/** The lines of `client_keys`. Any answer has a last line. */
export const readKeys = (member: Host): Promise<string[]> =>
  member.cluster.facts.derive(`keys ${member.name}`, async () => {
    const { etcdctl } = await inspectMember(member)
    const namespaces = [...new Set([DEFAULT_NAMESPACE, ...listedNamespaces(member.cluster)])]
    const search = async (part: string[]) =>
      linesOf(await member.output(sh`client_keys ${part.join('\n')} ${etcdctl}`))
    const parts = await inParts(
      member.cluster,
      ['searched', 'namespaces'],
      namespaces,
      search,
      NAMESPACES_IN_SCRIPT,
    )
    const incomplete = parts.find(lines => lines.at(-1) !== 'complete')
    return [...parts.filter(lines => lines !== incomplete).flat(), ...(incomplete ?? [])]
  })

/** For `findPrefixes`: the starts of the keys that match. */
export const startingWith = (form: RegExp) => (keys: string[]) =>
  keys.flatMap(key => form.exec(key)?.[0] ?? [])

/** The key prefixes of one program. It is also fast in a large database. `unread` is a warning if prefixes may be missing. */
export const findPrefixes = async (member: Host, prefixesIn: (keys: string[]) => string[]) => {
  const keys = await readKeys(member)
  return {
    prefixes: [...new Set(prefixesIn(keys))].filter(isPlainPrefix),
    unread:
      keys.at(-1) === 'complete'
        ? undefined
        : notChecked(`Cannot list the keys on ${member.name} to look for Patroni`, keys),
  }
}
