import { readFileSync } from 'node:fs'
import { runbookCommand, usage } from '../../../../lib/errors/problem.ts'
import { requirePrivate, unreadable } from '../../../../lib/resources/local-files.ts'
import { keyText } from '../../../../lib/ssh/key-files.ts'
import { Secret } from '../../../../lib/util/secret.ts'
import { decodeText, notUtf8, parseVariables } from '../../../../lib/util/typed-text.ts'
import type { ClusterSpec } from '../../inventory/cluster.ts'
import { type Elsewhere, sftpDestination } from '../../inventory/schema/elsewhere.ts'

const NAMED = 'backup.elsewhere in the inventory names it'

const readFile = (path: string, { isSecret = true, decode = decodeText } = {}): string => {
  try {
    if (isSecret) requirePrivate(path, 'it gives access to the restic repository')
    const text = decode(readFileSync(path), path)
    if (!text.trim())
      throw usage(`${path} is empty`, { because: NAMED, next: 'see docs/restic.md, “Set up”' })
    return text
  } catch (error) {
    const isMissing = (error as NodeJS.ErrnoException).code === 'ENOENT'
    throw unreadable(error, path, {
      because: NAMED,
      next: [
        'put the file there, or correct the path.',
        isMissing && ['If the repository does not exist yet, create its secrets:', runbookCommand('init')],
      ],
    })
  }
}

/** An existing repository may have a password of random bytes. Only a variable's limit applies: it cannot have a NUL. */
const readPassword = (path: string): string => {
  const text = readFile(path, { decode: bytes => new TextDecoder().decode(bytes) })
  if (text.includes('\0')) throw notUtf8(path)
  return text.trim()
}

/** These variables would override the inventory. */
const RESERVED = /^RESTIC_(REPOSITORY|PASSWORD)/

/** init.ts writes this in place of a credential. */
export const UNKNOWN_VALUE = 'FILL-IN'

const variablesIn = (path: string): [string, string][] => {
  const text = readFile(path)
  const variables = parseVariables(text, path)
  const [unknown] = variables.find(([, value]) => value === UNKNOWN_VALUE) ?? []
  if (unknown) {
    const line = text.split('\n').findIndex(one => one.includes(unknown) && one.includes(UNKNOWN_VALUE)) + 1
    throw usage(`${path}:${line}: ${unknown} has a placeholder`, {
      next: `replace ${UNKNOWN_VALUE} with the value from your storage provider`,
    })
  }
  const [reserved] = variables.find(([name]) => RESERVED.test(name)) ?? []
  if (reserved)
    throw usage(`${path} sets ${reserved}`, { next: 'remove that line. backup.elsewhere has this setting' })
  return variables
}

/** The variables that open a repository. @throws Problem exit 2 */
export const environmentOf = ({
  repository,
  passwordFile,
  environmentFile,
}: Elsewhere): [string, Secret][] => {
  const own = Object.fromEntries(environmentFile ? variablesIn(environmentFile) : [])
  // restic before 0.16.1 reads these two only from the URL.
  const { RESTIC_REST_USERNAME: user, RESTIC_REST_PASSWORD: password = '' } = own
  const login = user ? `${encodeURIComponent(user)}:${encodeURIComponent(password)}@` : ''
  return Object.entries({
    ...own,
    RESTIC_REPOSITORY: repository.replace(/(?<=^rest:https?:\/\/)/, login),
    RESTIC_PASSWORD: readPassword(passwordFile),
  }).map(([name, value]) => [name, new Secret(value)])
}

/** The ssh key and the host keys of an SFTP repository. @throws Problem exit 2 */
export const sshKeysOf = ({ repository, identityFile, knownHostsFile }: Elsewhere) =>
  sftpDestination(repository)
    ? {
        identity: new Secret(readFile(identityFile!, { decode: keyText })),
        knownHosts: new Secret(readFile(knownHostsFile!, { isSecret: false, decode: keyText })),
      }
    : undefined

/** restic's global flags. Without a cache, every read comes from the repository. */
export const resticFlags = (
  { repository, identityFile, knownHostsFile }: Elsewhere,
  fileAt = (path: string) => path,
): string[] => {
  const destination = sftpDestination(repository)
  if (!destination) return ['--no-cache']
  // restic splits its command without an escape character, so the quotes are fixed.
  const pathOf = (path: string) => `"${fileAt(path).replaceAll('%', '%%')}"`
  const options = [
    `IdentityFile=${pathOf(identityFile!)}`,
    `UserKnownHostsFile=${pathOf(knownHostsFile!)}`,
    ...['IdentitiesOnly=yes', 'StrictHostKeyChecking=yes', 'UpdateHostKeys=no', 'BatchMode=yes'],
    ...['ConnectTimeout=15', 'ServerAliveInterval=15'],
  ]
  const command = `ssh ${options.map(option => `'-o${option}'`).join(' ')} -s ${destination} sftp`
  // restic parses the value of --option as CSV.
  return ['--no-cache', `--option="sftp.command=${command.replaceAll('"', '""')}"`]
}

/** The settings of the repository for `pki.directory`, if there is one. */
export const pkiRepository = ({ backup: { elsewhere } }: ClusterSpec): Elsewhere | undefined =>
  elsewhere?.pki && { ...elsewhere, ...elsewhere.pki }

/** The repository of the snapshots, and that of the CAs. */
export const repositoriesOf = (cluster: ClusterSpec): Elsewhere[] =>
  [cluster.backup.elsewhere, pkiRepository(cluster)].filter(one => one !== undefined)

/** @throws Problem exit 2 if the members' password would also decrypt the CA keys */
export const requireOwnPkiPassword = ({ passwordFile, pki }: Elsewhere): void => {
  if (pki && readPassword(pki.passwordFile) === readPassword(passwordFile))
    throw usage('backup.elsewhere.pki needs its own password', {
      because: 'every member has the password of the snapshots, and could read the CA keys',
      next: 'set backup.elsewhere.pki.passwordFile to a file with another password',
    })
}
