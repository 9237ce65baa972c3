import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { failed } from '../../../lib/errors/problem.ts'
import { replaceFile } from '../../../lib/util/durable.ts'
import { attempt } from '../../../lib/util/functions.ts'
import { makeUntracked } from '../../../lib/util/untracked.ts'
import type { WithStore } from '../pki/store.ts'

/** A marker file next to the fetched backups, and next to the CAs, which operators share. It survives the loss of all hosts. */
const RECORD = 'bootstrapped'

/** Records on this machine that the cluster exists. @throws Problem exit 1 */
export const recordBootstrap = ({ name, backup, pki, store }: WithStore): void => {
  const text = `The cluster ${name} was bootstrapped. This file stops an empty cluster from replacing it.\n`
  try {
    makeUntracked(backup.fetchTo)
    replaceFile(join(backup.fetchTo, RECORD), text, 0o600)
    if (store.exists(pki.directory)) store.write(join(pki.directory, RECORD), text)
  } catch (error) {
    throw failed(`Cannot record on this machine that the cluster ${name} exists`, {
      because: (error as Error).message,
      state: 'all members are running',
      next: 'fix the cause, then run the same command again',
    })
  }
}

/** The evidence on this machine that the cluster has existed. */
export const localTrace = ({ name, backup, pki, store }: WithStore): string | undefined => {
  const files = attempt(() => readdirSync(backup.fetchTo)) ?? []
  const file = files.find(file => file === RECORD || (file.startsWith(`${name}-`) && file.endsWith('.db')))
  const path = file ? join(backup.fetchTo, file) : join(pki.directory, RECORD)
  return store.exists(path) ? `this machine has ${path}` : undefined
}
