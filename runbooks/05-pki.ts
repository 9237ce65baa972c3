import { relative } from 'node:path'
import { etcdUser } from './02-unit.ts'
import {
  beforeOtherRepairs,
  type Host,
  hostsWhere,
  listed,
  names,
  PREPARES_RESTORE,
  type Run,
  refused,
  repairsEtcdctl,
  runbook,
  zx,
} from './etcd/index.ts'
import { CA_KINDS, caExists, caPaths, isProvided } from './etcd/pki/ca.ts'
import { ensureCa, onlyCopyOfKeys } from './etcd/pki/ca-lifecycle.ts'
import { hostCertificates } from './etcd/pki/host-certificates.ts'
import { recordCertificateSerials } from './etcd/pki/serial-record.ts'
import { hasNotLoadedCas, hasOldCa } from './etcd/pki/trusted-cas.ts'
import { trustProblems, unknownAdminUser, unlockKeys } from './tasks/05-pki/checks.ts'
import { showCertificates } from './tasks/05-pki/table.ts'
import { addCasToMembers, addCaToLoadBalancers, removeOldCas } from './tasks/05-pki/trust.ts'
import { isUpdate, requireCopyToFetch, updatePki } from './tasks/05-pki/update.ts'

// Creates two CAs in pki/<cluster>, and installs certificates from them. The keys are generated here, and stored only on
// their host. etcd loads a new certificate at the next handshake, but reads its CAs only at startup.
//
//   /etc/etcd/ssl/client-ca.crt, peer-ca.crt    the CAs. With two CAs, a client cannot impersonate a member
//   /etc/etcd/ssl/server/tls.{crt,key}          from the client CA, for the member's and the load balancers' addresses
//   /etc/etcd/ssl/peer/tls.{crt,key}            from the peer CA, for the member's addresses
//   /etc/etcd/ssl/client/tls.{crt,key}          from the client CA, with CN=root, for etcdctl and backups
//   /etc/haproxy/etcd/check/tls.pem             from the client CA, for health checks
//
// server, peer, client and check are symbolic links, so that one rename replaces a certificate together with its key.
// etcd/pki/profiles.ts has their exact contents. docs/certificates.md explains how to use openssl, cfssl or mkcert instead.
export default runbook(
  import.meta,
  {
    title: 'Certificates',
    summary: 'Create CAs; issue and renew certificates',
    takes: ['allow-downtime', 'pki-passphrase-fd'],
    options: {
      fetch: 'only replace an old pki/ with its newest copy in restic',
      'accept-record': 'only accept what an old pki/ lacks, if no newer copy exists',
    },
    excludes: {
      fetch: ['accept-record', 'limit', 'allow-downtime', 'adopt'],
      'accept-record': ['limit', 'allow-downtime', 'adopt'],
    },
    needs: run => (isUpdate(run) ? [] : run.hosts),
    examples: [
      'zx runbooks/05-pki.ts --dry-run  # show what would change',
      'zx runbooks/05-pki.ts            # issue missing and expiring certificates',
      'openssl x509 -in /etc/etcd/ssl/server/tls.crt -noout -text  # on a member',
    ],
    next: zx('06-tls'),
    prepare: (cluster, options, prompts) => {
      requireCopyToFetch(cluster, options)
      return unlockKeys(cluster, options, prompts)
    },
    changesPki: run => !isUpdate(run),
    exceptions: [
      {
        guards: 'all',
        options: ['fetch', 'accept-record'],
        reason: 'It updates `pki/`, and changes no host.',
      },
      { ...PREPARES_RESTORE, guards: ['split-cluster', 'pending-upgrade'] },
      beforeOtherRepairs(repairsEtcdctl('a certificate', 'certificate', 'provided'), 'pending-upgrade'),
    ],
  },
  async (run, { renewBefore }: { renewBefore?: Date } = {}) => {
    const { cluster, hosts, members, loadBalancers, options, check, ensure } = run

    if (isUpdate(run)) return updatePki(run)
    await check('Check which CAs the hosts trust', trustProblems(run))
    if (isProvided(cluster, 'client'))
      await check('Check that the admin certificate names an etcd user', unknownAdminUser(cluster))

    // Every host trusts a CA before it sees a certificate from that CA.
    await createCas(run)
    await addCasToMembers(run, members)
    await addCaToLoadBalancers(run)

    const withOldCa = await hostsWhere(hosts, hasOldCa)
    const unskippable = withOldCa.length > 0
    const certificates = (host: Host) => hostCertificates(host, renewBefore)
    const userAndCertificates = async (host: Host) => [etcdUser, ...(await certificates(host))]
    await ensure('Install the server, peer and admin certificates', members, userAndCertificates, {
      unskippable,
    })
    await ensure('Install the certificate for health checks', loadBalancers, certificates, { unskippable })
    await recordCertificateSerials(run)

    // Members that needed new certificates first can restart now.
    if (!options.dryRun) await addCasToMembers(run, await hostsWhere(members, hasNotLoadedCas))

    if (withOldCa.length) await removeOldCas(run, withOldCa)
    await showCertificates(run)
  },
)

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
  await changeLocally(`Create the ${listed(missing)} CA in ${directory}`, create, { unskippable: true })
  // all.ts prints this at its end.
  if (name !== 'all' && !options.dryRun) await report(onlyCopyOfKeys(cluster))
}
