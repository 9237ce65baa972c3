import type { Growth } from '../../../lib/ssh/growth.ts'
import { type Cluster, type Host, reachable } from '../../../lib/steps/host.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { type Script, sh } from '../../../lib/steps/script.ts'
import { RESTORE, type Source } from '../backup/catalog.ts'
import { fetchFromRepository } from '../backup/restic/copies.ts'
import { uploadSnapshot } from '../backup/upload.ts'
import { tooLittleSpace } from '../cluster/disk-space.ts'
import { inspect, serving } from '../cluster/state.ts'
import { installedEtcd } from '../install/release.ts'
import { dataTimeout } from '../inventory/data-timeout.ts'
import { backupDirectory, scratchDirectory } from '../inventory/paths.ts'

// Runs a snapshot as a cluster of one member that only root on its host can reach. See scratch-etcd.sh.

const CHOOSE_ANOTHER = `fix the cause, or choose another backup:\n${RESTORE} list`

/** Options for the steps and commands of a scratch etcd. They also run in a dry run. */
export const scratchWork = (cluster: Cluster) => ({
  ...dataTimeout(cluster),
  required: true,
  temporary: true,
  state: 'the cluster and its backups are unchanged',
})

/** Runs a script inside a step, and returns its milliseconds. `next` is the advice if it fails. */
export const timed = async (host: Host, script: Script, next: string, growth?: Growth): Promise<number> => {
  const started = performance.now()
  await host.change({ ...scratchWork(host.cluster), next, growth })`${script}`
  return performance.now() - started
}

/** Starts a scratch etcd on the member that has the backup, or else on a follower. It ends with the run at the latest. */
export const startScratchEtcd = async (run: Run, snapshot: Source, next = CHOOSE_ANOTHER) => {
  const { cluster, check, change, emit } = run
  const follower = serving(await inspect(cluster)).find(({ status }) => !status?.isLeader)
  const host: Host = snapshot.member ?? follower ?? reachable(cluster.members)[0]!
  const directory = scratchDirectory(cluster, host)
  const { path, etcdutl } = await installedEtcd(host)
  const copy = `${directory}/${snapshot.sha256}.db`
  const file = snapshot.member ? `${backupDirectory(cluster)}/${snapshot.manifest!.file}` : copy
  const growth = { total: snapshot.size, files: { restore: `${directory}/data/member/snap/db` } }
  const ms = { restore: 0, start: 0 }

  await check(
    'Check the disk space for a scratch etcd',
    tooLittleSpace(host, 2 * snapshot.size, 'a scratch etcd'),
  )
  await fetchFromRepository(run, snapshot, { inDryRun: true })
  await change(
    'Start a scratch etcd with the snapshot',
    [host],
    async () => {
      await host.change(scratchWork(cluster))`create_scratch ${directory}`
      if (!snapshot.member) await uploadSnapshot(host, snapshot, emit, directory)
      ms.restore = await timed(host, sh`restore_scratch ${directory} ${etcdutl} ${file}`, next, growth)
      const start = sh`
        start_scratch ${directory} ${path}
        scratch_etcdctl alarm disarm
        record_scratch_revision ${directory}`
      ms.start = await timed(host, start, next)
    },
    scratchWork(cluster),
  )
  return { host, directory, ms }
}

/** A running scratch etcd, with the milliseconds that its restore and its start took. */
export type ScratchEtcd = Awaited<ReturnType<typeof startScratchEtcd>>

/** The number of keys that the scratch etcd had at its first start. @throws Problem exit 1 if it does not serve */
export const countKeys = async ({ host, directory }: ScratchEtcd): Promise<number> =>
  Number(await host.output(sh`count_scratch_keys ${directory} || read_failed 'etcdctl get'`))

/** Stops the scratch etcd, and deletes its directory. */
export const removeScratchEtcd = (run: Run, { host }: ScratchEtcd): Promise<void> =>
  run.change(
    'Remove the scratch etcd',
    [host],
    () => host.change(dataTimeout(run.cluster))`systemctl stop etcd-scratch-cleanup`,
    scratchWork(run.cluster),
  )
