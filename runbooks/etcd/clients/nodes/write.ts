import { basename, dirname } from 'node:path'
import { failed, type Problem, refused } from '../../../../lib/errors/problem.ts'
import { attributes, file, sha256, unmanagedFile } from '../../../../lib/resources/files.ts'
import type { File } from '../../../../lib/ssh/batch.ts'
import { INTEGER } from '../../../../lib/steps/answers.ts'
import type { Change } from '../../../../lib/steps/ensure.ts'
import type { Host } from '../../../../lib/steps/host.ts'
import { sh, upload } from '../../../../lib/steps/script.ts'
import { bytesOf } from '../../../../lib/util/secret.ts'
import { isWritableByOthers, unsafeParts } from '../../cluster/directories.ts'
import { LOGIN } from '../../inventory/formats.ts'
import { readSmallFile, realPath } from './files.ts'
import type { Layout, NodeFile } from './layout.ts'
import { unknownLayout } from './processes.ts'

// A user who controls a directory could redirect root's writes with a link. So that user writes there, and gains nothing.

const isPrivate = ({ mode }: { mode: string }) => mode.endsWith('0')

/** The last directory or link above this file that another account than root and `rootAccounts` can change. */
async function unsafePart(node: Host, { path, link = path }: NodeFile, rootAccounts: string[]) {
  // `unsafeParts` follows no link below an unsafe directory.
  const target = rootAccounts.length ? await realPath(node, dirname(path)) : undefined
  const paths = [link, dirname(path), target ?? []].flat()
  const parts = (await Promise.all(paths.map(one => unsafeParts(node, one, [])))).flat()
  const found = await Promise.all(parts.map(part => node.file(part)))
  const isOfRoot = (one?: File) => one && rootAccounts.includes(one.owner) && !isWritableByOthers(one)
  // The owner of the file itself cannot redirect a rename.
  return parts.findLast((part, at) => part !== path && !isOfRoot(found[at]))
}

/** The account that writes this file. @throws Problem if no account may write it */
export async function writerOf(node: Host, wanted: NodeFile, layout: Layout): Promise<string> {
  const { user: client, rootAccounts = [] } = layout
  const { path } = wanted
  // A file that a playbook has given to such an account keeps that owner.
  const keeper = rootAccounts.length ? (await node.file(path))?.owner : undefined
  const part = await unsafePart(
    node,
    wanted,
    rootAccounts.filter(one => one !== keeper),
  )
  if (!part) return 'root'
  const [{ owner = '' } = {}, found] = await Promise.all([node.file(part), node.file(path)])
  // A directory of root is unsafe because of its group.
  const writer = owner === 'root' ? client : owner
  if (writer === 'root' || writer === 'UNKNOWN' || !LOGIN.test(writer))
    throw unknownLayout(`other users than root can change a directory above ${path}, and none owns it`)
  if (writer === client || (client === 'root' && found?.owner === writer) || !isPrivate(attributes(wanted)))
    return writer
  throw refused(`${writer} could read ${path} on ${node.name}, but the client runs as ${client}`, {
    because: `${writer} owns a directory above that file, and so would write it`,
    next: `run the client as ${writer}, or move its files out of that user's directories. Then run the same command again`,
  })
}

/** Why this account cannot write below `directory` now. */
export async function cannotWrite(
  node: Host,
  writer: string,
  directory: string,
): Promise<Problem | undefined> {
  const answer = await node.output(sh`write_obstacle ${writer} ${directory}`)
  if (!answer) return
  return failed(`${writer} cannot write to ${directory} on ${node.name}`, {
    kind: 'disk',
    because:
      answer === 'full'
        ? 'no space is left on its disk'
        : 'its disk is read-only, or the permission is missing',
    next: 'correct that, then run the same command again',
  })
}

/** Undefined if the node has this file. `rollback` names the place for the old file of another writer than root. */
export async function changeOf(node: Host, wanted: NodeFile, writer = 'root', rollback = '') {
  const { path, content, keepsCopy, isUnmanaged, isLoaded } = wanted
  const { owner, group, mode } = attributes(wanted)
  const [change, found] = await Promise.all([
    file(path, content, { owner, group, mode, marker: '', hideDiff: true })(node),
    node.file(path),
  ])
  if (!change) return
  if (found && found.type !== 'file') await readSmallFile(node, path)
  const isNew = found?.sha256 !== sha256(bytesOf(content))
  const keepsBefore = isNew && keepsCopy && Boolean(found?.size)
  // The owner of the directory, or its playbook, chooses the other attributes.
  const isRight =
    found && (!isPrivate({ mode }) || (isPrivate(found) && [owner, writer].includes(found.owner)))
  if (writer !== 'root' && !isNew && isRight) return
  const isSame = (name: string, wanted: string) =>
    name === wanted || (name === 'UNKNOWN' && INTEGER.test(wanted))
  if (!isNew && found?.mode === mode && isSame(found.owner, owner) && isSame(found.group, group)) return
  const asRoot = sh`
    ${keepsBefore ? sh`keep_before ${path}` : []}
    ${change.script!}
    ${isLoaded ? sh`touch -d 2000-01-01 ${path}` : []}`
  // Only a new file can have another owner. With its old time, it causes no restart.
  const asWriter = sh`
    ${isNew ? sh`keep_old_as ${rollback} ${writer} ${path} ${found?.sha256 ?? 'none'}` : []}
    ${keepsBefore ? sh`keep_before_as ${writer} ${path}` : []}
    put_file_as ${writer} ${path} ${mode} ${group} ${upload(content)}
    ${isNew ? [] : sh`backdate_as ${writer} ${path} ${found!.modified}`}`
  return {
    resource: change.resource,
    how: wanted.how ?? (!found ? 'create' : isNew ? 'update' : 'correct its owner and mode'),
    script: writer === 'root' ? asRoot : asWriter,
    refusalWithoutAdopt:
      found && isNew && isUnmanaged
        ? unmanagedFile(node, `${path} is not a copy from the client's folder`)
        : undefined,
    restarts: isNew,
    isNew: isNew && !isLoaded,
  } satisfies Change & { isNew: boolean }
}

/** Undefined if the node has neither this file nor a copy. With `rollback`, another writer than root keeps the file for that. */
export async function removalOf(node: Host, path: string, writer: string, rollback?: string) {
  const names = [path, `${path}.before`, `${dirname(path)}/.${basename(path)}.new`]
  const [found, ...copies] = await Promise.all(names.map(name => node.file(name)))
  if (!found && !copies.some(Boolean)) return
  const isKept = rollback && writer !== 'root' && found?.owner === writer && found.sha256
  return {
    resource: `file ${path}`,
    how: 'remove',
    script: sh`
      ${isKept ? sh`keep_old_as ${rollback} ${writer} ${path} ${isKept}` : []}
      remove_with_copies ${writer} ${path}`,
  } satisfies Change
}
