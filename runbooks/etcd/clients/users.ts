import { failed, type Problem, runbookCommand, warning } from '../../../lib/errors/problem.ts'
import { lastLinesOf } from '../../../lib/ssh/last-lines.ts'
import { asValue, ifUnread } from '../../../lib/ssh/read-error.ts'
import { asWord } from '../../../lib/steps/answers.ts'
import { type Cluster, type Host, onAll, reachable } from '../../../lib/steps/host.ts'
import { inParts } from '../../../lib/steps/parts.ts'
import { sh } from '../../../lib/steps/script.ts'
import { attempt } from '../../../lib/util/functions.ts'
import { linesOf, listedFew } from '../../../lib/util/text.ts'
import { inspect, serving } from '../cluster/state.ts'
import type { ClusterSpec } from '../inventory/cluster.ts'
import { pair } from '../inventory/paths.ts'
import { certificatesIn, inspectCertificate } from '../pki/certificate.ts'
import { localRecord, validClientCertificates } from '../pki/local-record.ts'
import { ADMIN_USER } from '../pki/profiles.ts'
import { usedPairs } from '../pki/provided.ts'
import { wantedCas } from '../pki/trusted-cas.ts'
import { clientNames, type Permission, secondUser } from './access.ts'
import type { UsersAndRoles } from './rights.ts'

// etcd uses the common name of a client certificate as the user name (etcd docs, "Role-based access control").

type PermissionJson = { permType?: number; key?: string; range_end?: string }
type ListJson = { users?: string[]; roles?: string[]; perm?: PermissionJson[] }

const parsePermission = ({ permType = 0, key = '', range_end = '' }: PermissionJson): Permission => ({
  type: ['read', 'write', 'readwrite'][permType]!,
  // A single key has no end. An open range starts or ends with NUL, which a command line cannot contain.
  range: [key, range_end]
    .map(base64 => Buffer.from(base64, 'base64').toString())
    .flatMap((bound, at) => (bound === '\0' ? ['', '--from-key'][at]! : bound || [])),
})

/** Each name needs two requests, unless the member remembers the answers. */
const USERS_IN_SCRIPT = 50

/** `logins` has the proof of each password that etcd has accepted since its users last changed. */
type Found = UsersAndRoles & { logins: Set<string> }

/**
 * All users and roles. Only admins, clients of the inventory and the names in `also` have their roles and permissions.
 * @throws Problem exit 1 if etcd does not list them
 */
export const readUsersAndRoles = (member: Host, also: string[] = []): Promise<Found> =>
  member.cluster.facts.derive(`users ${member.name} ${also}`, async () => {
    const names = new Set([...(await adminUsers(member)), ...clientNames(member.cluster), ...also])
    const list = (part: string[]) => listUsersAndRoles(member, part)
    // The first answer has all names, and usually all details.
    const lines = await list([...names].slice(0, USERS_IN_SCRIPT))
    const first = parseUsersAndRoles(lines, names)
    const missing = [...names].slice(USERS_IN_SCRIPT).filter(first.lacksDetails)
    if (!missing.length) return first.found
    const parts = await inParts(member.cluster, ['read', 'users'], missing, list, USERS_IN_SCRIPT)
    return parseUsersAndRoles([lines, ...parts].flat(), names).found
  })

/** Unlike `readUsersAndRoles`, it needs no request for each client. */
export const hasUser = async (member: Host, name: string): Promise<boolean> => {
  const read = async () => parseUsersAndRoles(await listUsersAndRoles(member, []), new Set()).found
  return (await member.cluster.facts.derive(`user names ${member.name}`, read)).users.has(name)
}

const listUsersAndRoles = async (member: Host, names: string[]): Promise<string[]> => {
  const lines = linesOf(await member.output(sh`users_and_roles ${member.cluster.etcd.metricsPort} ${names}`))
  if (lines.at(-1) !== 'complete')
    throw failed(`Cannot list the users and roles on ${member.name}`, {
      kind: 'failed-read',
      output: lastLinesOf(lines.join('\n'), 3),
      next: runbookCommand('status'),
    })
  return lines
}

/** Each part lists all names again, so a list does not replace the details of an earlier part. */
const parseUsersAndRoles = (lines: string[], wanted: Set<string>) => {
  const found: Found = { users: new Map(), roles: new Map(), logins: new Set() }
  const { users, roles, logins } = found
  const detailed = new Set<string>()
  for (const line of new Set(lines)) {
    if (line.startsWith('login ')) logins.add(line.slice('login '.length))
    const [, kind, name, json = ''] = /^(users?|roles?) (?:([^{]*) )?(\{.*)$/s.exec(line) ?? []
    // The member may remember other names, from an earlier inventory.
    if (!kind || (name !== undefined && !wanted.has(name))) continue
    const entry: ListJson = attempt(() => JSON.parse(json)) ?? {}
    if (kind === 'users') for (const name of entry.users ?? []) users.getOrInsert(name, [])
    if (kind === 'roles') for (const name of entry.roles ?? []) roles.getOrInsert(name, [])
    if (name === undefined) continue
    if (kind === 'user') users.set(name, entry.roles ?? [])
    if (kind === 'role') roles.set(name, entry.perm?.map(parsePermission) ?? [])
    detailed.add(`${kind} ${name}`)
  }
  const lacksDetails = (name: string) =>
    (users.has(name) && !detailed.has(`user ${name}`)) || (roles.has(name) && !detailed.has(`role ${name}`))
  return { found, lacksDetails }
}

/** `root`, followed by the common name of the installed admin certificate if that differs. */
export const adminUsers = async (member: Host): Promise<string[]> => {
  const admin = inspectCertificate((await member.text(pair('client').certificate)) ?? '')
  // The name becomes an argument of etcdctl.
  const name = admin?.commonName?.match(/^[^-].*$/)?.[0] ?? ADMIN_USER
  return [...new Set([ADMIN_USER, name])]
}

/** The users that are not admins, and that the inventory does not list. @throws Problem exit 1 if etcd does not list them */
export const unlistedUsers = async (member: Host): Promise<string[]> => {
  const { cluster } = member
  // While the admin certificate is replaced, the members have different admins.
  const [admins, { users }] = await Promise.all([
    onAll(reachable(cluster.members), adminUsers),
    readUsersAndRoles(member),
  ])
  const clients = clientNames(cluster)
  const owned = new Set([...admins.flat(), ...clients, ...clients.map(secondUser), ...cluster.unmanagedUsers])
  return [...users.keys()].filter(name => !owned.has(name))
}

/** etcd takes any bytes as a name. A command line has no NUL and a limited size, and etcdctl's JSON replaces invalid UTF-8. */
export const fitsCommandLine = (name: string): boolean => name.length <= 10_000 && !/[\0\uFFFD]/.test(name)

/** While authentication is off, a client can create any number of users. A message names at most this many. */
export const MOST_USERS = 50

/** Names of users for a message. */
export const describeUsers = (users: string[]): string => listedFew(users.map(asWord), MOST_USERS)

/** etcdctl has printed an error that does not show whether authentication is on. */
export const unknownAuth = (errors: string): Problem =>
  failed('Cannot read whether authentication is on', {
    kind: 'failed-read',
    output: lastLinesOf(errors, 1) || undefined,
    next: ['find the cause, then run the same command again:', runbookCommand('status')],
  })

/** @throws Problem exit 1 if the member does not answer */
export const isAuthEnabled = async (member: Host): Promise<boolean> => {
  const state = await member.output(sh`auth_state ${pair('server').certificate} ${pair('server').key}`)
  if (state !== 'on' && state !== 'off') throw unknownAuth(state)
  return state === 'on'
}

/** Whether the clients of the inventory need authentication. Without clients, an existing cluster may still lack it. */
export const wantsAuth = (cluster: ClusterSpec): boolean =>
  cluster.authentication && clientNames(cluster).length > 0

/** What a serving member reports. Undefined if none answers. */
export const clusterHasAuth = async (cluster: Cluster): Promise<boolean | undefined> => {
  const [member] = serving(await inspect(cluster))
  return member && isAuthEnabled(member).catch(ifUnread(undefined))
}

/** A warning unless authentication is on as the inventory asks. A restore or `etcdctl auth disable` switches it off. */
export const missingAuth = async (cluster: Cluster): Promise<Problem | undefined> => {
  const [member] = cluster.authentication ? serving(await inspect(cluster)) : []
  if (!member) return
  const isEnabled = await isAuthEnabled(member).catch(asValue)
  if (isEnabled === true) return
  const kind = 'authentication-off'
  if (wantsAuth(cluster))
    return isEnabled !== false
      ? warning('Cannot read whether authentication is on', {
          kind: 'authentication-unknown',
          output: isEnabled.details.output ?? isEnabled.details.because,
          next: ['fix any other finding, then run:', runbookCommand('status')],
        })
      : warning(
          'Authentication is off, although the inventory lists clients. Every certificate has full access',
          { kind, next: ['switch it on:', runbookCommand('13-client-access')] },
        )
  // Plain http and a state that cannot be read have their own findings.
  if (isEnabled !== false || member.tlsPhase !== 'tls') return
  return warning('Authentication is off, so every certificate can read and delete all keys', {
    kind,
    next: [
      'list each client under access in the inventory. Then switch it on:',
      runbookCommand('13-client-access'),
      'If it must stay off, write authentication: false in the inventory.',
    ],
  })
}

/** Valid certificates in the PKI directory that authentication would lock out. */
export const certificatesWithoutUser = async (member: Host) => {
  const { cluster } = member
  const [admins, { users }] = await Promise.all([adminUsers(member), readUsersAndRoles(member)])
  const known = new Set([...admins, ...clientNames(cluster), ...users.keys()])
  const cas = certificatesIn(wantedCas(cluster, 'client'))
  // After an adoption, the PKI directory has pki.from. The hosts need no user, and the listed clients get one.
  const owned = new Set([
    ...usedPairs(cluster).map(({ file }) => file.certificates[0]?.serialNumber),
    ...localRecord(cluster).map(({ serial }) => serial),
  ])
  return validClientCertificates(cluster, cas).filter(
    // Each folder in access gets a user, also if its certificate has no common name.
    ({ commonName = '', path, serial }) =>
      !path.startsWith('access/') && !known.has(commonName) && !owned.has(serial),
  )
}
