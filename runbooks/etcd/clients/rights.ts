import { asWord } from '../../../lib/steps/answers.ts'
import type { Access } from '../inventory/cluster.ts'
import { type Permission, permissionsFor, roleOf } from './access.ts'

/** The roles of each user, and the permissions of each role. */
export type UsersAndRoles = { users: Map<string, string[]>; roles: Map<string, Permission[]> }

/** `wanted` is a prefix. `held` can also be a single key, or all keys from its first key on. */
const covers = ({ range: [from = '', to = ''] }: Permission, { range: [key = '', end] }: Permission) =>
  from <= key && (end === undefined ? key < to : end !== '--from-key' && end <= to)

/** What a client may do now, and `access` does not allow. Each entry completes the sentence "The client loses …". */
export const excessRights = (name: string, access: Access, { users, roles }: UsersAndRoles): string[] => {
  if (access.all) return []
  const granted = users.get(name) ?? []
  const own = roleOf(name, access)
  const wanted = permissionsFor(access)
  const permissions = (granted.includes(own) ? (roles.get(own) ?? []) : []).flatMap(held => {
    const lost = ['read', 'write'].filter(
      type => held.type.includes(type) && !wanted.some(one => one.type.includes(type) && covers(one, held)),
    )
    return lost.length ? `${lost.join(' and ')} access to ${asWord(held.range[0]) || 'all keys'}` : []
  })
  const others = granted.filter(role => role !== own)
  return [
    ...others.map(role => (role === 'root' ? 'full access (the role root)' : `the role ${asWord(role)}`)),
    ...permissions,
  ]
}
