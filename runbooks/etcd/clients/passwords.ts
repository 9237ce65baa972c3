import { createHmac, randomBytes } from 'node:crypto'
import { join } from 'node:path'
import { failed, refused, runbookCommand } from '../../../lib/errors/problem.ts'
import { sha256 } from '../../../lib/resources/files.ts'
import { lastLinesOf } from '../../../lib/ssh/last-lines.ts'
import { disableSudoLog } from '../../../lib/ssh/sudo.ts'
import { asWord } from '../../../lib/steps/answers.ts'
import type { Host } from '../../../lib/steps/host.ts'
import { inParts } from '../../../lib/steps/parts.ts'
import { type Script, sh, upload } from '../../../lib/steps/script.ts'
import { attempt } from '../../../lib/util/functions.ts'
import { bytesOf, Secret } from '../../../lib/util/secret.ts'
import { decodeText } from '../../../lib/util/typed-text.ts'
import type { ClusterSpec } from '../inventory/cluster.ts'
import { recordFile } from '../pki/local-record.ts'
import { type ClientFolder, clientFolders, usesGateway } from './access.ts'
import { readUsersAndRoles } from './users.ts'

// Clients of the HTTP gateway log in with a password. The file `password` in their folder is its only source.

/** 192 random bits, as 48 hex digits. */
export const newPassword = (): Secret => new Secret(randomBytes(24).toString('hex'))

/** A killed run can leave only the previous folder. */
export const passwordFile = (folder: ClientFolder): string =>
  join((!folder.store.exists(folder.path) && folder.previous().at(-1)) || folder.path, 'password')

/** Undefined if the client has no password yet. @throws Problem exit 5 if the password has whitespace */
export const passwordOf = (folder: ClientFolder): Secret | undefined => {
  const file = passwordFile(folder)
  const password = folder.store.exists(file) && decodeText(folder.store.read(file), file).trim()
  if (!password) return
  if (!/\s/.test(password)) return new Secret(password)
  throw refused(`The password in ${file} has a space or a line break`, {
    because: 'etcdctl would set only its first word',
    next: 'correct the file, then run the same command again',
  })
}

/** Check this before a password is sent to a member. */
export const passwordWouldBeLogged = (member: Host) =>
  member.sudoLogs?.input &&
  refused(`sudo on ${member.name} would write client passwords to its I/O log`, {
    state: 'no password was sent, and no user was changed',
    next: disableSudoLog(member),
  })

/** Reads the file when the command runs, because a step before it can write a new password. */
const uploadPassword = (folder: ClientFolder): Script =>
  upload(() => {
    const password = passwordOf(folder)
    if (password) return password
    throw failed(`${folder.user} has no password in its folder`, {
      next: 'run the same command again',
    })
  })

/** Creates a user with the password from its folder. */
export const addUser = (folder: ClientFolder, user = folder.user): Script =>
  sh`etcdctl user add ${user} --interactive=false <"$SESSION"/${uploadPassword(folder)}`

/** Stands for a password in the member's record of logins. Without the client's private key, no guess can be tested against it. */
const proofOf = ({ user, key, store }: ClientFolder, password?: Secret): string | undefined => {
  const privateKey = attempt(() => store.read(key))
  if (!password || !privateKey?.includes('PRIVATE KEY-----')) return
  return createHmac('sha256', privateKey).update(`${user}\n`).update(bytesOf(password)).digest('hex')
}

/** What the output of `login_error` shows. @throws Problem exit 1 for any other error, such as a timeout */
const resultOf = (member: Host, user: string, error: string): 'accepted' | 'rejected' | 'no password' => {
  // A user may lack the right to read the key of the test.
  if (!error.trim() || error.includes('etcdserver: permission denied')) return 'accepted'
  if (error.includes('no password user')) return 'no password'
  if (error.includes('authentication failed')) return 'rejected'
  throw failed(`Cannot test the password of ${asWord(user)} on ${member.name}`, {
    kind: 'failed-read',
    output: lastLinesOf(error, 1),
    next: ['find the cause, then run the same command again:', runbookCommand('status')],
  })
}

/** A login is slow on purpose, so it is cached like a fact. The member remembers the `proof` of a login that works. */
const accepts = async (member: Host, user: string, password?: Secret | string, proof?: string) =>
  password !== undefined &&
  member.cluster.facts.derive(`login ${member.name} ${user} ${sha256(bytesOf(password))}`, async () => {
    const output = await member.$({ nothrow: true })`login_error ${user} ${upload(password)} ${proof ?? []}`
    const error = output.ok ? output.stdout : `the test exited with code ${output.exitCode}`
    return resultOf(member, user, error) === 'accepted'
  })

/** Whether etcd accepts the password of the folder. Ask only while authentication is on. */
export const acceptsPassword = (member: Host, folder: ClientFolder, user = folder.user) =>
  accepts(member, user, passwordOf(folder))

/** Those of `items` whose login passes `test`. */
const filterByLogin = async <Item>(member: Host, items: Item[], test: (item: Item) => Promise<boolean>) => {
  const found = await inParts(member.cluster, ['tested', 'logins'], items, part =>
    Promise.all(part.map(test)),
  )
  const passes = found.flat()
  return items.filter((_, at) => passes[at])
}

/**
 * The users of the HTTP gateway whose password etcd rejects. None while authentication is off: etcd then checks no password.
 * @throws Problem exit 1 if a login has no result
 */
export const withRejectedPassword = async (
  member: Host,
  all = clientFolders(member.cluster),
): Promise<Set<string>> => {
  const folders = all.filter(({ access }) => usesGateway(access))
  if (!folders.length) return new Set()
  const { users, logins } = await readUsersAndRoles(member)
  const untested = folders.flatMap(folder => {
    if (!users.has(folder.user)) return []
    const password = passwordOf(folder)
    const proof = proofOf(folder, password)
    return proof && logins.has(proof) ? [] : { user: folder.user, password, proof }
  })
  const rejected = await filterByLogin(
    member,
    untested,
    async ({ user, password, proof }) => !(await accepts(member, user, password ?? 'unknown', proof)),
  )
  return new Set(rejected.map(({ user }) => user))
}

/** Leaves out a user only if etcd reports that it has no password. It does so only while authentication is on. */
export const withPossiblePassword = (member: Host, users: string[]): Promise<string[]> =>
  filterByLogin(
    member,
    users,
    async user => resultOf(member, user, await member.output(sh`login_error ${user}`)) !== 'no password',
  )

/** etcd cannot show that a password is random. So an empty role with this name records it, also in each snapshot. */
export const discardedPasswordRole = (user: string): string => `${user}:password-discarded`

/** Those of `names` that may have a password which the runbooks have not discarded. Ask only while authentication is on. */
export const withUnknownPassword = async (member: Host, names: string[]): Promise<string[]> => {
  const managed = names.filter(name => !member.cluster.unmanagedUsers.includes(name))
  const [{ users, roles }, found] = await Promise.all([
    readUsersAndRoles(member),
    withPossiblePassword(member, managed),
  ])
  return found.filter(name => users.has(name) && !roles.has(discardedPasswordRole(name)))
}

/** Whether the folder has had another password. That password may be known to a former operator. */
export const hasChangedPassword = (cluster: ClusterSpec, folder: ClientFolder): boolean => {
  if (recordFile(cluster).some(({ kind, name }) => kind === 'password' && name === folder.user)) return true
  const texts = [...folder.previous(), folder.path].map(path =>
    folder.store.textOf(join(path, 'password'))?.trim(),
  )
  return texts.length > 1 && texts.some(text => text !== texts.at(-1))
}

/** The last password of a client that now logs in with its certificate. */
export const formerPassword = (folder: ClientFolder): Secret | undefined => {
  if (usesGateway(folder.access)) return
  const path = [...folder.previous(), folder.path].findLast(path =>
    folder.store.exists(join(path, 'password')),
  )
  return path === undefined ? undefined : passwordOf({ ...folder, path })
}

/** Whether etcd still accepts the `formerPassword`. Ask only while authentication is on. */
export const acceptsFormerPassword = (member: Host, folder: ClientFolder) =>
  accepts(member, folder.user, formerPassword(folder))
