import { isIP } from 'node:net'
import type { Host } from '../../../../../lib/steps/host.ts'
import { linesOf } from '../../../../../lib/util/text.ts'
import type { ClientFolder } from '../../access.ts'
import { areCurrent, openEndpoints, originsOf, parseEndpoints } from '../../nodes/endpoints.ts'
import { folderText } from '../../nodes/files.ts'

// What a list of endpoints must become, in a manifest and in kubeadm-config. A run replaces only members and former hosts.

export const flagsInFolder = (folder: ClientFolder) => linesOf(folderText(folder, 'kube-apiserver.flags'))

export const serversInFolder = (folder: ClientFolder): string[] =>
  flagsInFolder(folder).flatMap(line => /^--etcd-servers=(.*)/.exec(line)?.[1]?.split(',') ?? [])

export const hasName = (node: Host, entry: string): boolean =>
  parseEndpoints(node, [entry]).some(({ host }) => !isIP(host))

export type Servers = {
  /** The list can stay: it has the members, a load balancer, the member on this node, or a team's own endpoint. */
  isRight: boolean
  /** A right list. It keeps the load balancers and the team's own endpoints. */
  wanted: string[]
  /** The entries that this cluster has never had, and that do not work. `wanted` lacks them, so an edit could lose an endpoint. */
  doubtful: string[]
}

/** `isTrusted`: whether an unknown entry counts as the team's own, although it may not answer now. */
export async function judgeServers(
  node: Host,
  folder: ClientFolder,
  entries: string[],
  isTrusted = (_entry: string) => false,
): Promise<Servers> {
  const members = serversInFolder(folder)
  if (String(entries) === String(members)) return { isRight: true, wanted: entries, doubtful: [] }
  const origins = await originsOf(node, folder, entries)
  const hasTls = (entry: string) => entry.startsWith('https://')
  const foreign = entries.filter((_, at) => origins[at] === 'foreign')
  const works = await Promise.all(
    foreign.map(async entry => {
      const endpoints = hasTls(entry) ? parseEndpoints(node, [entry]) : []
      return endpoints.length > 0 && (isTrusted(entry) || (await openEndpoints(node, endpoints)).length > 0)
    }),
  )
  const doubtful = foreign.filter((_, at) => !works[at])
  const isRight =
    entries.every(hasTls) &&
    !doubtful.length &&
    !origins.includes('former') &&
    (foreign.length > 0 || areCurrent(node, entries, true))
  const kept = entries.filter(
    (entry, at) => ['listed', 'foreign'].includes(origins[at]!) && hasTls(entry) && !doubtful.includes(entry),
  )
  return { isRight, wanted: isRight ? entries : [...new Set([...kept, ...members])], doubtful }
}
