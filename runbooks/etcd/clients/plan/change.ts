import { randomBytes } from 'node:crypto'
import { join } from 'node:path'
import type { Cluster } from '../../../../lib/steps/host.ts'
import type { ClusterSpec } from '../../inventory/cluster.ts'
import {
  localRecord,
  type Recorded,
  retire,
  revokedLocally,
  writeLocalRecord,
} from '../../pki/local-record.ts'
import { revokedOnAnyMember } from '../../pki/revocation.ts'
import {
  type ClientFolder,
  certificatesOf,
  clientFolders,
  hasNodes,
  recordedClients,
  usesGateway,
} from '../access.ts'
import { providedClientPair } from '../folder.ts'
import { newPassword, passwordFile } from '../passwords.ts'

// The record of a client's unfinished change: one word in access/.NAME.change. Any later run finishes that change.

const CHANGES = ['revoke', 'remove-node', 'new-password'] as const
export type Change = (typeof CHANGES)[number]

/** Whether the change ends all credentials of the client. Once it is recorded, no node can stop it. */
export const revokes = (change?: Change): boolean => change === 'revoke' || change === 'remove-node'

/** The empty marker files that 0.11.0 has stored instead. */
const MARKERS: Record<string, Change> = { revoking: 'revoke', 'password-must-end': 'remove-node' }

const fileOf = ({ path, user }: ClientFolder, suffix: string) => join(path, `../.${user}.${suffix}`)

export const recordedChange = (folder: ClientFolder): Change | undefined => {
  const word = folder.store.textOf(fileOf(folder, 'change'))?.trim()
  // An unknown word must not keep old credentials valid.
  if (word !== undefined) return CHANGES.find(change => change === word) ?? 'remove-node'
  return Object.entries(MARKERS).find(([suffix]) => folder.store.exists(fileOf(folder, suffix)))?.[1]
}

/** All certificates that these clients have had, except their next ones in `pki.from`. */
export const endingCertificates = (cluster: ClusterSpec, folders: ClientFolder[]): Recorded[] => {
  const next = folders.map(one => providedClientPair(cluster, one)?.file.certificates[0]?.serialNumber)
  const users = folders.map(({ user }) => user)
  return certificatesOf(cluster, users).filter(({ serial }) => !next.includes(serial))
}

/** The members record it. So a copy of the PKI directory with the old password is refused, and cannot set that again. */
const passwordEntry = ({ user }: ClientFolder): Recorded => ({
  kind: 'password',
  name: user,
  serial: `7F${randomBytes(7).toString('hex').toUpperCase()}`,
})

/** The record comes last. Otherwise a killed run would resume with the old password as the new one. */
export const recordChange = (cluster: Cluster, folders: ClientFolder[], change: Change): void => {
  const { store } = cluster
  const withPassword = folders.filter(({ access }) => usesGateway(access))
  writeLocalRecord(cluster, [...localRecord(cluster), ...withPassword.map(passwordEntry)])
  for (const file of withPassword.map(passwordFile)) store.write(file, `${newPassword().reveal()}\n`)
  if (revokes(change)) retire(cluster, endingCertificates(cluster, folders))
  for (const folder of folders)
    if (revokes(change) || !recordedChange(folder)) store.write(fileOf(folder, 'change'), `${change}\n`)
}

/** Call this when the old credentials have ended. */
export const forgetChange = (folder: ClientFolder): void => {
  for (const suffix of [...Object.keys(MARKERS), 'change']) folder.store.remove(fileOf(folder, suffix))
}

/** The certificates that the PKI directory has revoked, and that every member still accepts until their client's turn. */
export const waitingCertificates = async (cluster: Cluster): Promise<Recorded[]> => {
  const due = new Set(revokedLocally(cluster)).difference(new Set(await revokedOnAnyMember(cluster)))
  if (!due.size) return []
  const waiting = clientFolders(cluster).filter(folder => hasNodes(folder) || revokes(recordedChange(folder)))
  const users = new Set(waiting.map(({ user }) => user))
  return recordedClients(cluster).filter(({ name, serial }) => users.has(name) && due.has(serial))
}

/** The serial numbers for the members' revocation list, now that it is the turn of these clients. */
export const serialsToRevoke = async (cluster: Cluster, users: string[] = []): Promise<string[]> => {
  const later = (await waitingCertificates(cluster)).filter(({ name }) => !users.includes(name))
  return [...new Set(revokedLocally(cluster)).difference(new Set(later.map(({ serial }) => serial)))]
}
