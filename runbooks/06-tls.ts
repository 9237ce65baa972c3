import { firstFailure, type Problems, refused, warning } from '../lib/errors/problem.ts'
import { sourceTowards } from '../lib/resources/network.ts'
import { type Cluster, type Host, hostsWhere, reachable } from '../lib/steps/host.ts'
import type { Service } from '../lib/steps/rolling-restart.ts'
import type { Run } from '../lib/steps/run.ts'
import { sh } from '../lib/steps/script.ts'
import { names } from '../lib/util/text.ts'
import { clientFolders, usesGateway } from './etcd/clients/access.ts'
import { folderNames, updateFolders } from './etcd/clients/hand-out.ts'
import { quotaTooSmall } from './etcd/cluster/quota.ts'
import { type ClusterState, inspect, inspectMember, type Member, serving } from './etcd/cluster/state.ts'
import { wouldEndUpgrade } from './etcd/cluster/versions.ts'
import { TLS_PHASES, type TlsPhase } from './etcd/config/etcd-yaml.ts'
import { pair } from './etcd/inventory/paths.ts'
import { runbook } from './etcd/launcher/runbook.ts'
import { unguardedMetricsPort } from './etcd/network/firewall/firewall.ts'
import { haproxyService, hasHaproxy } from './etcd/network/haproxy.ts'
import { haproxySettings } from './etcd/network/haproxy-config.ts'
import { isProvided } from './etcd/pki/ca.ts'
import { inspectCertificate, sanValue } from './etcd/pki/certificate.ts'
import { requirePeerGuard } from './etcd/pki/peer-guard.ts'
import { etcdService, updatePeerUrl } from './etcd/service/restart.ts'
import { etcdctls, settingsFiles } from './etcd/service/settings.ts'
import { smokeTest } from './etcd/service/smoke-test.ts'

export default runbook(
  import.meta,
  {
    title: 'TLS',
    summary: 'Migrate a running cluster to TLS',
    about: `
Migrates a running cluster from http to https, without an outage. Each member restarts three times, one member at a time
and the leader last:

  1. It loads the certificates, and serves clients over both http and https on the same port.
  2. It switches its peer URL to https.
  3. It stops serving plain http.

All members finish a phase before the next phase starts, so they can always connect to each other. After each restart, the
member must answer a linearizable read and be connected to all its peers. If the run is killed, the same command resumes.

Before phase 3, the run writes a folder for each client under access in the inventory. Then it asks whether all clients use
https. Answer no if you need time, and run it again later.

On a cluster that already uses TLS, nothing restarts. The runbook also installs etcdctls on every member: etcdctl with all
endpoints and the admin certificate.`,
    wholeCluster: true,
    takes: ['allow-downtime'],
    examples: [
      'zx runbooks/06-tls.ts --dry-run  # show what would change',
      'zx runbooks/06-tls.ts            # migrate; clients must switch to https',
    ],
    next: ['zx runbooks/07-haproxy.ts'],
    prepare: requirePeerGuard,
  },
  async run => {
    const { cluster, members, loadBalancers, check, ensure, rolling } = run

    const state = await inspect(cluster)
    await check('Check that the members are ready for TLS', notReadyForTls(state))
    await check('Check that the database fits the quota', quotaTooSmall(state))
    await check('Check that a firewall protects the metrics port', unguardedMetricsPort(members))

    const required = { required: true }
    const restart = restartForTls(run, 'Migrate the running cluster to TLS, one member at a time?')

    // A member's phase is read from its settings, so the member must run with these settings.
    const interrupted = state.members.filter(member => member.hasUnverifiedChange)
    const resume = restartForTls(run, `A restart was interrupted. Restart ${names(interrupted)} again?`)
    await rolling('Finish the interrupted restart', interrupted, () => [], resume, required)

    const httpOnly = await membersBefore(cluster, 'both')
    await rolling('Serve clients over both http and https', httpOnly, settingsFor('both'), restart, required)

    const httpPeers = await membersBefore(cluster, 'peer')
    await rolling('Switch the peer URLs to https', httpPeers, settingsFor('peer'), restart, required)

    const isMigrating = (await membersBefore(cluster, 'tls')).length > 0
    const proxies = isMigrating ? await hostsWhere(loadBalancers, hasHaproxy) : []
    await rolling('Switch the health checks to TLS', proxies, haproxySettings, haproxyService, required)

    const stillHttp = await membersBefore(cluster, 'tls')
    if (stillHttp.length) await handOutFirstFolders(run)
    const lastRestart = restartForTls(run, 'The members stop serving plain http. Do all clients use https?')
    await rolling('Stop serving plain http', stillHttp, settingsFor('tls'), lastRestart)

    await ensure('Install the etcdctls wrapper', members, async host => [etcdctls(await inspectMember(host))])
    await smokeTest(run)
  },
)

/** Clients need their certificates while the members still serve http. 13-client-access works only afterwards. */
async function handOutFirstFolders(run: Run) {
  const folders = clientFolders(run.cluster)
  if (!folders.length || !(await updateFolders(run, folders)) || run.options.dryRun) return
  const steps = [
    'Switch each client to https, as its README.md shows, and restart the client.',
    folders.some(({ access }) => usesGateway(access)) &&
      'Do not add a password before 13-client-access has switched authentication on.',
    folders.some(({ program }) => program === 'patroni') &&
      'Pause Patroni before its restart, and resume it afterwards:\npatronictl pause --wait\npatronictl resume --wait',
  ]
  await run.report(
    warning(`Hand out ${folderNames(run.cluster, folders)} now`, { next: steps.filter(Boolean).join('\n') }),
  )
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
    restart: async host => sh`
      ${await etcd.restart(host)}
      ${updatePeerUrl(await inspectMember(host))}`,
  }
}

function notReadyForTls(state: ClusterState): Problems {
  const { members, etcd } = state
  if (reachable(members).every(member => member.tlsPhase === 'tls')) return
  const next = 'zx runbooks/04-cluster.ts'

  const otherStyle = members.filter(({ style }) => style && style !== etcd.style)
  if (otherStyle.length)
    return refused(`${names(otherStyle)}: not in etcd.style ${etcd.style} yet`, {
      because: 'a migration changes one thing at a time',
      next,
    })

  const down = members.filter(member => !serving(state).includes(member))
  if (down.length)
    return refused(`${names(down)} ${down[1] ? 'are' : 'is'} not serving`, {
      because: 'a migration needs every member',
      next: `find the cause:\nzx runbooks/status.ts\nor start a stopped member:\n${next}`,
    })

  const unknown = members.filter(member => !member.tlsPhase)
  if (unknown.length) return refused(`The TLS settings of ${names(unknown)} are not recognized`, { next })

  return firstFailure(wouldEndUpgrade(state, members), members.map(refusedPeerCertificate))
}

/** A peer compares the source address of a connection with the certificate. A mismatch would cost the quorum. */
async function refusedPeerCertificate(member: Member) {
  const { cluster, name } = member
  const sans = inspectCertificate((await member.text(pair('peer').certificate)) ?? '')?.sans
  if (!sans) return refused(`${name} has no peer certificate`, { next: 'zx runbooks/05-pki.ts' })
  const covered = sans.filter(san => san.startsWith('IP:')).map(sanValue)

  const peers = cluster.members.filter(peer => peer !== member)
  return peers.map(async peer => {
    const source = await sourceTowards(member, peer.peerAddress)
    if (!source || covered.includes(source)) return
    return refused(`${peer.name} would refuse ${name}'s peer certificate`, {
      host: `${peer.name} (${peer.peerAddress})`,
      command: `ip route get ${peer.peerAddress}, on ${name}`,
      output: `${peer.peerAddress} src ${source}`,
      because: `${name} connects from ${source}, which is not in its peer certificate (${covered.join(', ')})`,
      next: isProvided(cluster, 'peer')
        ? 'add that address to the certificate in pki.from, then install it:\nzx runbooks/05-pki.ts'
        : 'reissue the certificate:\nzx runbooks/05-pki.ts',
    })
  })
}
