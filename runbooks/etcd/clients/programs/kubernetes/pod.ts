import { basename, dirname, join, relative } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import type { Advice } from '../../../../../lib/errors/problem.ts'
import { onHost } from '../../../../../lib/ssh/arguments.ts'
import { isPath } from '../../../../../lib/steps/answers.ts'
import type { Host } from '../../../../../lib/steps/host.ts'
import { sh } from '../../../../../lib/steps/script.ts'
import { commandLine } from '../../../../../lib/util/quote.ts'
import { linesOf, listed } from '../../../../../lib/util/text.ts'
import { partsOf } from '../../../cluster/directories.ts'
import { parseYaml, readFlags } from '../../../config/formats.ts'
import { isInDirectory } from '../../../inventory/paths.ts'
import { realPath } from '../../nodes/files.ts'
import { findPrograms, type RunningProgram, unknownLayout } from '../../nodes/processes.ts'
import { asValues, readSettings, type SettingsFile, type Values } from '../../nodes/settings.ts'

// A static pod is read from its manifest, because a pod that keeps crashing has no process.

export const NAME = 'kube-apiserver'

export type Pod = {
  manifest: SettingsFile
  command: string[]
  mounts: { inPod: string; onNode: string }[]
  /** Further manifests, such as a backup. The kubelet may start any of them, so an edit could have no effect. */
  copies: string[]
  /** Undefined if the kubelet does not run, and so does not start the pod again. */
  kubelet?: RunningProgram
  /** The owners of the kubelet's directory, and of those above it. Each can start any pod as root. */
  owners: string[]
}

/** The kubelet reads only the first document of a file. */
const parseManifest = (text: string) =>
  parseYaml(text.split(/^(?=---(?:\s|$))/m).find(document => /^[ \t]*[\w{"']/m.test(document)) ?? text)

/** kubeadm and kubespray choose that name. So `kube-apiserver.bak` and `backup.yaml` are the copies. */
const rankOf = ({ link = '' }: SettingsFile) =>
  [basename(link) === `${NAME}.yaml`, /\.(ya?ml|json|manifest)$/.test(link), true].indexOf(true)

const listIn = (value: unknown): unknown[] => (Array.isArray(value) ? value : [])
const objectsIn = (value: unknown): Values[] => listIn(value).map(one => asValues(one) ?? {})

const commandOf = ({ command, args }: Values) => [...listIn(command), ...listIn(args)].map(String)

const containerIn = ({ spec }: Values) =>
  objectsIn(asValues(spec)?.['containers']).find(one =>
    commandOf(one).some(word => word === NAME || word.endsWith(`/${NAME}`)),
  )

/** A stopped kubelet shows no flags. kubeadm and kubespray use the default. */
async function manifestDirectory(node: Host, kubelet?: { command: string[] }) {
  const { 'pod-manifest-path': flag, config } = readFlags(kubelet?.command ?? [])
  // Before `kubeadm init`, the kubelet keeps starting without that file.
  const hasFile = !flag && isPath(config) && (await node.file(config))
  const ofFile = hasFile && (await readSettings(node, config, parseYaml)).values['staticPodPath']
  return [flag, ofFile].find(isPath) ?? '/etc/kubernetes/manifests'
}

/** Undefined if the node has no manifest for kube-apiserver. @throws Problem if several name different files */
export async function findPod(node: Host): Promise<Pod | undefined> {
  const [kubelet] = await findPrograms(node, 'kubelet')
  const directory = await manifestDirectory(node, kubelet)
  const paths = linesOf(await node.output(sh`manifests_with_etcd ${directory}`))
  const files = await Promise.all(paths.slice(0, 20).map(path => readSettings(node, path, parseManifest)))
  const [manifest, ...others] = files
    .filter(({ values }) => containerIn(values))
    .sort((a, b) => rankOf(a) - rankOf(b))
  if (!manifest) return
  const filesOf = ({ values }: SettingsFile) =>
    String(commandOf(containerIn(values)!).filter(word => /^--etcd-\w+file/.test(word)))
  if (others.some(copy => filesOf(copy) !== filesOf(manifest)))
    throw unknownLayout(`the kubelet starts each of ${listed([manifest, ...others].map(({ path }) => path))}`)

  const container = containerIn(manifest.values)!
  const volumes = objectsIn(asValues(manifest.values['spec'])!['volumes'])
  const mounts = objectsIn(container['volumeMounts']).flatMap(({ name, mountPath: inPod, subPath }) => {
    const onNode = asValues(volumes.find(volume => volume['name'] === name)?.['hostPath'])?.['path']
    return isPath(inPod) && isPath(onNode) && !subPath ? { inPod, onNode } : []
  })
  const above = await Promise.all(partsOf(directory).map(part => node.file(part)))
  return {
    manifest,
    command: commandOf(container),
    mounts,
    copies: others.map(({ path, link = path }) => link),
    kubelet,
    owners: above.flatMap(one =>
      one?.type === 'directory' && !['root', 'UNKNOWN'].includes(one.owner) ? one.owner : [],
    ),
  }
}

/** Empty without copies. */
export const moveCopies = (node: Host, { copies }: Pod): Advice =>
  copies.length > 0 && [
    `move ${listed(copies)} out of the kubelet's directory, on one node at a time. ${NAME} may restart:`,
    onHost(node, commandLine(['mv', '--backup=numbered', ...copies, '/root/'])),
  ]

/** The file of the node that the pod sees at `path`. Undefined unless the pod mounts its directory: it would keep a replaced file. */
export async function fileOfPod(node: Host, { mounts }: Pod, path?: string): Promise<string | undefined> {
  if (!isPath(path)) return
  const [mount] = mounts
    .filter(({ inPod }) => inPod === path || isInDirectory(path, inPod))
    .sort((a, b) => b.inPod.length - a.inPod.length)
  if (!mount || mount.inPod === path) return
  const onNode = join(mount.onNode, relative(mount.inPod, path))
  const [file, directory] = await Promise.all([realPath(node, onNode), realPath(node, mount.onNode)])
  return file && directory && isInDirectory(dirname(file), directory) ? file : undefined
}

/** The text of the manifest with this --etcd-servers, and no other change. Undefined if the flag is not one word, or the manifest has copies. */
export function withServers({ manifest, command, copies }: Pod, servers: string[]): string | undefined {
  const [old, second] = command.filter(word => /^--etcd-servers(=|$)/.test(word))
  if (!old?.includes('=') || second || copies.length) return
  const flag = `--etcd-servers=${servers.join(',')}`
  const wanted = JSON.parse(JSON.stringify(manifest.values), (_, value) => (value === old ? flag : value))
  // A comment can have the same words. So each place is tried, until only the flag differs.
  const parts = manifest.text.split(old)
  return parts
    .keys()
    .drop(1)
    .map(at => parts.slice(0, at).join(old) + flag + parts.slice(at).join(old))
    .find(text => isDeepStrictEqual(parseManifest(text), wanted))
}
