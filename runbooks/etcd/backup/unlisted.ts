import { readdirSync } from 'node:fs'
import { join, posix } from 'node:path'
import { allProblems, type Problem, refused, runbookCommand, warning } from '../../../lib/errors/problem.ts'
import { onHost } from '../../../lib/ssh/arguments.ts'
import { ifUnread } from '../../../lib/ssh/read-error.ts'
import { asName } from '../../../lib/steps/answers.ts'
import { type Cluster, type Host, onAll, reachable } from '../../../lib/steps/host.ts'
import { quote } from '../../../lib/util/quote.ts'
import { linesOf, listed } from '../../../lib/util/text.ts'
import { backupsHang } from '../cluster/disk-space.ts'
import { UPDATE_INVENTORY } from '../cluster/member-list.ts'
import { backupDirectory } from '../inventory/paths.ts'
import { localManifest } from './catalog.ts'
import { goodBackups, listManifests, type Manifest, newestBackupOf, newestFirst } from './manifest.ts'
import { copiesElsewhere } from './restic/copies.ts'
import { lastCopyOf } from './restic/service.ts'
import { installedPath } from './service.ts'

// Why `allBackups` may lack a backup. Most causes are only warnings: one broken disk must not prevent a restore.

const LEFT_OUT = 'so a newer backup may be left out'
const RESTORE_FILE = runbookCommand('09-restore', '--snapshot', 'FILE', '--foreign')

/** Names the last three files. The names of backups end with their time. */
const withoutManifest = (place: string, directory: string, files: string[]) => {
  if (!files.length) return
  const shown = files.toSorted().slice(-3).map(asName)
  const all = listed(files.length > 3 ? [...shown, `${files.length - 3} more`] : shown)
  return warning(`Cannot read all backups on ${place}, ${LEFT_OUT}. There is no valid manifest for ${all}`, {
    next: [
      `move these snapshots from ${directory} to a private directory on this machine. Only if you need to restore one:`,
      RESTORE_FILE,
    ],
  })
}

/** A member's backup directory cannot be read, or has snapshots without a valid manifest. */
export const unlistedOnMember = async (host: Host): Promise<Problem | undefined> => {
  const { cluster, name } = host
  if (host.unreachable) return warning(`${name} is unreachable, so its backups are not listed`)
  if (await backupsHang(host)) return warning(`The backup directory of ${name} hangs, ${LEFT_OUT}`)
  const [output, installed] = await Promise.all([
    host.output(listManifests(cluster)),
    installedPath(host, 'DIRECTORY').catch(ifUnread(false)),
  ])
  if (output.endsWith('unread'))
    return warning(`Cannot read all backups on ${name}, ${LEFT_OUT}`, {
      next: [
        'to see the error:',
        onHost(host, `grep -R --include=*.json revision ${quote(backupDirectory(cluster))}`),
      ],
    })
  if (installed === false)
    return warning(`Cannot read where ${name} saves its backups, ${LEFT_OUT}`, {
      next: 'check that backup.directory in your inventory is current',
    })
  const good = new Set(goodBackups(cluster, output).map(({ file }) => file))
  const snapshots = linesOf(output).flatMap(line => /^snapshot (.+)/.exec(line)?.[1] ?? [])
  const others = snapshots.filter(file => !good.has(file))
  return withoutManifest(name, backupDirectory(cluster), others)
}

const unlistedLocally = ({ backup: { fetchTo } }: Cluster) => {
  try {
    const isUnlisted = (file: string) =>
      file.endsWith('.db') && localManifest(join(fetchTo, file.replace(/db$/, 'json')))?.file !== file
    return withoutManifest('this machine', fetchTo, readdirSync(fetchTo).filter(isUnlisted))
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException
    if (code === 'ENOENT') return
    return warning(`Cannot read the backups on this machine, ${LEFT_OUT}`, {
      because: message,
      next: `make ${fetchTo} readable`,
    })
  }
}

const unlistedCopies = async (cluster: Cluster) => {
  // Before the listing, which would lack a copy that ends in between.
  const recorded = await onAll(reachable(cluster.members), host => lastCopyOf(host).catch(() => undefined))
  const { copies, unverified, problem } = await copiesElsewhere(cluster)
  if (problem) {
    const { output, because = output, next } = problem.details
    return warning(`${problem.message}, so the copies are left out`, { because, next })
  }
  if (unverified)
    return warning(`The newest copy in restic, ${unverified}, has no valid manifest, so it is left out`, {
      next: ['to use it, get its snapshot with restic restore. Then run:', RESTORE_FILE],
    })
  const next = 'check that backup.elsewhere in your inventory is current'
  const isNewer = (copy?: Manifest) => copy && copies.every(({ manifest }) => newestFirst(copy, manifest) < 0)
  const missing = recorded.find(isNewer)
  if (missing)
    return warning(`${missing.file} was copied to restic, but is not in backup.elsewhere, ${LEFT_OUT}`, {
      next,
    })
  const { elsewhere } = cluster.backup
  if (elsewhere && !copies.length)
    return warning(`${elsewhere.repository} does not exist or has no copies, ${LEFT_OUT}`, { next })
}

/** The members whose backup program saves to another directory than the inventory's, each with its newest backup there. */
export const otherDirectories = async (cluster: Cluster) => {
  const found = await onAll(reachable(cluster.members), async host => {
    // `unlistedOnMember` reports a failed read.
    const directory = await installedPath(host, 'DIRECTORY').catch(ifUnread(undefined))
    if (!directory?.endsWith(`/${cluster.name}`) || directory === backupDirectory(cluster)) return []
    const hangs = await backupsHang(host, directory)
    const [newest] = hangs ? [] : goodBackups(cluster, await host.output(listManifests(cluster, directory)))
    return [{ host, directory, newest, hangs }]
  })
  return found.flat()
}

const savesElsewhere = ({ name, cluster }: Host, directory: string) =>
  `${name} saves its backups in ${posix.dirname(directory)}, but the inventory has backup.directory: ${cluster.backup.directory}`

/** A warning if `backup.directory` has changed, and members still save to an old directory that hangs. */
export const hangingOldDirectory = async (cluster: Cluster): Promise<Problem | undefined> => {
  const hanging = (await otherDirectories(cluster)).filter(({ hangs }) => hangs)
  if (!hanging[0]) return
  const { host, directory } = hanging[0]
  return warning(`${savesElsewhere(host, directory)}. The old directory gives no answer, ${LEFT_OUT}`, {
    next: [
      'A backup that waits for the old directory blocks new backups. Stop it:',
      hanging.map(one => onHost(one.host, `systemctl stop 'etcd-backup*.service'`)),
    ],
  })
}

/**
 * A member saves its backups outside of `backup.directory`. It is a refusal only if the newest backup is there.
 * So one value of the setting always passes, even if the members differ.
 */
export const oldBackupDirectory = async (cluster: Cluster): Promise<Problem | undefined> => {
  const others = await otherDirectories(cluster)
  if (!others[0]) return
  const own = await newestBackupOf(cluster.members)
  const newer = others.find(({ newest }) => newest && (!own || newestFirst(newest, own) < 0))
  const hanging = await hangingOldDirectory(cluster)
  if (hanging && !newer) return hanging

  const { host, directory } = newer ?? others[0]
  return (newer ? refused : warning)(savesElsewhere(host, directory), {
    because: newer && `the newer backup ${newer.newest!.file} would be left out`,
    next: [
      UPDATE_INVENTORY,
      `Otherwise set backup.directory to ${posix.dirname(directory)}. Then run the same command again`,
    ],
  })
}

/** A warning for each reason why `allBackups` may lack a backup, except for `oldBackupDirectory`. */
export const unlistedBackups = (cluster: Cluster, withCopies = true): Promise<Problem[]> =>
  allProblems([
    cluster.members.map(unlistedOnMember),
    unlistedLocally(cluster),
    withCopies && unlistedCopies(cluster),
  ])
