import { dirname } from 'node:path'
import { type Advice, PERMANENT, type Problem, refused, stopIf } from '../errors/problem.ts'
import { onHost } from '../ssh/arguments.ts'
import type { Resource } from '../steps/ensure.ts'
import type { Host } from '../steps/host.ts'
import { sh } from '../steps/script.ts'
import { count, linesOf } from '../util/text.ts'
import { type Attributes, attributes, difference } from './files.ts'

/** Whether all users may enter a directory. */
export const admitsOthers = ({ mode }: Attributes) => /[1357]$/.test(mode)
/** Whether its group may enter a directory. */
export const admitsGroup = ({ mode }: Attributes) => /[1357].$/.test(mode)

/** A user that has the name of a group is taken for its only member. */
const admits = (directory: Attributes, group: string) =>
  ['root', directory.owner].includes(group) || (admitsGroup(directory) && directory.group === group)

const admitsMoreUsers = (wanted: Attributes, found: Attributes) =>
  !admitsOthers(found) && (admitsOthers(wanted) || (admitsGroup(wanted) && !admits(found, wanted.group)))

/** Whether only root can replace the directories between `top` and a path below it. `chown -h` follows a link there. */
const hasSafeParents = async (host: Host, top: string, path: string): Promise<boolean> => {
  for (let parent = dirname(path); parent.startsWith(`${top}/`); parent = dirname(parent)) {
    const above = await host.file(dirname(parent))
    if (above?.owner !== 'root' || /[2367].?$/.test(above.mode)) return false
  }
  return true
}

/** The advice gives each file the owners of the directory, so that a program that reads it now can still read it. */
const protectFiles = async (
  host: Host,
  path: string,
  found: Attributes,
  files: string[],
): Promise<Advice> => {
  const { owner, group } = found
  // The host has chosen these names.
  const isPlain = (word: string) => /^[\w/][\w/.@+-]*$/.test(word) && !word.includes('..')
  const isSafe = (file: string) =>
    isPlain(file) && file.startsWith(`${path}/`) && hasSafeParents(host, path, file)
  if (![owner, group].every(isPlain) || (await Promise.all(files.map(isSafe))).includes(false))
    return `make each file in ${path} readable only for the user that needs it, or move it away`
  const list = files.join(' ')
  const access = admitsGroup(found) ? 'g+rX,o=' : 'go='
  return [
    'protect the files themselves:',
    onHost(host, `chown -h ${owner}:${group} ${list} && chmod ${access} ${list}`),
  ]
}

/**
 * The refusal to open a directory, if other users could then read or write an unmanaged file in it. `isManaged`
 * recognises the managed files that cannot have the header.
 */
export const wouldExposeFiles = async (
  host: Host,
  path: string,
  found: Attributes,
  isManaged?: (path: string) => boolean,
): Promise<Problem | undefined> => {
  // stat prints UNKNOWN for an ID without a name.
  const group =
    admits(found, found.group) && /^(?!UNKNOWN$)\w[\w.-]*$/.test(found.group) ? found.group : 'root'
  const listed = await host.output(sh`unprotected_files ${path} ${group}`)
  const files = linesOf(listed).filter(file => !isManaged?.(file))
  if (!files.length) return
  const what = count(files.length, 'unmanaged file')
  return refused(`Only the mode of ${path} protects ${what}, on ${host.name}`, {
    kind: PERMANENT,
    output: files.sort().join('\n'),
    because: 'the runbooks open that directory, so other users could read its files',
    state: 'it was not changed',
    next: await protectFiles(host, path, found, files),
  })
}

/** For a directory that a script or systemd gives mode 0755. @throws Problem exit 5 if that would expose an unmanaged file */
export const requireSafeToOpen = async (
  host: Host,
  path: string,
  isManaged?: (path: string) => boolean,
): Promise<void> => {
  const found = await host.file(path)
  if (found?.type === 'directory' && !admitsOthers(found))
    await stopIf(wouldExposeFiles(host, path, found, isManaged))
}

type DirectoryOptions = Partial<Attributes> & { isManaged?: (path: string) => boolean }

/**
 * A directory, with mode 0755 by default. What is in it is never touched.
 * @throws Problem exit 5 if a wider mode or another group would expose an unmanaged file in it
 */
export const directory =
  (path: string, { isManaged, ...options }: DirectoryOptions = {}): Resource =>
  async host => {
    const wanted = attributes({ mode: '0755', ...options })
    const found = await host.file(path)
    if (found && found.type !== 'directory')
      throw refused(`${path} on ${host.name} is a ${found.type}, not a directory`, {
        because: found.target && `it points to ${found.target}, which may be on a disk that is not mounted`,
        state: 'it was not changed',
        next: 'move it aside by hand, then run this again',
      })
    if (found && admitsMoreUsers(wanted, found)) await stopIf(wouldExposeFiles(host, path, found, isManaged))
    const how = found ? difference(wanted, found) : 'create'
    if (!how) return
    return {
      resource: `directory ${path}`,
      how,
      script: sh`make_directory ${path} ${wanted.mode} ${wanted.owner} ${wanted.group}`,
    }
  }
