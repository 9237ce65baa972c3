import { refused, runbookCommand, warning } from '../../../lib/errors/problem.ts'
import { clearFailedStart } from '../../../lib/resources/systemd.ts'
import { type Host, hostsWhere, onAll, reachable } from '../../../lib/steps/host.ts'
import { sh } from '../../../lib/steps/script.ts'
import { recheck } from '../../../lib/steps/wait.ts'
import { names } from '../../../lib/util/text.ts'
import { needsOperator } from '../../etcd/cluster/harmful-settings.ts'
import { writeMarker } from '../../etcd/cluster/marker.ts'
import { inspect, inspectMember, inspectMembers, quorum } from '../../etcd/cluster/state.ts'
import { resumeCommand } from '../../etcd/cluster/unfinished-operation.ts'
import { dataDirectory, operationMarker, UNIT, walFilesDirectory } from '../../etcd/inventory/paths.ts'
import { correctSettings } from '../../etcd/service/correct-settings.ts'
import { dataPaths, oldDataPath, RESUME_BACKUPS, stopMember } from '../../etcd/service/replace-data.ts'
import { untilHealthy } from '../../etcd/service/restart.ts'
import type { RestoreRun } from './options.ts'
import { interruptedRestore, notYet, peersOf, type RestoreMarker, restoreMarkerOf } from './progress.ts'
import { QUICK, stagedPath, stagedPaths, staging } from './staging.ts'

/** --give-up: rolls back an unfinished restore, and starts the members with their previous data. */
export async function giveUp(run: RestoreRun): Promise<void> {
  const marker = await interruptedRestore(run.cluster)
  if (marker) await rollBack(run, marker)

  const { members } = await inspect(run.cluster)
  const withData = members.filter(member => member.hasData)
  const empty = reachable(members).filter(member => !member.hasData)
  const state = 'the restore is given up and the previous data is back. Another snapshot can be restored'
  const next = runbookCommand('status')
  if (withData.length >= quorum(members.length)) {
    const options = { timeout: run.cluster.etcd.dataTimeoutSeconds, state, next }
    const load = (host: Host) => host.change(options)`until_answering ${UNIT} ${run.cluster.etcd.metricsPort}`
    await run.verify('Wait for the members to load the previous data', withData, load)
    await run.verify('Wait for the members to serve the previous data', withData, async host => {
      await host.change(options)`${untilHealthy(await inspectMember(host))}`
    })
  }
  if (empty.length)
    await run.report(
      warning(`There is no previous data on ${names(empty)}, so etcd stays stopped there`, { next }),
    )
}

async function rollBack(run: RestoreRun, marker: RestoreMarker) {
  const { cluster, check, change, agree } = run
  const { newCluster, timestamp } = marker
  const options = {
    ...QUICK,
    state: 'the previous data and the restored data are both kept',
    next: resumeCommand(marker, '--give-up'),
  }
  const members = reachable(cluster.members).filter(({ name }) => peersOf(newCluster).has(name))
  const marked = await hostsWhere(members, stageOf)

  await check(
    'Check that the restore can be given up',
    cannotGiveUp(members, marker),
    inspectMembers(marked).then(all => all.map(needsOperator)),
  )
  await agree(
    `The restored cluster has acknowledged no write. The data from before the restore comes back on ${names(marked)}. Give up the restore?`,
  )
  // The restored cluster can start while a question is open. So each step checks again, until the data has moved.
  const stopIfWritten = () => recheck(cluster, () => cannotGiveUp(members, marker))

  const restored = await hostsWhere(
    marked,
    async host => (await restoredWal(host)) || (await stageOf(host)) === 'exchanged',
  )
  const stop = async (host: Host) => {
    await stopIfWritten()
    await host.change(options)`
      systemctl disable etcd.service
      flush_links
      ${stopMember(host)}`
  }
  await change('Stop the members that have the restored data', restored, stop, QUICK)

  // No data moves before every member has the decision. So an interrupted rollback never resumes as a restore.
  const record = async (host: Host) => {
    await stopIfWritten()
    await host.change(options)`${writeMarker(host, { ...marker, stage: 'giving-up' })}`
  }
  await change('Record that the restore is given up', marked, record, QUICK)

  const undo = async (host: Host) => {
    await stopIfWritten()
    await host.change(options)`
      ${dataPaths(host).map(path => undoExchange(host, path, timestamp))}
      remove_staging ${staging(host)}`
  }
  await change(`Keep the restored data as *.given-up-${timestamp}`, members, undo, QUICK)

  await correctSettings(run, marked)
  // No wait for quorum: the previous cluster may be broken, and the marker files must not block another restore.
  // A member without data stays disabled, because it would bootstrap a new cluster.
  const start = (host: Host) => host.change(options)`
    if has_data ${dataAndWal(host)}; then
      systemctl enable etcd.service
      flush_links
      ${clearFailedStart(UNIT)}
      systemctl start etcd.service --no-block
      wait_briefly_for_port ${cluster.etcd.metricsPort}
    fi`
  for (const host of marked) await change(`Start ${host.name} with the previous data`, [host], start, QUICK)

  const finish = (host: Host) => host.change(options)`
    ${RESUME_BACKUPS}
    remove_file ${operationMarker(cluster, host)}`
  await change('Resume the backups and remove the marker files', marked, finish, QUICK)
}

/**
 * If a majority was started by hand after --give-up was recorded, the restored data may have acknowledged writes. Then the
 * restore can only be finished, so this withdraws the decision.
 */
export async function cancelGiveUp(
  { cluster, change }: RestoreRun,
  marker: RestoreMarker,
): Promise<RestoreMarker> {
  if (marker.stage !== 'giving-up') return marker
  const peers = peersOf(marker.newCluster)
  const members = reachable(cluster.members).filter(({ name }) => peers.has(name))
  if ((await mayHaveWritten(members)).length < quorum(peers.size)) return marker

  const cancel = async (host: Host) => {
    for (const path of dataPaths(host)) {
      const givenUp = givenUpPath(path, marker.timestamp)
      if (await host.file(givenUp))
        await host.change(QUICK)`
          ${stopMember(host)}
          rename_data ${path} ${oldDataPath(path, marker.timestamp)}
          rename_data ${givenUp} ${path}`
    }
    const staged = await Promise.all(stagedPaths(host).map(host.file))
    const stage = staged.some(Boolean) ? 'stopping' : 'exchanged'
    await host.change(QUICK)`${writeMarker(host, { ...marker, stage })}`
  }
  await change(
    'Cancel the rollback, because the restored cluster has run',
    await hostsWhere(members, stageOf),
    cancel,
    QUICK,
  )
  return { ...marker, stage: 'exchanged' }
}

/**
 * The remaining members of a restored cluster that has run, and that has then lost the data of a member. Otherwise empty.
 * The snapshot must not replace that data, because the member may have acknowledged later writes.
 */
export async function remainingAfterLoss({ cluster }: RestoreRun): Promise<Host[]> {
  const marker = await interruptedRestore(cluster)
  if (!marker) return []
  const members = reachable((await inspect(cluster)).members).filter(({ name }) =>
    peersOf(marker.newCluster).has(name),
  )
  const marked = members.filter(restoreMarkerOf)
  const hasLoss = members.some(member => !member.hasData && !marked.includes(member))
  if (!hasLoss || marked.some(member => restoreMarkerOf(member)!.stage !== 'exchanged')) return []
  return (await onAll(marked, restoredWal)).includes('written') ? marked : []
}

const givenUpPath = (path: string, timestamp: string) => oldDataPath(path, timestamp, 'given-up')

function undoExchange(host: Host, path: string, timestamp: string) {
  const [previous, givenUp] = [oldDataPath(path, timestamp), givenUpPath(path, timestamp)]
  return sh`undo_exchange ${staging(host)} ${stagedPath(host, path)} ${path} ${previous} ${givenUp}`
}

const stageOf = async (host: Host) => restoreMarkerOf(await inspectMember(host))?.stage

const dataAndWal = (host: Host) => [dataDirectory(host.cluster, host), walFilesDirectory(host.cluster, host)]

/** `untouched` or `written` while the restored data is in place. */
const restoredWal = (host: Host) => host.output(sh`restored_wal ${staging(host)} ${dataAndWal(host)}`)

/** A member that lost its restored write-ahead log or its marker file counts as having written. */
async function mayHaveWritten(members: Host[]): Promise<Host[]> {
  const stages = await onAll(members, stageOf)
  const needsProof = stages.includes('exchanged') && !stages.includes('giving-up')
  return hostsWhere(members, async host => {
    const wal = await restoredWal(host)
    return needsProof && (await stageOf(host)) !== 'stopping' ? wal !== 'untouched' : wal === 'written'
  })
}

async function cannotGiveUp(members: Host[], { newCluster, again }: RestoreMarker) {
  const missing = [...peersOf(newCluster).keys()].filter(name => !members.some(host => host.name === name))
  if (missing.length)
    return refused(`The restore cannot be given up without ${missing.join(', ')}`, {
      because: 'a member that keeps its marker file would resume the restore later',
      next: [
        'if a machine is gone for good, follow docs/restore-rare.md, “By hand”. Otherwise make it reachable, then:',
        resumeCommand({ again }, '--give-up'),
      ],
    })
  // etcd acknowledges a write only after a majority has it in the write-ahead log.
  const majorityWrote = (await mayHaveWritten(members)).length >= quorum(members.length)
  const someFinished = (await notYet('finished', members, newCluster)).length < members.length
  if (majorityWrote || someFinished)
    return refused('The restore cannot be given up: the restored cluster may have acknowledged writes', {
      because: 'a majority may have run with the restored data, and the previous data lacks those writes',
      state: 'the restored data and the previous data are unchanged',
      next: [
        'finish the restore. If that keeps failing, see docs/restore.md, “Give up a restore”.',
        resumeCommand({ again }),
      ],
    })
}

/** The advice after a failure during the outage. */
export const resumeOrGiveUp = (marker: RestoreMarker) => [
  'fix the cause and resume:',
  resumeCommand(marker),
  'or go back to the previous data:',
  resumeCommand(marker, '--give-up'),
]
