import { failed, type Problem, refused, runbookCommand, warning } from '../../../../../lib/errors/problem.ts'
import { addressesOf } from '../../../../../lib/resources/network.ts'
import { onHost, showLog } from '../../../../../lib/ssh/arguments.ts'
import { asWord } from '../../../../../lib/steps/answers.ts'
import type { Cluster, Host } from '../../../../../lib/steps/host.ts'
import { waitFor } from '../../../../../lib/steps/wait.ts'
import { isEnabled, unitCondition } from '../../nodes/health.ts'
import type { Condition, NodeState } from '../../nodes/layout.ts'
import { findPatroniOn } from './find.ts'
import { readPatroniKeys } from './keys.ts'
import type { Watch } from './vip-manager.ts'

// Whether the virtual IP of vip-manager is on the primary, and can follow it.

/** Seconds for which a switchover can leave the address on the wrong node. vip-manager checks its address every 10 s. */
const SWITCHOVER = 15

type Manager = Watch & { node: Host; condition: Condition; isEnabled: boolean }
type Node = { node: Host; prefix: string; name: string; managers: Manager[] }

/** Leaves out a node that cannot be read, which has its own problem. */
async function readManagers(states: NodeState[]): Promise<Node[]> {
  const read = async ({ node, folder, delivery }: NodeState) => {
    const found = delivery?.identity && (await findPatroniOn(node, folder))
    if (!found) return []
    const managers = found.watches.map(async watch => ({
      ...{ ...watch, node },
      condition: await unitCondition(node, watch.unit),
      isEnabled: isEnabled(await node.unit(watch.unit)),
    }))
    return { node, prefix: found.prefix, name: found.name, managers: await Promise.all(managers) }
  }
  return (await Promise.all(states.map(read))).flat()
}

const isInUse = ({ condition, isEnabled }: Manager) =>
  isEnabled || condition === 'works' || condition === 'broken'

const restart = ({ node, unit }: Manager) => onHost(node, `systemctl restart ${unit}`)

async function wrongTrigger({ prefix, name }: Node, manager: Manager): Promise<Problem | undefined> {
  const { node, unit, file = 'its settings', keys, values } = manager
  const wrong = (message: string, setting: string) =>
    refused(`${unit} on ${node.name} ${message}, so the virtual IP cannot follow the primary`, {
      kind: 'vip-manager-misconfigured',
      next: [
        `in ${file}, set ${setting}, in each line that has it. Then restart the unit, and give it its credentials:`,
        restart(manager),
        runbookCommand('13-client-access'),
        'If you no longer use that unit, stop and disable it instead.',
      ],
    })
  const key = keys.find(one => one !== `${prefix}leader`)
  if (key !== undefined) return wrong(`watches the key ${asWord(key)}`, `the trigger key to ${prefix}leader`)
  const value = (values.length ? values : [await node.output('uname -n')]).find(one => one !== name)
  if (value !== undefined)
    return wrong(`waits for the leader ${asWord(value)}`, `the trigger value to ${asWord(name)}`)
}

const wrongTriggers = async (nodes: Node[]) =>
  (
    await Promise.all(
      nodes.flatMap(one => one.managers.filter(isInUse).map(manager => wrongTrigger(one, manager))),
    )
  ).flatMap(problem => problem ?? [])

const hasFailed = ({ node, unit }: Manager, level: typeof failed) =>
  level(`${unit} on ${node.name} has failed, so the virtual IP cannot follow the primary`, {
    kind: 'node-broken',
    next: [`find the cause on ${node.name}, and restart the unit:`, showLog(node, unit, 50)],
  })

/** What a delivery cannot repair. A broken unit fails no delivery, so it is a warning. */
export async function unusableVipManager(states: NodeState[]): Promise<Problem | undefined> {
  const nodes = await readManagers(states)
  const [first, ...others] = await wrongTriggers(nodes)
  if (first) {
    const all = [first, ...others]
    const next = all.slice(0, 10).map(({ details }) => details.next)
    return refused(all.map(({ message }) => message).join('\n'), { next })
  }
  const broken = nodes.flatMap(one => one.managers).find(one => one.condition === 'broken' && one.isEnabled)
  return broken && !broken.node.wouldChange(`process ${broken.unit}`) ? hasFailed(broken, warning) : undefined
}

/** Nothing while the cluster has no leader. */
async function misplacedAddresses(cluster: Cluster, prefix: string, nodes: Node[]): Promise<Problem[]> {
  const { leader } = await readPatroniKeys(cluster, prefix)
  const primary = nodes.find(({ name }) => name === String(leader?.value))
  if (!leader) return []
  const misplaced = (message: string, manager: Manager) =>
    failed(message, {
      kind: 'vip-misplaced',
      next: [
        'restart vip-manager there. If that does not help, read its log:',
        restart(manager),
        showLog(manager.node, manager.unit, 50),
      ],
    })
  const check = async (one: Node) => {
    const { node, managers } = one
    const present = managers.length ? (await addressesOf(node)).map(({ address }) => address) : []
    return managers.flatMap(manager => {
      const { address } = manager
      if (!address || present.includes(address) === (one === primary)) return []
      if (one !== primary)
        return misplaced(
          `The virtual IP ${address} of Patroni (${prefix}) is on ${node.name}, which is not the primary`,
          manager,
        )
      return nodes.some(other => other.managers.some(isInUse))
        ? misplaced(
            `The virtual IP ${address} of Patroni (${prefix}) is not on its primary ${node.name}`,
            manager,
          )
        : []
    })
  }
  const problems = (await Promise.all(nodes.map(check))).flat()
  if (!primary || primary.managers.length || !nodes.some(({ managers }) => managers.some(isInUse)))
    return problems
  const without = failed(
    `The primary ${primary.node.name} of Patroni (${prefix}) has no vip-manager, so it lacks the virtual IP`,
    {
      kind: 'vip-misplaced',
      next: `start vip-manager on ${primary.node.name}, or move the primary with patronictl switchover`,
    },
  )
  return [without, ...problems]
}

async function ofCluster(prefix: string, nodes: Node[]): Promise<Problem[]> {
  // With the copy of the cluster that status reads, a wait would get the same answers again.
  const { cluster } = nodes[0]!.node
  const managers = nodes.flatMap(one => one.managers)
  if (!managers.some(isInUse)) return []
  const causes = [
    ...(await wrongTriggers(nodes)),
    // The client's own finding has each enabled unit that gets its files.
    ...managers
      .filter(one => one.condition === 'broken' && !one.isEnabled)
      .map(one => hasFailed(one, failed)),
  ]
  const stopped = managers
    .filter(({ condition }) => condition === 'stopped' || condition === 'new')
    .map(({ node, unit }) =>
      warning(`${unit} does not run on ${node.name}, so the virtual IP cannot follow the primary there`, {
        kind: 'vip-manager-stopped',
        next: onHost(node, `systemctl start ${unit}`),
      }),
    )
  const misplaced = () => misplacedAddresses(cluster, prefix, nodes)
  // With a known cause, status need not wait for the end of a switchover.
  const isWrong = causes.length > 0 || managers.some(({ condition }) => condition === 'broken')
  const addresses = isWrong ? [] : await waitFor(cluster, misplaced, SWITCHOVER)
  return [...causes, ...stopped, ...addresses]
}

/** For status, from the nodes of one client. */
export async function virtualIpFindings(states: NodeState[]): Promise<Problem[]> {
  const clusters = Map.groupBy(await readManagers(states), ({ prefix }) => prefix)
  return (await Promise.all([...clusters].map(([prefix, nodes]) => ofCluster(prefix, nodes)))).flat()
}
