import { isIP } from 'node:net'
import { dirname } from 'node:path'
import { firstFailure, paste, refused, stopIf } from '../../../../../lib/errors/problem.ts'
import { isPath } from '../../../../../lib/steps/answers.ts'
import type { Host } from '../../../../../lib/steps/host.ts'
import { sh } from '../../../../../lib/steps/script.ts'
import { waitFor } from '../../../../../lib/steps/wait.ts'
import { linesOf, names } from '../../../../../lib/util/text.ts'
import type { Flags } from '../../../config/etcd-yaml.ts'
import { readFlags } from '../../../config/formats.ts'
import { url } from '../../../inventory/formats.ts'
import type { ClientFolder } from '../../access.ts'
import { tlsFiles } from '../../installed-files.ts'
import { areCurrent } from '../../nodes/endpoints.ts'
import { folderFiles, folderText, otherUse, realPath, requireNoOtherUse } from '../../nodes/files.ts'
import type { Layout, LayoutOf, NodeFile, NodeState } from '../../nodes/layout.ts'
import { findPrograms, type RunningProgram, unknownLayout } from '../../nodes/processes.ts'

// kube-apiserver gets its files where its flags have them. It loads a new certificate, but reads its CA only at startup.
// No run edits a flag: kubeadm, kubespray and k0s would write it again.

const NAME = 'kube-apiserver'
const FILE_FLAGS = ['etcd-cafile', 'etcd-certfile', 'etcd-keyfile']
const OWN_FLAGS = /^kube-apiserver etcd-(ca|cert|key)file$/

/** Kubernetes docs, "PKI certificates and requirements". /etc/kubernetes/pki/ca.crt is the CA of Kubernetes. */
export const PLACES = {
  ca: '/etc/kubernetes/pki/etcd/ca.crt',
  pair: '/etc/kubernetes/pki/apiserver-etcd-client',
  owner: 'root',
}

/** --etcd-servers is a list, so each further flag adds endpoints. */
const serversOf = ({ command }: RunningProgram): string[] =>
  command.flatMap((word, at) =>
    word.startsWith('--etcd-servers')
      ? (readFlags(['', word, command[at + 1] ?? ''])['etcd-servers']?.split(',') ?? [])
      : [],
  )

/** The paths in the flags, or why a delivery cannot replace these files. */
const filesInFlags = async (
  node: Host,
  folder: ClientFolder,
  { pid }: RunningProgram,
  flags: Flags,
): Promise<{ paths?: string[]; obstacle?: string }> => {
  const read = async (flag: string) => {
    const path = await realPath(node, flags[flag])
    if (!path || (await node.file(path))?.type !== 'file')
      return { obstacle: `its --${flag} does not name a file of the node by its full path` }
    const seen = await Promise.all(
      [flags[flag]!, path].map(one => node.output(sh`sees_directory ${pid} ${dirname(one)}`)),
    )
    return seen.includes(undefined) ? { obstacle: `it does not mount the directory of ${path}` } : { path }
  }
  const files = await Promise.all(FILE_FLAGS.map(read))
  const paths = files.flatMap(({ path }) => path ?? [])
  const obstacle =
    files.find(file => file.obstacle)?.obstacle ?? (await otherUse(node, folder, paths, OWN_FLAGS))
  return obstacle ? { obstacle } : { paths }
}

/** The words for `is_ready`. Without anonymous requests, the certificate for the kubelets can read /readyz. */
const readyzOf = (flags: Flags): string[] => {
  const { 'bind-address': bind = '', 'secure-port': port = '' } = flags
  const address = isIP(bind) && !['0.0.0.0', '::'].includes(bind) ? bind : '127.0.0.1'
  const pair = [flags['kubelet-client-certificate'], flags['kubelet-client-key']]
  return [
    `${url('https', address, Number(/^\d{1,5}$/.exec(port)?.[0] ?? 6443))}/readyz`,
    ...(pair.every(isPath) ? pair : []),
  ]
}

/** `obstacle`: why the run cannot replace the files in its flags. */
const wrongFlags = (node: Host, folder: ClientFolder, program: RunningProgram, obstacle?: string) => {
  const servers = serversOf(program)
  const hasWrongServers =
    !areCurrent(node, servers, true) || !servers.every(one => one.startsWith('https://'))
  const wrong = [...(hasWrongServers ? ['etcd-servers'] : []), ...(obstacle ? FILE_FLAGS : [])]
  if (!wrong.length) return
  return refused(`${NAME} on ${node.name} needs other flags`, {
    because: obstacle ?? 'its --etcd-servers has neither the current members nor the load balancers',
    next: [
      'set these flags, on one node at a time, and restart it. Keep --etcd-prefix and all other flags:',
      linesOf(folderText(node.cluster, folder, 'kube-apiserver.flags'))
        .filter(line => wrong.some(name => line.startsWith(`--${name}=`)))
        .map(paste),
      `The folder's README.md shows where they are.${obstacle ? ` A pod must mount ${dirname(tlsFiles(folder, PLACES)[1].path)}.` : ''} Then run the same command again.`,
    ],
  })
}

const atUsualPaths = async (node: Host, folder: ClientFolder, owner: { user: string; group: string }) => {
  await requireNoOtherUse(node, folder, tlsFiles(folder, PLACES), OWN_FLAGS)
  return folderFiles(node, folder, tlsFiles(folder, PLACES), owner)
}

const withoutProcess = async (node: Host, folder: ClientFolder): Promise<Layout> => {
  const { owner: user = 'root', group = 'root' } = (await node.file(tlsFiles(folder, PLACES)[2].path)) ?? {}
  return {
    user: 'root',
    files: await atUsualPaths(
      node,
      folder,
      /^\w[\w.-]*$/.test(user + group) ? { user, group } : { user: 'root', group: 'root' },
    ),
    processes: [],
    endpoints: [],
    isDown: true,
    leftToDo: refused(`${NAME} does not run on ${node.name}, as a unit, a static pod or below k0s`, {
      next: "start it with the flags in the folder's README.md. Its files are at those paths. Then run the same command again",
    }),
  }
}

/** The restart of a ready kube-apiserver needs another that is ready, unless the control plane has only one node. */
const lastReady = (node: Host, others: NodeState[]) =>
  others.length > 0 &&
  !others.some(({ delivery }) => delivery && !delivery.isDown) &&
  refused(`${node.name} has the last kube-apiserver that is ready, and its files need a restart`, {
    next: `repair ${names(others.map(one => one.node))}, or remove it from the nodes. Then run the same command again`,
  })

/** Its supervisor starts it again. `crictl stop` sends the same signal. */
const stopProcess = sh`
  old=$(program_pids ${NAME})
  [ -z "$old" ] || kill $old
  until_ok ${`the old ${NAME} has exited`} is_gone $old`

export const layout: LayoutOf = async (node, folder, isResumed) => {
  const isMissing = async () =>
    !(await findPrograms(node, NAME)).length &&
    refused(`${NAME} does not run on ${node.name}, and its last change is not verified`, {
      next: `start ${NAME} there. Then run the same command again`,
    })
  const missing = isResumed && (await firstFailure(waitFor(node.cluster, isMissing)))
  if (missing) throw missing
  const [program, second] = await findPrograms(node, NAME)
  if (second) throw unknownLayout(`several processes of ${NAME} run`)
  if (!program) return withoutProcess(node, folder)

  const { pid, unit, user } = program
  const flags = readFlags(program.command)
  const readyz = readyzOf(flags)
  const [{ paths, obstacle }, status] = await Promise.all([
    filesInFlags(node, folder, program, flags),
    node.output(sh`command -v curl >/dev/null && readyz_status ${readyz}`),
  ])
  if (status === undefined) throw unknownLayout(`curl is not installed, so /readyz of ${NAME} cannot be read`)
  if (/^40[13]$/.test(status))
    throw unknownLayout(`${NAME} refuses to show /readyz, also to --kubelet-client-certificate`)

  const files: NodeFile[] = paths
    ? await folderFiles(
        node,
        folder,
        tlsFiles(folder, PLACES).map((file, at) => ({ ...file, path: paths[at]! })),
        program,
      )
    : await atUsualPaths(node, folder, program)
  const leftToDo = wrongFlags(node, folder, program, obstacle)
  const isDown = status !== '200'
  // After a restore on new addresses, no file can make it ready. The operator restarts it with the new flags.
  const isCutOff = isDown && leftToDo && !isResumed
  const used = isCutOff ? undefined : paths
  const restart = unit
    ? sh`
      systemctl reset-failed ${unit} 2>/dev/null || :
      systemctl restart ${unit} --no-block
      wait_ready ${unit}`
    : stopProcess
  return {
    user,
    files,
    processes: used ? [{ name: unit ?? NAME, pid, startupFiles: used.slice(0, 1), restart }] : [],
    test: sh`can_read ${user} ${files.map(({ path }) => path)}`,
    // With other flags, the process does not use the new files yet.
    check: used && (seconds => sh`retry_for ${seconds} ${`${NAME} is not ready`} is_ready ${readyz}`),
    endpoints: serversOf(program),
    isDown,
    leftToDo,
    beforeRestarts: async ({ options }, restarts, others) => {
      if (restarts.length && !isDown && !options.dryRun) await stopIf(lastReady(node, await others()))
      return {}
    },
  }
}
