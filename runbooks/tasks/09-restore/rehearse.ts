import { notice } from '../../../lib/errors/problem.ts'
import { count, duration } from '../../../lib/util/text.ts'
import type { Source } from '../../etcd/backup/catalog.ts'
import { countKeys, removeScratchEtcd, startScratchEtcd } from '../../etcd/service/scratch-etcd.ts'
import { includedMembers, type RestoreRun } from './options.ts'

/** --rehearse: restores the snapshot as a scratch etcd, and estimates the time of a real restore. */
export async function rehearseRestore(run: RestoreRun, snapshot: Source) {
  const scratch = await startScratchEtcd(run, snapshot)
  const keys = await countKeys(scratch)
  await removeScratchEtcd(run, scratch)

  const { restore, start } = scratch.ms
  const members = includedMembers(run).length
  await run.report(
    notice(
      `the rehearsal passed: etcd served ${count(keys, 'key')} from ${snapshot.manifest?.file ?? snapshot.path}`,
    ),
  )
  run.table({
    columns: ['STEP', 'ESTIMATE', 'CLIENTS'],
    rows: [
      ['Copy the snapshot', 'not measured', 'keep working'],
      ['Restore the snapshot', duration(restore), 'keep working'],
      [`Start ${count(members, 'member')}`, duration(start), 'wait for a majority'],
    ],
  })
}
