// Replaces the data of all members with a snapshot. Writes after that snapshot are lost, but the old data is kept.
//
// By hand:
//   1. Choose a snapshot, and copy the same file to every member.
//   2. On each member, run `etcdutl snapshot restore` into a new directory. The old cluster keeps serving.
//   3. Stop all members.
//   4. Rename each old data directory, and move the new directory into its place.
//   5. Start all members. They form a new cluster, with a new ID.
//   6. The snapshot has old users and passwords. Apply `access` from the inventory, as in 13-client-access.ts.
//
// A marker file next to each data directory records the progress, so an interrupted restore resumes.
// To bring back only deleted keys, use --keys: no member stops. That and the other options are in tasks/09-restore.

import { failed, type Problems, runbookCommand, stopIf } from '../lib/errors/problem.ts'
import { clearFailedStart } from '../lib/resources/systemd.ts'
import { showLog } from '../lib/ssh/arguments.ts'
import type { Host } from '../lib/steps/host.ts'
import { sh } from '../lib/steps/script.ts'
import { recheck } from '../lib/steps/wait.ts'
import { RETRY_OR_CHOOSE_BACKUP, type Source } from './etcd/backup/catalog.ts'
import { backUpPki } from './etcd/backup/restic/pki.ts'
import { uploadSnapshot } from './etcd/backup/upload.ts'
import { updateClientCredentials } from './etcd/clients/credentials.ts'
import { endProtections } from './etcd/clients/programs/index.ts'
import { remindToStartUnits } from './etcd/cluster/dependent-units.ts'
import { type NewCluster, writeJson, writeMarker } from './etcd/cluster/marker.ts'
import { unmountedBackups } from './etcd/cluster/mounts.ts'
import { inspect, inspectMember, inspectMembers } from './etcd/cluster/state.ts'
import { resumeCommand, unfinishedOperation } from './etcd/cluster/unfinished-operation.ts'
import { installedEtcd } from './etcd/install/release.ts'
import { dataTimeout } from './etcd/inventory/data-timeout.ts'
import { startupFiles, UNIT } from './etcd/inventory/paths.ts'
import { runbook } from './etcd/launcher/runbook.ts'
import { dataPaths, disableMember, enableMember, stopMember } from './etcd/service/replace-data.ts'
import { untilHealthy } from './etcd/service/restart.ts'
import { type Aside, setAside } from './etcd/service/set-aside.ts'
import { applyAccess, authBefore, markOldAccess } from './tasks/09-restore/access.ts'
import {
  checkLocalFiles,
  checkResume,
  confirmSwitch,
  prepareMembers,
  usableSnapshot,
} from './tasks/09-restore/before-stop.ts'
import { hasLowerQuota, raisedQuota } from './tasks/09-restore/capacity.ts'
import { cannotCopy, cannotRestore } from './tasks/09-restore/checks.ts'
import { latestBackup } from './tasks/09-restore/choose-snapshot.ts'
import { afterGiveUp, type Clients, clientsNotReady, readClients } from './tasks/09-restore/clients.ts'
import { cancelGiveUp, giveUp, remainingAfterLoss, resumeOrGiveUp } from './tasks/09-restore/give-up.ts'
import { SKIPPED_GUARDS } from './tasks/09-restore/guards.ts'
import { listHistory } from './tasks/09-restore/history.ts'
import { restoreKeys } from './tasks/09-restore/keys.ts'
import { suspectLinks } from './tasks/09-restore/links.ts'
import { removeOldServers } from './tasks/09-restore/load-balancers.ts'
import { markerFor, planNewCluster, restoreFlags } from './tasks/09-restore/new-cluster.ts'
import { endRestore } from './tasks/09-restore/next-steps.ts'
import {
  COMBINATIONS,
  neededHosts,
  type RestoreRun,
  restoresKeys,
  usesScratchEtcd,
} from './tasks/09-restore/options.ts'
import { listBackups } from './tasks/09-restore/preview.ts'
import { membersIn, notYet, type RestoreMarker } from './tasks/09-restore/progress.ts'
import { rehearseRestore } from './tasks/09-restore/rehearse.ts'
import {
  createDirectories,
  updateRevocationLists,
  writeMissingSettings,
} from './tasks/09-restore/settings.ts'
import {
  QUICK,
  snapshotCopy,
  stagedPath,
  stagedPaths,
  staging,
  suspectCopy,
} from './tasks/09-restore/staging.ts'
import { testNewCluster } from './tasks/09-restore/test-cluster.ts'

export default runbook(
  import.meta,
  {
    title: 'Restore',
    summary: 'Restore a backup, or recover lost quorum',
    traits: { restores: true, takesOverCluster: true, resumes: '09-restore' },
    options: {
      'snapshot FILE': 'restore a local file, a backup by its name, or latest',
      'keys PREFIX': 'restore only the keys under this prefix; can be repeated',
      'revision REV': 'take the keys from this revision, or list revisions',
      rehearse: 'test and time a restore, and change nothing',
      'from-survivor': 'restore the newest data after quorum is lost for good',
      'keep NAME': 'with --from-survivor, use only these members (NAME,…)',
      'without NAME': 'leave out these unreachable members (NAME,…)',
      'set-up': 'first install etcd on new machines',
      plaintext: 'start new machines without TLS',
      'give-up': 'roll back an unfinished restore to the previous data',
      'all-keys': 'like --keys, but for every key',
      'database NAME:FILE': 'take the keys from renamed data on this member',
      'only-deleted': 'with --keys, restore deleted keys and keep changed keys',
      foreign: 'accept a snapshot of another or an unknown cluster',
      again: 'restore the same snapshot as the last time',
      'clients-updated': 'restore although etcd shows a running Patroni replica',
    },
    repeatable: ['keys'],
    ...COMBINATIONS,
    examples: [
      'zx runbooks/09-restore.ts --snapshot list    # show all backups',
      'zx runbooks/09-restore.ts --keys /billing/   # bring deleted keys back',
      'zx runbooks/09-restore.ts --snapshot latest  # later writes are lost',
      'zx runbooks/09-restore.ts                    # resume an interrupted restore',
      'zx runbooks/09-restore.ts --keys /billing/ --revision list',
      'zx runbooks/09-restore.ts --keys /a/ --keys /b/ --revision 4711 --only-deleted',
      'zx runbooks/09-restore.ts --snapshot latest --dry-run',
      'zx runbooks/09-restore.ts --snapshot backups/demo/demo-etcd1-20261121T060000Z.db',
      'zx runbooks/09-restore.ts --from-survivor --without etcd2,etcd3',
    ],
    needsEveryHost: true,
    exceptions: SKIPPED_GUARDS,
    // This may be a drill. So a restore never writes to a restic repository, and chooses when to update client folders.
    skipsAtEnd: [backUpPki, updateClientCredentials, endProtections],
    extraCommonOptions: ['confirm-cluster', 'pki-passphrase-fd'],
    prepare: checkLocalFiles,
    requiredHosts: neededHosts,
    next: options => !usesScratchEtcd(options) && runbookCommand('status'),
  },
  async run => {
    const { cluster, options } = run
    await run.report(unmountedBackups(cluster.members))
    if (options.own.get('snapshot') === 'list') return listBackups(run, await latestBackup(cluster))

    // Only a whole restore can resume an interrupted restore.
    if (usesScratchEtcd(options)) await stopIf(unfinishedOperation(await inspect(cluster)))
    if (options.own.get('revision') === 'list') return listHistory(run)
    if (restoresKeys(options)) return restoreKeys(run)
    if (!options.own.has('rehearse'))
      await remindToStartUnits(cluster.members, '“Restore under Patroni” in docs/patroni.md')
    if (options.own.has('give-up')) return giveUp(run).then(() => afterGiveUp(cluster))

    const remaining = await remainingAfterLoss(run)
    if (remaining.length) return endAfterLoss(run, remaining)

    const interrupted = await prepareMembers(run)
    if (interrupted) await resume(run, await cancelGiveUp(run, interrupted))
    else await restore(run)
  },
)

async function restore(run: RestoreRun) {
  const hadAuth = await authBefore(run)

  // 1. Choose the snapshot.
  const snapshot = await usableSnapshot(run)
  if (!snapshot) return
  if (run.options.own.has('rehearse')) return rehearseRestore(run, snapshot)

  // 2. Restore it next to the old data.
  const newCluster = await planNewCluster(run, snapshot)
  await prepareData(run, newCluster, snapshot)

  // Show what the restore changes, and ask. No member has stopped so far.
  const marker = await markerFor(run, newCluster, snapshot, hadAuth)
  const notReady = await confirmSwitch(run, marker, snapshot)
  await switchData(run, marker, notReady)
}

async function resume(run: RestoreRun, marker: RestoreMarker) {
  const snapshot = await checkResume(run, marker)
  await prepareData(run, marker.newCluster, snapshot)
  await switchData(run, marker, () => [cannotRestore(run), clientsNotReady(run)])
}

/** Restores the snapshot next to each member's data. The old cluster keeps serving, so a bad snapshot does no harm. */
async function prepareData(run: RestoreRun, newCluster: NewCluster, snapshot?: Source) {
  const { options, check, change } = run
  const members = membersIn(run, newCluster)

  await createDirectories(run, members)
  // In a real run, the fetch has left a copy on the member that has the backup.
  const keepsCopy = ({ name }: Host) => options.dryRun && name === snapshot?.member?.name
  const withoutCopy = (await notYet('copied', members, newCluster)).filter(host => !keepsCopy(host))
  await check('Check that the snapshot can be copied', cannotCopy(run, withoutCopy, newCluster, snapshot))
  await change(
    'Copy the snapshot to the members',
    withoutCopy,
    member => uploadSnapshot(member, snapshot!, run.emit, staging(member)),
    dataTimeout(run.cluster),
  )

  const onFailure = { state: 'no member was stopped', next: RETRY_OR_CHOOSE_BACKUP }
  await change(
    'Restore the snapshot next to the old data',
    await notYet('prepared', members, newCluster),
    async member => {
      const { etcdutl } = await installedEtcd(member)
      const flags = await restoreFlags(run, member, newCluster)
      const copy = snapshotCopy(member, newCluster)
      const [, wal] = stagedPaths(member)
      const status = `${staging(member)}/status`
      // `snapshot status` reads the whole file again.
      const recordRevision =
        snapshot?.manifest?.sha256 === newCluster.sha256
          ? writeJson(status, { revision: snapshot.manifest.revision })
          : sh`${etcdutl} snapshot status ${copy} -w json > ${status}`
      const checkCopy = suspectCopy(member, newCluster, 'run the same command again to send a new copy')
      const growth = {
        total: (await member.file(copy))?.size,
        files: { restore: `${staging(member)}/data/member/snap/db` },
      }
      await member.change({ ...dataTimeout(run.cluster), ...onFailure, growth })`
        clear_staged_data ${staging(member)} ${stagedPaths(member)}
        unset ETCDCTL_API
        with_steady_sync ${staging(member)}/data ${etcdutl} snapshot restore ${copy} ${flags}
        ${recordRevision}
        chown -R etcd:etcd ${staging(member)}/data
        ${wal ? sh`move_as_etcd ${staging(member)}/wal ${wal}` : []}
        seal_staged_data ${staging(member)} ${stagedPaths(member)}
        ${writeJson(`${staging(member)}/prepared`, newCluster)}`.catch(checkCopy)
    },
    dataTimeout(run.cluster),
  )
}

/** Clients get no answer from the stop of the members until a majority has started. */
async function switchData(run: RestoreRun, marker: RestoreMarker, notReady: () => Problems) {
  const members = membersIn(run, marker.newCluster)
  await writeMissingSettings(run, members)
  await updateRevocationLists(run, members)
  const withOldData = await notYet('exchanged', members, marker.newCluster)
  const notStarted = await notYet('started', members, marker.newCluster)
  const unfinished = await notYet('finished', members, marker.newCluster)
  const withLowerQuota = (await inspectMembers(notStarted)).filter(hasLowerQuota)
  const aside = await setAside(run, withOldData, { timestamp: marker.timestamp, kept: 'the snapshot' })
  const clients = await readClients(run)

  // 3. Stop all members. Those that are left out cannot be stopped, so HAProxy must not use them again.
  const oldServers = await removeOldServers(run, marker.newCluster)
  await stopOldCluster(run, withOldData, marker, notReady, clients)

  // 4. Exchange the directories.
  await exchangeData(run, withOldData, marker, aside)
  await run.ensure('Raise the quota', withLowerQuota, raisedQuota)

  // 5. Start the new cluster.
  await startNewCluster(run, notStarted, marker).catch(suspectLinks(run, marker))

  // 6. Apply `access` first, because the old rights work until then. Its problem stops the run only at the end.
  const withoutAccess = await applyAccess(run, members, marker)
  await testNewCluster(run, members, marker)
  const notRestarted = await clients.restart(marker.mayBeDrill)
  await enableMembers(run, unfinished)
  await endRestore(run, members, marker, clients, [...notRestarted, withoutAccess, ...oldServers])
}

async function stopOldCluster(
  run: RestoreRun,
  members: Host[],
  marker: RestoreMarker,
  notReady: () => Problems,
  clients: Clients,
) {
  const { change } = run
  const options = {
    ...QUICK,
    state: 'the old data is unchanged. Some members may be stopped',
    next: resumeCommand(marker),
  }
  const disable = async (member: Host) => {
    await recheck(run.cluster, notReady)
    await member.change(options)`${disableMember(member, { ...marker, stage: 'stopping' })}`
  }
  // etcd waits 7 s for open watches, and 7 s for a new leader.
  // Kubernetes controllers lose their lease after 10 s, so etcd is killed after 1 s.
  const stop = (member: Host) => member.change(options)`${stopMember(member, 1)}`

  await change('Disable etcd and pause the backups', members, disable, QUICK)
  await clients.beforeStop() // such as the replicas of a Patroni with nodes
  // At the same time: a member that runs without quorum accepts requests, and then fails them.
  await change('Stop all members', members, stop, QUICK)
}

async function exchangeData({ change }: RestoreRun, members: Host[], marker: RestoreMarker, aside: Aside) {
  const onFailure = { state: 'all members are stopped. No data was deleted', next: resumeOrGiveUp(marker) }
  const exchange = (member: Host, path: string) =>
    sh`exchange_data ${stagedPath(member, path)} ${path} ${aside.newName(path)} ${UNIT} ${staging(member)}`
  await change(
    'Rename the old data and move the restored data in',
    members,
    member => member.change(onFailure)`
      ${dataPaths(member).map(path => exchange(member, path))}
      ${writeMarker(member, { ...marker, stage: 'exchanged' })}`,
    QUICK,
  )
}

async function startNewCluster(
  { cluster, change, verify }: RestoreRun,
  members: Host[],
  marker: RestoreMarker,
) {
  const optionsFor = (member: Host) => ({
    ...dataTimeout(cluster),
    state: 'the restored data is in place. Members that started keep running',
    next: ['read the log:', showLog(member, 'etcd', 50), resumeOrGiveUp(marker)],
  })
  // etcd's optional initial corruption check waits 7 s for each peer that listens but does not answer.
  const checksPeers = /initial-?corrupt-?check\W+true/i.test(JSON.stringify(cluster.etcd.config))
  for (const group of checksPeers ? members.map(member => [member]) : [members])
    await change(
      'Start etcd with the restored data',
      group,
      member => member.change(optionsFor(member))`
        ${clearFailedStart(UNIT, startupFiles)}
        systemctl start etcd.service --no-block
        until_answering ${UNIT} ${cluster.etcd.metricsPort}`,
      dataTimeout(cluster),
    )
  await verify('Wait until the members are healthy', members, async member => {
    await member.change(optionsFor(member))`${untilHealthy(await inspectMember(member))}`
  })
}

async function enableMembers({ change }: RestoreRun, members: Host[]) {
  // The backups failed during the outage. status must not count that against the restored cluster.
  const enable = (member: Host) => member.change`
    remove_staging ${staging(member)}
    systemctl reset-failed 'etcd-backup*'
    ${enableMember(member)}`
  await change('Enable etcd and resume the backups', members, enable, QUICK)
}

async function endAfterLoss(run: RestoreRun, remaining: Host[]) {
  await markOldAccess(run, remaining)
  await enableMembers(run, remaining)
  if (run.options.dryRun) return
  throw failed('A member has lost its data since the restored cluster started', {
    state: 'the interrupted restore has ended. The other members keep the restored keys and later writes',
    next: runbookCommand('status'),
  })
}
