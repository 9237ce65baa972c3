import { existsSync } from 'node:fs'
import { attempt } from '../../../lib/util/functions.ts'
import type { ClusterSpec } from '../inventory/cluster.ts'
import { isInDirectory } from '../inventory/paths.ts'
import { hasProvidedCertificates } from './ca.ts'
import { isLocked } from './keys.ts'
import { problemsWith } from './prepare.ts'
import { needOfClient } from './profiles.ts'
import { clientPair, readProvidedCertificates } from './provided.ts'

// The files that the inventory names under pki. They can be inside of the PKI directory, as after an adoption.

/** Absolute paths of files, and of the directory `pki.from`. */
export const namedFiles = ({ pki: { from, clientCa, peerCa, passphraseFile } }: ClusterSpec): string[] => [
  ...new Set(
    [from, clientCa?.certificate, clientCa?.key, peerCa?.certificate, peerCa?.key, passphraseFile].flatMap(
      path => path ?? [],
    ),
  ),
]

/** Whether the inventory names files in the PKI directory, and a run would refuse them. It needs no passphrase. */
export const hasUnusableNamedFiles = (cluster: ClusterSpec): boolean => {
  const inside = namedFiles(cluster).filter(path => isInDirectory(path, cluster.pki.directory))
  if (!inside.every(existsSync)) return true
  return inside.includes(cluster.pki.from ?? '') && attempt(() => hasFaults(cluster)) !== false
}

/** @throws Problem if the file of a client is missing */
const hasFaults = (cluster: ClusterSpec): boolean => {
  const provided = readProvidedCertificates(cluster)
  if (!provided) return false
  const clients = hasProvidedCertificates(cluster, 'client') ? Object.keys(cluster.access ?? {}) : []
  const pairs = [...provided.pairs, ...clients.map(name => clientPair(cluster, needOfClient(name)))]
  const unlocked = pairs.filter(({ key }) => !key || !isLocked(key.text))
  return provided.missing.length > 0 || problemsWith(provided, unlocked, new Date()).length > 0
}
