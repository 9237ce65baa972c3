import { existsSync, lstatSync, readdirSync, readFileSync, realpathSync, statSync } from 'node:fs'
import { delimiter, dirname, isAbsolute, join } from 'node:path'
import { $, type ProcessOutput } from 'zx'
import { failed, type Problem, refused } from '../../../lib/errors/problem.ts'
import { attempt } from '../../../lib/util/functions.ts'
import { runLocally } from '../../../lib/util/local.ts'
import { command } from '../../../lib/util/quote.ts'
import { CHECKOUT } from '../../etcd/launcher/checkout.ts'

const IS_ROOT = process.getuid?.() === 0

/** Lets sudo ask for its password, before a step draws its progress. @throws Problem exit 5 */
export const requireRoot = async (): Promise<void> => {
  if (IS_ROOT) return
  const { ok, stderr } = await $({ nothrow: true, quiet: true })`sudo true`
  if (!ok)
    throw refused('Cannot use sudo on this machine', {
      output: stderr.trim(),
      because: 'only root can install or start a unit of systemd',
      next: 'run the same command on a terminal, as a user who may use sudo',
    })
}

/** With `jobs.fetch`, each job runs `npm install`, which crashes in the node_modules of pnpm. */
export const requireNpm = (directory: string): Problem | false =>
  ['pnpm-lock.yaml', 'node_modules/.pnpm'].some(name => existsSync(join(directory, name))) &&
  refused(`jobs.fetch needs npm, but pnpm has installed the packages in ${directory}`, {
    next: [
      'remove jobs.fetch from the inventory. Or switch to npm, and commit the result:',
      command('rm -rf node_modules pnpm-lock.yaml && npm install'),
    ],
  })

/** Like zx's `$`, but as root on this machine. Only the programs of the system run that way. @throws Problem exit 1 */
export const asRoot =
  ({ input = '', nothrow = false } = {}) =>
  async (pieces: TemplateStringsArray, ...words: (string | string[])[]): Promise<ProcessOutput> => {
    const line = command(pieces, ...words).command
    const env = { ...process.env, PATH: SYSTEM_PATH.join(delimiter) }
    const sudo = IS_ROOT ? [] : [findProgram('sudo') ?? 'sudo']
    const result = await $({ input, env, nothrow: true, quiet: true })`${sudo} sh -ec ${line}`
    if (result.ok || nothrow) return result
    throw failed('A command failed on this machine', {
      command: line,
      output: result.stderr.trim(),
      next: 'fix the cause, then run the same command again',
    })
  }

/** The text of a file of the system, or undefined if there is none. */
export const readAsRoot = async (path: string): Promise<string | undefined> => {
  if (!existsSync(path)) return undefined
  return (
    attempt(() => readFileSync(path, 'utf8')) ??
    (await requireRoot().then(() => asRoot()`cat ${path}`)).stdout
  )
}

export const requireSystemd = (): Problem | false =>
  !existsSync('/run/systemd/system') &&
  refused('This machine does not run systemd', {
    next: 'run the same command on a machine that is always on. Or use a pipeline: see docs/fleet.md',
  })

export type Account = { name: string; uid: number; gid: number; home: string }

/** @throws Problem exit 5 if the owner has no account */
export const ownerOf = (directory: string): Account => {
  const { uid } = statSync(directory)
  const [name, , , gid, , home] = runLocally('getent', 'passwd', `${uid}`).stdout.split(':')
  if (name && home) return { name, uid, gid: Number(gid), home }
  throw refused(`${directory} belongs to the user ID ${uid}, which has no account`, {
    because: 'the jobs run as the owner of that directory, and ssh needs an account',
    next: 'give the directory to the user who works in it',
  })
}

const SYSTEM_PATH = ['/usr/local/sbin', '/usr/local/bin', '/usr/sbin', '/usr/bin', '/sbin', '/bin']

/** npx adds folders to PATH, which the operator's shell does not have. */
const OWN_PATH = (process.env.PATH ?? '')
  .split(delimiter)
  .filter(folder => isAbsolute(folder) && !folder.includes('/node_modules/'))

export const findProgram = (name: string, folders = [...OWN_PATH, ...SYSTEM_PATH]): string | undefined =>
  folders.map(folder => join(folder, name)).find(existsSync)

/** The PATH of the jobs. It has only the folders that they need, so it is the same in each shell. */
export const pathOfJobs = (): string[] => {
  const programs = ['ssh', 'restic', 'git', 'npm', 'mail'].flatMap(name => findProgram(name) ?? [])
  const own = programs.map(program => dirname(program)).filter(folder => !SYSTEM_PATH.includes(folder))
  return [...new Set([dirname(process.execPath), ...own, ...SYSTEM_PATH])]
}

/** The file bin/zx.js. With pnpm, only the link in node_modules stays the same after an update. */
export const launcherFor = (directory: string): string => {
  const [own, linked] = [`${CHECKOUT}bin/zx.js`, join(directory, 'node_modules/etcd-runbooks/bin/zx.js')]
  return attempt(() => realpathSync(linked)) === own ? linked : own
}

/** The directories with the code of a job. git runs hooks and programs that its own directory names. */
export const codeOf = (directory: string): string[] => [
  ...['bin', 'lib', 'runbooks', 'node_modules'].map(name => CHECKOUT + name),
  ...['node_modules', '.git'].map(name => join(directory, name)),
]

const withParents = (path: string): string[] =>
  path === '/' ? [path] : [path, ...withParents(dirname(path))]

/** In a sticky parent, such as /tmp, no user can replace a file of root. */
const isOpen = (path: string, isParent: boolean): boolean => {
  const stats = lstatSync(path)
  const isWritable = !stats.isSymbolicLink() && stats.mode & (stats.gid ? 0o022 : 0o002)
  return stats.uid !== 0 || Boolean(isWritable && !(isParent && stats.mode & 0o1000))
}

/** Jobs of root must not run a file that another user can replace. Each of `trees` counts with all files below it. */
export const requireOnlyRootWrites = (paths: string[], trees: string[] = []): Problem | false => {
  const own = [...paths, ...trees].filter(existsSync).flatMap(path => [path, realpathSync(path)])
  const below = trees
    .filter(existsSync)
    .flatMap(tree => readdirSync(tree, { recursive: true, withFileTypes: true }))
    .map(({ parentPath, name }) => join(parentPath, name))
  const open =
    [...own, ...below].find(path => isOpen(path, false)) ??
    own.flatMap(withParents).find(path => isOpen(path, true))
  return (
    open !== undefined &&
    refused(`The jobs would run as root, but another user can change ${open}`, {
      because: 'root owns the directory of the inventory, so that user could run any command as root',
      next: 'let only root write to that path. Or give the directory of the inventory to the user who works in it',
    })
  )
}
