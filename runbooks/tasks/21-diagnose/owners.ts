import { unlessInterrupted } from '../../../lib/errors/problem.ts'
import { asName } from '../../../lib/steps/answers.ts'
import type { Cluster, Host } from '../../../lib/steps/host.ts'
import { sh } from '../../../lib/steps/script.ts'
import { linesOf } from '../../../lib/util/text.ts'
import { clientFolders } from '../../etcd/clients/access.ts'
import { programOf } from '../../etcd/clients/programs/index.ts'
import { nodeSpecs } from '../../etcd/inventory/cluster.ts'
import { type End, parseEnd } from './sample.ts'

// A member sees only addresses. The machine at the other end knows which unit has each connection.

/** `client` is the name in the inventory. A login and a pod have no `unit`. */
export type Owner = { machine: string; end: End; unit?: string; client?: string }

/** The only client of the inventory that has this unit or this program on this machine. */
function clientOf({ cluster, machine }: Host, unit: string, program: string) {
  const [client, another] = clientFolders(cluster).filter(
    folder =>
      (folder.access.unit ? folder.access.unit === unit : programOf(folder).process === program) &&
      nodeSpecs(cluster, folder.access).some(node => node.machine === machine),
  )
  return another ? undefined : client?.user
}

/** Reads the output of `socket_owners`. */
export function parseOwners(host: Host, text: string): Owner[] {
  const known = new Map<string, string | undefined>()
  return [...new Set(linesOf(text))].flatMap(line => {
    const [local, unit = '-', program = ''] = line.split(' ')
    const end = parseEnd(local)
    if (!end) return []
    const client = known.getOrInsertComputed(`${unit} ${program}`, () => clientOf(host, unit, program))
    return { machine: host.machine, end, unit: unit === '-' ? undefined : asName(unit), client }
  })
}

/** A machine that cannot be read has no owners, so its clients are shown by their address. `withShort` make short connections. */
export async function readOwners({ etcd, haproxy }: Cluster, machines: Host[], withShort: string[]) {
  const filter = `( dport = :${etcd.clientPort} or dport = :${haproxy.port} )`
  const read = async (host: Host) =>
    parseOwners(host, await host.output(sh`socket_owners ${filter} ${withShort}`))
  const all = machines.map(host => read(host).catch((error): Owner[] => unlessInterrupted(error) && []))
  return (await Promise.all(all)).flat()
}
