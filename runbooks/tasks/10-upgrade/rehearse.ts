import { runbookCommand } from '../../../lib/errors/advice.ts'
import { failed, notice, refused, usage } from '../../../lib/errors/problem.ts'
import { showLog } from '../../../lib/ssh/arguments.ts'
import type { Host } from '../../../lib/steps/host.ts'
import type { Definition, Run } from '../../../lib/steps/run.ts'
import { sh } from '../../../lib/steps/script.ts'
import { count, duration, names } from '../../../lib/util/text.ts'
import { unpackedRelease } from '../../01-install.ts'
import { memberBackups, pickLatest, sourceOf } from '../../etcd/backup/catalog.ts'
import { inspect } from '../../etcd/cluster/state.ts'
import { managedDirectory } from '../../etcd/inventory/managed-directory.ts'
import { binary } from '../../etcd/inventory/paths.ts'
import { etcdService } from '../../etcd/service/restart.ts'
import {
  countKeys,
  removeScratchEtcd,
  scratchWork,
  startScratch,
  startScratchEtcd,
  timed,
} from '../../etcd/service/scratch-etcd.ts'

/** @throws Problem exit 2 */
export const validateRehearsal: NonNullable<Definition<'rehearse'>['prepare']> = ({ install }, { own }) => {
  if (!own.has('rehearse')) return
  if (install.from === 'package')
    throw usage('--rehearse does not work with install.from: package', {
      because: 'the new package would replace the binary of a running member',
      next: runbookCommand('10-upgrade', '--dry-run'),
    })
}

/** --rehearse: upgrades a scratch etcd with the latest backup. `planned` are the members that a real run would upgrade. */
export async function rehearseUpgrade(run: Run, planned: Host[]) {
  const { cluster, check, change, ensure, report } = run
  const { version } = cluster.etcd
  if (!planned[0])
    return report(notice('there is no upgrade to rehearse. Set etcd.version to a newer version'))

  const backup = pickLatest(await inspect(cluster), await memberBackups({ ...cluster, members: planned }))
  await check(
    'Choose the latest backup',
    !backup &&
      refused(`There is no good backup on ${names(planned)}`, { next: runbookCommand('08-backup', '--now') }),
  )
  if (!backup) return
  await ensure(`Install etcd ${version} next to the running version`, planned, () => [
    managedDirectory(cluster.install.directory),
    unpackedRelease,
  ])
  await check('Check that the members can restart', etcdService(run).blocked?.(planned[0]))

  const scratch = await startScratchEtcd(run, sourceOf(cluster, backup), [
    'fix the cause, or take a new backup:',
    runbookCommand('08-backup', '--now'),
  ])
  const before = await countKeys(scratch)
  const next = ['do not upgrade yet. Read the log:', showLog(scratch.host, 'etcd-scratch', 50)]
  let restartMs = 0
  await change(
    `Upgrade the scratch etcd to ${version}`,
    [scratch.host],
    async host => {
      const restart = sh`
        systemctl stop etcd-scratch
        ${startScratch(scratch.directory, binary(cluster, 'etcd'))}
        scratch_etcdctl put /etcd-runbooks/rehearsal passed`
      restartMs = await timed(host, restart, next)
    },
    scratchWork(cluster),
  )
  const after = await countKeys(scratch)
  await check(
    'Check that the new version has all keys',
    after !== before &&
      failed(`etcd ${version} has ${after} of the backup's ${count(before, 'key')}`, {
        state: 'no member was upgraded',
        next,
      }),
  )
  await removeScratchEtcd(run, scratch)
  await report(
    notice(
      `the rehearsal passed: etcd ${version} served ${count(after, 'key')} from ${backup.manifest.file}`,
    ),
    notice(
      `its restart took ${duration(restartMs)}. Expect at least ${duration(planned.length * restartMs)} for ${count(planned.length, 'member')}, plus a backup`,
    ),
  )
}
