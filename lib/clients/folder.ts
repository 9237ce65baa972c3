import { chmodSync, existsSync, mkdirSync, readFileSync, renameSync, rmSync } from 'node:fs'
import { basename, dirname, join, relative } from 'node:path'
import type { Run } from '../core/run.ts'
import { failed, usage } from '../errors/problem.ts'
import type { ClusterSpec } from '../inventory/cluster.ts'
import { url } from '../inventory/formats.ts'
import { caExists, caPaths, isProvided, loadCa } from '../pki/ca.ts'
import { certificatesIn } from '../pki/certificate.ts'
import { issuedPair, providedPair } from '../pki/host-certificates.ts'
import {
  isLocked,
  type KeyPair,
  openKey,
  type PassphraseOptions,
  type PassphrasePrompt,
  revealKey,
} from '../pki/keys.ts'
import { prepareCertificates } from '../pki/prepare.ts'
import { APISERVER_NEED, APISERVER_USER, clientSpec, needOfClient } from '../pki/profiles.ts'
import { clientPair, type Pair } from '../pki/provided.ts'
import { revokedLocally } from '../pki/revocation.ts'
import { wantedCas } from '../pki/trusted-cas.ts'
import { backupPath, isPrivate, sync, textOf, writeOnce } from '../system/local-files.ts'
import { attempt } from '../util/functions.ts'
import { Secret } from '../util/secret.ts'

/** The files that a client needs to connect, as absolute paths on the operator's machine. */
export type ClientFolder = {
  /** The common name of the certificate. */
  user: string
  path: string
  ca: string
  certificate: string
  key: string
  /** Texts by path. */
  extraFiles?: Record<string, string>
}

/** pki/<cluster>/kubernetes */
export const apiserverFolder = ({ pki }: ClusterSpec): ClientFolder => {
  const path = join(pki.directory, 'kubernetes')
  return {
    user: APISERVER_USER,
    path,
    ca: join(path, 'etcd-ca.crt'),
    certificate: join(path, 'apiserver-etcd-client.crt'),
    key: join(path, 'apiserver-etcd-client.key'),
  }
}

/** The client URLs of a cluster. A virtual IP replaces the addresses of the load balancers. */
export const endpointsOf = ({ members, loadBalancers, virtualAddress, etcd, haproxy }: ClusterSpec) => {
  const frontends = virtualAddress && loadBalancers.length ? [virtualAddress] : loadBalancers
  return {
    members: members.map(({ address }) => url('https', address, etcd.clientPort)),
    loadBalancers: frontends.map(({ address }) => url('https', address, haproxy.port)),
  }
}

/** A client's certificate and key in `pki.from`. Undefined if the runbooks issue client certificates. */
export const providedClientPair = (cluster: ClusterSpec, user: string): Pair | undefined =>
  isProvided(cluster, 'client')
    ? clientPair(cluster, user === APISERVER_USER ? APISERVER_NEED : needOfClient(user))
    : undefined

/** Checks that these users can get a certificate, and unlocks the CA's key. @throws Problem exit 2 */
export const prepareClients = async (
  cluster: ClusterSpec,
  users: string[],
  options: PassphraseOptions,
  prompts: PassphrasePrompt,
) => {
  const ca = isProvided(cluster, 'client') ? undefined : caPaths(cluster, 'client')
  if (ca && !caExists(ca))
    throw usage(`${cluster.pki.directory} has no client CA`, {
      because: 'a client needs a certificate from the CA that the members trust',
      next: 'copy this directory from the machine that set up the cluster. If the cluster has no CA yet:\nzx runbooks/05-pki.ts',
    })
  const pairs = users.flatMap(user => providedClientPair(cluster, user) ?? [])
  const revoked = revokedLocally(cluster)
  for (const { file, key } of pairs) {
    if (key && isLocked(key.text))
      throw usage(`${key.shown} is locked with a passphrase`, {
        because: 'a client program cannot ask for a passphrase, and the runbooks do not remove it',
        next: `replace the key with an unlocked copy:\nopenssl pkey -in ${key.path} -out unlocked.key && chmod 600 unlocked.key`,
      })
    if (revoked.includes(file.certificates[0]?.serialNumber ?? ''))
      throw usage(`${file.shown} is revoked`, { next: 'replace the file with a new certificate' })
  }
  await prepareCertificates(cluster, options, prompts, { only: pairs })
  if (ca) loadCa(ca, new Date())
}

/** A step that creates, renews or repairs a client's folder. There is no step if the folder is up to date. */
export const ensureClientFolder = async ({ cluster, changeLocally }: Run, folder: ClientFolder) => {
  const given = providedClientPair(cluster, folder.user)
  const source = given
    ? providedPair(given)
    : issuedPair(cluster, 'client', clientSpec(cluster, folder.user), { revoked: revokedLocally(cluster) })
  const texts = { [folder.ca]: wantedCas(cluster, 'client'), ...folder.extraFiles }
  const write = (how: string, keep?: KeyPair) => {
    const what = `folder ${relative(cluster.inventory.directory, folder.path)}`
    const work = async () => {
      const { certificate, key } = keep ?? (await source.make())
      replaceFolder(folder.path, {
        ...texts,
        [folder.certificate]: certificate,
        [folder.key]: revealKey(key),
      })
    }
    return changeLocally(`Write the certificate files of ${folder.user}`, work, {
      notes: [{ host: 'here', what, how }],
    })
  }

  const reason = source.why(textOf(folder.certificate))
  if (reason) return write(reason)
  const current = attempt(() => readPair(folder))
  if (!current) return write('the private key is missing or does not match')

  const outdated = Object.keys(texts).find(path => textOf(path) !== texts[path])
  if (outdated) return write(`${basename(outdated)} is out of date`, current)
  if (!isPrivate(folder.path) || !isPrivate(folder.key)) return write('other users can read the key', current)
}

const readPair = (folder: ClientFolder): KeyPair | undefined => {
  const certificate = readFileSync(folder.certificate, 'utf8')
  const key = openKey(new Secret(readFileSync(folder.key)))
  return certificatesIn(certificate)[0]?.checkPrivateKey(key) ? { certificate, key } : undefined
}

/** Swaps whole folders, so a certificate is never next to the wrong key. After a kill, the next run creates a missing folder. */
const replaceFolder = (folder: string, files: Record<string, string | Buffer>): void => {
  const parent = dirname(folder)
  const staged = join(parent, `.${basename(folder)}.part`)
  try {
    rmSync(staged, { recursive: true, force: true })
    mkdirSync(staged, { recursive: true, mode: 0o700 })
    chmodSync(staged, 0o700)
    // The inventory is often in git, and the key must not be.
    for (const [path, content] of Object.entries({ ...files, '.gitignore': '*\n' }))
      writeOnce(join(staged, basename(path)), content, 0o600)
    if (existsSync(folder)) {
      chmodSync(folder, 0o700)
      renameSync(folder, backupPath(folder))
    }
    renameSync(staged, folder)
    sync(parent)
  } catch (error) {
    throw failed(`${folder} cannot be written`, {
      because: (error as Error).message,
      state: `the previous folder is unchanged, or renamed to ${basename(folder)}.before-<time>`,
      next: `make ${parent} writable, then run the same command again`,
    })
  }
}
