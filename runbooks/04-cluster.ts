import { etcdUnit } from './02-unit.ts'
import { backUpPki } from './etcd/backup/restic/pki.ts'
import { quotaTooSmall } from './etcd/cluster/quota.ts'
import type { TlsPhase } from './etcd/config/etcd-yaml.ts'
import {
  clearFailedStart,
  dataTimeout,
  directory,
  etcdService,
  type Host,
  hostsWhere,
  inspect,
  inspectMember,
  inspectMembers,
  isStopped,
  linearizableRead,
  type Member,
  noFile,
  notice,
  paths,
  type Resource,
  type Run,
  repairsEtcdctl,
  runbook,
  serving,
  sh,
  smokeTest,
  tlsPhaseFor,
  untilJoined,
  updateClientCredentials,
  zx,
} from './etcd/index.ts'
import { packagedEtcd } from './etcd/install/packages.ts'
import { requireDistinctPeerCertificates } from './etcd/pki/allowed-peer-names.ts'
import { restartForNewCas } from './etcd/pki/trusted-cas.ts'
import { discoveryCertificates, readDiscoveryTls } from './etcd/service/discovery.ts'
import { wouldChangeSettings } from './etcd/service/pending-settings.ts'
import { settingsFiles } from './etcd/service/settings.ts'
import {
  beginBootstrap,
  finishBootstrap,
  hasExitedSinceStart,
  membersToStart,
  needsBootstrap,
  prepareHosts,
  recordBootstrapToken,
} from './tasks/04-cluster/bootstrap.ts'
import {
  checkMembers,
  checkSettings,
  checkVersions,
  IF_START_FAILS,
  isRunning,
} from './tasks/04-cluster/checks.ts'
import { wouldBootstrap } from './tasks/04-cluster/unrelated-changes.ts'

// Writes each member's settings, starts the stopped members together, and restarts the running members one at a time.
export default runbook(
  import.meta,
  {
    title: 'Cluster',
    summary: 'Start etcd, or apply changed settings',
    takes: ['allow-downtime', 'confirm-cluster', 'pki-passphrase-fd'],
    options: {
      plaintext: 'start a new cluster without TLS',
      'new-cluster': 'bootstrap an empty cluster after all data was lost',
    },
    changesOnly: 'members',
    examples: [
      'zx runbooks/04-cluster.ts --dry-run    # show diffs and the order of restarts',
      'zx runbooks/04-cluster.ts              # apply them, one member at a time',
      'zx runbooks/04-cluster.ts --plaintext  # start without TLS, as in the tutorial',
    ],
    next: zx('05-pki'),
    exceptions: [
      {
        guards: ['old-pki', 'unmounted-disk', 'unsafe-directory', 'refused-etcdctl'],
        when: {
          text: 'while a member with data is stopped',
          holds: ({ members }) => members.some(one => one.hasData && isStopped(one)),
        },
        reason: 'Starting a stopped member is always allowed.',
      },
      repairsEtcdctl('the settings', 'settings'),
      {
        guards: ['removed-cluster'],
        options: ['new-cluster'],
        reason: 'It starts again without the old keys.',
      },
    ],
    refusesWhenIncluded: async (run, parent) => [
      wouldBootstrap(run),
      wouldChangeSettings(run, await parent.changesSettings?.(run)),
    ],
    prepare: cluster => {
      readDiscoveryTls(cluster)
      requireDistinctPeerCertificates(cluster)
    },
  },
  async run => {
    const { cluster, members, options, ensure, rolling } = run
    const settings = (member: Host) => memberSettings(member, { plaintext: options.own.has('plaintext') })

    await checkMembers(run)
    if (await needsBootstrap(cluster)) await prepareHosts(run)
    await checkSettings(run)

    if (cluster.etcd.discoveryTls)
      await ensure('Install the certificates for the discovery service', members, discoveryCertificates)
    if (await needsBootstrap(cluster)) await beginBootstrap(run)
    else if (options.own.has('new-cluster'))
      await run.report(notice('The cluster already exists, so --new-cluster has no effect'))

    const wasRunning = await hostsWhere(members, isRunning)
    await ensure('Write the settings of stopped members', await membersToStart(run), async member =>
      (await isRunning(member)) ? [] : settings(member),
    )
    await startMembers(run)
    await finishBootstrap(run)

    // A member that has crashed during this run still has its old settings, so it restarts too.
    const running = await hostsWhere(members, async host => wasRunning.includes(host) || isRunning(host))
    await checkVersions(run)
    await rolling('Update the settings of running members', running, settings, {
      // Keeps quorum, drains each member in HAProxy, and restarts the leader last, after `etcdctl move-leader`.
      ...etcdService(run, quotaTooSmall),
      isRunning: async () => true,
      restart: () => sh`systemctl restart etcd.service --no-block`,
    })

    await smokeTest(run)
    run.atEnd(updateClientCredentials)
    // A run that created the CAs may have ended before their copy.
    run.atEnd(backUpPki)
  },
)

/** Everything that takes effect when the member restarts. In this order, etcd can start after a kill at any point. */
export async function memberSettings(host: Host, { plaintext = false } = {}) {
  const member = await inspectMember(host)
  const { install } = member.cluster
  return [
    ...(install.from === 'package' ? packagedEtcd(member) : []),
    ...settingsAndUnit(member, tlsPhaseFor(member, plaintext)),
  ]
}

/**
 * etcd.style decides where the settings are. `file` is /etc/etcd/etcd.yaml, from templates/etcd.yaml. `env` fills
 * templates/default/etcd, and `flags` puts them into templates/etcd.service. The files of another style are removed.
 */
export function settingsAndUnit(member: Member, phase: TlsPhase): Resource[] {
  const { style } = member.cluster.etcd
  return [
    directory('/etc/etcd'),
    ...(style === 'flags' ? [] : settingsFiles(member, phase)),
    ...etcdUnit(member, phase),
    ...(style === 'file' ? [] : [noFile('/etc/etcd/etcd.yaml')]),
    ...(style === 'env' ? [] : [noFile('/etc/default/etcd')]),
    restartForNewCas,
  ]
}

/** Members start at the same time, because no member is ready without quorum. */
async function startMembers(run: Run) {
  const { cluster, change } = run
  const stopped = await membersToStart(run)
  const hasData = stopped.every(member => member.hasData && !member.isBootstrapping)
  const options = { ...(hasData ? dataTimeout(cluster) : { timeout: 120 }), ...IF_START_FAILS }
  const start = (member: Member) => sh`
    ${member.service.ActiveState === 'inactive' && !hasExitedSinceStart(member) ? [] : clearFailedStart('etcd.service', paths.startupFiles)}
    systemctl start etcd.service --no-block`

  // Without quorum, the fastest member would time out while it waits for the slowest member.
  if (hasData && stopped.length > 1 && !serving(await inspect(cluster)).length) {
    const load = (member: Member) => member.change(options)`
      ${start(member)}
      until_answering etcd.service ${cluster.etcd.metricsPort}`
    await change('Load the databases', stopped, load, options)
  }

  const join = (member: Member) => member.change(options)`
    ${recordBootstrapToken(member)}
    ${start(member)}
    ${untilJoined(member)}
    until_ok ${`${member.name} is healthy`} etcdctl ${linearizableRead(member)}`
  await change('Start etcd', await inspectMembers(stopped), join, options)
}
