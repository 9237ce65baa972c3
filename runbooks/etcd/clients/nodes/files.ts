import { join } from 'node:path'
import { failed, refused, runbookCommand } from '../../../../lib/errors/problem.ts'
import { protectOutput, secretWouldBeLogged } from '../../../../lib/ssh/sudo.ts'
import { asWord, isPath } from '../../../../lib/steps/answers.ts'
import type { Host } from '../../../../lib/steps/host.ts'
import { sh } from '../../../../lib/steps/script.ts'
import { Secret } from '../../../../lib/util/secret.ts'
import { linesOf } from '../../../../lib/util/text.ts'
import { balancerSsl, etcdDirectory, isInDirectory } from '../../inventory/paths.ts'
import { inspectCertificate, readableCertificates } from '../../pki/certificate.ts'
import { caEntry, recordFile } from '../../pki/local-record.ts'
import type { ClientFolder } from '../access.ts'
import { type InstalledFile, modeOf } from '../installed-files.ts'
import type { NodeFile } from './layout.ts'
import { unknownLayout } from './processes.ts'

// The files of a folder on a node, and the paths that a delivery must not write.

const MAX_BYTES = 250_000

/** A file of the folder. @throws Problem exit 1 if it is missing */
export const folderText = (folder: ClientFolder, name: string): string => {
  const text = folder.store.textOf(join(folder.path, name))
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

const recordOf = ({ cluster }: Host) => cluster.store.cached('record file', () => recordFile(cluster))

/** Whether the node has a certificate that this client has got from the runbooks. */
const hasOwnCertificate = async (node: Host, { user, certificate, store }: ClientFolder, path: string) => {
  const serialOf = (pem = '') => inspectCertificate(pem)?.serial
  const serial = serialOf(await readSmallFile(node, path))
  if (serial && serial === serialOf(store.textOf(certificate))) return true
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
    content: new Secret(folderText(folder, file.name)),
    mode: modeOf(file),
    ...(file.isPrivate && { owner: user, group }),
    keepsCopy,
  }))
}

const hasForeignCa = async (node: Host, folder: ClientFolder, path: string) => {
  const ofFolders = [
    folderText(folder, 'ca.crt'),
    ...folder.previous().map(version => folder.store.textOf(join(version, 'ca.crt')) ?? ''),
  ]
  const fingerprints = (pem = '') => readableCertificates(pem).map(ca => caEntry('client', String(ca)).serial)
  const recorded = recordOf(node).flatMap(({ kind, serial }) => (kind === 'ca' ? serial : []))
  const known = new Set([...ofFolders.flatMap(text => fingerprints(text)), ...recorded])
  return fingerprints(await readSmallFile(node, path)).some(one => !known.has(one))
}

/** Why the CA file, the certificate or the key must not go to these paths. `own` matches the client's own `PROGRAM FLAG`. */
export const otherUse = async (
  node: Host,
  folder: ClientFolder,
  paths: string[],
  own?: RegExp,
): Promise<string | undefined> => {
  const [named, isForeign, ...real] = await Promise.all([
    node.output('named_files'),
    hasForeignCa(node, folder, paths[0]!),
    ...paths.map(path => realPath(node, path)),
  ])
  if (real.includes(undefined)) return `a link leads ${paths[real.indexOf(undefined)]} to an unusual path`
  if (new Set(real).size < paths.length) return `${paths.join(', ')} are not separate files`
  const ofEtcd = real.find(path =>
    [etcdDirectory, balancerSsl.directory].some(one => isInDirectory(path ?? '', one)),
  )
  if (ofEtcd) return `${ofEtcd} is in a directory of etcd or HAProxy`
  for (const line of linesOf(named)) {
    const [program, flag = '', path] = line.split(' ')
    if (path && real.includes(path) && !own?.test(`${program} ${flag}`))
      return `${asWord(program)} also uses ${path}, as --${asWord(flag)}`
  }
  return isForeign ? `${paths[0]} has a CA that this cluster has never used` : undefined
}

/** @throws Problem exit 5 if a path of these certificates has another use */
export const requireNoOtherUse = async (
  node: Host,
  folder: ClientFolder,
  files: InstalledFile[],
  own?: RegExp,
): Promise<void> => {
  const because = await otherUse(
    node,
    folder,
    files.map(({ path }) => path),
    own,
  )
  if (!because) return
  throw refused(`The files of ${folder.user} would replace a file with another use on ${node.name}`, {
    because,
    next: `${folder.program ? 'give that other use its own copy at another path' : `choose another directory for ${folder.user}`}. Then run the same command again`,
  })
}
