import { failed, zx } from '../../../lib/errors/problem.ts'
import type { Host } from '../../../lib/steps/host.ts'
import { sh } from '../../../lib/steps/script.ts'
import { attempt } from '../../../lib/util/functions.ts'
import { linesOf } from '../../../lib/util/text.ts'
import { pair } from '../inventory/paths.ts'
import { certificatesIn, inspectCertificate } from '../pki/certificate.ts'
import { ADMIN_USER } from '../pki/profiles.ts'
import { validClientCertificates } from '../pki/revocation.ts'
import { wantedCas } from '../pki/trusted-cas.ts'
import { clientNames, type Permission } from './access.ts'

// etcd uses the common name of a client certificate as the user name (etcd docs, "Role-based access control").

type PermissionJson = { permType?: number; key?: string; range_end?: string }

const parsePermission = ({ permType = 0, key = '', range_end = '' }: PermissionJson): Permission => ({
  type: ['read', 'write', 'readwrite'][permType]!,
  // A single key has no end. An open range ends with NUL, which a command line cannot contain.
  range: [key, range_end]
    .map(base64 => Buffer.from(base64, 'base64').toString())
    .flatMap(bound => (bound === '\0' ? '--from-key' : bound || [])),
})

/** The roles of each user, and the permissions of each role. @throws Problem exit 1 if etcd does not list them */
export const readUsersAndRoles = async (member: Host) => {
  const lines = linesOf(await member.output('users_and_roles'))
  if (lines.at(-1) !== 'complete')
    throw failed(`Cannot list the users and roles on ${member.name}`, {
      output: lines.slice(-3).join('\n'),
      next: zx('status'),
    })
  const users = new Map<string, string[]>()
  const roles = new Map<string, Permission[]>()
  for (const line of lines) {
    const [, kind, name = '', json = ''] = /^(user|role) (.*?) (\{.*)$/.exec(line) ?? []
    const entry: { roles?: string[]; perm?: PermissionJson[] } = attempt(() => JSON.parse(json)) ?? {}
    if (kind === 'user') users.set(name, entry.roles ?? [])
    if (kind === 'role') roles.set(name, entry.perm?.map(parsePermission) ?? [])
  }
  return { users, roles }
}

/** `root`, followed by the common name of the installed admin certificate if that differs. */
export const adminUsers = async (member: Host): Promise<string[]> => {
  const admin = inspectCertificate((await member.text(pair('client').certificate)) ?? '')
  return [...new Set([ADMIN_USER, admin?.commonName ?? ADMIN_USER])]
}

/** Tries a read with the server certificate, which has no user. etcd 3.4 has no `auth status`. */
export const isAuthEnabled = async (member: Host): Promise<boolean> => {
  const { certificate, key } = pair('server')
  const output = await member.output(sh`etcdctl --cert=${certificate} --key=${key} get x 2>&1 || :`)
  return output?.includes('permission denied') === true
}

/** Valid certificates in the PKI directory that authentication would lock out. */
export const certificatesWithoutUser = async (member: Host) => {
  const { cluster } = member
  const [admins, { users }] = await Promise.all([adminUsers(member), readUsersAndRoles(member)])
  const known = [...admins, ...clientNames(cluster), ...users.keys()]
  const cas = certificatesIn(wantedCas(cluster, 'client'))
  return validClientCertificates(cluster, cas).filter(
    // Each folder in access gets a user, also if its certificate has no common name.
    ({ commonName = '', path }) => !path.startsWith('access/') && !known.includes(commonName),
  )
}
