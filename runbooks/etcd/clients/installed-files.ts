import type { Advice } from '../../../lib/errors/problem.ts'
import type { ClientFolder } from './access.ts'

// Where the files of a folder go on the client's machines. The folder's README and the delivery both use these paths.

/** The CA file, the certificate and key without their endings, and the user that usually owns the key. */
export type Places = { ca: string; pair: string; owner: string }

/** A file of the folder. A `private` file belongs to the client's user, and any other file to root. */
export type InstalledFile = { name: string; path: string; isPrivate: boolean }

export const inDirectory = ({ user }: ClientFolder, directory: string, owner: string): Places => ({
  ca: `${directory}/ca.crt`,
  pair: `${directory}/${user}`,
  owner,
})

/** The CA file, the certificate and the key, in this order. */
export const tlsFiles = (
  { user }: ClientFolder,
  { ca, pair }: Places,
): [InstalledFile, InstalledFile, InstalledFile] => [
  { name: 'ca.crt', path: ca, isPrivate: false },
  { name: `${user}.crt`, path: `${pair}.crt`, isPrivate: false },
  { name: `${user}.key`, path: `${pair}.key`, isPrivate: true },
]

export const modeOf = ({ isPrivate }: InstalledFile): string => (isPrivate ? '0600' : '0644')

export const INSTALL = 'Install the certificate files on each node, as README.md shows.'

export const thenRestart = (what: string, steps: Advice[]): Advice => [
  steps,
  steps.some(Boolean) && `Restart ${what}.`,
]
