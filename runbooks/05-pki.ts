import { relative } from 'node:path'
import { firstFailure, notice, refused } from '../lib/errors/problem.ts'
import { compare, type Resource } from '../lib/steps/ensure.ts'
import { type Cluster, type Host, hostsWhere, onAll } from '../lib/steps/host.ts'
import type { Service } from '../lib/steps/rolling-restart.ts'
import type { Run } from '../lib/steps/run.ts'
import { quote } from '../lib/util/quote.ts'
import { listed, names } from '../lib/util/text.ts'
import { copyPki, restoreMissingPki } from './etcd/backup/restic/pki.ts'
import { handOutFolders } from './etcd/clients/hand-out.ts'
import { adminUsers, isAuthEnabled, readUsersAndRoles } from './etcd/clients/users.ts'
import { inspect, inspectMember, serving } from './etcd/cluster/state.ts'
import { hostsOf } from './etcd/inventory/cluster.ts'
import { balancerSsl } from './etcd/inventory/paths.ts'
import { runbook } from './etcd/launcher/runbook.ts'
import { haproxyService, hasHaproxy } from './etcd/network/haproxy.ts'
import { haproxySettings } from './etcd/network/haproxy-config.ts'
import { CA_KINDS, caExists, caPaths, isManagedCa, isProvided } from './etcd/pki/ca.ts'
import { ensureCa, onlyCopyOfKeys } from './etcd/pki/ca-lifecycle.ts'
import { certificatesIn, day, daysLeft, inspectCertificate, sanValue } from './etcd/pki/certificate.ts'
import {
  hasCertificates,
  hostCertificates,
  installedCertificates,
  uncoveredSourceAddress,
} from './etcd/pki/host-certificates.ts'
import { requirePeerGuard } from './etcd/pki/peer-guard.ts'
import { prepareCertificates } from './etcd/pki/prepare.ts'
import { pairFor } from './etcd/pki/provided.ts'
import { recordSerials } from './etcd/pki/serial-record.ts'
import {
  casNotLoaded,
  hasOldCa,
  loadedCas,
  mayRunWithOldCas,
  trustedCas,
  trustsAnotherCa,
  wantedCas,
} from './etcd/pki/trusted-cas.ts'
import { etcdService } from './etcd/service/restart.ts'
import { unusableCertificate } from './etcd/service/restart-checks.ts'
import { etcdUser } from './etcd/service/settings.ts'

export default runbook(
  import.meta,
  {
    title: 'Certificates',
    summary: 'Create CAs; issue and renew certificates',
    about: `
Creates two CAs, unless the inventory names your own. One CA signs client and server certificates. The other signs peer
certificates, so a client cannot impersonate a member. The CA keys exist only in pki/<cluster>, next to the inventory. Back
up that directory, and share it with the other operators of the cluster. With backup.elsewhere.pki, this runbook restores
a missing directory from its copy.

Each member gets a server certificate, a peer certificate, and an admin certificate for etcdctl and backups. Each load
balancer gets a certificate for health checks. Their keys are generated here, sent over ssh, and stored only on the host.

A certificate is reissued when its content must change, or when a third of its lifetime is left. etcd loads it at the next
handshake, so nothing restarts.

etcd reads its CAs only at startup. So members restart one at a time to load a new CA, before that CA issues certificates.
They restart again when you remove the old CA. See docs/certificates.md, “Another CA”.

To use certificates from mkcert, cfssl, openssl or a company CA, set pki.from to their directory. They are verified before
any host is contacted. This runbook and status.ts warn before they expire. Replace the files, then run this again.

With pki.trustStore, the client CA is also added to the system trust store of each host.`,
    takes: ['allow-downtime', 'pki-passphrase-fd'],
    examples: [
      'zx runbooks/05-pki.ts --dry-run  # show what would change',
      'zx runbooks/05-pki.ts            # issue missing and expiring certificates',
      'openssl x509 -in /etc/etcd/ssl/server/tls.crt -noout -text  # on a member',
    ],
    next: ['zx runbooks/06-tls.ts'],
    prepare: async (cluster, options, prompts) => {
      await prepareCertificates(cluster, options, prompts)
      requirePeerGuard(cluster)
    },
  },
  async (run, { renewBefore }: { renewBefore?: Date } = {}) => {
    const { cluster, hosts, members, loadBalancers, options, check, ensure } = run

    await restoreMissingPki(run)
    await check('Check which CAs the hosts trust', trustProblems(run))
    if (isProvided(cluster, 'client'))
      await check('Check that the admin certificate names an etcd user', unknownAdminUser(cluster))

    // Every host trusts a CA before it sees a certificate from that CA.
    await createCas(run)
    await addCasToMembers(run, members)
    await addCaToLoadBalancers(run)

    const withOldCa = await hostsWhere(hosts, hasOldCa)
    const required = withOldCa.length > 0
    const certificates = (host: Host) => hostCertificates(host, renewBefore)
    const userAndCertificates = async (host: Host) => [etcdUser(host), ...(await certificates(host))]
    await ensure('Install the server, peer and admin certificates', members, userAndCertificates, {
      required,
    })
    await ensure('Install the certificate for health checks', loadBalancers, certificates, { required })
    await recordSerials(run)

    // Members that needed new certificates first can restart now.
    if (!options.dryRun) await addCasToMembers(run, await hostsWhere(members, mayRunWithOldCas))

    if (withOldCa.length) await removeOldCas(run, withOldCa)
    await showCertificates(run)
    await handOutFolders(run)
    await copyPki(run)
  },
)

/** Also checks the hosts outside --limit, because they must accept the new certificates. */
function trustProblems({ cluster, hosts }: Run) {
  return hostsOf(cluster).map(host =>
    firstFailure(
      trustsAnotherCa(host),
      hosts.includes(host)
        ? uncoveredSourceAddress(host)
        : casNotLoaded(host, 'run this again without --limit'),
    ),
  )
}

/** Refuses a new admin certificate from `pki.from` that would lock out the operator. */
async function unknownAdminUser(cluster: Cluster) {
  const file = pairFor(cluster, 'admin')?.file
  const name = file && inspectCertificate(file.certificates.join(''))?.commonName
  if (!name) return
  const [member] = serving(await inspect(cluster))
  if (!member) return
  const admins = await adminUsers(member)
  if (admins.includes(name) || !(await isAuthEnabled(member))) return
  if ((await readUsersAndRoles(member)).users.get(name)?.includes('root')) return
  return refused(`${file.shown} has the common name ${name}, which is not an etcd user with the root role`, {
    because: 'authentication is on, so this admin certificate could not manage the cluster',
    state: 'no certificate was changed',
    next: `reissue the certificate with the common name ${admins.at(-1)}, or create the user on a member:
etcdctls user add ${quote(name)} --no-password && etcdctls user grant-role ${quote(name)} root`,
  })
}

async function createCas({ name, cluster, options, changeLocally, report }: Run) {
  const missing = CA_KINDS.filter(kind => !isProvided(cluster, kind) && !caExists(caPaths(cluster, kind)))
  if (!missing.length) return
  const unreachable = cluster.members.filter(member => member.unreachable)
  if (unreachable.length)
    throw refused(`Not creating a CA: ${names(unreachable)} cannot be reached, and may trust another CA`, {
      state: 'no certificate was changed',
      next: 'make every member reachable, then run this again',
    })

  const directory = relative(cluster.inventory.directory, cluster.pki.directory)
  const create = async () => {
    for (const kind of missing) await ensureCa(cluster, kind, new Date())
  }
  await changeLocally(`Create the ${listed(missing)} CA in ${directory}`, create, { required: true })
  // all.ts prints this at its end.
  if (name !== 'all' && !options.dryRun) await report(onlyCopyOfKeys(cluster))
}

async function addCasToMembers(run: Run, members: Host[]) {
  const caFiles = (host: Host) => trustedCas(host, { keepOld: true })
  const loaded: Resource = async host => ((await runsWithTls(host)) ? loadedCas(host) : undefined)
  // A member with current CA files and a bad certificate needs a new certificate before it can restart.
  const ready = await hostsWhere(members, async host => {
    const [changes, mustRestart] = await Promise.all([
      compare(host, await caFiles(host)),
      mayRunWithOldCas(host),
    ])
    return changes.length || !mustRestart || !(await unusableCertificate(host, new Date()))
  })
  await run.rolling(
    'Install the CAs on the members',
    ready,
    async host => [...(await caFiles(host)), loaded],
    restartForCas(run, effectOfNewCas(run.cluster), 'to load the CAs'),
    { required: true },
  )
}

function addCaToLoadBalancers({ loadBalancers, rolling }: Run) {
  return rolling(
    'Install the client CA on the load balancers',
    loadBalancers,
    host => trustedCas(host, { keepOld: true }),
    {
      ...haproxyService,
      files: [...haproxyService.files, balancerSsl.ca],
      // HAProxy cannot reload while its certificate is missing.
      isRunning: async host =>
        (await haproxyService.isRunning(host)) &&
        (await hasHaproxy(host)) &&
        (await host.file(balancerSsl.check)) !== undefined,
    },
    { required: true },
  )
}

async function removeOldCas(run: Run, withOldCa: Host[]) {
  const { cluster, ensure, rolling, report } = run

  // A running HAProxy may still present a certificate from the old CA.
  const withHaproxy = await hostsWhere(run.loadBalancers, hasHaproxy)
  await rolling('Load the new certificate into HAProxy', withHaproxy, haproxySettings, haproxyService, {
    required: true,
  })

  // So may the hosts outside --limit.
  if (run.hosts.length < hostsOf(cluster).length)
    return report(
      withOldCa.map(({ name }) => notice(`${name} trusts the old CA until a run without --limit`)),
    )

  const members = withOldCa.filter(host => host.role === 'member')
  const loadBalancers = withOldCa.filter(host => host.role !== 'member')
  const effect = (await hostsWhere(members, host => hasOldCa(host, 'client'))).length
    ? 'Clients with a certificate from the old client CA lose access.'
    : 'Only the old peer CA is removed. Clients are not affected.'
  const caFiles = (host: Host) => trustedCas(host, { keepOld: false })
  const restart = restartForCas(run, effect, 'to refuse certificates of the old CA')
  await ensure('Remove the old CA from the load balancers', loadBalancers, caFiles)
  await rolling('Remove the old CAs from the members', members, caFiles, restart)
}

async function runsWithTls(host: Host): Promise<boolean> {
  const { isActive, tlsPhase = 'plain' } = await inspectMember(host)
  return isActive && tlsPhase !== 'plain' && hasCertificates(host)
}

/** A member without TLS gets its CA files without a restart. */
function restartForCas(run: Run, effect: string, purpose: string): Service {
  return {
    ...etcdService(run),
    isRunning: runsWithTls,
    confirm: hosts => run.agree(`${effect} Restart ${names(hosts)}, one at a time, ${purpose}?`.trim()),
  }
}

/** What loading the CAs means for clients. Empty unless there are several client CAs. */
function effectOfNewCas(cluster: Cluster): string {
  const cas = certificatesIn(wantedCas(cluster, 'client'))
  if (cas.length < 2) return ''
  const isCrossSigned =
    isManagedCa(cluster, 'client') && cas.every(({ validTo }) => new Date(validTo) > new Date())
  return isCrossSigned
    ? 'Clients that trust only the old CA keep working.'
    : 'If the client CA changes, clients must already trust the new CA. kube-apiserver needs a restart for that.'
}

async function showCertificates({ hosts, table }: Run) {
  const rowsOf = async (host: Host) =>
    Object.entries(await installedCertificates(host)).flatMap(([use, pem = '']) => {
      const found = inspectCertificate(pem)
      if (!found) return []
      const until = `${day(found.notAfter)}, ${daysLeft(found, new Date())} days`
      const sans = found.sans.map(sanValue).join(' ') || '–'
      return [[host.name, use, found.commonName ?? '', found.purposes.join(' '), until, sans]]
    })
  const rows = (await onAll(hosts, rowsOf)).flat()
  if (rows.length) table({ columns: ['HOST', 'PAIR', 'COMMON NAME', 'FOR', 'VALID UNTIL', 'NAMES'], rows })
}
