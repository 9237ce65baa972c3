import { failed, notice, type Problem, refused, stopIf, warning } from '../../../../../lib/errors/problem.ts'
import { type Host, lastLines } from '../../../../../lib/steps/host.ts'
import { type Script, sh } from '../../../../../lib/steps/script.ts'
import { names } from '../../../../../lib/util/text.ts'
import type { ClientFolder } from '../../access.ts'
import type { Layout, NodeState } from '../../nodes/layout.ts'
import { type Apiserver, readyzOf } from './apiserver.ts'
import { NAME } from './pod.ts'

// After one SIGTERM, kube-apiserver finishes its open requests. After a second, it exits immediately.

/** Seconds in which a kubelet stops the pod of a changed manifest. It reads its directory at least every 20 s. */
const KUBELET_STOPS = 25
/** Seconds in which a kubelet starts the next pod. It tries every 10 to 15 s. */
const KUBELET_STARTS = 20
/** Seconds instead of both, for a pod that does not serve. */
const WHILE_DOWN = 3
/** Seconds in which a load balancer notices a ready node. That allows for two checks, 15 s apart. */
const NOTICED = 30

/**
 * A kubelet delays a pod that has crashed by up to five minutes, and replaces no pod until it has reached the API once.
 * Its restart ends both, and leaves all pods running. `isEdited`: the manifest may have changed.
 */
export function restartScript(apiserver: Apiserver, isDown: boolean, isEdited: boolean): Script {
  const { process, pod } = apiserver
  const { unit } = process ?? {}
  if (unit)
    return sh`
      systemctl reset-failed ${unit} 2>/dev/null || :
      systemctl restart ${unit} --no-block
      wait_ready ${unit}`
  const [toStop, toStart] = isDown ? [WHILE_DOWN, WHILE_DOWN] : [KUBELET_STOPS, KUBELET_STARTS]
  const stop = sh`stop_program ${NAME} ${pod && isEdited ? toStop : 0} ${readyzOf(apiserver)}`
  const kubelet = pod?.kubelet?.unit
  if (!kubelet) return stop
  return sh`
    ${stop}
    starts_within ${toStart} ${NAME} || systemctl restart ${kubelet}`
}

/** A sentence for each question that leads to a restart. Undefined unless the control plane has only one node. */
export const restartOutage = ({ access: { nodes = [] } }: ClientFolder): string | undefined =>
  nodes.length === 1
    ? `${nodes[0]} has the only ${NAME}, so the API of Kubernetes is down for one to two minutes with each restart.`
    : undefined

const lastReady = (node: Host, others: NodeState[]) =>
  refused(`${node.name} has the last ${NAME} that is ready, and its files need a restart`, {
    next: `repair ${names(others.map(one => one.node))}, or remove it from the nodes. Then run the same command again`,
  })

const withoutKubelet = (node: Host) =>
  refused(`The kubelet does not run on ${node.name}, so ${NAME} would not start again`, {
    next: 'start the kubelet. Then run the same command again',
  })

const mayRestartKubelet = (node: Host) =>
  notice(`The kubelet on ${node.name} restarts if it does not start the new pod. All other pods keep running`)

const isReady = ({ delivery }: NodeState) => delivery !== undefined && !delivery.isDown
/** Such a node has its turn before any ready node. */
const awaitsRepair = ({ delivery }: NodeState) => delivery?.isDown && delivery.restarts.length > 0

/** When this kube-apiserver may restart, and when the next node may follow. */
export function restartRules(
  node: Host,
  folder: ClientFolder,
  apiserver: Apiserver,
  isDown: boolean,
): Pick<Layout, 'restartObstacle' | 'beforeRestarts'> {
  const obstacle = (others: NodeState[], serves = isReady): Problem | undefined => {
    if (apiserver.pod && !apiserver.pod.kubelet) return withoutKubelet(node)
    return isDown || !others.length || others.some(serves) ? undefined : lastReady(node, others)
  }
  const notSteady = async () => {
    const waiting = node.change({ timeout: 6 * NOTICED, nothrow: true })
    const result = await waiting`wait_steady ${NOTICED} ${readyzOf(apiserver)}`
    return !result.ok && failed(`${NAME} does not stay ready`, { output: lastLines(result) })
  }
  return {
    restartObstacle: async others => obstacle(others),
    beforeRestarts: async ({ options, report }, restarts, readOthers) => {
      if (!restarts.length) return {}
      const others = await readOthers()
      // A dry run has repaired no node.
      await stopIf(obstacle(others, one => isReady(one) || Boolean(options.dryRun && awaitsRepair(one))))
      const outage = !isDown && restartOutage(folder)
      await report(outage ? warning(outage) : undefined)
      if (apiserver.pod?.kubelet?.unit) await report(mayRestartKubelet(node))
      return others.length && !others.some(awaitsRepair) ? { unavailable: notSteady } : {}
    },
  }
}
