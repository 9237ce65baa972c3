import { type Advice, stopIf } from '../../../lib/errors/problem.ts'
import type { Growth } from '../../../lib/ssh/growth.ts'
import { type Cluster, type Host, reachable } from '../../../lib/steps/host.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { type Script, sh } from '../../../lib/steps/script.ts'
import { RETRY_OR_CHOOSE_BACKUP, type Source } from '../backup/catalog.ts'
import { fetchFromRepository } from '../backup/restic/copies.ts'
import { uploadSnapshot } from '../backup/upload.ts'
import { unsafeDirectory } from '../cluster/directories.ts'
import { tooLittleSpace } from '../cluster/disk-space.ts'
import { inspect, serving } from '../cluster/state.ts'
import { installedEtcd } from '../install/release.ts'
import { dataTimeout } from '../inventory/data-timeout.ts'
import { backupDirectory, scratchDirectory } from '../inventory/paths.ts'

// Runs a snapshot as a cluster of one member that only root on its host can reach. See scratch-etcd.sh.

/** Options for the steps and commands of a scratch etcd. They also run in a dry run. */
export const scratchWork = (cluster: Cluster) => ({
  ...dataTimeout(cluster),
  temporary: true,
  state: 'the cluster and its backups are unchanged',
})

/** Runs a script inside a step, and returns its milliseconds. `next` is the advice if it fails. */
export const timed = async (host: Host, script: Script, next: Advice, growth?: Growth): Promise<number> => {
  const started = performance.now()
  await host.change({ ...scratchWork(host.cluster), next, growth })`${script}`
  return performance.now() - started
}

/** systemd removes the scratch etcd when this session ends, so also after an error or a kill. A power cut leaves its files. */
const createScratch = (directory: string) => sh`
  retry 30 'another run may still use the scratch etcd on this host' \\
    systemd-run --quiet --collect --unit=etcd-scratch-cleanup \\
    -p ${`ExecStopPost=/bin/sh -c "systemctl stop etcd-scratch; rm -rf ${directory}"`} \\
    tail -f -s 0.2 --pid="\${SESSION##*.}" /dev/null
  rm -rf ${directory}
  install -d -m 700 -g etcd ${directory}`

const restoreScratch = (directory: string, file: string, etcdutl: string, flags: string[] = []) => sh`
  with_steady_sync ${directory}/data ${etcdutl} snapshot restore ${[file, ...flags]} --data-dir=${directory}/data >"$SESSION/out" 2>&1 || restore_failed ${file}
  chown -R etcd:etcd ${directory}/data
  rm -f ${directory}/*.db
  chmod 710 ${directory}`

/** A script that returns when the binary `etcd` serves the data in `directory`. */
export const startScratch = (directory: string, etcd: string): Script => sh`
  systemd-run --quiet --collect --unit=etcd-scratch --uid=etcd --nice=10 \\
    -p Type=notify -p TimeoutStartSec=infinity -p TimeoutStopSec=10 -p LimitCORE=0 \\
    -p PrivateNetwork=yes -p "ExecStartPre=$(isolation_check)" -p NoNewPrivileges=yes \\
    -p ProtectSystem=strict -p ReadWritePaths=${directory}/data \\
    -p OOMScoreAdjust=1000 -p "MemoryMax=$(half_of_free_memory)" \\
    ${etcd} --data-dir=${directory}/data --logger=zap --quota-backend-bytes=-1 $(scratch_listen_flags) || scratch_failed`

/** A directory on a member that is deleted when the run ends. */
export type Workspace = { host: Host; directory: string }

const workspaceOn = async (cluster: Cluster, member?: Host): Promise<Workspace> => {
  const follower = serving(await inspect(cluster)).find(({ status }) => !status?.isLeader)
  const host: Host = member ?? follower ?? reachable(cluster.members)[0]!
  // A dry run also gets here, and must not change an owner.
  await stopIf(unsafeDirectory(host, [cluster.etcd.dataBase]))
  return { host, directory: scratchDirectory(cluster, host) }
}

/** Creates the directory of a scratch etcd on a follower, but starts no etcd. */
export const createWorkspace = async ({ cluster, change }: Run): Promise<Workspace> => {
  const { host, directory } = await workspaceOn(cluster)
  const create = () => host.change(scratchWork(cluster))`${createScratch(directory)}`
  await change('Create a temporary directory', [host], create, scratchWork(cluster))
  return { host, directory }
}

/** The file `member/snap/db` of renamed data. Unlike a snapshot, it has no checksum. */
type Database = { member: Host; database: string; size: number }

/** The file on the host, the command that checks it, and the options that etcdutl needs for it. */
const inputOf = (source: Source | Database, { host, directory }: Workspace) => {
  if ('database' in source) return { file: source.database, flags: ['--skip-hash-check'] }
  if (!source.member) return { file: `${directory}/${source.sha256}.db` }
  const file = `${backupDirectory(host.cluster)}/${source.manifest!.file}`
  return { file, verify: sh`require_trailer ${file} ${source.sha256}` }
}

/** Starts a scratch etcd on the member that has the backup, or else on a follower. It ends with the run at the latest. */
export const startScratchEtcd = async (
  run: Run,
  snapshot: Source | Database,
  next: Advice = RETRY_OR_CHOOSE_BACKUP,
) => {
  const { cluster, check, change, emit } = run
  const { host, directory } = await workspaceOn(cluster, snapshot.member)
  const { path, etcdutl } = await installedEtcd(host)
  const { file, verify = [], flags } = inputOf(snapshot, { host, directory })
  const growth = { total: snapshot.size, files: { restore: `${directory}/data/member/snap/db` } }
  const ms = { restore: 0, start: 0 }

  await check(
    'Check the disk space for a scratch etcd',
    tooLittleSpace(host, 2 * snapshot.size, 'a scratch etcd'),
  )
  const isSnapshot = 'sha256' in snapshot
  if (isSnapshot) await fetchFromRepository(run, snapshot, { inDryRun: true })
  await change(
    'Start a scratch etcd with the snapshot',
    [host],
    async () => {
      await host.change(scratchWork(cluster))`${createScratch(directory)}`
      if (isSnapshot && !snapshot.member) await uploadSnapshot(host, snapshot, emit, directory)
      const restore = sh`
        ${verify}
        ${restoreScratch(directory, file, etcdutl, flags)}`
      ms.restore = await timed(host, restore, next, growth)
      const start = sh`
        ${startScratch(directory, path)}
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
  Number(await host.output(sh`count_scratch_keys ${directory}`))

const cleanUp = (host: Host) => host.change(dataTimeout(host.cluster))`systemctl stop etcd-scratch-cleanup`

/** Inside a step: the reply of `endpoint hashkv` for each of these revisions of a snapshot on the host. Failures are left out. */
export const hashSnapshot = async (
  host: Host,
  snapshot: { path: string; revision: number },
  revisions: number[],
): Promise<Map<number, string>> => {
  const directory = scratchDirectory(host.cluster, host)
  const { path, etcdutl } = await installedEtcd(host)
  const options = { ...scratchWork(host.cluster), nothrow: true }
  await host.change(scratchWork(host.cluster))`${createScratch(directory)}`
  const { ok } = await host.change(options)`
    ${restoreScratch(directory, snapshot.path, etcdutl)}
    ${startScratch(directory, path)}`
  const replies = new Map<number, string>()
  for (const revision of new Set(ok ? revisions : [])) {
    // etcd refuses the revision of a compaction, but accepts 0 for the newest revision. An expired lease raises that.
    const asked = revision === snapshot.revision ? 0 : revision
    const { stdout } = await host.change(options)`scratch_etcdctl endpoint hashkv -w json --rev ${asked}`
    if (asked || stdout.includes(`"revision":${revision},`)) replies.set(revision, stdout)
  }
  await cleanUp(host)
  return replies
}

/** Stops the scratch etcd, and deletes its directory. */
export const removeScratchEtcd = (run: Run, { host }: Workspace): Promise<void> =>
  run.change('Remove the scratch etcd', [host], cleanUp, scratchWork(run.cluster))

/** Deletes the directory of `createWorkspace`. */
export const removeWorkspace = (run: Run, { host }: Workspace): Promise<void> =>
  run.change('Remove the temporary directory', [host], cleanUp, scratchWork(run.cluster))
