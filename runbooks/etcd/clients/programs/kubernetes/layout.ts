import { firstFailure, paste, refused } from '../../../../../lib/errors/problem.ts'
import type { Host } from '../../../../../lib/steps/host.ts'
import { sh } from '../../../../../lib/steps/script.ts'
import { waitFor } from '../../../../../lib/steps/wait.ts'
import { type ClientFolder, folderPaths } from '../../access.ts'
import { inDirectory, type Places, tlsFiles } from '../../installed-files.ts'
import { folderFiles, otherUse, requireNoOtherUse } from '../../nodes/files.ts'
import type { Layout, LayoutOf } from '../../nodes/layout.ts'
import { conditionIfAbsent, notRunning } from '../../nodes/not-started.ts'
import { unknownLayout } from '../../nodes/processes.ts'
import { type Apiserver, FILE_FLAGS, fileInFlag, findApiserver, PLACES, readyzOf } from './apiserver.ts'
import { planFlags } from './flags.ts'
import { NAME } from './pod.ts'
import { restartRules, restartScript } from './restart.ts'

// kube-apiserver gets its files where its flags have them. It loads a new certificate, but reads its CA only at startup.

const OWN_FLAGS = /^kube-apiserver etcd-(ca|cert|key)file$/
/** Seconds for a new pod, even if the old pod was not ready. */
const POD_START = 90
const FOR_K3S =
  'k3s needs the entry { all: true, nodes, directory, unit: k3s.service }: see docs/kubernetes.md.'

export const KUBESPRAY_DIRECTORY = '/etc/ssl/etcd/ssl'

/** The paths in the flags, or why a delivery cannot replace these files. */
async function filesInFlags(node: Host, folder: ClientFolder, apiserver: Apiserver) {
  const files = await Promise.all(FILE_FLAGS.map(flag => fileInFlag(node, apiserver, flag)))
  const paths = files.flatMap(({ path }) => path ?? [])
  const obstacle =
    files.find(file => file.obstacle)?.obstacle ?? (await otherUse(node, folder, paths, OWN_FLAGS))
  return obstacle ? { obstacle } : { paths }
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

/** k3s has kube-apiserver inside its own process, and takes its files from other settings. */
const ofK3s = (node: Host, { user, access }: ClientFolder) =>
  refused(`${node.name} runs k3s, which is not a layout for kubernetes: true`, {
    next: [
      `give ${user} this entry in the inventory, and follow “k3s” in docs/kubernetes.md:`,
      paste(
        `${user}: { all: true, nodes: [${access.nodes?.join(', ')}], directory: /etc/rancher/k3s/etcd, unit: k3s.service }`,
      ),
    ],
  })

/** kubespray fails if /etc/kubernetes/pki exists before its first run. It installs kubeadm only during that run. */
async function withoutApiserver(node: Host, folder: ClientFolder): Promise<Layout> {
  const [hasKubernetes, k3s] = await Promise.all([node.test('has_kubernetes'), node.unit('k3s.service')])
  if (k3s.LoadState === 'loaded') throw ofK3s(node, folder)
  const isEmpty = !hasKubernetes
  const message = `${NAME} does not run on ${node.name}, as a unit, a static pod or below k0s`
  const [path] = folderPaths(node.cluster, [folder])
  const how = isEmpty
    ? `run kubespray with ${path}/kubespray.yml: its files are in ${KUBESPRAY_DIRECTORY}. For kubeadm or k0s, install that program first, and run all.ts again`
    : `start it as ${path}/README.md shows. Its certificates are installed`
  const places = isEmpty ? inDirectory(folder, KUBESPRAY_DIRECTORY, 'root') : PLACES
  const leftToDo = await notRunning(node, folder, message, `${FOR_K3S} Otherwise ${how}`)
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

const readyzStatus = (node: Host, readyz: string[]) => node.output(sh`readyz_status ${readyz}`)

/** A process that cannot reach etcd at its start exits within that time. So an older process has served, and may only be slow. */
const hasStarted = async (node: Host, pid?: string) =>
  pid !== undefined && Number(await node.output(sh`seconds_since_start ${pid}`)) > POD_START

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
  const found = await findApiserver(node)
  if (!found) return withoutApiserver(node, folder)
  // An unverified change restarts it in any case.
  const apiserver = isResumed ? { ...found, differing: undefined } : found
  const { process, pod, endpoints, differing } = apiserver

  const readyz = readyzOf(apiserver)
  const [{ paths, obstacle }, status] = await Promise.all([
    filesInFlags(node, folder, apiserver),
    readyzStatus(node, readyz),
  ])
  const { manifest, isEditable, leftToDo } = await planFlags(node, folder, apiserver, obstacle)
  if (/^40[13]$/.test(status))
    throw unknownLayout(`${NAME} refuses to show /readyz, also to --kubelet-client-certificate`)
  // The old process would pass the check of its restart.
  if (!process && status === '200')
    throw unknownLayout(`${NAME} is ready, but its process is not in a cgroup of the kubelet's pods`)

  const owner = await ownerOf(node, paths?.[2] ?? `${PLACES.pair}.key`, process)
  const inFlags = tlsFiles(folder, PLACES).map((file, at) => ({ ...file, path: paths?.[at] ?? file.path }))
  const files = await (paths
    ? folderFiles(node, folder, inFlags, owner)
    : atPlaces(node, folder, PLACES, apiserver))
  const isDown = status !== '200'
  // After a restore on new addresses, no file can make it ready. It restarts with its new flags.
  const isCutOff = isDown && leftToDo && !manifest && !isResumed
  const isStopped = pod && !pod.kubelet && !process
  const used = isCutOff || isStopped ? undefined : paths
  const { pid, unit } = process ?? {}
  // A pod that cannot start may be in the kubelet's back-off. Any new file may be its cure.
  const cannotStart = pod !== undefined && status === '000' && !(await hasStarted(node, pid))
  const patience = (seconds: number) => (pod && seconds ? Math.max(seconds, POD_START) : seconds)
  return {
    user: owner.user,
    rootAccounts: pod?.owners,
    files: [...files, ...(manifest ? [manifest] : [])],
    processes: used
      ? [
          {
            name: unit ?? NAME,
            pid,
            isCrashing: !pid,
            startupFiles: used.slice(0, 1),
            alsoRestartsFor: [manifest?.path ?? [], cannotStart ? used : []].flat(),
            outdated: manifest && differing && 'it has other endpoints than its manifest',
            restart: restartScript(apiserver, isDown, Boolean(manifest || isResumed)),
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
    endpoints: endpoints.servers,
    keepsEndpoints: !isEditable,
    isDown,
    leftToDo,
    ...restartRules(node, folder, apiserver, isDown),
  }
}
