import { asWord } from '../../../lib/steps/answers.ts'
import type { Access } from '../inventory/cluster.ts'
import { type Permission, permissionsFor } from './access.ts'

/** The roles of each user, and the permissions of each role. */
export type UsersAndRoles = { users: Map<string, string[]>; roles: Map<string, Permission[]> }

/** A range is a prefix, a single key, or all keys from its first key on. */
const covers = ({ range: [from = '', to = ''] }: Permission, { range: [key = '', end] }: Permission) =>
  from <= key && (to === '--from-key' || (end === undefined ? key < to : end !== '--from-key' && end <= to))

/** What `permissions` allow, and `others` do not: `write access to /billing/`. */
const beyond = (permissions: Permission[], others: Permission[]): string[] =>
  permissions.flatMap(permission => {
    const types = ['read', 'write'].filter(
      type =>
        permission.type.includes(type) &&
        !others.some(other => other.type.includes(type) && covers(other, permission)),
    )
    return types.length ? `${types.join(' and ')} access to ${asWord(permission.range[0]) || 'all keys'}` : []
  })

const heldBy = (name: string, { users, roles }: UsersAndRoles): Permission[] =>
  (users.get(name)?.includes(name) && roles.get(name)) || []

/** What a client may do now, and `access` does not allow. Each entry completes the sentence "The client loses …". */
export const excessRights = (name: string, access: Access, found: UsersAndRoles): string[] => {
  if (access.all) return []
  const others = found.users.get(name)?.filter(role => role !== name) ?? []
  return [
    ...others.map(role => (role === 'root' ? 'full access (the role root)' : `the role ${asWord(role)}`)),
    ...beyond(heldBy(name, found), permissionsFor(access)),
  ]
}

/** What `access` allows, and the client may not do now. Each entry completes the sentence "The client gets …". */
export const missingRights = (name: string, access: Access, found: UsersAndRoles): string[] => {
  if (found.users.get(name)?.includes('root')) return []
  return access.all ? ['full access'] : beyond(permissionsFor(access), heldBy(name, found))
}
