import { relative } from 'node:path'
import {
  type Action,
  allAtOnce,
  command,
  isUnproven,
  type Resource,
  type Rule,
  type Told,
  table,
} from '../hosts/actions.ts'
import { attempt, type Host, type LiveCluster, names } from '../hosts/host.ts'
import { pair, revokedFile, startedLink, UNIT } from '../inventory/paths.ts'
import { certificatesIn, day, inspectCertificate } from '../pki/certificate.ts'
import { ALL, filesFor, former, inWords, type Rights, rightsIn } from '../pki/clients.ts'
import { textOf } from '../pki/local-files.ts'
import { ADMIN_USER } from '../pki/profiles.ts'
import { pairFor } from '../pki/provided.ts'
import { REVOKED, revocationList, revokedHere, working } from '../pki/revocation.ts'
import { trustOf } from '../pki/trusted-cas.ts'
import { commandLine, quote } from '../show/commands.ts'
import { failed, notice, refused } from '../show/problem.ts'
import { linesOf, listed } from '../show/text.ts'
import { gatewayRefusal, gatewayWarning } from './gateway-clients.ts'
import { etcdctl, serving, status } from './member.ts'
import { optionsOf, phaseFound } from './member-files.ts'

// Who may read and write what. etcd takes the common name of a certificate for its user, who needs no password then.

/** A member's rights hang on certificates, and it looks who is revoked. */
export const knowsClients: Rule = host => {
  const isReading = optionsOf(host)?.['client-crl-file'] === revokedFile && !isUnproven(host, UNIT)
  if (isReading && phaseFound(host) === 'tls') return
  return refused(`${host.name} can't tell clients apart yet`, {
    because: 'it must speak TLS alone, and read the list of revoked certificates',
    next: 'zx runbooks/all.ts brings both in, one member at a time',
  })
}

/** Where it notes that it has closed all connections; `restart` where its kernel can't. */
const CLOSED = '/run/etcd-runbooks/connections-closed'

/** Everything that was revoked, on a member's list. */
const revoked: Resource = host => revocationList(host, revokedHere(host.cluster))

/** Whoever was connected when the list was changed goes on reading and watching, until the connection ends. */
const oldConnections =
  (list: Resource): Resource =>
  host => {
    const at = (path: string) => host.file(path)?.modified ?? 0
    const changed = list(host) ? Number.POSITIVE_INFINITY : at(revokedFile)
    const [closed, started] = [at(CLOSED), at(startedLink)]
    const mustRestart = host.text(CLOSED)?.trim() === 'restart'
    if (changed < started || (changed < closed && !mustRestart)) return
    const resource = 'connections of clients'
    return changed < closed
      ? { resource, how: 'restart, since its kernel closes none', commands: [], restarts: true }
      : {
          resource,
          how: 'close all; whoever is still let in connects anew',
          commands: [command('close_connections', CLOSED, String(host.cluster.etcd.clientPort))],
        }
  }

/** Whoever is revoked is not let in again, and then put out: on each member by itself, as it lets nobody in for others. */
export const shutOut: Resource[] = [revoked, oldConnections(revoked)]

/** Revokes these serial numbers on a member, and closes its client connections. */
export const revokeSerials = (serials: string[]): Resource[] => {
  const list: Resource = host => revocationList(host, serials)
  return [list, oldConnections(list)]
}

/** What a role permits, by the first key and the end of a range, a line each. */
type Permissions = Map<string, string>

const permissionsOf = ({ all, read, write }: Rights): Permissions => {
  // All keys that begin so end before the one that has 0, the character behind the slash.
  const below = (key: string) => `${key}\n${key.replace(/\/$/, '0')}`
  const types = [
    ...read.map((key): [string, string] => [below(key), 'read']),
    ...write.map((key): [string, string] => [below(key), 'readwrite']),
  ]
  return new Map(all ? [] : types)
}

type Found = { roles?: string[]; perm?: { permType?: number; key?: string; range_end?: string }[] }

/**
 * etcd's users with their roles, and its roles with what they permit; undefined until it was asked. That takes a call for
 * each, so it is asked again only once something has changed.
 */
const known = (host: Host) => {
  const revision = String(status(host)?.authRevision)
  const said = host.once(commandLine(['who_may', revision, ...etcdctl(host)]))
  if (said === undefined) return undefined
  const lines = linesOf(said)
  if (lines.at(-1) !== 'all')
    throw failed(`${host.name} does not say who may do what`, {
      output: lines.slice(-3).join('\n'),
      next: 'zx runbooks/status.ts',
    })
  const users = new Map<string, string[]>()
  const roles = new Map<string, Permissions>()
  const text = (base64 = '') => Buffer.from(base64, 'base64').toString()
  for (const line of lines) {
    const [, kind, name = '', json = ''] = /^(user|role) (.*?) (\{.*)$/.exec(line) ?? []
    const found = attempt((): Found => JSON.parse(json)) ?? {}
    const permits = (found.perm ?? []).map(({ permType = 0, key, range_end }): [string, string] => [
      `${text(key)}\n${text(range_end)}`,
      ['read', 'write', 'readwrite'][permType]!,
    ])
    if (kind === 'user') users.set(name, found.roles ?? [])
    if (kind === 'role') roles.set(name, new Map(permits))
  }
  return { users, roles }
}

/** The member that is asked and told for all. @throws refused while there is none */
export const speaker = (cluster: LiveCluster): Host => {
  const [host] = serving(cluster)
  if (host) return host
  throw refused(`No member of ${cluster.name} serves, so none can be told who may do what`, {
    state: 'whoever was revoked stays refused; nobody’s rights were changed',
    next: 'zx runbooks/status.ts shows why; then run this again',
  })
}

/** A user of that name, with a role of the same name for its own rights; without rights there is neither. */
const user =
  (name: string, rights?: Rights): Resource =>
  host => {
    const { users, roles } = known(host) ?? {}
    if (!users || !roles) return
    const has = users.get(name)
    const permits = roles.get(name)
    const words: string[][] = []
    if (rights) {
      const role = rights.all ? 'root' : name
      const wanted = permissionsOf(rights)
      if (!has) words.push(['user', 'add', name, '--no-password'])
      if (!permits && !rights.all) words.push(['role', 'add', name])
      for (const [range, type] of wanted)
        if (permits?.get(range) !== type)
          words.push(['role', 'grant-permission', name, type, ...range.split('\n')])
      for (const range of rights.all ? [] : (permits?.keys() ?? []))
        if (!wanted.has(range)) words.push(['role', 'revoke-permission', name, ...asWords(range)])
      if (!has?.includes(role)) words.push(['user', 'grant-role', name, role])
      for (const other of has ?? [])
        if (other !== role && name !== ADMIN_USER) words.push(['user', 'revoke-role', name, other])
    } else {
      if (has) words.push(['user', 'delete', name])
      if (permits) words.push(['role', 'delete', name])
    }
    if (!words.length) return
    return {
      resource: `user ${name}`,
      how: rights ? `may ${inWords(rights)}` : 'remove',
      commands: words.map(all => command('must', all.join(' '), ...etcdctl(host, ...all))),
    }
  }

/** A range that somebody else has made may be a single key, or end with a NUL, the last of all, which no argument can carry. */
const asWords = (range: string): string[] =>
  range.split('\n').flatMap(end => (end === '\0' ? '--from-key' : end || []))

/** Whoever operates the cluster, by what its own certificate says. */
const admins = (host: Host): string[] => {
  const name = inspectCertificate(host.text(pair('client').certificate) ?? '')?.commonName
  return [...new Set([ADMIN_USER, name ?? ADMIN_USER])]
}

/** All users, as one member is told for the whole cluster. Whatever the inventory says, who operates it is not shut out. */
export const users = (host: Host): Resource[] => {
  const { cluster } = host
  const named = rightsIn(cluster)
  const own = admins(host)
  return [
    ...(named.length ? own.map(name => user(name, ALL)) : []),
    ...named.flatMap(([name, rights]) => (own.includes(name) ? [] : user(name, rights))),
    ...former(cluster).flatMap(name => (own.includes(name) ? [] : user(name))),
  ]
}

/** Whether users have only the rights that they were given: then a certificate that is no user's may do nothing. */
const isAuthenticating = (host: Host): boolean => {
  const { certificate, key } = pair('server')
  const ask = commandLine(etcdctl(host, `--cert=${certificate}`, `--key=${key}`, 'get', 'x'))
  return host.output(`${ask} 2>&1 || :`)?.includes('permission denied') === true
}

/** An admin certificate from elsewhere may bear another name than the one before, and nobody may know that name. */
export const knowsAdmin: Rule<LiveCluster> = cluster => {
  const [host] = serving(cluster)
  const file = pairFor(cluster, 'admin')?.file
  const name = file && inspectCertificate(file.certificates.join(''))?.commonName
  if (!host || !name || admins(host).includes(name) || !isAuthenticating(host)) return
  const users = known(host)?.users
  if (!users || users.get(name)?.includes('root')) return
  const words = ['add', 'grant-role'].map(verb => `etcdctls user ${verb} ${quote(name)}`)
  return refused(
    `${file.shown} has the common name ${name}, and etcd has no such user who may do everything`,
    {
      because: 'authentication is on: with this admin certificate nobody could operate the cluster any more',
      state: 'no certificate was changed',
      next: `${words[0]} --no-password && ${words[1]} root   # on a member; or have it issued anew with the common name ${admins(host).at(-1)}`,
    },
  )
}

/** Every user there is, or is to be. */
const usersOf = (host: Host): string[] => [
  ...admins(host),
  ...rightsIn(host.cluster).map(([name]) => name),
  ...(known(host)?.users.keys() ?? []),
]

/** Clients that would be cut off: their certificates work, and are no user's. */
const strangers = (host: Host) => {
  const names = usersOf(host)
  const authorities = certificatesIn(trustOf(host.cluster, 'client'))
  return working(host.cluster, authorities).filter(({ commonName = '' }) => !names.includes(commonName))
}

const isAuthenticationDue = (host: Host): boolean =>
  rightsIn(host.cluster).length > 0 && !isAuthenticating(host) && !strangers(host).length

/** Authentication must not lock out clients of the HTTP gateway. */
export const keepsGatewayClients: Rule<LiveCluster> = cluster => {
  const [host] = serving(cluster)
  if (!host) return
  if (isAuthenticating(host)) return gatewayWarning(host)
  return isAuthenticationDue(host) ? gatewayRefusal(host) : undefined
}

/** Once every client has a user. */
export const authenticate = (cluster: LiveCluster): Action[] => {
  const host = speaker(cluster)
  const names = rightsIn(cluster).map(([name]) => name)
  if (!isAuthenticationDue(host)) return []
  return allAtOnce(
    'Switch authentication on',
    [host],
    () => {
      // With --confirm that step may have been left out.
      if (users(host).some(resource => resource(host)))
        throw refused('Authentication stays off: clients that have no user yet would be cut off', {
          next: 'run this again, and let it make them',
        })
      return [command('must', 'switch authentication on', ...etcdctl(host, 'auth', 'enable'))]
    },
    {
      question: `Switch authentication on, so that only ${listed(names)} and the admin get in? Certificates that were issued elsewhere than on this machine lose all access, unless they bear one of these names. Clients of the HTTP gateway (Patroni, APISIX, curl) need a password, even with the admin certificate.`,
    },
  )
}

/** Who may do what, who stands in the way of that, and whom these runbooks leave alone. */
export const clientsShown = (cluster: LiveCluster, members: Host[]): Told[] => {
  const host = speaker(cluster)
  const near = (path: string) => relative(cluster.inventory.directory, path)
  const rows = rightsIn(cluster).map(([name, rights]) => {
    const { folder, certificate } = filesFor(cluster, name, rights)
    const until = inspectCertificate(textOf(certificate) ?? '')?.notAfter
    return [name, inWords(rights), until ? day(until) : '–', near(folder)]
  })
  const isOn = isAuthenticating(host)
  const cut = isOn || !rows.length ? [] : strangers(host)
  const ours = [...admins(host), ...rows.map(([name]) => name), ...former(cluster)]
  const others = usersOf(host).filter(name => !ours.includes(name))
  const left = cluster.members.filter(member => !members.includes(member))
  const told: Told[] = []
  const say = (text: string) => told.push(notice(text))
  if (rows.length) told.push(table(['client', 'may', 'until', 'has all it needs in'], rows, ['until']))
  else if (!isOn) say('Nobody is named under access, so every client certificate may do everything')
  else
    say(
      'Nobody is named under access, so only the admin gets in. To let every client certificate do everything again: etcdctls auth disable   # on a member',
    )
  if (cut[0]) {
    const found = cut.map(({ commonName = '', path }) => [
      commonName,
      near(`${cluster.pki.directory}/${path}`),
    ])
    told.push(table(['has no user', 'but a certificate that works'], found))
    say(
      `Authentication stays off, so that they are not cut off; until then every client may do everything. Write them under access, such as ${cut[0].commonName ?? 'NAME'}: { all: true }, or move their certificates to ${near(`${cluster.pki.directory}/${REVOKED}`)}; then run this again`,
    )
  }
  if (others.length)
    say(
      `Users that were not made from here are left alone: ${listed(others)}. To take one away: etcdctls user delete ${others[0]}   # on a member`,
    )
  if (left.length && revokedHere(cluster).length)
    say(`${names(left)} may still let in who was revoked, until a run without --limit`)
  return told
}
