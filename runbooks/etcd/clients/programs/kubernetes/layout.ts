import { dirname } from 'node:path'
import { firstFailure, paste, refused, stopIf } from '../../../../../lib/errors/problem.ts'
import type { Host } from '../../../../../lib/steps/host.ts'
import { sh } from '../../../../../lib/steps/script.ts'
import { waitFor } from '../../../../../lib/steps/wait.ts'
import { linesOf, listed, names } from '../../../../../lib/util/text.ts'
import { type ClientFolder, folderPaths } from '../../access.ts'
import { inDirectory, type Places, tlsFiles } from '../../installed-files.ts'
import { areCurrent, areOrWereOwn, areOwn } from '../../nodes/endpoints.ts'
import { folderFiles, folderText, otherUse, requireNoOtherUse } from '../../nodes/files.ts'
import type { Layout, LayoutOf, NodeFile, NodeState } from '../../nodes/layout.ts'
import { conditionIfAbsent, notRunning } from '../../nodes/not-started.ts'
import { unknownLayout } from '../../nodes/processes.ts'
import { settingsFile } from '../../nodes/settings.ts'
import { type Apiserver, fileInFlag, findApiserver, readyzOf } from './apiserver.ts'
import { NAME, type Pod, withServers } from './pod.ts'

// kube-apiserver gets its files where its flags have them. It loads a new certificate, but reads its CA only at startup.
// A run edits only --etcd-servers, and only in a manifest. k0s and the tools that write a unit would undo any other edit.

const FILE_FLAGS = ['etcd-cafile', 'etcd-certfile', 'etcd-keyfile']
const OWN_FLAGS = /^kube-apiserver etcd-(ca|cert|key)file$/
/** Seconds. The kubelet waits up to five minutes before it starts a pod that has crashed, and counts each signal as a crash. */
const BACK_OFF = 420

/** Kubernetes docs, "PKI certificates and requirements". /etc/kubernetes/pki/ca.crt is the CA of Kubernetes. */
export const PLACES = {
  ca: '/etc/kubernetes/pki/etcd/ca.crt',
  pair: '/etc/kubernetes/pki/apiserver-etcd-client',
  owner: 'root',
}
export const KUBESPRAY_DIRECTORY = '/etc/ssl/etcd/ssl'

const flagsInFolder = (folder: ClientFolder) => linesOf(folderText(folder, 'kube-apiserver.flags'))

export const serversInFolder = (folder: ClientFolder): string[] =>
  flagsInFolder(folder).flatMap(line => /^--etcd-servers=(.*)/.exec(line)?.[1]?.split(',') ?? [])

/** Whether these endpoints can stay: the members, a load balancer, or the member on this node. */
export const areRight = (node: Host, folder: ClientFolder, servers: string[]): boolean =>
  (areCurrent(node, servers, true) && servers.every(one => one.startsWith('https://'))) ||
  String(servers) === String(serversInFolder(folder))

/** The paths in the flags, or why a delivery cannot replace these files. */
async function filesInFlags(node: Host, folder: ClientFolder, apiserver: Apiserver) {
  const files = await Promise.all(FILE_FLAGS.map(flag => fileInFlag(node, apiserver, flag)))
  const paths = files.flatMap(({ path }) => path ?? [])
  const obstacle =
    files.find(file => file.obstacle)?.obstacle ?? (await otherUse(node, folder, paths, OWN_FLAGS))
  return obstacle ? { obstacle } : { paths }
}

/** `obstacle`: why the run cannot replace the files in its flags. */
function wrongFlags(
  node: Host,
  folder: ClientFolder,
  hasWrongServers: boolean,
  obstacle?: string,
  pod?: Pod,
) {
  const wrong = [...(hasWrongServers ? ['etcd-servers'] : []), ...(obstacle ? FILE_FLAGS : [])]
  if (!wrong.length) return
  return refused(`${NAME} on ${node.name} needs other flags`, {
    because: obstacle ?? 'its --etcd-servers has neither the current members nor the load balancers',
    next: [
      pod?.copies[0] && `move ${listed(pod.copies)} out of the kubelet's directory.`,
      pod &&
        !obstacle &&
        'With --yes, a run edits a manifest that has only members as its endpoints. Otherwise:',
      'set these flags, on one node at a time, and restart it. Keep --etcd-prefix and all other flags:',
      flagsInFolder(folder)
        .filter(line => wrong.some(name => line.startsWith(`--${name}=`)))
        .map(paste),
      `The folder's README.md shows where they are.${obstacle ? ` A pod must mount ${dirname(PLACES.pair)}.` : ''} Then run the same command again.`,
    ],
  })
}

/** A pod that does not run shows no user. Then the key keeps its owner. */
async function ownerOf(node: Host, key: string, process?: { user: string; group: string }) {
  const { owner: user = 'root', group = 'root' } = (await node.file(key)) ?? {}
  return process ?? (/^\w[\w.-]*$/.test(user + group) ? { user, group } : { user: 'root', group: 'root' })
}

async function atPlaces(node: Host, folder: ClientFolder, places: Places, apiserver?: Apiserver) {
  const files = tlsFiles(folder, places)
  await requireNoOtherUse(node, folder, files, OWN_FLAGS)
  return folderFiles(node, folder, files, await ownerOf(node, files[2].path, apiserver?.process))
}

/** kubespray fails if /etc/kubernetes/pki exists before its first run. It installs kubeadm only during that run. */
async function withoutApiserver(node: Host, folder: ClientFolder): Promise<Layout> {
  const isEmpty = !(await node.test('has_kubernetes'))
  const message = `${NAME} does not run on ${node.name}, as a unit, a static pod or below k0s`
  const [path] = folderPaths(node.cluster, [folder])
  const how = isEmpty
    ? `run kubespray with ${path}/kubespray.yml: its files are in ${KUBESPRAY_DIRECTORY}. For kubeadm or k0s, install that program first, and run all.ts again`
    : `start it as ${path}/README.md shows. Its certificates are installed`
  const places = isEmpty ? inDirectory(folder, KUBESPRAY_DIRECTORY, 'root') : PLACES
  const leftToDo = await notRunning(node, folder, message, how)
  return {
    user: 'root',
    files: await atPlaces(node, folder, places),
    processes: [],
    endpoints: [],
    isDown: true,
    condition: conditionIfAbsent(leftToDo),
    leftToDo,
  }
}

/** The restart of a ready kube-apiserver needs another that is ready, unless the control plane has only one node. */
const lastReady = (node: Host, others: NodeState[]) =>
  others.length > 0 &&
  !others.some(({ delivery }) => delivery && !delivery.isDown) &&
  refused(`${node.name} has the last kube-apiserver that is ready, and its files need a restart`, {
    next: `repair ${names(others.map(one => one.node))}, or remove it from the nodes. Then run the same command again`,
  })

const withoutKubelet = (node: Host) =>
  refused(`The kubelet does not run on ${node.name}, so ${NAME} would not start again`, {
    next: 'start the kubelet. Then run the same command again',
  })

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

const restartUnit = (unit: string) => sh`
  systemctl reset-failed ${unit} 2>/dev/null || :
  systemctl restart ${unit} --no-block
  wait_ready ${unit}`

/** The old manifest is kept only for a rollback. The kubelet would start a copy in its directory. */
async function editedManifest(node: Host, folder: ClientFolder, pod: Pod): Promise<NodeFile | undefined> {
  const servers = serversInFolder(folder)
  const text = withServers(pod, servers)
  if (!text) return
  const file = await settingsFile(
    node,
    pod.manifest,
    { text, keys: [] },
    { group: 'root', hasPassword: false },
  )
  return { ...file, how: `set --etcd-servers=${servers.join(',')}`, changesEndpoints: true }
}

const readyzStatus = (node: Host, readyz: string[]) => node.output(sh`readyz_status ${readyz}`)

/** A killed run can have stopped it. */
async function untilStarted(node: Host) {
  const isMissing = async () =>
    !(await findApiserver(node)) &&
    refused(`${NAME} does not run on ${node.name}, and its last change is not verified`, {
      next: `start ${NAME} there. Then run the same command again`,
    })
  const missing = await firstFailure(waitFor(node.cluster, isMissing))
  if (missing) throw missing

  // It answers with 403 until it has loaded its roles.
  const isStarting = async () => {
    const apiserver = await findApiserver(node)
    const status = apiserver && (await readyzStatus(node, readyzOf(apiserver)))
    return status === '403' && refused(`${NAME} on ${node.name} still starts`)
  }
  await waitFor(node.cluster, isStarting)
}

export const layout: LayoutOf = async (node, folder, isResumed) => {
  if (isResumed) await untilStarted(node)
  const apiserver = await findApiserver(node)
  if (!apiserver) return withoutApiserver(node, folder)
  const { process, pod, servers, overrides } = apiserver
  if (!(await areOrWereOwn(node, folder, overrides))) throw otherOverrides(node)

  const readyz = readyzOf(apiserver)
  const [{ paths, obstacle }, status] = await Promise.all([
    filesInFlags(node, folder, apiserver),
    readyzStatus(node, readyz),
  ])
  if (/^40[13]$/.test(status))
    throw unknownLayout(`${NAME} refuses to show /readyz, also to --kubelet-client-certificate`)

  const owner = await ownerOf(node, paths?.[2] ?? `${PLACES.pair}.key`, process)
  const inFlags = tlsFiles(folder, PLACES).map((file, at) => ({ ...file, path: paths?.[at] ?? file.path }))
  const files = await (paths
    ? folderFiles(node, folder, inFlags, owner)
    : atPlaces(node, folder, PLACES, apiserver))
  const edited =
    pod &&
    paths &&
    node.cluster.runState.editsEndpoints !== false &&
    (await areOrWereOwn(node, folder, servers))
      ? await editedManifest(node, folder, pod)
      : undefined
  const hasWrongServers = !areRight(node, folder, servers)
  const manifest = hasWrongServers ? edited : undefined
  const leftToDo =
    wrongFlags(node, folder, hasWrongServers && !manifest, obstacle, pod) ??
    (areOwn(node, overrides) ? undefined : oldOverrides(node, folder))
  const isDown = status !== '200'
  // After a restore on new addresses, no file can make it ready. The operator restarts it with the new flags.
  const isCutOff = isDown && leftToDo && !isResumed
  const isStopped = pod && !pod.isSupervised && !process
  const used = isCutOff || isStopped ? undefined : paths
  const { pid, unit } = process ?? {}
  const patience = (seconds: number) => (pod && seconds ? BACK_OFF : seconds)
  return {
    user: owner.user,
    files: [...files, ...(manifest ? [manifest] : [])],
    processes: used
      ? [
          {
            name: unit ?? NAME,
            pid,
            isCrashing: !pid,
            startupFiles: used.slice(0, 1),
            alsoRestartsFor: manifest?.path,
            restart: unit ? restartUnit(unit) : sh`stop_program ${NAME}`,
          },
        ]
      : [],
    unit,
    condition: isStopped ? 'stopped' : process ? 'works' : 'broken',
    probe: isDown && !isStopped ? ['is_ready', ...readyz] : undefined,
    test: sh`can_read ${owner.user} ${files.map(({ path }) => path)}`,
    // With other flags, the process does not use the new files yet.
    check:
      used && (seconds => sh`retry_for ${patience(seconds)} ${`${NAME} is not ready`} is_ready ${readyz}`),
    endpoints: servers,
    keepsEndpoints: !edited,
    isDown,
    leftToDo,
    beforeRestarts: async ({ options }, restarts, others) => {
      if (restarts.length && pod?.isSupervised === false) throw withoutKubelet(node)
      if (restarts.length && !isDown && !options.dryRun) await stopIf(lastReady(node, await others()))
      return {}
    },
  }
}
