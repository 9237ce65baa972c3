// Makes etcdctl work with TLS on each member. A cluster that still uses http is first migrated to https.
//
// A new cluster has TLS from its first start. So it needs only /opt/etcd/bin/etcdctls (0755), from
// templates/etcdctls.sh. That wrapper runs:
//   etcdctl --endpoints=https://10.0.0.11:2379,https://10.0.0.12:2379,https://10.0.0.13:2379 \
//     --cacert=/etc/etcd/ssl/client-ca.crt --cert=/etc/etcd/ssl/client/tls.crt --key=/etc/etcd/ssl/client/tls.key
//
// By hand, the migration takes three rolling restarts. All members finish one before the next begins, so they can
// always connect to each other:
//   a. Add the certificates to etcd.yaml, and list both http and https in the client URLs.
//   b. Switch each peer URL to https, in etcd.yaml and with `etcdctl member update`.
//   c. Switch HAProxy's health checks and all clients to https. Then remove http from the client URLs.

import { runbookCommand } from '../lib/errors/problem.ts'
import { file } from '../lib/resources/files.ts'
import { type Host, hostsWhere } from '../lib/steps/host.ts'
import type { Service } from '../lib/steps/rolling-restart.ts'
import type { Run } from '../lib/steps/run.ts'
import { sh } from '../lib/steps/script.ts'
import { names } from '../lib/util/text.ts'
import { confirmLostServices, haproxyService, haproxySettings } from './07-haproxy.ts'
import { quotaTooSmall } from './etcd/cluster/quota.ts'
import { inspect, inspectMember } from './etcd/cluster/state.ts'
import type { TlsPhase } from './etcd/config/etcd-yaml.ts'
import { template } from './etcd/config/template.ts'
import { wrapperValues } from './etcd/install/etcdctl-wrapper.ts'
import * as paths from './etcd/inventory/paths.ts'
import { runbook } from './etcd/launcher/runbook.ts'
import { metricsPortWithoutFirewall } from './etcd/network/firewall/firewall.ts'
import { hasHaproxy } from './etcd/network/haproxy.ts'
import { requireDistinctPeerCertificates } from './etcd/pki/allowed-peer-names.ts'
import { wouldBreakPrograms } from './etcd/service/pending-endpoints.ts'
import { etcdService, untilHealthy, updatePeerUrl } from './etcd/service/restart.ts'
import { settingsFiles } from './etcd/service/settings.ts'
import { smokeTest } from './etcd/service/smoke-test.ts'
import { membersNotYetIn, notReadyForTls, wouldChangeMoreThanTls } from './tasks/06-tls/checks.ts'
import { createClientCredentials } from './tasks/06-tls/clients.ts'

export default runbook(
  import.meta,
  {
    title: 'TLS',
    summary: 'Install etcdctls; migrate http to TLS',
    needsEveryHost: true,
    extraCommonOptions: ['allow-downtime'],
    examples: [
      'zx runbooks/06-tls.ts --dry-run  # show what would change',
      'zx runbooks/06-tls.ts            # migrate; clients must switch to https',
    ],
    next: runbookCommand('07-haproxy'),
    prepare: requireDistinctPeerCertificates,
    guardWhenRunDirectly: run => [wouldChangeMoreThanTls(run), wouldBreakPrograms(run)],
  },
  async (run, { skipsMigration = false }: { skipsMigration?: boolean } = {}) => {
    // 1. Migrate the members that still serve http. A new cluster has none.
    if (!skipsMigration) await migrate(run)

    // 2. Install the wrapper, and test the cluster.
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
  if ((await membersNotYetIn(cluster, 'tls')).length) await confirmLostServices(run)

  const restart = restartForTls(run, 'Migrate the running cluster to TLS, one member at a time?')

  // A member's phase is read from its settings, so the member must run with these settings.
  const interrupted = state.members.filter(member => member.hasUnverifiedChange)
  const resume = restartForTls(run, `A restart was interrupted. Restart ${names(interrupted)} again?`)
  await rolling('Finish the interrupted restart', interrupted, () => [], resume)

  // a. Clients can use both schemes. Peers still use http.
  const httpOnly = await membersNotYetIn(cluster, 'both')
  await rolling('Serve clients over both http and https', httpOnly, settingsFor('both'), restart)

  // b. Peers use https.
  const httpPeers = await membersNotYetIn(cluster, 'peer')
  await rolling('Switch the peer URLs to https', httpPeers, settingsFor('peer'), restart)

  // c. HAProxy and the clients switch to https. Then the members close http.
  const isMigrating = (await membersNotYetIn(cluster, 'tls')).length > 0
  cluster.wouldServeTls = isMigrating && run.options.dryRun
  const proxies = isMigrating ? await hostsWhere(loadBalancers, hasHaproxy) : []
  await rolling('Switch the health checks to TLS', proxies, haproxySettings, haproxyService)
  const stillHttp = await membersNotYetIn(cluster, 'tls')
  if (stillHttp.length) await createClientCredentials(run)
  const lastRestart = restartForTls(run, 'The members stop serving plain http. Do all clients use https?')
  await rolling('Stop serving plain http', stillHttp, settingsFor('tls'), lastRestart)
}

/** etcdctl with the endpoints of all members and the admin certificate. */
export async function etcdctls(host: Host) {
  const { cluster, tlsPhase = 'tls' } = await inspectMember(host)
  const text = template('etcdctls.sh', wrapperValues(cluster, host, cluster.wouldServeTls ? 'tls' : tlsPhase))
  return [file(paths.wrapperFile(cluster), text, { mode: '0755' })]
}

function settingsFor(phase: TlsPhase) {
  return async (host: Host) => settingsFiles(await inspectMember(host), phase)
}

/** The usual rolling restart, but it needs all members, and it updates the peer URL. It asks only once. */
function restartForTls(run: Run, question: string): Service {
  const etcd = etcdService(run, { refuseIf: state => [notReadyForTls(state), quotaTooSmall(state)] })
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
