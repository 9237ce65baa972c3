import { randomBytes } from 'node:crypto'
import { dirname } from 'node:path'
import type { Host } from '../../../lib/steps/host.ts'
import { type ClientFolder, describeFolders, secondUser } from '../../etcd/clients/access.ts'
import { newPassword, passwordFile } from '../../etcd/clients/passwords.ts'
import { readUsersAndRoles } from '../../etcd/clients/users.ts'
import { localRecord, type Recorded, writeLocalRecord } from '../../etcd/pki/local-record.ts'
import {
  failAfterEarlierChange,
  type NamingRun,
  resumeWithoutNames,
  withNewPassword,
} from './named-clients.ts'

// --new-password. A folder gets its password only after the checks and the question, so a refusal leaves it unchanged.

export type NewPasswords = {
  isFor: (folder: ClientFolder) => boolean
  /** Gives those of these folders a new password that the option names. */
  write: (folders: ClientFolder[]) => Promise<void>
}

/** `update` writes the other files of these folders, and gives the members the record. */
export async function requestedPasswords(
  run: NamingRun,
  member: Host,
  update: (folders: ClientFolder[]) => Promise<void>,
): Promise<NewPasswords> {
  const { cluster, options, changeStore } = run
  const named = withNewPassword(run)
  // Some nodes may log in as the second user, with the password that the folder has now.
  const found = named.length && !options.own.has('now') ? await readUsersAndRoles(member) : undefined
  const resumed = named.filter(({ user }) => found?.users.has(secondUser(user)))
  const written = resumed.map(({ user }) => user)
  if (resumed.length && !options.dryRun) resumeWithoutNames(run, written)
  failAfterEarlierChange(run, 'new-password', resumed)
  const isFor = ({ user }: ClientFolder) => named.some(one => one.user === user && !resumed.includes(one))

  const write = async (all: ClientFolder[]) => {
    const folders = all.filter(isFor)
    if (!folders.length) return
    await changeStore(`Create a new password for ${describeFolders(folders)}`, () => {
      writeLocalRecord(cluster, [...localRecord(cluster), ...folders.map(passwordEntry)])
      for (const file of folders.map(passwordFile).filter(file => cluster.store.exists(dirname(file))))
        cluster.store.write(file, `${newPassword().reveal()}\n`)
    })
    written.push(...folders.map(({ user }) => user))
    if (!options.dryRun) resumeWithoutNames(run, written)
    await update(folders)
  }
  return { isFor, write }
}

/** The members record it. So a copy of the PKI directory with the old password is refused, and cannot set that again. */
const passwordEntry = ({ user }: ClientFolder): Recorded => ({
  kind: 'password',
  name: user,
  serial: `7F${randomBytes(7).toString('hex').toUpperCase()}`,
})
