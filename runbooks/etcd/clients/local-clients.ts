import { failed, firstFailure, type Problem } from '../../../lib/errors/problem.ts'
import { onHost, showLog } from '../../../lib/ssh/arguments.ts'
import { INTEGER } from '../../../lib/steps/answers.ts'
import { type Cluster, type Host, oneOfEachMachine, reachable } from '../../../lib/steps/host.ts'
import { sh } from '../../../lib/steps/script.ts'
import { waitFor } from '../../../lib/steps/wait.ts'
import { attempt } from '../../../lib/util/functions.ts'
import { linesOf } from '../../../lib/util/text.ts'
import { MAX_UNITS, UNIT_NAME } from '../cluster/dependent-units.ts'
import { writeJson } from '../cluster/marker.ts'
import { hostsOf } from '../inventory/cluster.ts'
import { stateDirectory } from '../inventory/paths.ts'

// The clients on a machine must work again after its restart or reboot. A marker file names them until they do.
// A service only has to run, because an idle client connects with its next request.

const MARKER = `${stateDirectory}/clients`
/** These must also be connected, to any member or load balancer. See local-clients.sh. */
const PROGRAMS = ['kube-apiserver', 'patroni']
/** Seconds. A gRPC client waits up to 120 s between two attempts to connect. */
const RECONNECT_TIMEOUT = 150

const portsOf = ({ cluster: { etcd, haproxy, loadBalancers } }: Host) => [
  ...new Set([etcd.clientPort, ...(loadBalancers.length ? [haproxy.port] : [])]),
]

const validNames = (names: unknown): string[] =>
  [...new Set([names].flat())]
    .filter((name): name is string => typeof name === 'string')
    .filter(name => PROGRAMS.includes(name) || UNIT_NAME.test(name))
    .slice(0, MAX_UNITS)

/** The clients that no run has seen working since the last stop on this machine. */
export const unverifiedClients = async (host: Host): Promise<string[]> => {
  const text = await host.text(MARKER)
  return validNames(attempt(() => JSON.parse(text ?? '').clients))
}

async function faultOfService(host: Host, name: string) {
  const { ActiveState, MainPID = '0', LoadState, UnitFileState } = await host.unit(name)
  // Nothing starts a static unit again after it has done its work.
  if (LoadState === 'not-found' || (ActiveState === 'inactive' && UnitFileState === 'static')) return
  if (ActiveState !== 'active' && ActiveState !== 'reloading') return 'does not run'
  if (MainPID === '0' || !INTEGER.test(MainPID)) return
  if (!(await host.test(sh`has_stayed_up ${MainPID} || exit 1`))) return 'has not stayed up'
}

async function faultOfProgram(host: Host, name: string) {
  const connected = await host.output(sh`connected_programs ${portsOf(host)}`)
  if (!linesOf(connected).includes(name)) return 'is not connected to etcd'
}

/** A client that worked before the last restart or reboot on this machine, and does not work now. */
async function brokenClient(host: Host): Promise<Problem | undefined> {
  const problems = (await unverifiedClients(host)).map(async name => {
    const isProgram = PROGRAMS.includes(name)
    const fault = await (isProgram ? faultOfProgram : faultOfService)(host, name)
    if (!fault) return
    return failed(`${name} on ${host.name} ${fault}`, {
      kind: 'local-client',
      because: `it worked before the last restart or reboot on ${host.name}`,
      state: 'no run restarts or reboots another machine until this client works',
      next: [
        `repair ${name} on ${host.name}.${isProgram ? '' : ' To find the cause:'}`,
        !isProgram && showLog(host, name),
        'If this client is no longer needed there:',
        onHost(host, `rm ${MARKER}`),
      ],
    })
  })
  return firstFailure(problems)
}

/** One host of each machine that ssh reaches. */
export const machinesOf = (cluster: Cluster): Host[] => oneOfEachMachine(reachable(hostsOf(cluster)))

/** The clients that an earlier stop has broken. `stopping` leaves out its own machine, whose next stop may be the repair. */
export const brokenClients = (cluster: Cluster, stopping?: Host[]): Promise<Problem | undefined>[] =>
  machinesOf(cluster)
    .filter(({ machine }) => stopping?.some(host => host.machine !== machine) ?? true)
    .map(brokenClient)

/** Call it inside a step, before the stop. `units` are further units that must run again. */
export async function recordLocalClients(host: Host, units: string[] = []): Promise<void> {
  const others = machinesOf(host.cluster).filter(({ machine }) => machine !== host.machine)
  const [connected, earlier, ...ofOthers] = await Promise.all([
    host.output(sh`local_clients ${portsOf(host)}`),
    ...[host, ...others].map(unverifiedClients),
  ])
  // The operator may have repaired the clients at which an earlier run has stopped.
  for (const [at, other] of others.entries())
    if (ofOthers[at]!.length && !(await brokenClient(other))) await other.change`remove_file ${MARKER}`
  const clients = validNames([...earlier!, ...linesOf(connected), ...units])
  if (clients.length) await host.change`${writeJson(MARKER, { clients })}`
}

/** Call it inside a step, when the machine is healthy again. @throws Problem exit 1 if a recorded client does not work */
export async function awaitLocalClients(host: Host): Promise<void> {
  if (!(await unverifiedClients(host)).length) return
  const problem = await firstFailure(waitFor(host.cluster, () => brokenClient(host), RECONNECT_TIMEOUT))
  if (problem) {
    const next = [problem.details.next, 'Then run the same command again.']
    throw failed(problem.message, { ...problem.details, next })
  }
  await host.change`remove_file ${MARKER}`
}
