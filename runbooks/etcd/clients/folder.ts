import { basename, dirname, join, relative } from 'node:path'
import { failed, runbookCommand, usage } from '../../../lib/errors/problem.ts'
import { backupPath, isPrivate } from '../../../lib/resources/local-files.ts'
import { keepSessionsAlive } from '../../../lib/ssh/heartbeat.ts'
import type { Cluster } from '../../../lib/steps/host.ts'
import type { Loss } from '../../../lib/steps/losses.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { attempt } from '../../../lib/util/functions.ts'
import { command } from '../../../lib/util/quote.ts'
import { Secret } from '../../../lib/util/secret.ts'
import type { ClusterSpec } from '../inventory/cluster.ts'
import { caExists, caPaths, hasProvidedCertificates, loadCa } from '../pki/ca.ts'
import { certificatesIn, inspectCertificate } from '../pki/certificate.ts'
import { issuedPair, providedPair } from '../pki/host-certificates.ts'
import {
  isLocked,
  type KeyPair,
  openKey,
  type PassphraseOptions,
  type PassphrasePrompt,
  revealKey,
} from '../pki/keys.ts'
import { localRecord, revokedLocally, writeLocalRecord } from '../pki/local-record.ts'
import { prepareCertificates } from '../pki/prepare.ts'
import { clientSpec, gatewayClientSpec, needOfClient } from '../pki/profiles.ts'
import { clientPair, type Pair } from '../pki/provided.ts'
import { wantedCas } from '../pki/trusted-cas.ts'
import { type ClientFolder, clientFolders, usesGateway, wasRemoved } from './access.ts'
import { configurationFiles } from './configuration.ts'
import { readKeptEndpoints } from './kept-endpoints.ts'
import { newPassword, passwordOf } from './passwords.ts'
import { notReturning } from './plan/refusals.ts'
import { programOf } from './programs/index.ts'

/** A client's certificate and key in `pki.from`. Undefined if the runbooks issue client certificates. */
export const providedClientPair = (
  cluster: ClusterSpec,
  { user, access }: ClientFolder,
): Pair | undefined => {
  if (!hasProvidedCertificates(cluster, 'client')) return
  const pair = clientPair(cluster, needOfClient(user))
  const { shown, certificates } = pair.file
  const facts = inspectCertificate(certificates.join(''))
  if (!facts || !cluster.authentication) return pair
  if (usesGateway(access) && facts.commonName)
    throw usage(`${shown} has a common name`, {
      because: `${user} uses etcd’s HTTP gateway, which rejects a common name when authentication is on`,
      next: `reissue the certificate with the subject /O=${user}`,
    })
  if (!usesGateway(access) && facts.commonName !== user)
    throw usage(`${shown} has the common name ${facts.commonName ?? '(none)'}, not ${user}`, {
      because: 'etcd uses the common name as the user name',
      next: `reissue the certificate with the common name ${user}, or rename the client and its files`,
    })
  return pair
}

/** Checks that the clients can get a certificate, and unlocks the CA's key. @throws Problem exit 2 */
export const prepareClients = async (
  cluster: ClusterSpec,
  options: PassphraseOptions,
  prompts: PassphrasePrompt,
) => {
  const ca = hasProvidedCertificates(cluster, 'client') ? undefined : caPaths(cluster, 'client')
  if (ca && !caExists(ca))
    throw usage(`${cluster.pki.directory} has no client CA`, {
      because: 'a client needs a certificate from the CA that the members trust',
      next: [
        cluster.backup.elsewhere?.pki
          ? ['fetch it from restic:', runbookCommand('05-pki', '--fetch')]
          : 'copy this directory from the machine that set up the cluster.',
        'If the cluster has no CA yet:',
        runbookCommand('05-pki'),
      ],
    })
  const pairs = clientFolders(cluster).flatMap(folder => providedClientPair(cluster, folder) ?? [])
  const revoked = new Set(revokedLocally(cluster))
  for (const { file, key } of pairs) {
    if (key && isLocked(key.text))
      throw usage(`${key.shown} is locked with a passphrase`, {
        because: 'a client program cannot ask for a passphrase, and the runbooks do not remove it',
        next: [
          'replace the key with an unlocked copy:',
          command`openssl pkey -in ${key.path} -out unlocked.key && chmod 600 unlocked.key`,
        ],
      })
    if (revoked.has(file.certificates[0]?.serialNumber ?? ''))
      throw usage(`${file.shown} is revoked`, {
        state:
          'this run revoked nothing. If you have just copied the certificate, the members still accept it',
        next: 'replace the file with a new certificate for a new key, then run this again',
      })
  }
  const warnings = await prepareCertificates(cluster, options, prompts, { only: pairs })
  if (ca) loadCa(ca, new Date())
  return warnings
}

/** All files except the certificate and its key, by name. A missing password is generated. */
const textsOf = (cluster: ClusterSpec, folder: ClientFolder): Record<string, string> => {
  const password = usesGateway(folder.access)
    ? String((passwordOf(folder) ?? newPassword()).reveal())
    : undefined
  return {
    [basename(folder.ca)]: wantedCas(cluster, 'client'),
    ...(password && { password: `${password}\n` }),
    ...configurationFiles(cluster, folder, password),
  }
}

const outdatedFile = ({ path, store }: ClientFolder, texts: Record<string, string>): string | undefined =>
  Object.keys(texts).find(name => store.textOf(join(path, name)) !== texts[name])

/** Unlike `folderChange`, this ignores the certificate, so it needs no CA key. */
export const hasOutdatedFile = (cluster: ClusterSpec, folder: ClientFolder): boolean =>
  attempt(() => outdatedFile(folder, textsOf(cluster, folder))) !== undefined

/** Refuses before the first of these folders is written. */
export const checkNamespaces = (run: Run, folders: ClientFolder[]): Promise<void> =>
  run.check(
    'Check the namespaces of the client folders',
    folders.flatMap(folder => programOf(folder).wrongFolder?.(run, folder) ?? []),
  )

/** A step for each folder that must be created, renewed or repaired. */
export const ensureClientFolders = async (run: Run, folders: ClientFolder[]) => {
  const { cluster } = run
  const removed = folders.find(one => !cluster.runState.mayReturn?.has(one.user) && wasRemoved(cluster, one))
  if (removed) throw notReturning(removed)
  await readKeptEndpoints(cluster)
  const changes = folderChanges(cluster, folders)
  try {
    for (const change of changes) await writeFolder(run, change)
  } finally {
    // This records the new certificates, so they can be revoked even if their folders are deleted.
    if (changes.length) writeLocalRecord(cluster, localRecord(cluster))
  }
}

declare module '../inventory/run-state.ts' {
  interface RunState {
    /** The clients that may get a folder although all their certificates are revoked. */
    mayReturn?: Set<string>
  }
}

const writeFolder = async (run: Run, { folder, ...change }: FolderChange) => {
  const { cluster, losses, changeStore } = run
  const problem = await programOf(folder).wrongFolder?.(run, folder)
  if (problem) throw problem
  const what = `folder ${relative(cluster.inventory.directory, folder.path)}`
  await losses.confirm([
    { host: { name: folder.user }, changes: [{ resource: what, losses: change.losses }] },
  ])
  await changeStore(`Write the folder of ${folder.user}`, change.work, {
    notes: [{ host: 'here', what, how: change.how }],
  })
}

/** Writes these folders to a draft of the store, and returns them from there. */
export const draftFolders = async (cluster: Cluster, folders: ClientFolder[]): Promise<ClientFolder[]> => {
  const draft = { ...cluster, store: cluster.store.draft() }
  const users = new Set(folders.map(({ user }) => user))
  const drafts = clientFolders(draft).filter(({ user }) => users.has(user))
  for (const { work } of folderChanges(draft, drafts)) await work()
  return drafts
}

/** Why a folder must be written, and the function that writes it. */
type FolderChange = {
  folder: ClientFolder
  how: string
  work: () => Promise<void>
  losses?: Loss[]
}

/** Leaves out the folders that are up to date. */
export const folderChanges = (cluster: ClusterSpec, folders: ClientFolder[]): FolderChange[] => {
  const revoked = folders.length ? revokedLocally(cluster) : []
  return folders.flatMap(folder => folderChange(cluster, folder, revoked) ?? [])
}

const folderChange = (
  cluster: ClusterSpec,
  folder: ClientFolder,
  revoked: string[],
): FolderChange | undefined => {
  keepSessionsAlive()
  const given = providedClientPair(cluster, folder)
  const specOf = usesGateway(folder.access) ? gatewayClientSpec : clientSpec
  const source = given
    ? providedPair(given)
    : issuedPair(cluster, 'client', specOf(cluster, folder.user), { revoked })
  const texts = textsOf(cluster, folder)
  const installed = folder.store.textOf(folder.certificate)
  const write = (how: string, keep?: KeyPair) => {
    const work = async () => {
      const { certificate, key } = keep ?? (await source.make())
      replaceFolder(folder, {
        ...texts,
        [folder.certificate]: certificate,
        [folder.key]: revealKey(key),
      })
    }
    return { folder, how, work, losses: source.losses?.(installed) }
  }

  const reason = source.why(installed)
  if (reason) return write(reason)
  // The members record the new certificate. So a copy of pki/ with the old password is refused as old.
  if (texts.password && !passwordOf(folder)) return write('it gets a new password')
  const current = attempt(() => readPair(folder))
  if (!current) return write('the private key is missing or does not match')

  const outdated = outdatedFile(folder, texts)
  if (outdated) return write(`${outdated} is out of date`, current)
  const paths = [folder.path, folder.key, ...Object.keys(texts).map(name => join(folder.path, name))]
  if (!paths.every(path => isPrivate(folder.store.stat(path)!)))
    return write('other users can read its files', current)
}

const readPair = (folder: ClientFolder): KeyPair | undefined => {
  const certificate = String(folder.store.read(folder.certificate))
  const key = openKey(new Secret(folder.store.read(folder.key)))
  return certificatesIn(certificate)[0]?.checkPrivateKey(key) ? { certificate, key } : undefined
}

/** A replaced folder has this marker file until a run has reported the change. So a killed run loses no report. */
const UNREPORTED = '.unreported'

/** The paths of the replaced folders with that marker file. The client probably has the first. */
export const unreportedVersions = (folder: ClientFolder): string[] =>
  folder.previous().filter(path => folder.store.exists(join(path, UNREPORTED)))

/** Removes the marker files. */
export const markReported = (folder: ClientFolder): void => {
  for (const path of unreportedVersions(folder)) folder.store.remove(join(path, UNREPORTED))
}

/** Swaps whole folders, so a certificate is never next to the wrong key. After a kill, the next run creates a missing folder. */
const replaceFolder = (
  { path: folder, store }: ClientFolder,
  files: Record<string, string | Buffer>,
): void => {
  const staged = join(dirname(folder), `.${basename(folder)}.part`)
  try {
    store.remove(staged)
    store.makeUntracked(staged)
    store.makePrivate(staged)
    for (const [path, content] of Object.entries(files))
      store.writeOnce(join(staged, basename(path)), content)
    if (store.exists(folder)) {
      store.makePrivate(folder)
      store.writeOnce(join(folder, UNREPORTED), '')
      store.move(folder, backupPath(folder))
    }
    store.move(staged, folder)
  } catch (error) {
    throw failed(`${folder} cannot be written`, {
      because: (error as Error).message,
      state: `the previous folder is unchanged, or renamed to ${basename(folder)}.before-<time>`,
      next: 'fix the cause, then run the same command again',
    })
  }
}
