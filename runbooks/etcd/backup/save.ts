import { failed, notice, refused, stopIf } from '../../../lib/errors/problem.ts'
import { type Host, hostsWhere, onAll } from '../../../lib/steps/host.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { sh } from '../../../lib/steps/script.ts'
import { unmountedBackups, withBackupDisk } from '../cluster/mounts.ts'
import { readQuorum } from '../cluster/quorum.ts'
import { inspect, membersOf } from '../cluster/state.ts'
import { dataTimeout } from '../inventory/data-timeout.ts'
import { backupDirectory, backupService } from '../inventory/paths.ts'
import { fetchBackup } from './fetch.ts'
import { backupsOn } from './manifest.ts'
import { backupTimeout, runService } from './service.ts'
import { noRoomForBackup } from './space.ts'
import { oldBackupDirectory } from './unlisted.ts'

/**
 * The step that runs the backup service once, on one of these hosts. It prefers a healthy follower, to keep load off the leader.
 * The newest `manual` backup always stays.
 */
export const takeBackup = async (run: Run, hosts: Host[], { manual = false } = {}): Promise<Host> => {
  const state = await inspect(run.cluster)
  const mounted = await withBackupDisk(hosts)
  if (!mounted.length) await stopIf(unmountedBackups(hosts, refused))
  const candidates = membersOf(state, mounted)
  const full = await hostsWhere(candidates, member => noRoomForBackup(member))
  const healthy = (await readQuorum(state)).healthy.filter(
    member => candidates.includes(member) && !full.includes(member),
  )
  const member =
    healthy.find(({ status }) => !status?.isLeader) ??
    healthy[0] ??
    candidates.find(({ isActive }) => isActive) ??
    mounted[0]!
  const timeout = backupTimeout(run.cluster)
  const marker = manual ? sh`touch ${backupDirectory(member.cluster)}/.manual` : []
  const working = `${backupDirectory(member.cluster)}/.working`
  const growth = {
    total: membersOf(state, [member])[0]?.status?.size,
    files: { save: `${working}/*.part`, 'test restore': `${working}/restored/member/snap/db` },
  }
  await run.change(
    `Save and test-restore a snapshot on ${member.name}`,
    [member],
    () =>
      member.change({ ...dataTimeout(run.cluster), timeout, growth })`
        ${marker}
        ${runService(backupService)}`,
    { timeout },
  )
  return member
}

/** Takes a manual backup on one of these hosts, and fetches it to `backup.fetchTo`. Returns that host. */
export const backUpAndFetch = async (run: Run, hosts: Host[]): Promise<Host> => {
  // The new backup is found by its name. With a wrong clock it may not be the newest one.
  const earlier = (await onAll(hosts, backupsOn)).flat().map(backup => backup.file)
  const member = await takeBackup(run, hosts, { manual: true })

  let path: string | undefined
  const fetch = async () => {
    const backup = (await backupsOn(member)).find(backup => !earlier.includes(backup.file))
    if (!backup) {
      const cause = await oldBackupDirectory(run.cluster)
      throw failed(cause?.message ?? 'There is no new snapshot to fetch', {
        next: cause?.details.next ?? 'run the same command again',
      })
    }
    path = (await fetchBackup(member, backup, run.emit)).path
  }
  await run.changeLocally('Fetch the snapshot to this machine', fetch, dataTimeout(run.cluster))
  if (path) await run.report(notice(`the snapshot is at ${path}`))
  return member
}
