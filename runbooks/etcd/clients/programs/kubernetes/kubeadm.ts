import { DECLINED } from '../../../../../lib/cli/prompts.ts'
import {
  PERMANENT,
  type Problem,
  paste,
  refused,
  runbookCommand,
  unlessInterrupted,
  warning,
} from '../../../../../lib/errors/problem.ts'
import type { Host } from '../../../../../lib/steps/host.ts'
import type { Run } from '../../../../../lib/steps/run.ts'
import { sh, upload } from '../../../../../lib/steps/script.ts'
import { waitFor } from '../../../../../lib/steps/wait.ts'
import { attempt } from '../../../../../lib/util/functions.ts'
import { command } from '../../../../../lib/util/quote.ts'
import { names } from '../../../../../lib/util/text.ts'
import { parseYaml } from '../../../config/formats.ts'
import { yaml } from '../../../config/yaml.ts'
import { bracket } from '../../../inventory/formats.ts'
import { entriesIn } from '../../nodes/endpoints.ts'
import type { NodeState } from '../../nodes/layout.ts'
import { asValues } from '../../nodes/settings.ts'
import { findApiserver } from './apiserver.ts'
import { KUBESPRAY_DIRECTORY } from './layout.ts'
import { restartOutage } from './restart.ts'
import { hasName, judgeServers, serversInFolder } from './servers.ts'

// `kubeadm upgrade` and `kubeadm join` write the manifest again, with the endpoints in the ConfigMap kubeadm-config.
// The runs change that through the API of Kubernetes. Its keys in etcd are its own.

const CONFIG_MAP = '/api/v1/namespaces/kube-system/configmaps/kubeadm-config'
/** Seconds. After a restore, kube-apiserver can restart by itself. */
const TIMEOUT = 90

/** After a no, and without a terminal, the run keeps the manifests, and delivers the other files. */
export async function askToEditManifests({ cluster, agree, report }: Run, nodes: NodeState[]) {
  const due = nodes.filter(({ delivery }) => delivery?.files.some(file => file.changesEndpoints))
  if (!due.length) return false
  const ofKubespray = due.filter(({ delivery }) => delivery!.files[0]!.path.startsWith(KUBESPRAY_DIRECTORY))
  await report(
    ofKubespray[0] &&
      warning('kubespray would bring the old endpoints back', {
        next: [
          'before its next run, change this variable:',
          paste(`etcd_access_addresses: ${serversInFolder(ofKubespray[0].folder).join(',')}`),
        ],
      }),
  )
  const where = names(due.map(({ node }) => node))
  const question = [
    `kube-apiserver restarts on ${where}${due.length > 1 ? ', one node at a time' : ''}.`,
    !due[0]!.delivery!.isDown && restartOutage(due[0]!.folder),
    'If a pod does not start, its kubelet restarts too. Change --etcd-servers in its manifest?',
  ]
    .filter(Boolean)
    .join(' ')
  cluster.runState.editsEndpoints ??= await agree(question).then(
    () => true,
    error => ([PERMANENT, DECLINED].includes(error.kind) ? false : Promise.reject(error)),
  )
  return cluster.runState.editsEndpoints === true
}

/** The start of a request from this node. Undefined unless kubeadm has written its pod. */
async function requestFrom(node: Host) {
  const { pod, address = '', port } = (await findApiserver(node)) ?? {}
  const annotations = asValues(asValues(pod?.manifest.values['metadata'])?.['annotations']) ?? {}
  const isOfKubeadm = Object.keys(annotations).some(name => name.startsWith('kubeadm.kubernetes.io/'))
  return isOfKubeadm ? [`${bracket(address)}:${port}`, CONFIG_MAP] : undefined
}

/** This flag overrides the endpoints. Before v1beta4, `extraArgs` is a map. */
const extraServers = (extraArgs: unknown): unknown =>
  Array.isArray(extraArgs)
    ? extraArgs.findLast(one => one?.name === 'etcd-servers')?.value
    : asValues(extraArgs)?.['etcd-servers']

type ConfigMap = { metadata: { resourceVersion: string }; data: { ClusterConfiguration: string } }

/** Undefined without kubeadm, and without the ConfigMap. `text` is missing if no node can read it. */
async function readConfigMap(nodes: NodeState[]) {
  let unread: NodeState | undefined
  for (const state of nodes.filter(({ delivery }) => delivery)) {
    const request = await requestFrom(state.node)
    if (!request) continue
    unread = state
    const { text: answer, failure } = await state.node.tryOutput(
      sh`kubernetes_api ${request} | head -c 1000000`,
    )
    if (failure) continue
    if (answer.endsWith('\n404')) return
    const { metadata, data } = attempt((): ConfigMap => JSON.parse(answer.replace(/\n200$/, ''))) ?? {}
    const [text, version] = [data?.ClusterConfiguration, metadata?.resourceVersion]
    if (typeof text !== 'string') continue
    const { etcd, apiServer } = parseYaml(text) ?? {}
    const external = asValues(asValues(etcd)?.['external'])
    // Newer releases of kubeadm copy the endpoints into httpEndpoints, for their own checks.
    const keys = ['endpoints', ...(external?.['httpEndpoints'] ? ['httpEndpoints'] : [])]
    // An old backup can bring back the address of a member that no record has. No node uses it, and it does not answer.
    const isTrusted = (entry: string) =>
      hasName(state.node, entry) || nodes.some(({ delivery }) => delivery?.endpoints.includes(entry))
    const judge = (value: unknown) => judgeServers(state.node, state.folder, entriesIn(value), isTrusted)
    const override = extraServers(asValues(apiServer)?.['extraArgs'])
    const hasOldOverride = override !== undefined && !(await judge(override)).isRight
    const lists = await Promise.all(keys.map(async key => ({ key, ...(await judge(external?.[key])) })))
    const wrong = lists.filter(({ isRight }) => !isRight)
    return {
      ...state,
      request,
      text,
      version,
      isRight: !wrong.length && !hasOldOverride,
      editable: external ? wrong : [],
    }
  }
  return unread && { ...unread, isRight: false, text: undefined }
}

/** For status, and for a run that cannot change the ConfigMap. `hasTried`: a run has failed to change it. */
export async function outdatedConfigMap(nodes: NodeState[], hasTried = false): Promise<Problem | undefined> {
  const found = await readConfigMap(nodes)
  if (!found || found.isRight) return
  const message =
    found.text === undefined
      ? 'Cannot read the endpoints in the ConfigMap kubeadm-config'
      : 'The ConfigMap kubeadm-config lacks the current endpoints'
  const isMendedByRun = found.text !== undefined && found.editable.length > 0 && !hasTried
  return refused(message, {
    kind: 'kubeadm-outdated',
    because: 'the next kubeadm upgrade or join writes its endpoints into the manifest',
    next: isMendedByRun
      ? runbookCommand('13-client-access')
      : [
          found.text === undefined &&
            'a node needs a ready kube-apiserver, and a valid super-admin.conf in /etc/kubernetes, or else a valid admin.conf.',
          "In that ConfigMap, replace the section etcd with that of the folder's kubeadm.yaml. Keep your paths, and remove any etcd-servers from extraArgs:",
          command('kubectl -n kube-system edit configmap kubeadm-config'),
        ],
  })
}

/** Returns what is left to do. */
export async function updateConfigMap(run: Run, nodes: NodeState[]): Promise<Problem | undefined> {
  const { cluster, change, hasChanged } = run
  const isUnread = async () => {
    const found = await readConfigMap(nodes)
    return found && found.text === undefined && outdatedConfigMap(nodes)
  }
  if (hasChanged() && !cluster.isPlan() && nodes.some(({ delivery }) => delivery && !delivery.isDown))
    await waitFor(cluster, isUnread, TIMEOUT)
  const found = await readConfigMap(nodes)
  if (found?.text === undefined || !found.editable.length) return outdatedConfigMap(nodes)

  const { node, request, text, version, editable } = found
  const document = yaml().parseDocument(text)
  for (const { key, wanted } of editable)
    document.setIn(['etcd', 'external', key], document.createNode(wanted))
  const how = editable.map(({ key, wanted }) => `set etcd.external.${key} to ${wanted.join(',')}`).join('; ')
  const patch = JSON.stringify({
    metadata: { resourceVersion: version },
    data: { ClusterConfiguration: document.toString({ indentSeq: false, lineWidth: 0 }) },
  })
  const what = 'ConfigMap kubeadm-config'
  if (node.wouldChange(what)) return
  const failure = await change(
    'Update the endpoints in the ConfigMap kubeadm-config',
    [node],
    () => node.change`patch_kubernetes ${request} ${upload(patch)}`,
    { notes: [{ host: node.name, what, how }] },
  ).then(() => undefined, unlessInterrupted)
  if (run.options.dryRun) return failure
  const outdated = await outdatedConfigMap(nodes, true)
  if (outdated) outdated.details.output = failure?.details.output
  return outdated
}
