import { failed, firstFailure, notice, refused } from '../lib/errors/problem.ts'
import { type Cluster, type Host, hostsWhere } from '../lib/steps/host.ts'
import { RESTART_TIMEOUT } from '../lib/steps/rolling-restart.ts'
import type { Run } from '../lib/steps/run.ts'
import { waitFor } from '../lib/steps/wait.ts'
import { names } from '../lib/util/text.ts'
import preflight, { lacksNamesOrFirewall } from './00-preflight.ts'
import pki from './05-pki.ts'
import { handOutFolders } from './etcd/clients/hand-out.ts'
import { bootstrapToken, isDiscoveryDone, tokenOn, withTimestamp } from './etcd/cluster/bootstrap-token.ts'
import { conflictingSettings } from './etcd/cluster/conflicting-settings.ts'
import { differentMembers } from './etcd/cluster/identity.ts'
import { unmanagedData } from './etcd/cluster/other-etcd.ts'
import { quotaTooSmall } from './etcd/cluster/quota.ts'
import {
  type ClusterState,
  inspect,
  inspectMember,
  inspectMembers,
  isEstablished,
  isStopped,
  type Member,
  membersOf,
  serving,
} from './etcd/cluster/state.ts'
import { otherMinorVersion, wouldEndUpgrade } from './etcd/cluster/versions.ts'
import { mustBeReplaced } from './etcd/health/data.ts'
import { isAllEmpty, lostData, recordBootstrap, uncheckedRepository } from './etcd/health/recovery.ts'
import { dataTimeout } from './etcd/inventory/data-timeout.ts'
import { bootstrapMarker, startupFiles, unitFile, walFilesDirectory } from './etcd/inventory/paths.ts'
import { runbook } from './etcd/launcher/runbook.ts'
import { unguardedMetricsPort } from './etcd/network/firewall/firewall.ts'
import { requirePeerGuard } from './etcd/pki/peer-guard.ts'
import { discoveryCertificates, readDiscoveryTls, requestToken } from './etcd/service/discovery.ts'
import { wrongDnsRecords } from './etcd/service/dns-srv.ts'
import { missingCertificates, notReady } from './etcd/service/prerequisites.ts'
import { etcdService, hasNewPeerAddress, untilHealthy, updatePeerUrl } from './etcd/service/restart.ts'
import { memberSettings } from './etcd/service/settings.ts'
import { smokeTest } from './etcd/service/smoke-test.ts'

export default runbook(
  import.meta,
  {
    title: 'Cluster',
    summary: 'Start etcd, or apply changed settings',
    about: `
Writes the settings of each member, starts stopped members, and restarts members whose settings have changed. Put your own
settings under etcd.config in the inventory. They are validated first, because etcd ignores unknown keys. etcd.style
chooses where the settings go: etcd.yaml, variables in /etc/default/etcd, or flags in the unit.

A new cluster starts with TLS. If it has no certificates yet, this runbook first runs 05-pki. It also runs 00-preflight
first, if the hosts lack their names or firewall rules. All members start at the same time, because no member is
ready without quorum. Until all members are ready, a marker file next to each data directory lets an interrupted
bootstrap resume.

A cluster that has existed is not bootstrapped again. If members have lost their data, the run stops and prints the
commands that recover it. Each bootstrap gets its own cluster ID.

New members can also find each other in DNS (etcd.discovery: srv) or at a discovery service (token). The run prints
missing DNS records, or creates the token. After the bootstrap, the cluster no longer needs discovery.

Running members restart one at a time, and each must be healthy before the next. The leader transfers leadership and
restarts last. If etcd refuses a value, that member is rolled back and the run stops. Changed comments and bootstrap
settings need no restart.`,
    takes: ['allow-downtime', 'confirm-cluster', 'pki-passphrase-fd'],
    options: {
      plaintext: 'start a new cluster without TLS',
      'new-cluster': 'bootstrap an empty cluster after all data was lost',
    },
    examples: [
      'zx runbooks/04-cluster.ts --dry-run    # show diffs and the order of restarts',
      'zx runbooks/04-cluster.ts              # apply them, one member at a time',
      'zx runbooks/04-cluster.ts --plaintext  # start without TLS, as in the tutorial',
    ],
    next: ['zx runbooks/05-pki.ts'],
    prepare: cluster => {
      readDiscoveryTls(cluster)
      requirePeerGuard(cluster)
    },
  },
  async run => {
    const { cluster, members, options, ensure, rolling } = run
    const settings = (member: Host) => memberSettings(member, { plaintext: options.own.has('plaintext') })

    await checkMembers(run)
    if (await isNew(cluster)) await prepareHosts(run)
    await checkSettings(run)
    if (cluster.etcd.discoveryTls)
      await ensure('Install the certificates for the discovery service', members, discoveryCertificates)

    if (await isNew(cluster)) {
      await confirmDataLoss(run)
      await writeBootstrapMarkers(run)
      if (cluster.etcd.discovery === 'token') await createDiscoveryToken(run)
    }

    const wasRunning = await hostsWhere(members, isRunning)
    await ensure('Write the settings of stopped members', await membersToStart(run), async member =>
      (await isRunning(member)) ? [] : settings(member),
    )
    await startMembers(run)
    await finishBootstrap(run)

    // This check comes late, because a stopped member must be able to start during an upgrade.
    const state = await inspect(cluster)
    await run.check(
      'Check that the members can run this version',
      wouldEndUpgrade(state, membersOf(state, members)),
    )

    // A member that has crashed during this run still has its old settings, so it restarts too.
    const running = await hostsWhere(
      members,
      async member => wasRunning.includes(member) || isRunning(member),
    )
    const etcd = { ...etcdService(run, quotaTooSmall), isRunning: async () => true }
    // After a bootstrap, this also removes the token and the discovery settings. That needs no restart.
    await rolling('Update the settings of running members', running, settings, etcd)

    await smokeTest(run)
    await handOutFolders(run)
  },
)

/** All checks come before the first write, because a reboot starts etcd with whatever is on the disk. */
async function checkMembers(run: Run<'new-cluster'>) {
  const { cluster, options, check } = run
  const state = await inspect(cluster)
  const members = membersOf(state, run.members)

  await check('Check that the members can run this version', otherMinorVersion(state))
  await check(
    'Check the members and their data',
    firstFailure(
      unmanagedData(members),
      members.map(mustBeReplaced),
      differentMembers(state),
      emptyMembers(state, members, options.own.has('new-cluster')),
      !options.own.has('new-cluster') && uncheckedRepository(state),
      members.map(notReady),
      partialBootstrap(state, members),
    ),
    conflictingSettings(members),
  )
}

/** Step by step, 04 comes before 05, and 00 is optional. But both must come before the first start. */
async function prepareHosts(run: Run<'plaintext'>) {
  if (run.isIncluded || run.options.own.has('plaintext')) return
  if (!(await missingCertificates(await inspectMembers(run.members)))) return
  await run.prepare(pki)
  if ((await hostsWhere(run.hosts, lacksNamesOrFirewall)).length) {
    await run.report(notice('The hosts lack their names or firewall rules, so 00-preflight runs first.'))
    await run.include(preflight)
  }
  await run.report(notice('The new cluster has no certificates yet, so 05-pki runs first.'))
  await run.include(pki)
}

async function checkSettings(run: Run<'plaintext'>) {
  const { cluster, options, check } = run
  const state = await inspect(cluster)
  const members = membersOf(state, run.members)
  const plaintext = options.own.has('plaintext')

  await check(
    'Check the certificates and DNS records',
    firstFailure(missingCertificates(members, plaintext), wrongDnsRecords(members, plaintext)),
  )
  await check('Check that the database fits the quota', quotaTooSmall(state))
  if (cluster.monitoring.from.length)
    await check('Check that a firewall guards the metrics port', unguardedMetricsPort(members))
}

/** With --new-cluster, an empty cluster can replace a cluster that lost all its data. */
async function confirmDataLoss(run: Run<'plaintext' | 'new-cluster'>) {
  const loss = run.options.own.has('new-cluster') && (await lostData(await inspect(run.cluster)))
  if (!loss) return
  await run.agreeByName(`The cluster ${run.cluster.name} has existed before: ${loss.details.because}.
The new cluster has no keys, and its backups will replace the old backups on the members.`)
  await checkMembers(run)
  await checkSettings(run)
}

/** The marker file lets systemd start an empty member. It holds the token of this bootstrap. */
async function writeBootstrapMarkers({ cluster, change }: Run) {
  const state = await inspect(cluster)
  const unmarked = state.members.filter(
    member => isStopped(member) && !member.hasData && !member.isBootstrapping && !member.unreachable,
  )
  const token =
    cluster.etcd.discovery === 'token'
      ? (bootstrapToken(state) ?? '')
      : (state.members.map(tokenOn).find(Boolean) ?? withTimestamp(cluster.etcd.token))

  const mark = async (member: Member) => {
    // A disk may have been mounted while --confirm waited for an answer.
    if (!(await isNew(cluster)))
      throw refused('A member has its data again', { next: 'run the same command again' })
    // systemd must not start etcd with the old token. The unit is enabled again with the new settings.
    if (member.settings && (await member.file(unitFile))) await member.change`disable_unit --now etcd.service`
    await member.change`mark_bootstrap ${bootstrapMarker(cluster, member)} ${token}`
  }
  await change('Write the bootstrap marker files', unmarked, mark, { required: true })
}

/** A member can register only once with a token. So if etcd exits during discovery, all members need a new token. */
async function createDiscoveryToken({ cluster, members, change }: Run) {
  const state = await inspect(cluster)
  if (members.length < cluster.members.length || isDiscoveryDone(state)) return
  const first = members.slice(0, 1)
  const required = { required: true }

  if (bootstrapToken(state)) {
    if (!state.members.some(hasCrashed)) return
    const discard = (member: Host) => member.change`mark_bootstrap ${bootstrapMarker(cluster, member)}`
    await change('Discard the used discovery token', first, discard, required)
  }

  const started = (await inspectMembers(members)).filter(member => member.hasProcess || hasCrashed(member))
  const stop = (member: Host) =>
    member.change({
      timeout: RESTART_TIMEOUT,
    })`stop_unjoined ${walFilesDirectory(cluster, member)} etcd.service`
  await change('Stop members that use the old token', started, stop, required)

  const onFailure = {
    state: 'nothing was started',
    next: `check that ${names(first)} reaches the discovery service, then run the same command again`,
  }
  const create = (member: Host) => member.change(onFailure)`${requestToken(member)}`
  await change(`Create a discovery token for ${members.length} members`, first, create, required)
}

/** Members start at the same time, because no member is ready without quorum. */
async function startMembers(run: Run) {
  const { cluster, change } = run
  const stopped = await membersToStart(run)
  const hasData = stopped.every(member => !member.isBootstrapping)
  const options = {
    ...(hasData ? dataTimeout(cluster) : { timeout: RESTART_TIMEOUT }),
    state: 'started members keep running, and systemd retries the other members',
    next: `if etcd refuses a value, correct it in the inventory and run the same command again. Otherwise:
zx runbooks/status.ts`,
  }

  // Without quorum, the fastest member would time out while it waits for the slowest member.
  if (hasData && stopped.length > 1 && !serving(await inspect(cluster)).length) {
    const load = (member: Host) => member.change(options)`
      start_or_restart etcd.service ${startupFiles}
      until_answering etcd.service ${cluster.etcd.metricsPort}`
    await change('Load the databases', stopped, load, options)
  }

  const start = async (member: Member) => {
    // Each member gets a copy of the token, so the bootstrap can resume without the first member.
    const token = member.isBootstrapping && !member.hasWal && bootstrapToken(member.cluster)
    if (token && token !== tokenOn(member))
      await member.change`mark_bootstrap ${bootstrapMarker(cluster, member)} ${token}`

    await member.change(options)`
      start_or_restart etcd.service ${startupFiles}
      ${untilHealthy(member)}`
  }
  await change('Start etcd', await inspectMembers(stopped), start, options)
}

/** Without the marker files, an empty member can no longer start. So they stay until every member runs. */
async function finishBootstrap({ cluster, check, change, changeLocally }: Run) {
  const { members } = await inspect(cluster)
  const marked = members.filter(member => member.isBootstrapping)
  if (!marked.length || !members.every(member => member.isActive)) return
  await check(
    'Wait until every member has a leader',
    waitFor(cluster, () => members.map(noLeader)),
  )

  // DNS discovery leaves names in the member list. etcd accepts one membership change at a time.
  for (const host of (await inspectMembers(members)).filter(hasNewPeerAddress)) {
    const update = updatePeerUrl(await inspectMember(host))
    await change(`Set the peer address of ${host.name}`, [host], () => host.change`${update}`)
  }

  const record = () => recordBootstrap(cluster)
  await changeLocally('Record on this machine that the cluster exists', record, { required: true })

  const unmark = (member: Host) => member.change`remove_file ${bootstrapMarker(cluster, member)}`
  await change('Remove the bootstrap marker files', marked, unmark)
}

async function isRunning(host: Host) {
  return !isStopped(await inspectMember(host))
}

/** No member belongs to a cluster that has formed. */
async function isNew(cluster: Cluster) {
  return !(await inspect(cluster)).members.some(isEstablished)
}

/** An empty member starts only in a bootstrap. 11-members adds it to an existing cluster. */
async function membersToStart({ cluster, members }: Run) {
  const stopped = (await inspectMembers(members)).filter(isStopped)
  return (await isNew(cluster)) ? stopped : stopped.filter(member => member.hasData || member.isBootstrapping)
}

/** etcd has exited at least once since these runbooks started it. */
function hasCrashed({ service }: Member) {
  return (
    service.ActiveState === 'failed' || service.SubState === 'auto-restart' || Number(service.NRestarts) > 0
  )
}

async function noLeader(host: Host) {
  const { status } = await inspectMember(host)
  if (!status) return failed(`${host.name} has no leader`, { next: 'zx runbooks/status.ts' })
}

/** Members have lost their data. --new-cluster overrides this only if no member has any data. */
async function emptyMembers(state: ClusterState, members: Member[], newCluster: boolean) {
  const loss = await lostData(state, members)
  if (!loss || !isAllEmpty(state)) return loss
  if (newCluster) return
  return refused(loss.message, {
    ...loss.details,
    next: `${loss.details.next}\nIf the old keys are no longer needed, --new-cluster bootstraps an empty cluster.`,
  })
}

/** --limit leaves out a member of a new cluster. */
function partialBootstrap({ members }: ClusterState, chosen: Member[]) {
  if (members.some(isEstablished) || !members.some(member => !member.unreachable && isStopped(member))) return
  const missing = members.filter(member => !chosen.includes(member))
  if (!missing.length) return
  return refused(`A new cluster needs all of its members, but ${names(missing)} would be missing`, {
    next: 'make every member reachable, and run this again without --limit',
  })
}
