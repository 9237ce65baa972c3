import { createHash, createPrivateKey, generateKeyPair, type KeyObject } from 'node:crypto'
import { promisify } from 'node:util'
import { usage } from '../../../lib/errors/problem.ts'
import { requirePrivate, unreadable } from '../../../lib/resources/local-files.ts'
import { command } from '../../../lib/util/quote.ts'
import { fromDescriptor, Secret, secretsIn } from '../../../lib/util/secret.ts'
import type { ClusterSpec, KeyAlgorithm } from '../inventory/cluster.ts'

// Private keys are KeyObjects, which reveal nothing in logs or JSON.

/** A certificate with its chain as PEM, and its private key. */
export type KeyPair = { certificate: string; key: KeyObject }

const generate = promisify(generateKeyPair)
const CURVES: Record<string, string> = { 'ecdsa-p256': 'prime256v1', 'ecdsa-p384': 'secp384r1' }

/** Generates a private key off the main thread, because RSA with 4096 bits takes seconds. */
export const newKey = async (algorithm: KeyAlgorithm): Promise<KeyObject> => {
  const namedCurve = CURVES[algorithm]
  const { privateKey } = namedCurve
    ? await generate('ec', { namedCurve })
    : await generate('rsa', { modulusLength: Number(algorithm.slice('rsa-'.length)) })
  return privateKey
}

/** A private key as unencrypted PEM. Only for an upload or a private file. */
export const revealKey = (key: KeyObject): Buffer => Buffer.from(key.export({ type: 'pkcs8', format: 'pem' }))

/** The inventory's name for a key's algorithm, or else Node's name, such as `ec secp521r1`. */
export const algorithmOf = (key: KeyObject): string => {
  const { namedCurve, modulusLength } = key.asymmetricKeyDetails ?? {}
  if (key.asymmetricKeyType === 'rsa') return `rsa-${modulusLength}`
  const known = Object.keys(CURVES).find(name => CURVES[name] === namedCurve)
  return known ?? [key.asymmetricKeyType, namedCurve].filter(Boolean).join(' ')
}

/** The first 160 bits of the SHA-256 of a public key (RFC 7093 section 2). */
export const keyIdentifier = (key: KeyObject): Buffer =>
  createHash('sha256')
    .update(key.export({ type: 'spki', format: 'der' }))
    .digest()
    .subarray(0, 20)

/** A key file on the operator's machine. `shown` is its path in messages. */
export type KeyFile = { path: string; shown: string; text: Secret }

export type PassphraseOptions = { pkiPassphraseFd?: number }
export type PassphrasePrompt = { secret: (question: string, insteadOf: string) => Promise<Secret> }

/** Parsed and unlocked keys, by the text of their file. */
const opened = new Map<string, KeyObject>()

/** Parses a PEM key in PKCS#8, PKCS#1 or SEC 1 form. @throws Error if it is invalid or still locked */
export const openKey = (text: Secret, passphrase?: Secret): KeyObject => {
  const pem = new TextDecoder().decode(text.reveal())
  return opened.getOrInsertComputed(pem, () =>
    createPrivateKey({ key: pem, passphrase: passphrase?.reveal() }),
  )
}

/** Whether a key needs a passphrase. */
export const isLocked = (text: Secret): boolean => text.reveal().includes('ENCRYPTED')

/** Like `openKey`, for a file. @throws Problem exit 2 */
export const keyIn = ({ path, shown, text }: KeyFile): KeyObject => {
  try {
    return openKey(text)
  } catch {
    throw isLocked(text)
      ? usage(`${shown} is locked with a passphrase`, {
          next: 'give its passphrase: --pki-passphrase-fd N, or pki.passphraseFile in the inventory',
        })
      : usage(`${shown} contains no readable private key`, {
          because:
            'a key in PKCS#8, PKCS#1 or SEC 1 form is needed, as PEM. The file is damaged, or is DER, PKCS#12 or UTF-16',
          next: [
            'print the error:',
            command`openssl pkey -in ${path} -noout`,
            'If it is DER, convert it, and replace it with the new file:',
            command`openssl pkey -inform DER -in ${path} -out ${`${path}.new`}`,
          ],
        })
  }
}

/** Tries to open a key. Returns Node's error code, or undefined on success. */
const openError = (text: Secret, passphrase?: Secret): string | undefined => {
  try {
    openKey(text, passphrase)
    return undefined
  } catch (error) {
    return (error as NodeJS.ErrnoException).code ?? 'unknown'
  }
}

const TRIES = 3

/** Unlocks keys with the given passphrases, or else asks for them. @throws Problem exit 2 if a key stays locked */
export const unlock = async (
  files: KeyFile[],
  cluster: ClusterSpec,
  options: PassphraseOptions,
  { secret }: PassphrasePrompt,
): Promise<void> => {
  const locked = files.filter(({ text }) => isLocked(text) && openError(text))
  if (!locked.length) return
  const given = givenPassphrases(cluster, options)
  // A space at the end of a line may be a part of the passphrase, or an accident.
  const passphrases = (given ?? []).flatMap(one => [one, new Secret(String(one.reveal()).trim())])
  for (const { path, shown, text } of locked) {
    // For a complete key, Node reports a missing passphrase instead.
    if (openError(text) === 'ERR_OSSL_UNSUPPORTED')
      throw usage(`${shown} is damaged: part of the key is missing`, {
        because: 'no passphrase opens it any more',
        next: 'copy it again from its source, or from a backup',
      })
    for (let tries = 0; passphrases.every(passphrase => openError(text, passphrase)); tries++) {
      if (given || tries === TRIES)
        throw usage(`${shown} is locked, and the passphrase is wrong`, {
          because: 'hosts need the unencrypted key. It is decrypted only in memory, and sent over ssh',
          next: ['try the passphrase:', command`openssl pkey -in ${path} -noout`],
        })
      const again = tries ? 'Wrong passphrase. ' : ''
      const insteadOf = 'use --pki-passphrase-fd N, or pki.passphraseFile in the inventory'
      passphrases.unshift(await secret(`${again}Passphrase of ${shown}: `, insteadOf))
    }
  }
}

/** The passphrases from --pki-passphrase-fd or pki.passphraseFile, one on each line. */
const givenPassphrases = (
  { pki }: ClusterSpec,
  { pkiPassphraseFd }: PassphraseOptions,
): Secret[] | undefined => {
  const path = pki.passphraseFile
  if (pkiPassphraseFd !== undefined) return fromDescriptor('pki-passphrase-fd', pkiPassphraseFd)
  if (path === undefined) return undefined
  try {
    requirePrivate(path, 'it holds the passphrase of your keys (pki.passphraseFile)')
    return secretsIn(path)
  } catch (error) {
    throw unreadable(error, path, {
      because: 'pki.passphraseFile in the inventory names it',
      next: 'correct the path, or remove pki.passphraseFile to type the passphrase',
    })
  }
}
