import { relative } from 'node:path'
import { type Advice, paste, runbookCommand } from '../../../lib/errors/advice.ts'
import { firstFailure, type Problem, refused, warning } from '../../../lib/errors/problem.ts'
import type { Host } from '../../../lib/steps/host.ts'
import { listedFew } from '../../../lib/util/text.ts'
import {
  type ClientFolder,
  clientFolders,
  clientNames,
  hasNodes,
  usesGateway,
} from '../../etcd/clients/access.ts'
import { connectedClients } from '../../etcd/clients/endpoints.ts'
import { installedAdminWithoutName } from '../../etcd/clients/host-users.ts'
import { accessLine, leadsTo } from '../../etcd/clients/namespace.ts'
import { foldersWithNodes, readNodes } from '../../etcd/clients/nodes/delivery.ts'
import { nodesOfPatroni, notCurrent, unlistedNodes } from '../../etcd/clients/nodes/ready.ts'
import { canDemote } from '../../etcd/clients/patroni.ts'
import {
  OTHER_UNIT,
  patronictl,
  pauseAdvice,
  RESTART_VIP_MANAGER,
  systemctl,
} from '../../etcd/clients/patroni-commands.ts'
import { findPatroni, findPrefixes, listedNamespaces, type Patroni } from '../../etcd/clients/search.ts'
import { countWatchStreams } from '../../etcd/clients/watchers.ts'
import { inspect } from '../../etcd/cluster/state.ts'
import type { ClusterSpec } from '../../etcd/inventory/cluster.ts'

// The programs that authentication can lock out, detected by their keys.
// Patroni and APISIX use etcd's HTTP gateway, where only a password can log in. They may not start with a password while
// authentication is off (Patroni #3525). So they get their folders after the switch, and kube-apiserver and vip-manager before it.

const TITLES = { patroni: 'Patroni', apisix: 'APISIX', kubernetes: 'Kubernetes' }
const CONFIRM = runbookCommand('13-client-access', '--clients-updated')
const DEMOTES =
  'Patroni cannot reach etcd until it restarts with its password. Without a pause, it makes PostgreSQL read-only'
const state = 'authentication is still off, and every client keeps working'

/** A program that has keys in the cluster. */
export type DetectedClient = {
  program: keyof typeof TITLES
  prefix: string
  /** Its folder, relative to the inventory. Undefined if no entry under `access` fits. */
  folder?: string
  patroni?: Patroni
  /** Whether runs deliver its folder. */
  hasNodes: boolean
}

/** `Patroni (/service/main/) and APISIX (/apisix/)` */
export const describeClients = (clients: DetectedClient[]): string =>
  listedFew(clients.map(({ program, prefix }) => `${TITLES[program]} (${prefix})`))

const clientAt = (
  cluster: ClusterSpec,
  program: DetectedClient['program'],
  prefix: string,
): DetectedClient => {
  const folders = clientFolders(cluster).filter(({ access }) =>
    program === 'kubernetes' ? access.kubernetes : leadsTo(access, program, prefix),
  )
  const paths = folders.map(({ path }) => relative(cluster.inventory.directory, path))
  return {
    program,
    prefix,
    folder: paths.join(' or ') || undefined,
    hasNodes: folders.length > 0 && folders.every(hasNodes),
  }
}

/** `unread` is a warning if clients may be missing. */
export const detectClients = async (
  member: Host,
): Promise<{ clients: DetectedClient[]; unread?: Problem }> => {
  const { apisix, kubernetes } = await findPrefixes(member)
  const { clusters, unread } = await findPatroni(member)
  const client = (program: DetectedClient['program'], prefix: string) =>
    clientAt(member.cluster, program, prefix)
  const clients = [
    ...clusters.map(patroni => ({ ...client('patroni', patroni.prefix), patroni })),
    ...apisix.map(prefix => client('apisix', prefix)),
    ...kubernetes.map(prefix => client('kubernetes', prefix)),
  ]
  return { clients, unread }
}

/** The lines under `access` that these clients need. */
const accessLines = (clients: DetectedClient[]): Advice => {
  const lines = clients.map(({ program, prefix }) =>
    program === 'kubernetes' ? 'kubernetes: { kubernetes: true }' : accessLine(program, prefix),
  )
  return [...new Set(lines)].map(paste)
}

/** The operator's next step before authentication can be switched on. `isUpdated` confirms what the keys cannot show. */
export const wouldBeLockedOut = async (member: Host, isUpdated: boolean): Promise<Problem | undefined> => {
  const { clients, unread } = await detectClients(member)
  const nameless = await installedAdminWithoutName(member)
  if (nameless) return nameless
  if (isUpdated) return (await nodesNotReady(member, clients)) ?? notPaused(clients)
  if (!unread)
    return (
      notListed(clients) ??
      (await onlyAdminStays(member)) ??
      (await nodesNotReady(member, clients)) ??
      (await notPrepared(member, clients)) ??
      notPaused(clients)
    )
  return refused(unread.message, {
    because: unread.details.because,
    state,
    next: [
      'run this again. Or prepare the clients as in docs/clients.md, pause Patroni, and skip this check:',
      CONFIRM,
    ],
  })
}

const notListed = (clients: DetectedClient[]) => {
  const missing = clients.filter(({ folder }) => !folder)
  if (!missing.length) return
  return refused(`Authentication would lock out ${describeClients(missing)}`, {
    because: 'these keys exist, but no client under access is listed with this program and prefix',
    state,
    next: [
      'add this under access in the inventory. Use the namespace or prefix that the client has now. Then run this again:',
      accessLines(missing),
      'If these keys are no longer used, or you manage their users yourself:',
      CONFIRM,
    ],
  })
}

/** Without listed clients, each connected program would lose its access. */
const onlyAdminStays = async ({ cluster }: Host) => {
  const connected = clientNames(cluster).length ? [] : await connectedClients(cluster)
  if (!connected.length) return
  return refused(`Authentication would lock out the clients on ${listedFew(connected)}`, {
    because: 'the inventory lists no clients under access',
    state,
    next: [
      'list each client there, and follow “Switch authentication on” in docs/clients.md.',
      'If these clients use the admin certificate, or you manage their users yourself:',
      CONFIRM,
    ],
  })
}

/** Without authentication, nothing keeps Patroni out of the wrong namespace in a folder's patroni.yml. */
export const inOtherNamespace = async (member: Host): Promise<Problem | undefined> => {
  if (!listedNamespaces(member.cluster).length) return
  const { clients, unread } = await detectClients(member)
  const missing = clients.filter(({ patroni, folder }) => patroni && !folder)
  if (!missing.length) return unread
  return warning(`No folder has the namespace of ${describeClients(missing)}`, {
    because:
      'a node that restarts with another namespace can become a second primary, and PostgreSQL loses rows',
    next: [
      'before you give this Patroni a folder, use its namespace under access, and run this again:',
      accessLines(missing),
    ],
  })
}

/** A node that no run reaches would be locked out. */
const nodesNotReady = async ({ cluster }: Host, clients: DetectedClient[]) => {
  const check = async ({ program, prefix }: DetectedClient) => {
    const folders = foldersWithNodes(cluster).filter(folder => folder.program === program)
    const nodes = await (program === 'patroni'
      ? nodesOfPatroni(cluster, prefix)
      : readNodes(cluster, folders))
    return nodes.map(notCurrent).find(Boolean) ?? (program === 'patroni' && unlistedNodes(cluster, prefix))
  }
  const problem = await firstFailure(clients.filter(client => client.hasNodes).map(check))
  return problem && refused(problem.message, { ...problem.details, state })
}

/** Whether a program can watch Patroni's keys without writing any, as vip-manager and confd do. */
const mayHaveWatchers = async (member: Host, clients: DetectedClient[]) => {
  const clusters = clients.flatMap(({ patroni }) => patroni ?? [])
  if (!clusters.length) return false
  const streams = await countWatchStreams(await inspect(member.cluster))
  const delivered = (await readNodes(member.cluster)).map(
    ({ delivery }) => delivery?.patroni?.vipManagers ?? 0,
  )
  const known = delivered.reduce((sum, count) => sum + count, clusters.flatMap(({ nodes }) => nodes).length)
  return streams === undefined || streams > known
}

/** The gRPC clients, which can get their login before the switch. */
const notPrepared = async (member: Host, clients: DetectedClient[]) => {
  const kubernetes = clients.find(({ program, hasNodes }) => program === 'kubernetes' && !hasNodes)
  const hasWatchers = await mayHaveWatchers(member, clients)
  if (!kubernetes && !hasWatchers) return
  const folders = listedFew([...new Set(clients.flatMap(({ patroni, folder }) => (patroni && folder) ?? []))])
  const needs = [
    kubernetes && `kube-apiserver needs the certificate in ${kubernetes.folder}`,
    hasWatchers && `vip-manager and confd need the password in ${folders}`,
  ]
  return refused(`${needs.filter(Boolean).join(', and ')} before authentication is on`, {
    because: kubernetes
      ? 'a certificate with another name loses access, and etcd does not report which certificate a client uses'
      : 'more programs than Patroni may watch the keys, and etcd does not name them. A locked-out vip-manager misses each switchover',
    state,
    next: [
      kubernetes && `follow the README.md in ${kubernetes.folder} on each control plane node.`,
      hasWatchers &&
        `If you use vip-manager or confd, follow their part of the README.md in ${folders} on each node. Do not give Patroni its password yet.`,
      'When every such program uses its folder:',
      CONFIRM,
    ],
  })
}

const notPaused = (clients: DetectedClient[]) => {
  const active = clients.filter(({ patroni, hasNodes }) => patroni && canDemote(patroni) && !hasNodes)
  if (!active.length) return
  return refused(`${describeClients(active)} must be paused on every node before authentication is on`, {
    because: DEMOTES,
    state,
    next: [
      'pause Patroni, then run the same command again. Do not give Patroni its password yet.',
      pauseAdvice(active.map(({ prefix }) => prefix)),
      "If Patroni already has its password, patronictl can hang. Then pass -c with a copy of Patroni's settings, without etcd's username and password.",
    ],
  })
}

/** Refuses to replace the passwords of these folders under a Patroni that would demote PostgreSQL, or stay locked out. */
export const wouldDemote = async (member: Host, folders: ClientFolder[]): Promise<Problem | undefined> => {
  if (!folders.some(({ program }) => program === 'patroni')) return
  const { clusters } = await findPatroni(member)
  const using = (some: ClientFolder[]) =>
    clusters.filter(({ prefix }) => some.some(({ access }) => leadsTo(access, 'patroni', prefix)))
  const state = 'the old passwords still work'
  const ifUrgent = 'if the old password must end now, accept the outage with --allow-downtime.'

  const missed = await firstFailure(
    using(folders.filter(hasNodes)).map(({ prefix }) => unlistedNodes(member.cluster, prefix)),
  )
  if (missed)
    return refused(missed.message, { ...missed.details, state, next: [ifUrgent, missed.details.next] })

  const active = using(folders.filter(folder => !hasNodes(folder))).filter(canDemote)
  const prefixes = active.map(({ prefix }) => prefix)
  if (!prefixes.length) return
  return refused(
    `Patroni (${listedFew(prefixes)}) must be paused on every node before its password changes`,
    {
      because: DEMOTES,
      state,
      next: [`${ifUrgent} Otherwise pause Patroni, then run the same command again.`, pauseAdvice(prefixes)],
    },
  )
}

/** For a client whose password this run has set or enforced. */
export const needsPassword = ({ inventory }: ClusterSpec, { user, path, program }: ClientFolder): Problem =>
  warning(`${user} cannot connect until it has its password`, {
    next: [
      `Follow the README.md in ${relative(inventory.directory, path)}. Then restart the client.`,
      program === 'patroni' && [
        'vip-manager and confd miss each switchover until they have this password too, and have restarted:',
        RESTART_VIP_MANAGER,
      ],
    ],
  })

/** After the switch: the listed clients of the HTTP gateway that no key has shown. */
export const needPasswords = (cluster: ClusterSpec, detected: DetectedClient[]): Problem[] =>
  clientFolders(cluster).flatMap(one => {
    const folder = relative(cluster.inventory.directory, one.path)
    if (!usesGateway(one.access) || hasNodes(one) || detected.some(client => client.folder === folder))
      return []
    return needsPassword(cluster, one)
  })

/** What a client still needs once authentication is on. `isNew`: this run has switched it on. */
export const remainingSteps = (client: DetectedClient, isNew: boolean): Problem | undefined => {
  const { program, prefix, folder, patroni } = client
  if (client.hasNodes) return
  const name = describeClients([client])
  const configure = folder
    ? `follow the README.md in ${folder}`
    : 'set a password and a certificate without a common name'
  if (patroni?.isPaused)
    return warning(
      `${name} is paused${patroni.hasLeader ? '' : ' and has no leader'}, so PostgreSQL has no automatic failover`,
      {
        next: [
          OTHER_UNIT,
          `On each node that lacks the current password, replicas first: ${configure}. Then restart only Patroni, so that PostgreSQL keeps running:`,
          systemctl('restart', [prefix]),
          'If vip-manager or confd also gets its password now, restart it:',
          RESTART_VIP_MANAGER,
          'Wait until this shows every node and a leader. An earlier resume can promote a second primary:',
          patronictl('list', [prefix]),
          'Then end the pause:',
          patronictl('resume --wait', [prefix]),
        ],
      },
    )
  if (program === 'kubernetes' || patroni?.nodes.length) return
  if (!folder)
    return warning(`Authentication is on, so ${name} cannot connect without a password`, {
      next: [
        'If it is locked out now, see docs/clients.md, “End a lockout”. To create a password, add this under access in the inventory, then run this again:',
        accessLines([client]),
      ],
    })
  if (!patroni && !isNew) return
  return warning(
    `${name} ${patroni ? 'is stopped or locked out' : 'cannot read or change routes until it has its password'}`,
    {
      next: [
        patroni && 'After a restore, keep the order of “Restore under Patroni” in docs/patroni.md.',
        patroni && OTHER_UNIT,
        `On each node, ${configure}. Then restart ${TITLES[program]} there${patroni ? ':' : '.'}`,
        patroni && [systemctl('restart', [prefix]), RESTART_VIP_MANAGER],
      ],
    },
  )
}
