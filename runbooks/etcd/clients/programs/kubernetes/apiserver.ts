import { isIP } from 'node:net'
import { dirname } from 'node:path'
import { isPath } from '../../../../../lib/steps/answers.ts'
import type { Host } from '../../../../../lib/steps/host.ts'
import { sh } from '../../../../../lib/steps/script.ts'
import type { Flags } from '../../../config/etcd-yaml.ts'
import { readFlags } from '../../../config/formats.ts'
import { url } from '../../../inventory/formats.ts'
import { entriesIn } from '../../nodes/endpoints.ts'
import { realPath } from '../../nodes/files.ts'
import { findPrograms, type RunningProgram, unknownLayout } from '../../nodes/processes.ts'
import type { EndpointList } from '../program.ts'
import { fileOfPod, findPod, NAME, type Pod } from './pod.ts'

/** Kubernetes docs, "PKI certificates and requirements". /etc/kubernetes/pki/ca.crt is the CA of Kubernetes. */
export const PLACES = {
  ca: '/etc/kubernetes/pki/etcd/ca.crt',
  pair: '/etc/kubernetes/pki/apiserver-etcd-client',
  owner: 'root',
}

export const FILE_FLAGS = ['etcd-cafile', 'etcd-certfile', 'etcd-keyfile']

/** `overrides` has a list for each resource in --etcd-servers-overrides. */
type Endpoints = { servers: string[]; overrides: string[][] }

/** kube-apiserver on one node: a unit, a static pod, or a process below k0s. */
export type Apiserver = {
  /** Undefined for a pod that does not run. */
  process?: RunningProgram
  pod?: Pod
  /** Those of the manifest, or else those of the process. */
  flags: Flags
  endpoints: Endpoints
  /** Those of a pod's process, if it has other flags for etcd than the manifest. */
  differing?: Endpoints
  /** Where it listens. */
  address: string
  port: number
}

/** A flag with a list adds to it each time. */
const listIn = (command: string[], flag: string): string[] =>
  command.flatMap((word, at) => {
    if (word === `--${flag}`) return entriesIn(command[at + 1])
    return word.startsWith(`--${flag}=`) ? entriesIn(word.slice(`--${flag}=`.length)) : []
  })

const endpointsIn = (command: string[]): Endpoints => ({
  servers: listIn(command, 'etcd-servers'),
  overrides: listIn(command, 'etcd-servers-overrides').map(one => one.replace(/^.*#/, '').split(';')),
})

const etcdFlagsIn = (command: string[]) =>
  JSON.stringify([endpointsIn(command), FILE_FLAGS.map(flag => readFlags(command)[flag])])

/** Undefined if it neither runs nor has a manifest. @throws Problem if the node has several */
export async function findApiserver(node: Host): Promise<Apiserver | undefined> {
  const [process, second] = await findPrograms(node, NAME)
  const pod = process?.unit ? undefined : await findPod(node)
  // The kubelet can start the next pod while the previous pod still stops.
  if (second && !pod) throw unknownLayout(`several processes of ${NAME} run`)
  const command = pod?.command ?? process?.command
  if (!command) return
  const flags = readFlags(command)
  const { 'bind-address': bind = '', 'secure-port': port = '' } = flags
  // A process that is exiting shows no flags.
  const running = process?.command.slice(1).length ? process.command : command
  return {
    process,
    pod,
    flags,
    endpoints: endpointsIn(command),
    differing: etcdFlagsIn(running) === etcdFlagsIn(command) ? undefined : endpointsIn(running),
    address: isIP(bind) && !['0.0.0.0', '::'].includes(bind) ? bind : '127.0.0.1',
    port: Number(/^\d{1,5}$/.exec(port)?.[0] ?? 6443),
  }
}

/** The lists of the process, and those with which it would start again. */
export async function endpointLists(node: Host): Promise<EndpointList[]> {
  const { endpoints, differing } = (await findApiserver(node)) ?? {}
  return [endpoints ?? [], differing ?? []].flat().flatMap(({ servers, overrides }) => [
    { name: `--etcd-servers of ${NAME}`, entries: servers, separator: ',', isEditable: true },
    ...overrides.map(entries => ({
      name: `--etcd-servers-overrides of ${NAME}`,
      entries,
      separator: ';',
      isEditable: false,
    })),
  ])
}

/** The file of the node in this flag, or why a delivery cannot replace it. */
export async function fileInFlag(node: Host, { pod, process, flags }: Apiserver, flag: string) {
  const given = flags[flag]
  if (pod) {
    const path = await fileOfPod(node, pod, given)
    return path ? { path } : { obstacle: `its --${flag} does not name a file in a directory that it mounts` }
  }
  const path = await realPath(node, given)
  if (!path || (await node.file(path))?.type !== 'file')
    return { obstacle: `its --${flag} does not name a file of the node by its full path` }
  const seen = await Promise.all(
    [given!, path].map(one => node.test(sh`sees_directory ${process!.pid} ${dirname(one)}`)),
  )
  return seen.includes(false) ? { obstacle: `it does not mount the directory of ${path}` } : { path }
}

/** The words for `is_ready`. Without anonymous requests, the certificate for the kubelets can read /readyz. */
export function readyzOf({ flags, address, port }: Apiserver): string[] {
  const pair = [flags['kubelet-client-certificate'], flags['kubelet-client-key']]
  return [`${url('https', address, port)}/readyz`, ...(pair.every(isPath) ? pair : [])]
}
