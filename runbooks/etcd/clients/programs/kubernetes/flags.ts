import { dirname } from 'node:path'
import { type Problem, paste, refused } from '../../../../../lib/errors/problem.ts'
import { onHost } from '../../../../../lib/ssh/arguments.ts'
import type { Host } from '../../../../../lib/steps/host.ts'
import type { ClientFolder } from '../../access.ts'
import { originsOf } from '../../nodes/endpoints.ts'
import type { NodeFile } from '../../nodes/layout.ts'
import { settingsFile } from '../../nodes/settings.ts'
import { type Apiserver, FILE_FLAGS, PLACES } from './apiserver.ts'
import { moveCopies, NAME, type Pod, withServers } from './pod.ts'
import { flagsInFolder, judgeServers, type Servers, serversInFolder } from './servers.ts'

// A run edits only --etcd-servers, and only in a manifest. k0s and the tools that write a unit would undo any other edit.

/** kube-apiserver uses one CA file and one certificate for all its etcd clusters. */
const otherOverrides = (node: Host) =>
  refused(`${NAME} on ${node.name} also uses another etcd, in --etcd-servers-overrides`, {
    because:
      'it has one certificate for both clusters, so the files of this cluster would lock it out of the other',
    next: 'move those resources into this cluster, and remove that flag. Or remove the key nodes, and give both clusters the same CA',
  })

const oldOverrides = (node: Host, folder: ClientFolder) =>
  refused(`--etcd-servers-overrides of ${NAME} on ${node.name} has a former member`, {
    next: ['give that flag these endpoints, or remove it:', paste(serversInFolder(folder).join(';'))],
  })

/** `obstacle`: why the run cannot replace the files in its flags. `isEditable`: the run only lacks the operator's yes. */
function wrongFlags(
  node: Host,
  folder: ClientFolder,
  servers: Servers,
  isEditable: boolean,
  obstacle?: string,
  pod?: Pod,
) {
  if (servers.isRight && !obstacle) return
  const ofFiles = flagsInFolder(folder).filter(line => FILE_FLAGS.some(name => line.startsWith(`--${name}=`)))
  const isRepeated =
    !servers.isRight && (pod?.command.filter(word => /^--etcd-servers(=|$)/.test(word)).length ?? 0) > 1
  return refused(`${NAME} on ${node.name} needs other flags`, {
    because:
      obstacle ??
      (servers.doubtful.length
        ? 'an endpoint in its --etcd-servers was never a host of this cluster, and does not answer or lacks https://'
        : 'its --etcd-servers has neither the current members nor the load balancers'),
    next: [
      pod && moveCopies(node, pod),
      isEditable && 'With --yes, a run edits the manifest. Otherwise:',
      isRepeated && 'the manifest has --etcd-servers more than once. Keep only one of them. Then:',
      'set these flags, on one node at a time, and restart it. Keep --etcd-prefix and all other flags:',
      !servers.isRight && paste(`--etcd-servers=${servers.wanted.join(',')}`),
      obstacle && ofFiles.map(paste),
      `The folder's README.md shows where they are.${obstacle ? ` A pod must mount ${dirname(PLACES.pair)}.` : ''} Then run the same command again.`,
    ],
  })
}

const notApplied = (node: Host, pod: Pod, isEditable: boolean) =>
  refused(`${NAME} on ${node.name} runs with other flags for etcd than ${pod.manifest.path} has`, {
    next:
      moveCopies(node, pod) ||
      (isEditable
        ? 'with --yes, a run restarts it'
        : [
            'after an edit, the kubelet needs up to a minute. If the old process stays, restart the kubelet:',
            onHost(node, 'systemctl restart kubelet'),
          ]),
  })

/** The old manifest is kept only for a rollback. The kubelet would start a copy in its directory. */
async function editedManifest(
  node: Host,
  pod: Pod,
  { isRight, wanted }: Servers,
): Promise<NodeFile | undefined> {
  const text = isRight && !pod.copies.length ? pod.manifest.text : withServers(pod, wanted)
  if (!text) return
  const file = await settingsFile(
    node,
    pod.manifest,
    { text, keys: [] },
    { group: 'root', hasPassword: false },
  )
  return { ...file, how: `set --etcd-servers=${wanted.join(',')}`, changesEndpoints: true }
}

export type FlagsPlan = {
  /** The manifest with the right endpoints, if the manifest or the process lacks them, and the operator has not declined. */
  manifest?: NodeFile
  /** Whether a run can give it other endpoints. */
  isEditable: boolean
  leftToDo?: Problem
}

/** `obstacle`: why the run cannot replace the files in its flags. @throws Problem if it also uses another etcd */
export async function planFlags(
  node: Host,
  folder: ClientFolder,
  apiserver: Apiserver,
  obstacle?: string,
): Promise<FlagsPlan> {
  const { pod, endpoints, differing } = apiserver
  const overrides = endpoints.overrides.flat()
  const [origins, servers, running] = await Promise.all([
    originsOf(node, folder, overrides),
    judgeServers(node, folder, endpoints.servers),
    differing && judgeServers(node, folder, differing.servers),
  ])
  if (overrides.some((entry, at) => origins[at] === 'foreign' && !endpoints.servers.includes(entry)))
    throw otherOverrides(node)

  const isDue = !servers.isRight || running?.isRight === false
  // While no edit is due, this shows whether new members would reach the manifest.
  const edit = { ...servers, isRight: servers.isRight && isDue }
  const edited =
    pod && !obstacle && !servers.doubtful.length ? await editedManifest(node, pod, edit) : undefined
  const manifest = isDue && node.cluster.runState.editsEndpoints !== false ? edited : undefined
  const isEditable = edited !== undefined
  const leftToDo = manifest
    ? undefined
    : (wrongFlags(node, folder, servers, isEditable, obstacle, pod) ??
      (pod && differing && notApplied(node, pod, isEditable && isDue)))
  return {
    manifest,
    isEditable,
    leftToDo: leftToDo ?? (origins.includes('former') ? oldOverrides(node, folder) : undefined),
  }
}
