import { runbookCommand } from '../../../lib/errors/advice.ts'
import { stopIf, warning } from '../../../lib/errors/problem.ts'
import { compare } from '../../../lib/steps/ensure.ts'
import { type Host, hostsWhere, reachable } from '../../../lib/steps/host.ts'
import { protection } from '../../../lib/steps/losses.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { newestBackupOf } from '../../etcd/backup/manifest.ts'
import { filesWithoutCopy, forgetPkiCopies, hasLostPkiCopies } from '../../etcd/backup/restic/pki.ts'
import { confirmNewRepository, createRepository, repositoryId } from '../../etcd/backup/restic/repository.ts'
import {
  copyProgram,
  copyServiceResources,
  credentialFiles,
  lastCopyOf,
  noCopyService,
} from '../../etcd/backup/restic/service.ts'
import { backupTimeout, runService } from '../../etcd/backup/service.ts'
import { oldLocalRestic, oldResticOn } from '../../etcd/health/preflight/packages.ts'
import { dataTimeout } from '../../etcd/inventory/data-timeout.ts'
import { copyService } from '../../etcd/inventory/paths.ts'
import { mayEnd, PKI_COPIES } from '../../etcd/inventory/protections.ts'
import { CA_KINDS, hasProvidedCertificates } from '../../etcd/pki/ca.ts'

// backup.elsewhere. It installs templates/etcd-backup-copy.sh and its service.

/** The resource of the copy service that can end a protection. */
export function copySettings({ cluster }: Host) {
  const { elsewhere } = cluster.backup
  return elsewhere ? copyProgram(elsewhere) : noCopyService
}

/** No host takes part in the copies of pki/. So only their local record shows that the inventory ends them. */
export async function endPkiCopies(run: Run) {
  const { cluster, changeStore } = run
  if (!hasLostPkiCopies(cluster)) return
  const losses = [protection(PKI_COPIES)]
  if (await mayEnd(run, [{ host: { name: 'here' }, losses }]))
    await changeStore('End the copies of pki/', () => forgetPkiCopies(cluster))
}

/** Only new credentials and --now contact the repository. So its outage does not block an upgrade or a new member. */
export async function updateResticCopies(run: Run, members: Host[], savedOn?: Host) {
  const { cluster, check, change, changeLocally, ensure } = run
  const { elsewhere } = cluster.backup
  if (!elsewhere) return removeCopyService(run, members)
  await run.report(
    filesWithoutCopy(cluster),
    CA_KINDS.some(kind => hasProvidedCertificates(cluster, kind)) &&
      warning('A restore on new addresses also needs new certificates from your CA, because of pki.from', {
        next: 'keep that CA available off the hosts: see “Keep your own certificates” in docs/coming-from.md',
      }),
  )
  const verified = await hostsWhere(
    reachable(cluster.members),
    async member => (await lastCopyOf(member)) && !(await compare(member, credentialFiles(elsewhere))).length,
  )

  // This check keeps wrong credentials from replacing the credentials that work.
  if (savedOn || !verified.length) {
    await stopIf(oldLocalRestic(cluster))
    const exists = repositoryId(elsewhere)
    await check(
      'Check the restic repository',
      exists.then(() => undefined),
    )
    if (!(await exists)) {
      if (verified.length) await confirmNewRepository(run, elsewhere)
      await changeLocally('Create the restic repository', () => createRepository(elsewhere))
    }
  }
  const resources = (member: Host) => copyServiceResources(member, elsewhere)
  await ensure('Install restic and the copy service', members, resources)
  // A new machine has no package lists, so its version is known only now.
  await stopIf(members.map(oldResticOn))

  const untested = verified.length ? [] : await hostsWhere(members, member => newestBackupOf([member]))
  const options = {
    ...dataTimeout(cluster),
    timeout: backupTimeout(cluster),
    state: 'the local backups are good. The next backup tries the copy again',
    next: ['fix the cause, then run:', runbookCommand('08-backup', '--now')],
  }
  await change(
    'Copy a backup to restic, and read it back',
    savedOn ? [savedOn] : untested,
    member => member.change(options)`${runService(copyService)}`,
    options,
  )
}

/** The step for an inventory that no longer has backup.elsewhere. */
async function removeCopyService({ ensure }: Run, members: Host[]) {
  const withService = await hostsWhere(members, noCopyService)
  await ensure('Remove the copy service', withService, () => [noCopyService])
}
