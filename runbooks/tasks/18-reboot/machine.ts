import { failed } from '../../../lib/errors/problem.ts'
import { onHost } from '../../../lib/ssh/arguments.ts'
import { BOOT_ID } from '../../../lib/steps/boot.ts'
import { type Host, onAll } from '../../../lib/steps/host.ts'
import type { Script } from '../../../lib/steps/script.ts'
import { attempt } from '../../../lib/util/functions.ts'
import { writeJson } from '../../etcd/cluster/marker.ts'
import { inspectMember } from '../../etcd/cluster/state.ts'
import { hostsOf } from '../../etcd/inventory/cluster.ts'
import { rebootMarker } from '../../etcd/inventory/paths.ts'
import { holdsVirtualIp } from '../../etcd/network/virtual-ip.ts'

// A member and a load balancer can share a machine. Its first host then stands for the machine.

/** Milliseconds. An older marker file belongs to an abandoned run, and must not make a new run skip the machine. */
const RESUME_WITHIN = 24 * 3600_000

/** All hosts of the inventory on this machine, the member first. */
export const hostsOn = ({ cluster, machine }: Host): Host[] =>
  hostsOf(cluster).filter(host => host.machine === machine)

/** The member and the load balancer on this machine. */
export const rolesOf = (machine: Host): { member?: Host; loadBalancer?: Host } =>
  Object.fromEntries(hostsOn(machine).map(host => [host.role, host]))

/** The machines of these hosts. The leader and the holder of the virtual IP are last, so that each moves only once. */
export const machinesInOrder = async (hosts: Host[]): Promise<Host[]> => {
  const machines = [...new Set(hosts.map(host => hostsOn(host)[0]!))]
  const ranked = await onAll(machines, async machine => {
    const isLeader = machine.role === 'member' && (await inspectMember(machine)).status?.isLeader
    // The holder of the virtual IP may be a member. If it came later, it could become the leader and need a second transfer.
    if (isLeader && !rolesOf(machine).loadBalancer) return { machine, rank: 2 }
    return { machine, rank: isLeader || (await holdsVirtualIp(machine)) ? 1 : 0 }
  })
  return ranked.sort((a, b) => a.rank - b.rank).map(({ machine }) => machine)
}

/** A script that records the current boot. The marker file stays until all machines are done. */
export const markTurn = async (machine: Host): Promise<Script> =>
  writeJson(rebootMarker, { boot: await machine.text(BOOT_ID), at: Date.now() })

/** Whether the machine has booted since an unfinished run began its turn. */
export const wasRebooted = async (machine: Host): Promise<boolean> => {
  const [text = '', boot] = await Promise.all([machine.text(rebootMarker), machine.text(BOOT_ID)])
  const marker = attempt((): { boot: string; at: number } => JSON.parse(text))
  return !!marker && marker.boot !== boot && Date.now() - marker.at < RESUME_WITHIN
}

/** Whether installed updates need a reboot. @throws Problem exit 1 if dnf cannot report that */
export const needsReboot = async (machine: Host): Promise<boolean> => {
  const output = await machine.output('needs_reboot')
  if (output === 'yes' || output === 'no') return output === 'yes'
  throw failed(`Cannot detect whether ${machine.name} needs a reboot`, {
    host: machine.name,
    command: 'dnf needs-restarting -r',
    output,
    state: `${machine.name} was not rebooted`,
    next: [
      'leave out --if-needed. Or, if dnf lacks that command, run:',
      onHost(machine, 'dnf -y install dnf-plugins-core'),
    ],
  })
}
