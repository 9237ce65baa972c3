import { randomBytes } from 'node:crypto'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { prompter } from '../../../lib/cli/prompts.ts'
import { failed, Problem, refused, runbookCommand, usage } from '../../../lib/errors/problem.ts'
import { runLocally } from '../../../lib/util/local.ts'
import { scratchDirectory } from '../../../lib/util/scratch.ts'
import { listed } from '../../../lib/util/text.ts'
import { UNKNOWN_VALUE } from '../../etcd/backup/restic/credentials.ts'
import { isMissing, type NewFile, shown } from '../../etcd/backup/restic/new-files.ts'
import { repositoryId } from '../../etcd/backup/restic/repository.ts'
import { type Elsewhere, sftpServer } from '../../etcd/inventory/schema/elsewhere.ts'

/** The variables of each backend (restic docs, "Preparing a new repository"). */
const VARIABLES = new Map([
  ['s3', ['AWS_ACCESS_KEY_ID', 'AWS_SECRET_ACCESS_KEY']],
  ['rest', ['RESTIC_REST_USERNAME', 'RESTIC_REST_PASSWORD']],
  ['b2', ['B2_ACCOUNT_ID', 'B2_ACCOUNT_KEY']],
  ['azure', ['AZURE_ACCOUNT_NAME', 'AZURE_ACCOUNT_KEY']],
])

const COPY_SECRETS =
  'copy secrets/ from your password manager, or from the directory that set up the backups.'

const secret = (path: string, text: string, about: string): NewFile => ({ path, text, about, mode: 0o600 })

const newPassword = () => `${randomBytes(32).toString('hex')}\n`

const sshKeyOf = ({ repository, identityFile }: Elsewhere) =>
  sftpServer(repository) ? identityFile : undefined

/** The missing files that only a new repository may get. */
const inventedFor = (settings: Elsewhere): string[] =>
  [settings.passwordFile, sshKeyOf(settings) ?? []].flat().filter(isMissing)

const newSshKey = (path: string): NewFile[] => {
  if (!isMissing(`${path}.pub`))
    throw usage(`${shown(path)}.pub exists, but its private key is missing`, {
      next: `restore ${shown(path)}, or remove ${shown(path)}.pub`,
    })
  const key = join(scratchDirectory(), 'key')
  const { ok, stderr } = runLocally(
    'ssh-keygen',
    '-q',
    '-t',
    'ed25519',
    '-N',
    '',
    '-C',
    'etcd-backups',
    '-f',
    key,
  )
  if (!ok)
    throw failed('ssh-keygen cannot create a key', {
      output: stderr.trim() || undefined,
      next: 'install the OpenSSH client, then run this again',
    })
  return [
    secret(path, readFileSync(key, 'utf8'), 'ssh key for the backup server'),
    { path: `${path}.pub`, text: readFileSync(`${key}.pub`, 'utf8'), mode: 0o644, about: 'its public key' },
  ]
}

const credentialsForm = (repository: string): string =>
  [
    `# Replace each ${UNKNOWN_VALUE}. restic's documentation lists the variables of each backend.`,
    ...(VARIABLES.get(repository.split(':')[0]!) ?? ['NAME']).map(name => `${name}=${UNKNOWN_VALUE}`),
    '',
  ].join('\n')

/** The missing passwords, ssh keys and forms for credentials. It writes nothing. */
export const missingSecrets = (repositories: Elsewhere[]): NewFile[] => {
  const files: NewFile[] = []
  const lacks = (path?: string): path is string =>
    !!path && isMissing(path) && !files.some(one => one.path === path)
  for (const settings of repositories) {
    const { repository, passwordFile, environmentFile } = settings
    const key = sshKeyOf(settings)
    if (lacks(passwordFile))
      files.push(secret(passwordFile, newPassword(), 'password of a restic repository'))
    if (lacks(key)) files.push(...newSshKey(key))
    if (lacks(environmentFile))
      files.push(
        secret(environmentFile, credentialsForm(repository), 'form for the credentials of the store'),
      )
  }
  return files
}

/** Whether restic finds the repository. Without credentials or an answer, that is unknown, and the result is false. */
const isFound = async (settings: Elsewhere): Promise<boolean> => {
  const needed = sftpServer(settings.repository)
    ? [settings.identityFile, settings.knownHostsFile]
    : [settings.environmentFile]
  if (needed.some(path => path && !existsSync(path))) return false
  const passwordFile = join(scratchDirectory(), 'password')
  writeFileSync(passwordFile, newPassword(), { mode: 0o600 })
  return repositoryId({ ...settings, passwordFile }).then(
    Boolean,
    error => error instanceof Problem && error.kind === 'wrong-password',
  )
}

/** @throws Problem exit 5 if a repository would get a new password, although restic finds it */
export const refuseExistingRepositories = async (repositories: Elsewhere[]): Promise<void> => {
  for (const settings of repositories)
    if (isMissing(settings.passwordFile) && (await isFound(settings)))
      throw refused(`${settings.repository} exists, and ${shown(settings.passwordFile)} is missing`, {
        because: 'a new password cannot open that repository',
        next: [COPY_SECRETS, 'For a new repository, choose another location.'],
      })
}

/**
 * For an inventory that existed before. Only the operator knows that a repository is new: a second clone has no key
 * to look with, and a volume that is not mounted looks empty. @throws Problem exit 2, 5 or 130
 */
export const confirmNewRepositories = async (
  repositories: Elsewhere[],
  isStated: boolean,
  words: string[],
) => {
  const lacking = repositories.filter(one => inventedFor(one).length)
  if (isStated || !lacking.length) return
  const files = listed([...new Set(lacking.flatMap(inventedFor))].map(shown))
  const names = listed([...new Set(lacking.map(({ repository }) => repository))])
  const { hasTerminal, text: ask } = prompter({ yes: false }, '')
  const question = `This directory lacks ${files}. New secrets do not work with an existing repository.\nType new if no backup has gone to ${names} yet:`
  if (hasTerminal && (await ask(question)) === 'new') return
  throw refused(`This directory lacks ${files}`, {
    because: `new secrets would not work if backups have already gone to ${names}`,
    next: [
      COPY_SECRETS,
      'Only if no backup has gone there yet, create new secrets:',
      runbookCommand('init', words, '--new-repository'),
    ],
  })
}
