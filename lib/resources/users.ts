import { gather } from '../steps/facts.ts'
import type { Host } from '../steps/host.ts'
import { sh } from '../steps/script.ts'

/** Whether the host has a user and a group with this name. Those of a directory service also count. */
export const readAccount = (host: Host, name: string) =>
  gather({
    hasUser: host.output(sh`getent passwd -- ${name} || [ $? = 2 ]`).then(Boolean),
    hasGroup: host.output(sh`getent group -- ${name} || [ $? = 2 ]`).then(Boolean),
  })
