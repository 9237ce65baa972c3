import { refused, runbookCommand, stopIf } from '../lib/errors/problem.ts'
import { showDrift } from '../lib/steps/ensure.ts'
import { except, type Host, hostsWhere } from '../lib/steps/host.ts'
import type { Service } from '../lib/steps/rolling-restart.ts'
import { partOf, type Run } from '../lib/steps/run.ts'
import { sh } from '../lib/steps/script.ts'
import { waitFor } from '../lib/steps/wait.ts'
import { names } from '../lib/util/text.ts'
import install from './01-install.ts'
import { memberSettings } from './04-cluster.ts'
import { etcdctls } from './06-tls.ts'
import haproxy, { setUpLoadBalancers } from './07-haproxy.ts'
import backup from './08-backup.ts'
import { newestBackupOf } from './etcd/backup/manifest.ts'
import { takeBackup } from './etcd/backup/save.ts'
import { noRoomForBackup } from './etcd/backup/space.ts'
import { updateClientCredentials } from './etcd/clients/credentials.ts'
import { tooLittleSpace } from './etcd/cluster/disk-space.ts'
import { inventoryQuota, largestDatabase, overQuota, quotaTooSmall } from './etcd/cluster/quota.ts'
import {
  type ClusterState,
  inspect,
  inspectMember,
  isInFormedCluster,
  isStopped,
  serving,
} from './etcd/cluster/state.ts'
import { isMixed } from './etcd/cluster/versions.ts'
import { notServing, raisedAlarms } from './etcd/cluster/writes.ts'
import { reportDiagnosis } from './etcd/health/members.ts'
import { minor, minorNumber, supports } from './etcd/inventory/releases.ts'
import { runbook } from './etcd/launcher/runbook.ts'
import { metricsPortWithoutFirewall } from './etcd/network/firewall/firewall.ts'
import { correctSettings } from './etcd/service/correct-settings.ts'
import { wouldMoveMembers } from './etcd/service/pending-endpoints.ts'
import { wouldChangeSettings } from './etcd/service/pending-settings.ts'
import { etcdService } from './etcd/service/restart.ts'
import { smokeTest } from './etcd/service/smoke-test.ts'
import {
  incompatibleSetting,
  oldestVersion,
  passwordsAtRisk,
  unsupportedVersionChange,
  v2Keys,
} from './tasks/10-upgrade/checks.ts'
import {
  changesMinor,
  membersToChange,
  onOtherVersion,
  remainingWork,
  skippedMembers,
  startsOtherVersion,
  unchangedMembers,
} from './tasks/10-upgrade/members.ts'
import { frequentSnapshots, hasRaftSnapshot, remainingSetting } from './tasks/10-upgrade/raft-snapshot.ts'
import { rehearseUpgrade, validateRehearsal } from './tasks/10-upgrade/rehearse.ts'

export default runbook(
  import.meta,
  {
    title: 'Upgrade',
    summary: 'Change the patch release or minor version',
    traits: { usesNewRelease: 'always' },
    examples: [
      'zx runbooks/10-upgrade.ts --dry-run  # first set etcd.version in hosts.yaml',
      'zx runbooks/10-upgrade.ts --canary   # upgrade one follower',
      'zx runbooks/10-upgrade.ts            # upgrade all members',
      'zx runbooks/10-upgrade.ts --back     # with the older version in hosts.yaml',
    ],
    options: {
      rehearse: 'test and time the upgrade on the latest backup',
      canary: 'upgrade only one follower',
      back: 'roll back or downgrade to the older etcd.version',
    },
    excludes: { rehearse: ['back', 'canary', 'dry-run'] },
    extraCommonOptions: ['allow-downtime'],
    needsEveryHost: true,
    prepare: validateRehearsal,
    includes: [install, backup, haproxy],
    // A new version can need other settings, but never another address, port or style.
    guardWhenRunDirectly: run => [
      wouldChangeSettings(run, /^(?!etcd\.(style|\w+Port)$)/),
      wouldMoveMembers(run),
    ],
    exceptions: [
      { guards: ['pending-upgrade'], reason: 'It is the upgrade.' },
      {
        guards: ['newer-data'],
        options: ['back'],
        reason: 'It converts the data, or refuses if etcd cannot.',
      },
    ],
    next: runbookCommand('status'),
  },
  async run => {
    const { cluster, members, options, check, ensure, include, report } = run

    if (!options.own.has('rehearse')) await correctSettings(run, members)
    const state = await inspect(cluster)
    await checkMembers(run, state)
    await check('Check that the settings fit the new version', state.members.map(incompatibleSetting))
    await check('Check that no alarm is raised', raisedAlarm(state))
    await check('Check that users keep their passwords', passwordsAtRisk(state))
    await check('Check that the database fits the quota', quotaTooSmall(state))
    await check('Check that a firewall guards the metrics port', metricsPortWithoutFirewall(state.members))

    // Only a backup from the oldest version can be restored with that version.
    const oldest = serving(state).filter(member => member.status?.version === oldestVersion(state))
    const planned = membersToChange(run, state)
    // Patch releases share their data format, so a rollback needs neither a backup nor space for one.
    const needsBackup = planned.some(changesMinor)
    const verb = options.own.has('back') ? 'Downgrade' : 'Upgrade'
    const service = guardedService(run, verb)
    if (planned.length) {
      const risk = service.harm?.(await service.order(planned))
      // A rehearsal stops no member, so Patroni needs no pause yet.
      if (options.own.has('rehearse')) await report(risk)
      else await run.checkRealRun('Check that clients tolerate a restart', risk)
    }
    if (needsBackup) await checkCapacity(run, state)
    if (options.own.has('rehearse')) return rehearseUpgrade(run, onOtherVersion(state))

    if (planned.length) {
      await reportDiagnosis(run)
      await showDrift(run, planned, memberSettings)
      await run.agree(
        `Members restart one at a time. ${verb} ${names(planned)} to etcd ${cluster.etcd.version}?`,
      )
      // That question covers the restarts below.
      service.confirm = undefined
    }

    await include(install, { replacesNewer: true })
    await include(backup)
    if (needsBackup) await takeBackup(run, oldest, { manual: true })

    if (options.own.has('back')) await downgrade(run, service)
    else await upgrade(run, service)

    await ensure('Update the etcdctls wrapper', members, etcdctls)
    await smokeTest(run)
    await report(remainingWork(await inspect(cluster)))

    // The new health check of HAProxy may work only with the new version.
    if (!options.own.has('canary')) await include(partOf(haproxy, setUpLoadBalancers))
    run.atEnd(updateClientCredentials)
    run.atEnd(() => checkResult(run))
  },
)

/** Exit code 0 means that no member has another version, unless the operator asked for a canary. */
async function checkResult(run: Run<'back' | 'canary'>) {
  const problems = [!run.options.dryRun && unchangedMembers(run), skippedMembers(run)]
  await stopIf(problems)
  await run.report(problems)
}

/** Runs again before members are chosen, because a member that went down meanwhile would be left out. */
async function checkMembers(run: Run<'back' | 'canary'>, state: ClusterState) {
  const { options, check } = run
  const back = options.own.has('back')
  // A member that does not answer may be the last one with the old version, or a canary that has crashed.
  const needsCanary = options.own.has('canary') && membersToChange(run, state).length > 0
  await check('Check that every member is healthy', unhealthyMembers(state, needsCanary))
  await check('Check that etcd supports this version change', unsupportedVersionChange(state, back))
  await check('Check that no member has v2 keys', state.members.map(v2Keys))
}

/** A member that falls behind during its restart receives a whole database. Mixed versions must be able to end. */
async function checkCapacity({ check }: Run, state: ClusterState) {
  if (isMixed(state)) return
  const size = await largestDatabase(state)
  await check(
    'Check the quota and the disk space',
    overQuota('The database is too full for a version change', size, inventoryQuota(state)),
    // Only the first advice is printed, and on a shared disk a backup needs the most space.
    state.members.map(member => noRoomForBackup(member, 'Then run the same command again')),
    state.members.map(member => tooLittleSpace(member, size, 'a version change')),
  )
}

async function upgrade(run: Run<'back' | 'canary'>, service: Service) {
  const { cluster, members, rolling, agree } = run
  const { version } = cluster.etcd
  await writeRaftSnapshots(run)

  const state = await inspect(cluster)
  await run.report(remainingSetting(state))
  await checkMembers(run, state)
  const planned = membersToChange(run, state)
  const last = planned.filter(member => member === onOtherVersion(state).findLast(changesMinor))
  const title = planned.some(changesMinor) ? 'Upgrade followers' : 'Upgrade the members'
  await rolling(title, members, settingsFor(except(planned, last)), service)

  const rollback = supports(version, 'downgrade')
    ? 'going back needs a downgrade of the whole cluster, with every member healthy'
    : 'you can only go back by restoring a snapshot, which loses all later writes'
  const question = `Simple rollback ends with this last member. Afterwards ${rollback}. Upgrade ${names(last)} to etcd ${version} now?`
  await rolling('Upgrade the last member (simple rollback ends here)', last, memberSettings, {
    ...service,
    confirm: () => agree(question),
    // Once this member has joined, the old version cannot start. So a slow peer connection must not cause a rollback.
    unavailable: undefined,
  })
  if (await hasMissedMembers(run, planned)) await upgrade(run, service)
}

async function downgrade(run: Run<'back' | 'canary'>, service: Service): Promise<void> {
  const { cluster, members, rolling } = run

  let state = await inspect(cluster)
  await checkMembers(run, state)
  if (!isMixed(state) && serving(state).some(changesMinor)) await convertStorage(run)

  // A killed upgrade may have left the newer version on a member that does not serve yet.
  state = await inspect(cluster)
  const planned = [
    ...membersToChange(run, state),
    ...state.members.filter(member => member.hasUnverifiedChange),
  ]
  await rolling('Downgrade the members', members, settingsFor(planned), service)
  if (await hasMissedMembers(run, planned)) return downgrade(run, service)
  await downgradeStoppedMembers(run)
  await run.report(remainingSetting(await inspect(cluster)))

  // The older version cannot start from a backup of the newer version.
  const newest = await newestBackupOf(members)
  if (newest && minorNumber(newest.version) > minorNumber(cluster.etcd.version))
    await takeBackup(run, members)
}

/** The newer version may be the reason why a member is down. 04-cluster would start that version again. */
async function downgradeStoppedMembers({ cluster, ensure }: Run) {
  const state = await inspect(cluster)
  const stopped = await hostsWhere(
    state.members.filter(isStopped).filter(isInFormedCluster),
    startsOtherVersion,
  )
  await ensure('Downgrade stopped members', stopped, memberSettings)
}

/** `downgrade enable` returns immediately. No member may restart until all members have converted their data. */
async function convertStorage({ cluster, members, options, change, check }: Run) {
  const target = minor(cluster.etcd.version)
  const reports = async (member: Host, json: string) =>
    (await member.output(sh`etcdctl endpoint status -w json`)).includes(json)
  const notConverted = async (member: Host) =>
    !(await reports(member, `"storageVersion":"${target}.0"`)) &&
    refused(`${member.name} has not converted its data to the ${target} format`, {
      next: runbookCommand('status'),
    })

  const enabled = await hostsWhere(members, member => reports(member, '"enabled":true'))
  if (!enabled.length && (await notConverted(members[0]!)))
    await change(
      `Enable the downgrade to etcd ${target}`,
      members.slice(0, 1),
      member => member.change`
        etcdctl downgrade validate ${target}
        etcdctl downgrade enable ${target}`,
    )
  if (!options.dryRun)
    await check(
      'Wait until all members have converted their data',
      waitFor(cluster, () => members.map(notConverted)),
    )
}

/** A member was down when `planned` was chosen, and now serves with the other version. */
async function hasMissedMembers(run: Run<'canary'>, planned: Host[]) {
  return except(membersToChange(run, await inspect(run.cluster)), planned).length > 0
}

/** The other members keep their files. They only restart if a killed run left an unverified change. */
function settingsFor(planned: Host[]) {
  return (host: Host) => (planned.some(({ name }) => name === host.name) ? memberSettings(host) : [])
}

/** Repeats the health checks before each restart. */
function guardedService(run: Run, verb: string): Service {
  const etcd = etcdService(run, { refuseIf: quotaTooSmall, rollsBack: verb === 'Downgrade' })
  return {
    ...etcd,
    verb,
    // A member that has crashed in the meantime must not get another version unverified.
    isRunning: async () => true,
    blocked: async host => {
      const { cluster: state, hasUnverifiedChange } = await inspectMember(host)
      return [etcd.blocked?.(host), !hasUnverifiedChange && [unhealthyMembers(state), raisedAlarm(state)]]
    },
  }
}

/**
 * etcd 3.6 reads the membership from records that older releases update only with a raft snapshot (etcd #19557, #20967).
 * A quiet cluster may not have written one for years.
 */
async function writeRaftSnapshots(run: Run<'canary'>) {
  const { members, rolling, agree } = run
  const state = await inspect(run.cluster)
  // A killed upgrade may already have written the settings of the new version.
  const wasKilled = isMixed(state) && state.members.some(member => member.hasUnverifiedChange)
  const resourcesOf = membersToChange(run, state).length && !wasKilled ? frequentSnapshots : () => []
  const service = guardedService(run, 'Restart')
  const withSnapshot: Service = {
    ...service,
    confirm: hosts => agree(`Restart ${names(hosts)} on the current version, one at a time?`),
    untilStarted: async host => {
      const started = await service.untilStarted!(host)
      const { settings } = await inspectMember(host)
      // This step also finishes the restart of a killed upgrade, which needs no snapshot.
      if (settings?.['snapshot-count'] !== '1' && !(await resourcesOf(host)).length) return started
      // The key does not exist, but its deletion adds an entry to the raft log.
      return sh`
        ${started}
        must_print 0 etcdctl del /etcd-runbooks/none
        until_ok ${`${host.name} has written a raft snapshot`} ${hasRaftSnapshot(host)}`
    },
  }
  await rolling('Write a raft snapshot on the current version', members, resourcesOf, withSnapshot)
}

/** Only the start needs all members. Later, a failed member may be the reason for a rollback. */
function unhealthyMembers(state: ClusterState, needsAll = false) {
  return (
    !isMixed(state) &&
    (needsAll || serving(state).some(changesMinor)) &&
    state.members.filter(member => !member.hasUnverifiedChange).map(notServing)
  )
}

/** An alarm outlasts the upgrade, and would fail the final write test. */
async function raisedAlarm(state: ClusterState) {
  const [alarm] = await raisedAlarms(state)
  if (!alarm) return
  return refused(`The cluster has raised an alarm: ${alarm}`, {
    next: runbookCommand(alarm.includes('NOSPACE') ? '14-maintenance' : 'status'),
  })
}
