import { type Problem, refused, runbookCommand, warning } from '../../../../lib/errors/problem.ts'
import type { Cluster, Host } from '../../../../lib/steps/host.ts'
import { sh } from '../../../../lib/steps/script.ts'
import { inspect, serving } from '../../cluster/state.ts'
import { LOGIN } from '../../inventory/formats.ts'
import type { ClientFolder } from '../access.ts'
import type { Condition } from './layout.ts'
import { unknownLayout } from './processes.ts'

// etcd comes before its clients. So a client that has no keys yet need not run, and need not be installed.

/** False if etcd does not answer. Each --etcd-prefix of Kubernetes starts with a slash. */
const isUnused = async (cluster: Cluster, { access: { all, kubernetes, read, write } }: ClientFolder) => {
  const [member] = serving(await inspect(cluster))
  const prefixes = all ? [kubernetes ? '/' : ''] : [...read, ...write]
  return (await member?.tryOutput(sh`has_keys ${prefixes}`))?.text === 'no'
}

/** A client that only reads or locks has no keys, although it works. */
const isConnected = async ({ cluster: { etcd, haproxy }, output }: Host) => {
  const ports = [...new Set([etcd.clientPort, haproxy.port])]
  return (await Promise.all(ports.map(port => output(sh`program_sockets ${port}`)))).some(Boolean)
}

/** A warning for a client without keys, and a refusal for any other. `how` starts the client. */
export const notRunning = async (node: Host, folder: ClientFolder, message: string, how: string) =>
  (await isUnused(node.cluster, folder))
    ? warning(message, { next: [`${how}. Then let a run verify it:`, runbookCommand('all')] })
    : refused(message, { next: `${how}. Then run the same command again` })

/** For the result of `notRunning`. A client that has keys may run in a way that the run does not find. */
export const conditionIfAbsent = ({ level }: Problem): Condition => (level === 'warn' ? 'new' : 'unknown')

/** @throws Problem exit 5 if the client may run: a slip in the inventory must not change a working node */
export const notInstalled = async (node: Host, folder: ClientFolder, message: string): Promise<Problem> => {
  const how = `install the client there, or correct access.${folder.user} in the inventory`
  if (!(await isUnused(node.cluster, folder)) || (await isConnected(node)))
    throw refused(message, { next: `${how}. Then run the same command again` })
  return warning(message, { next: [`${how}. Run this before you start the client:`, runbookCommand('all')] })
}

/** The account that owns the client's key. It is root until the client is installed. @throws as `notInstalled` */
export async function ownerOfKey(node: Host, folder: ClientFolder, user: string, key: string) {
  const group = await node.output(sh`id -gn -- ${user} || [ $? = 1 ]`)
  if (group && !LOGIN.test(group)) throw unknownLayout(`the group of ${user} has no usual name`)
  if (group) return { user, group }
  const missing = await notInstalled(node, folder, `${node.name} has no Unix account ${user}`)
  const { owner = 'root' } = (await node.file(key)) ?? {}
  if (owner !== 'root') throw refused(missing.message, missing.details)
  return { user: 'root', group: 'root', missing }
}
