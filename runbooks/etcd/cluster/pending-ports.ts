import { NO_CHANGE, type Problem, refused, runbookCommand } from '../../../lib/errors/problem.ts'
import { names } from '../../../lib/util/text.ts'
import type { Flags } from '../config/etcd-yaml.ts'
import { UPDATE_INVENTORY } from './member-list.ts'
import type { Member } from './state.ts'

// The firewall, HAProxy, etcdctls and the backups also have etcd's ports. So only all.ts can change a port.

/** The listeners of a member. */
export const USES = ['client', 'peer', 'metrics'] as const
export type PortUse = (typeof USES)[number]

/** The port of the `client`, `peer` or `metrics` listener. */
export const portIn = (flags: Flags, use: string): string | undefined =>
  /:(\d+)(,|$)/.exec(flags[`listen-${use}-urls`] ?? '')?.[1]

/** The port in the settings of a member, if the inventory has another port. */
export function otherPort(member: Member, use: PortUse): number | undefined {
  const port = Number(portIn(member.settings ?? {}, use))
  return port && port !== member.cluster.etcd[`${use}Port`] ? port : undefined
}

/** `otherPort`, but only for a member with data. */
export const oldPort = (member: Member, use: PortUse): number | undefined =>
  member.hasData && !member.isBootstrapping ? otherPort(member, use) : undefined

/** The ports of the inventory that no member has yet. Another port on only some members is a change to finish or to repair. */
export function newPorts(members: Member[]): PortUse[] {
  const known = members.filter(member => member.hasData && member.settings)
  return USES.filter(use => known.length && known.every(member => oldPort(member, use)))
}

/** One of these members does not have a port of the inventory yet. */
export function pendingPort(members: Member[], uses: readonly PortUse[] = USES): Problem | undefined {
  for (const use of uses) {
    const behind = members.filter(member => oldPort(member, use))
    if (!behind[0]) continue
    const [old, wanted] = [oldPort(behind[0], use), behind[0].cluster.etcd[`${use}Port`]]
    const cutsOffClients = members.some(member => oldPort(member, 'client'))
    return refused(`etcd.${use}Port is ${wanted} in the inventory, but ${old} on ${names(behind)}`, {
      because: 'the members, the firewall, HAProxy and the backups must get a new port in the same run',
      state: NO_CHANGE,
      next: [
        UPDATE_INVENTORY,
        `Otherwise undo the edit, or apply it${cutsOffClients ? ' with an outage for the clients' : ''}:`,
        runbookCommand('all', cutsOffClients && '--allow-downtime'),
      ],
    })
  }
}
