import { requireSafeToOpen } from '../../../lib/resources/directories.ts'
import type { Host } from '../../../lib/steps/host.ts'
import { type Script, sh } from '../../../lib/steps/script.ts'
import { lacksHeader } from '../../etcd/inventory/managed-directory.ts'

/** The installation opens this directory to all users. @throws Problem exit 5 if that would expose unmanaged files */
export const checkNoPrivateFilesIn = (host: Host, directory: string) =>
  requireSafeToOpen(host, directory, path => lacksHeader(host, path))

/** Runs `download` with one URL after another, until it succeeds. */
export const tryEachUrl = (download: Script, urls: string[]) => [
  ...urls.map(url => sh`${download} ${url} ||`),
  sh`downloads_failed ${urls}`,
]
