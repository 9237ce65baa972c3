import { haproxyService, haproxySettings } from './07-haproxy.ts'
import { quotaTooSmall } from './etcd/cluster/quota.ts'
import { TLS_PHASES, type TlsPhase } from './etcd/config/etcd-yaml.ts'
import {
  type Cluster,
  etcdService,
  file,
  type Host,
  hostsWhere,
  inspect,
  inspectMember,
  names,
  paths,
  type Run,
  runbook,
  type Service,
  sh,
  smokeTest,
  template,
  untilHealthy,
  updatePeerUrl,
  zx,
} from './etcd/index.ts'
import { wrapperValues } from './etcd/install/etcdctl-wrapper.ts'
import { metricsPortWithoutFirewall } from './etcd/network/firewall/firewall.ts'
import { hasHaproxy } from './etcd/network/haproxy.ts'
import { wouldMoveEndpoint } from './etcd/network/old-endpoints.ts'
import { requireDistinctPeerCertificates } from './etcd/pki/allowed-peer-names.ts'
import { wouldChangeSettings } from './etcd/service/pending-settings.ts'
import { settingsFiles } from './etcd/service/settings.ts'
import { notReadyForTls } from './tasks/06-tls/checks.ts'
import { createClientCredentials } from './tasks/06-tls/clients.ts'

// Migrates a running cluster from http to https, with three rolling restarts. All members finish a phase before the next
// phase starts, so they can always connect to each other. On a cluster that already uses TLS, it only installs etcdctls.
export default runbook(
  import.meta,
  {
    title: 'TLS',
    summary: 'Migrate a running cluster to TLS',
    wholeCluster: true,
    takes: ['allow-downtime'],
    examples: [
      'zx runbooks/06-tls.ts --dry-run  # show what would change',
      'zx runbooks/06-tls.ts            # migrate; clients must switch to https',
    ],
    next: zx('07-haproxy'),
    prepare: requireDistinctPeerCertificates,
    // The migration leaves the unit as it is, and has its own refusal for another style.
    refusesSideEffects: async run =>
      (await membersBefore(run.cluster, 'tls')).length > 0 && [
        wouldChangeSettings(run, /^etcd\.(style|version)$/),
        wouldMoveEndpoint(run),
      ],
  },
  async (run, { skipsMigration = false }: { skipsMigration?: boolean } = {}) => {
    if (!skipsMigration) await migrate(run)
    await run.ensure('Install the etcdctls wrapper', run.members, etcdctls)
    await smokeTest(run)
  },
)

async function migrate(run: Run) {
  const { cluster, members, loadBalancers, check, rolling } = run

  const state = await inspect(cluster)
  await check('Check that the members are ready for TLS', notReadyForTls(state))
  await check('Check that the database fits the quota', quotaTooSmall(state))
  await check('Check that a firewall guards the metrics port', metricsPortWithoutFirewall(members))

  const restart = restartForTls(run, 'Migrate the running cluster to TLS, one member at a time?')

  // A member's phase is read from its settings, so the member must run with these settings.
  const interrupted = state.members.filter(member => member.hasUnverifiedChange)
  const resume = restartForTls(run, `A restart was interrupted. Restart ${names(interrupted)} again?`)
  await rolling('Finish the interrupted restart', interrupted, () => [], resume, { unskippable: true })

  const httpOnly = await membersBefore(cluster, 'both')
  await rolling('Serve clients over both http and https', httpOnly, settingsFor('both'), restart, {
    unskippable: true,
  })

  const httpPeers = await membersBefore(cluster, 'peer')
  await rolling('Switch the peer URLs to https', httpPeers, settingsFor('peer'), restart, {
    unskippable: true,
  })

  const isMigrating = (await membersBefore(cluster, 'tls')).length > 0
  const proxies = isMigrating ? await hostsWhere(loadBalancers, hasHaproxy) : []
  await rolling('Switch the health checks to TLS', proxies, haproxySettings, haproxyService, {
    unskippable: true,
  })

  const stillHttp = await membersBefore(cluster, 'tls')
  if (stillHttp.length) await createClientCredentials(run)
  const lastRestart = restartForTls(run, 'The members stop serving plain http. Do all clients use https?')
  await rolling('Stop serving plain http', stillHttp, settingsFor('tls'), lastRestart)
}

/** etcdctl with the endpoints of all members and the admin certificate. */
export async function etcdctls(host: Host) {
  const { cluster, tlsPhase = 'tls' } = await inspectMember(host)
  const text = template('etcdctls.sh', wrapperValues(cluster, host, tlsPhase))
  return [file(paths.wrapperFile(cluster), text, { mode: '0755' })]
}

/** The members that have not reached this phase. In a dry run, a new member has no phase yet. */
async function membersBefore(cluster: Cluster, phase: TlsPhase) {
  return (await inspect(cluster)).members.filter(
    ({ tlsPhase }) => tlsPhase && TLS_PHASES.indexOf(tlsPhase) < TLS_PHASES.indexOf(phase),
  )
}

function settingsFor(phase: TlsPhase) {
  return async (host: Host) => settingsFiles(await inspectMember(host), phase)
}

/** The usual rolling restart, but it needs all members, and it updates the peer URL. It asks only once. */
function restartForTls(run: Run, question: string): Service {
  const etcd = etcdService(run, state => [notReadyForTls(state), quotaTooSmall(state)])
  let hasAgreed = false
  return {
    ...etcd,
    isRunning: async () => true,
    confirm: async () => {
      if (!hasAgreed) await run.agree(question)
      hasAgreed = true
    },
    // The member connects to its peers itself, so it can join before they know its new URL.
    untilStarted: async host => {
      const member = await inspectMember(host)
      return sh`${[untilHealthy(member), updatePeerUrl(member)]}`
    },
  }
}
