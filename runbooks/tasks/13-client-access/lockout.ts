import { paste, runbookCommand } from '../../../lib/errors/advice.ts'
import { type Problem, refused, warning } from '../../../lib/errors/problem.ts'
import type { Host } from '../../../lib/steps/host.ts'
import { listedFew } from '../../../lib/util/text.ts'
import {
  type ClientFolder,
  clientFolders,
  clientNames,
  folderNames,
  hasNodes,
  usesGateway,
} from '../../etcd/clients/access.ts'
import { connectedClients } from '../../etcd/clients/endpoints.ts'
import { installedAdminWithoutName } from '../../etcd/clients/host-users.ts'
import { PROGRAMS, programOf } from '../../etcd/clients/programs/index.ts'
import type { Found, FoundClient } from '../../etcd/clients/programs/program.ts'
import type { ClusterSpec } from '../../etcd/inventory/cluster.ts'

// The programs that authentication can lock out, detected by their keys.

const CONFIRM = runbookCommand('13-client-access', '--clients-updated')
export const STILL_OFF = 'authentication is still off, and every client keeps working'

/** `Patroni (/service/main/) and APISIX (/apisix/)` */
export const describeClients = (clients: FoundClient[]): string => listedFew(clients.map(({ name }) => name))

/** `unread` is a warning if clients may be missing. `found` has the answer of each program. */
export async function detectClients(member: Host) {
  const found = await Promise.all(PROGRAMS.flatMap(({ find }) => find?.(member) ?? []))
  return {
    found,
    clients: found.flatMap(({ clients }) => clients),
    unread: found.find(({ unread }) => unread)?.unread,
  }
}

/** The operator's next step before authentication can be switched on. `isUpdated` confirms what the keys cannot show. */
export async function wouldBeLockedOut(member: Host, isUpdated: boolean): Promise<Problem | undefined> {
  const { found, clients, unread } = await detectClients(member)
  const unconfirmed = async () =>
    (unread && cannotCheck(unread)) ??
    notListed(clients) ??
    (await onlyAdminStays(member)) ??
    notPrepared(found)
  const notReady = found.map(one => one.notReady?.()).find(Boolean)
  return (
    (await installedAdminWithoutName(member)) ||
    (!isUpdated && (await unconfirmed())) ||
    (notReady && refused(notReady.message, { ...notReady.details, state: STILL_OFF }))
  )
}

const cannotCheck = ({ message, details }: Problem) =>
  refused(message, {
    because: details.because,
    state: STILL_OFF,
    next: ['run this again. Or prepare the clients as in docs/clients.md, and skip this check:', CONFIRM],
  })

function notListed(clients: FoundClient[]) {
  const missing = clients.filter(({ folders }) => !folders.length)
  if (!missing.length) return
  return refused(`Authentication would lock out ${describeClients(missing)}`, {
    because: 'these keys exist, but no client under access is listed with this program and prefix',
    state: STILL_OFF,
    next: [
      'add this under access in the inventory. Use the namespace or prefix that the client has now. Then run this again:',
      [...new Set(missing.map(({ accessLine }) => accessLine))].map(paste),
      'If these keys are no longer used, or you manage their users yourself:',
      CONFIRM,
    ],
  })
}

/** Without listed clients, each connected program would lose its access. */
async function onlyAdminStays({ cluster }: Host) {
  const connected = clientNames(cluster).length ? [] : await connectedClients(cluster)
  if (!connected.length) return
  return refused(`Authentication would lock out the clients on ${listedFew(connected)}`, {
    because: 'the inventory lists no clients under access',
    state: STILL_OFF,
    next: [
      'list each client there, and follow “Switch authentication on” in docs/clients.md.',
      'If these clients use the admin certificate, or you manage their users yourself:',
      CONFIRM,
    ],
  })
}

function notPrepared(found: Found[]) {
  const all = found.flatMap(({ unprepared }) => unprepared ?? [])
  if (!all[0]) return
  return refused(`${all.map(({ need }) => need).join(', and ')} before authentication is on`, {
    because: all[0].because,
    state: STILL_OFF,
    next: [all.map(({ next }) => next), 'When every such program uses its folder:', CONFIRM],
  })
}

/** For a client without nodes, whose password this run has set or enforced. */
export const needsPassword = (cluster: ClusterSpec, folder: ClientFolder): Problem =>
  warning(`${folder.user} cannot connect until it has its password`, {
    next: [
      `Follow the README.md in ${folderNames(cluster, [folder])}. Then restart the client.`,
      programOf(folder).afterNewPassword,
    ],
  })

/** After the switch: the listed clients of the HTTP gateway that no key has shown. */
export function needPasswords(cluster: ClusterSpec, detected: FoundClient[]): Problem[] {
  const shown = new Set(detected.flatMap(({ folders }) => folders.map(({ user }) => user)))
  return clientFolders(cluster)
    .filter(one => usesGateway(one.access) && !hasNodes(one) && !shown.has(one.user))
    .map(one => needsPassword(cluster, one))
}
