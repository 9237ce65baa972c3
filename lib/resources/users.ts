import type { Resource } from '../steps/ensure.ts'
import { sh } from '../steps/script.ts'

/** A system user with a group of the same name and no shell. */
export const user =
  (name: string, home: string): Resource =>
  async host => {
    const [entry, newGroup] = await Promise.all([
      host.output(sh`getent passwd -- ${name} || read_failed getent 2`),
      group(name)(host),
    ])
    if (entry !== undefined) return newGroup
    return { resource: `user ${name}`, how: 'create', script: sh`make_user ${name} ${home}` }
  }

/** A system group. A group from a directory service also counts. */
export const group =
  (name: string): Resource =>
  async host => {
    if ((await host.output(sh`getent group -- ${name} || read_failed getent 2`)) !== undefined) return
    return { resource: `group ${name}`, how: 'create', script: sh`make_group ${name}` }
  }
