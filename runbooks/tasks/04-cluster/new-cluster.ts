import { runbookCommand } from '../../../lib/errors/advice.ts'
import { failed, notice, refused, stopIf } from '../../../lib/errors/problem.ts'
import { hasExitedSinceStart } from '../../../lib/resources/systemd.ts'
import { compare, type ResourcesOf, scriptOf } from '../../../lib/steps/ensure.ts'
import { type Cluster, type Host, hostsWhere } from '../../../lib/steps/host.ts'
import { RESTART_TIMEOUT } from '../../../lib/steps/rolling-restart.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { waitFor } from '../../../lib/steps/wait.ts'
import { names } from '../../../lib/util/text.ts'
import preflight, { lacksNamesOrFirewall } from '../../00-preflight.ts'
import pki from '../../05-pki.ts'
import { recordBootstrap } from '../../etcd/cluster/bootstrap-record.ts'
import {
  bootstrapToken,
  isDiscoveryDone,
  tokenOn,
  withTimestamp,
} from '../../etcd/cluster/bootstrap-token.ts'
import { inspect, inspectMember, inspectMembers, isStopped, type Member } from '../../etcd/cluster/state.ts'
import { STYLES } from '../../etcd/config/styles.ts'
import { lostData } from '../../etcd/health/recovery.ts'
import { bootstrapMarker, unitFile, walFilesDirectory, wrapperFile } from '../../etcd/inventory/paths.ts'
import { requestToken } from '../../etcd/service/discovery.ts'
import { updatePeerUrls } from '../../etcd/service/peer-urls.ts'
import { missingCertificates } from '../../etcd/service/prerequisites.ts'
import { getsAuth, unfitForAuth } from './authentication.ts'
import { checkMembers, checkSettings } from './checks.ts'
import { checkBeforeRestarts, wouldBootstrap } from './guards.ts'
import { installDiscoveryCertificates, safeRestartPlan } from './settings.ts'
import { announceDependentUnits, isRunning, needsBootstrap } from './start.ts'

// The checks and rare branches of the first start. Marker files let an interrupted bootstrap resume.
// Step by step, 04 comes before 05, and 00 is optional. But both must come before the first start.

/** Also unlocks the keys that 05-pki will need, before the first change. */
export async function checkHosts(run: Run<'plaintext' | 'new-cluster' | 'restart'>) {
  await checkMembers(run)
  if (run.options.own.has('restart')) await stopIf(wouldBootstrap(run, '--restart'))
  if (await lacksCertificates(run)) await run.prepare(pki)
  if (await getsAuth(run)) await stopIf(unfitForAuth(run.cluster))

  // The checks of 00-preflight leave no trace on the hosts, so they can run a second time here.
  if (run.hasIncluded(preflight)) return
  if (!(await lacksCertificates(run)) && !(await hostsWhere(run.hosts, lacksNamesOrFirewall)).length) return
  await run.report(notice('The cluster is new, so 00-preflight runs first.'))
  await run.include(preflight)
}

export async function installCertificates(run: Run<'plaintext'>) {
  if (await lacksCertificates(run)) {
    await run.report(notice('The new cluster has no certificates yet, so 05-pki runs first.'))
    await run.include(pki)
  }
  await checkSettings(run)
  await installDiscoveryCertificates(run)
}

async function lacksCertificates({ members, options, hasIncluded }: Run<'plaintext'>) {
  if (options.own.has('plaintext') || hasIncluded(pki)) return false
  return Boolean(await missingCertificates(await inspectMembers(members)))
}

/** With --new-cluster, an empty cluster can replace a cluster that lost all its data. */
export async function confirmIfDataWasLost(run: Run<'plaintext' | 'new-cluster'>) {
  const loss = run.options.own.has('new-cluster') && (await lostData(await inspect(run.cluster)))
  if (!loss) return
  await announceDependentUnits(run, run.members, '“Nothing is left” in docs/restore.md')
  await run.agreeByName(`${[loss.message, loss.details.because].filter(Boolean).join(': ')}.
The new cluster has no keys, and its backups will replace the old backups on the members.${(await getsAuth(run)) ? '\nIt gets the users of the inventory, and authentication is switched on.' : ''}`)
  await checkMembers(run)
  await checkSettings(run)
}

/** A token that no earlier bootstrap had, unless this bootstrap resumes. A discovery service creates its token later. */
export async function chooseToken(cluster: Cluster) {
  const state = await inspect(cluster)
  if (cluster.etcd.discovery === 'token') return bootstrapToken(state) ?? ''
  return state.members.map(tokenOn).find(Boolean) ?? withTimestamp(cluster.etcd.token)
}

export async function unmarkedMembers(cluster: Cluster) {
  return (await inspect(cluster)).members.filter(
    member => isStopped(member) && !member.hasData && !member.isBootstrapping && !member.unreachable,
  )
}

/** systemd must not start etcd with the token in old settings. The unit is enabled again with the new settings. */
export async function stopEarlierAttempt(member: Member) {
  // A disk may have been mounted while --confirm waited for an answer.
  if (!(await needsBootstrap(member.cluster)))
    throw refused('A member has its data again', { next: 'run the same command again' })
  if (member.settings && (await member.file(unitFile)))
    await member.change`
      systemctl disable --now etcd.service
      flush_links`
}

/** A member can register only once with a token. So if etcd exits during discovery, all members need a new token. */
export async function createDiscoveryToken({ cluster, members, change }: Run) {
  const state = await inspect(cluster)
  if (members.length < cluster.members.length || isDiscoveryDone(state)) return
  const first = members.slice(0, 1)

  if (bootstrapToken(state)) {
    if (!state.members.some(({ service }) => hasExitedSinceStart(service))) return
    const discard = (member: Host) =>
      member.change`write_bootstrap_marker ${bootstrapMarker(cluster, member)}`
    await change('Discard the used discovery token', first, discard)
  }

  const started = (await inspectMembers(members)).filter(
    member => member.hasProcess || hasExitedSinceStart(member.service),
  )
  const stop = (member: Host) =>
    member.change({
      timeout: RESTART_TIMEOUT,
    })`
      test ! -e ${walFilesDirectory(cluster, member)} || die 'the cluster has formed meanwhile; run the same command again'
      systemctl stop etcd.service
      systemctl reset-failed etcd.service 2>/dev/null || :`
  await change('Stop members that use the old token', started, stop)

  const onFailure = {
    state: 'nothing was started',
    next: `check the discovery settings, and that ${names(first)} reaches the service. Then run the same command again`,
  }
  const create = (member: Host) => member.change(onFailure)`${requestToken(member)}`
  await change(`Create a discovery token for ${members.length} members`, first, create)
}

/** A dry run has written no marker file, and has started no member. */
const isPreview = async ({ options, cluster }: Run) => options.dryRun && needsBootstrap(cluster)

/** The members whose marker file can go. An empty member needs that file to start, so all stay until every member runs. */
export async function markedMembers(run: Run) {
  const { members } = await inspect(run.cluster)
  if (await isPreview(run)) return members
  return members.every(member => member.isActive) ? members.filter(member => member.isBootstrapping) : []
}

export async function waitForQuorum(run: Run) {
  const { cluster, check } = run
  if (await isPreview(run)) return
  await check(
    'Wait until every member has a leader',
    waitFor(cluster, () => cluster.members.map(noLeader)),
  )
}

/** Records the addresses in the member list, and on this machine that the cluster exists. */
export async function recordNewCluster(run: Run) {
  await updatePeerUrls(run)
  await run.changeLocally('Record on this machine that the cluster exists', () =>
    recordBootstrap(run.cluster),
  )
}

async function noLeader(host: Host) {
  const { status } = await inspectMember(host)
  if (!status) return failed(`${host.name} has no leader`, { next: runbookCommand('status') })
}

/** Members restart only if they were started by an interrupted run, and the inventory has changed since then. */
export async function removeBootstrapToken(run: Run, settings: ResourcesOf) {
  const { cluster, members, options, change, rolling } = run
  const title = 'Remove the bootstrap token from the settings'
  const changesOn = async (host: Host) => compare(host, await settings(host))

  // A dry run has written no token, so it finds no difference to the earlier step.
  await change(title, options.dryRun ? members : [], async member => {
    const resource = `file ${STYLES[cluster.etcd.style].path}`
    await member.change`${scriptOf((await changesOn(member)).filter(one => one.resource === resource))}`
  })

  const running = await hostsWhere(members, isRunning)
  await checkBeforeRestarts(run, running, settings, [])
  const [outdated] = await hostsWhere(running, async host =>
    (await changesOn(host)).some(one => one.restarts),
  )
  await rolling(outdated ? 'Apply the changed settings' : title, running, settings, safeRestartPlan(run))
}

/** etcdctl needs the admin certificate, and reports only a timeout without it. In all.ts, 06-tls follows immediately. */
export async function reportMissingWrapper({ cluster, options, isIncluded, report }: Run<'plaintext'>) {
  if (isIncluded || options.dryRun || options.own.has('plaintext')) return
  if (!(await cluster.members[0]!.file(wrapperFile(cluster))))
    await report(notice('etcdctl times out on the members until 06-tls has set it up for TLS.'))
}
