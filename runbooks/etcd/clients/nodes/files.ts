import { dirname, join } from 'node:path'
import { failed, type Problem, refused, runbookCommand } from '../../../../lib/errors/problem.ts'
import { textOf } from '../../../../lib/resources/local-files.ts'
import { onHost } from '../../../../lib/ssh/arguments.ts'
import { protectOutput, secretWouldBeLogged } from '../../../../lib/ssh/sudo.ts'
import { asWord, isPath } from '../../../../lib/steps/answers.ts'
import type { Host } from '../../../../lib/steps/host.ts'
import { sh } from '../../../../lib/steps/script.ts'
import { Secret } from '../../../../lib/util/secret.ts'
import { linesOf } from '../../../../lib/util/text.ts'
import { unsafeParts } from '../../cluster/directories.ts'
import type { ClusterSpec } from '../../inventory/cluster.ts'
import { LOGIN } from '../../inventory/formats.ts'
import { balancerSsl, etcdDirectory, isInDirectory } from '../../inventory/paths.ts'
import { inspectCertificate, readableCertificates } from '../../pki/certificate.ts'
import { caEntry, localRecord } from '../../pki/local-record.ts'
import type { ClientFolder } from '../access.ts'
import { type InstalledFile, modeOf, tlsFiles } from '../installed-files.ts'
import type { NodeFile } from './layout.ts'
import { unknownLayout } from './programs.ts'

// The files of a folder on a node, and the paths that a delivery must not write.

const MAX_BYTES = 250_000

/** A file of the folder, or the text that a dry run would have written there. @throws Problem exit 1 if it is missing */
export const folderText = ({ plannedFolders }: ClusterSpec, folder: ClientFolder, name: string): string => {
  const text = plannedFolders?.get(folder.user)?.[name] ?? textOf(join(folder.path, name))
  if (text) return text
  throw failed(`The folder of ${folder.user} lacks ${name}`, { next: runbookCommand('13-client-access') })
}

/** Undefined if the file does not exist. @throws Problem if the path has something else */
export const readSmallFile = async (node: Host, path: string): Promise<string | undefined> => {
  // Preflight refuses such a member, but does not visit the other nodes.
  if (node.sudoLogs?.input || node.sudoLogs?.output) throw secretWouldBeLogged(node, protectOutput(node))
  const found = await node.file(path)
  if (found && (found.type !== 'file' || !(found.size <= MAX_BYTES)))
    throw unknownLayout(`${path} is not a regular file of at most ${MAX_BYTES} bytes`)
  return found && node.text(path)
}

/** A path from a node, with its links resolved. Undefined if it is relative, or has special characters. */
export const realPath = async (node: Host, path?: string): Promise<string | undefined> => {
  const real = isPath(path) ? await node.output(sh`readlink -m -- ${path}`) : undefined
  return isPath(real) ? real : undefined
}

const recordOf = ({ cluster }: Host) => cluster.facts.derive('local record', () => localRecord(cluster))

/** Whether the node has a certificate that this client has got from the runbooks. */
export const hasOwnCertificate = async (
  node: Host,
  { user }: ClientFolder,
  path: string,
): Promise<boolean> => {
  const serial = inspectCertificate((await readSmallFile(node, path)) ?? '')?.serial
  return recordOf(node).some(one => one.kind === 'client' && one.name === user && one.serial === serial)
}

/** The files of the folder for a node. `files` starts with those of `tlsFiles`, which may have other paths. */
export const folderFiles = async (
  node: Host,
  folder: ClientFolder,
  files: InstalledFile[],
  { user, group }: { user: string; group: string },
): Promise<NodeFile[]> => {
  const keepsCopy = !(await hasOwnCertificate(node, folder, files[1]!.path))
  return files.map(file => ({
    path: file.path,
    content: new Secret(folderText(node.cluster, folder, file.name)),
    mode: modeOf(file),
    ...(file.isPrivate && { owner: user, group }),
    keepsCopy,
  }))
}

const hasForeignCa = async (node: Host, folder: ClientFolder, path: string) => {
  const ofFolders = [
    folderText(node.cluster, folder, 'ca.crt'),
    ...folder.previous().map(version => textOf(join(version, 'ca.crt')) ?? ''),
  ]
  const fingerprints = (pem = '') => readableCertificates(pem).map(ca => caEntry('client', String(ca)).serial)
  const recorded = recordOf(node).flatMap(({ kind, serial }) => (kind === 'ca' ? serial : []))
  const known = new Set([...ofFolders.flatMap(text => fingerprints(text)), ...recorded])
  return fingerprints(await readSmallFile(node, path)).some(one => !known.has(one))
}

/** Why the CA file, the certificate or the key must not go to these paths. */
export const otherUse = async (
  node: Host,
  folder: ClientFolder,
  paths: string[],
): Promise<string | undefined> => {
  const [named, isForeign, ...real] = await Promise.all([
    node.output(sh`named_files || read_failed named_files`),
    hasForeignCa(node, folder, paths[0]!),
    ...paths.map(path => realPath(node, path)),
  ])
  if (real.includes(undefined)) return `a link leads ${paths[real.indexOf(undefined)]} to an unusual path`
  if (new Set(real).size < paths.length) return `${paths.join(', ')} are not separate files`
  const own = real.find(path =>
    [etcdDirectory, balancerSsl.directory].some(one => isInDirectory(path ?? '', one)),
  )
  if (own) return `${own} is in a directory of etcd or HAProxy`
  for (const line of linesOf(named)) {
    const [program, flag = '', path] = line.split(' ')
    const isForThisClient =
      folder.program === 'kubernetes' && program === 'kube-apiserver' && /^etcd-(ca|cert|key)file$/.test(flag)
    if (path && real.includes(path) && !isForThisClient)
      return `${asWord(program)} also uses ${path}, as --${asWord(flag)}`
  }
  return isForeign ? `${paths[0]} has a CA that this cluster has never used` : undefined
}

/** @throws Problem exit 5 if a usual path of the folder's certificates has another use */
export const requireNoOtherUse = async (node: Host, folder: ClientFolder): Promise<void> => {
  const paths = tlsFiles(folder).map(({ path }) => path)
  const because = await otherUse(node, folder, paths)
  if (!because) return
  throw refused(`The files of ${folder.user} would replace a file with another use on ${node.name}`, {
    because,
    next: `${folder.program ? 'give that other use its own copy at another path' : `choose another directory for ${folder.user}`}. Then run the same command again`,
  })
}

/** A user who controls a directory could redirect root's writes with a link. */
export const unsafeParent = async (node: Host, files: NodeFile[]): Promise<Problem | undefined> => {
  const directories = [...new Set(files.map(({ path }) => dirname(path)))]
  const [part] = (await Promise.all(directories.map(path => unsafeParts(node, path, [])))).flat()
  if (!part) return
  const { type, owner = '' } = (await node.file(part)) ?? {}
  const giveToRoot = owner === 'root' ? '' : `chown root:$(id -gn ${owner}) ${part} && `
  return refused(`A user other than root can change ${asWord(part)} on ${node.name}`, {
    because: "root writes the client's files below it, and that user could redirect the writes with a link",
    next:
      type === 'directory' && isPath(part) && LOGIN.test(owner)
        ? [
            'if the client only reads there, give the directory to root. Then run the same command again:',
            onHost(node, `${giveToRoot}chmod g=rx,o-w ${part}`),
          ]
        : 'replace it with a directory of root. Then run the same command again',
  })
}
