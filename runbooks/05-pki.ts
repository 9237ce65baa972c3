import { relative } from 'node:path'
import { knowsAdmin } from '../lib/etcd/access.ts'
import { isUp } from '../lib/etcd/member.ts'
import { etcdUser, phaseFound } from '../lib/etcd/member-files.ts'
import { isWhole } from '../lib/etcd/ownership.ts'
import { memberGate, unfit } from '../lib/etcd/rolling-restart.ts'
import type { Action, Gate, Resource, Rule, Step } from '../lib/hosts/actions.ts'
import { type Host, names } from '../lib/hosts/host.ts'
import { hostsOf } from '../lib/inventory/cluster.ts'
import { balancerSsl } from '../lib/inventory/paths.ts'
import * as haproxy from '../lib/network/haproxy.ts'
import { isProvided, KINDS, makeAuthorities } from '../lib/pki/authority.ts'
import {
  adminCertificate,
  balancerCertificates,
  certificateTable,
  dialsFromElsewhere,
  isCertified,
  memberCertificates,
} from '../lib/pki/installed.ts'
import { recorded, recordFile } from '../lib/pki/machine-record.ts'
import { prepareCertificates } from '../lib/pki/prepare.ts'
import { effectOfNewCas } from '../lib/pki/rotation.ts'
import {
  hasLoadedCas,
  hasOldCa,
  hasReadCas,
  oldCas,
  requireGuard,
  trustedCas,
  trustsAnother,
} from '../lib/pki/trusted-cas.ts'
import { type Context, check, ensure, roll, runbook, step, tell } from '../lib/run/runbook.ts'
import { notice } from '../lib/show/problem.ts'

export default runbook(import.meta, {
  title: 'Certificates',
  about: `
Two small certificate authorities of your own, or the ones the inventory gives: one vouches for clients and servers,
the other for members among themselves, so that no client can ever pose as a member. Their keys lie in pki/<cluster>
beside the inventory and nowhere else: back that folder up, and hand it to whoever operates the cluster with you.

From them each host gets what it needs and no more: a server certificate (both key usages, since etcd's own gateway
dials with it), a peer certificate that covers every address the member dials from, an admin certificate for etcdctl
and backups, and on load balancers one for health checks. Keys are made here, sent over ssh, and kept only there.

A certificate is issued anew only when what it must say has changed or a third of its life is left. It flips together
with its key; etcd picks both up at the next handshake, so nothing restarts.

Only whom they trust members read when they start. So another CA first comes in beside the old one: members restart one
at a time to load it, and certificates are issued from it after that. Once the inventory no longer has the old one, they
restart again and refuse what it has issued. docs/certificates.md has the steps, under “Another CA”.

Certificates that mkcert, cfssl, openssl or a company CA has made are used instead where pki.from names their directory:
each is checked before any host is contacted, and a new one in the directory is brought in by the next run. Those are
never renewed here; this and status say in time which must be, and by whom. With pki.trustStore the hosts themselves
trust the client CA, too.`,
  takes: ['allow-downtime', 'pki-passphrase-fd'],
  examples: [
    'zx runbooks/05-pki.ts',
    'zx runbooks/05-pki.ts --dry-run --verbose',
    'openssl x509 -in /etc/etcd/ssl/server/tls.crt -noout -text   # on a member',
  ],
  before: async (cluster, options, asking) => {
    await prepareCertificates(cluster, options, asking)
    requireGuard(cluster)
  },
  steps: context => {
    const { cluster, hosts, members, loadBalancers } = context
    const made = KINDS.filter(kind => !isProvided(cluster, kind))
    const install = made.length === 2 ? 'Issue and install' : made.length ? 'Issue or install' : 'Install'
    const folder = relative(cluster.inventory.directory, cluster.pki.directory)
    return [
      check('Check that no restore is under way', [cluster], isWhole),
      // All hosts, also with --limit: else a second authority would be made beside theirs.
      check('Check whom the hosts trust already', hostsOf(cluster), canBeTrusted(hosts)),
      ...(isProvided(cluster, 'client')
        ? [check('Check that etcd knows whom the admin certificate names', [cluster], knowsAdmin)]
        : []),
      ...(made.length
        ? [
            step(`Create the certificate authorities (${made.join(', ')}) in ${folder}`, () =>
              makeAuthorities(cluster),
            ),
          ]
        : []),
      bringNewCas(context),
      bringNewClientCa(context),
      ensure(`${install} server and peer certificates`, members, host => [
        etcdUser(host),
        ...memberCertificates(host),
      ]),
      ensure(`${install} the admin certificate`, members, adminCertificate),
      ensure(`${install} the load balancer's check certificate`, loadBalancers, balancerCertificates),
      step('Record the serial numbers on every member', () => recordSerials(context), members),
      loadNewCheck(context),
      takeOldCas(context),
      tell('Show what was issued', () => certificateTable(hosts, new Date()), hosts),
    ]
  },
})

/** 11-members revokes the certificates of a lost machine from this record. */
export const recordSerials = (
  { cluster, members }: Pick<Context, 'cluster' | 'members'>,
  leaving: Host[] = [],
): Action[] => {
  const all = recorded(cluster, leaving)
  return ensure(`Record ${all.length} serial numbers`, members, () => [recordFile(all)]).plan()
}

const canBeTrusted =
  (hosts: Host[]): Rule =>
  host =>
    trustsAnother(host) ??
    (hosts.includes(host)
      ? dialsFromElsewhere(host)
      : hasLoadedCas('bring a new CA in by a run about all hosts, without --limit')(host))

/** Members read whom they trust when they start; one that speaks no TLS yet, or lacks certificates, does not care. */
const caresForCas = (host: Host): boolean => {
  const speaksTls = (phaseFound(host) ?? 'plain') !== 'plain'
  return host.role === 'member' && [isUp(host), isCertified(host), speaksTls].every(Boolean)
}

const restartsFor = (
  { cluster, options }: Context,
  why: string,
  effect: (hosts: Host[]) => string,
): Gate => ({
  ...memberGate(cluster, options),
  isRunning: caresForCas,
  question: hosts => `${effect(hosts)} Restart ${names(hosts)}, one at a time, ${why}?`.trim(),
})

/** Everybody loads a new CA before any certificate of it is issued. What is trusted already stays until `takeOldCas`. */
const bringNewCas = (context: Context): Step => {
  const title = 'Bring new CAs to members; running ones restart in turn'
  const gate = restartsFor(context, 'to load the CAs', () => effectOfNewCas(context.cluster))
  const cas = (host: Host) => trustedCas(host, { keep: true })
  const read: Resource = host => {
    const change = hasReadCas(host)
    return caresForCas(host) ? change : undefined
  }
  // One that has them all, but could not come back with its certificates, gets others first.
  const isDue = (host: Host) => cas(host).some(resource => resource(host)) || !unfit(host, new Date())
  return step(
    title,
    () => roll(title, context.members.filter(isDue), host => [...cas(host), read], gate).plan(),
    context.members,
  )
}

const bringNewClientCa = ({ loadBalancers }: Context): Step =>
  roll(
    'Bring a new client CA to load balancers; HAProxy reloads',
    loadBalancers,
    host => trustedCas(host, { keep: true }),
    {
      ...haproxy.gate,
      files: [...haproxy.gate.files, balancerSsl.ca],
      // It loads nothing where a file is missing that its configuration names.
      isRunning: host =>
        [haproxy.gate.isRunning(host), haproxy.isSetUp(host), host.file(balancerSsl.check)].every(Boolean),
    },
  )

/** Members that have lost the old CA would refuse the certificate that a running HAProxy has loaded. */
const loadNewCheck = ({ hosts, loadBalancers }: Context): Step => {
  const title = 'Have HAProxy load its certificate before an old CA goes'
  const due = () => (hosts.some(hasOldCa) ? loadBalancers.filter(haproxy.isSetUp) : [])
  return step(title, () => roll(title, due(), haproxy.settings, haproxy.gate).plan(), loadBalancers)
}

/** Once no certificate is of them any more. HAProxy loads what is left by 07. */
const takeOldCas = (context: Context): Step => {
  const { cluster, hosts } = context
  const title = 'Take away CAs that the inventory no longer has'
  const isLimited = hosts.length < hostsOf(cluster).length
  const gate = restartsFor(context, 'to refuse certificates of the old CA', members =>
    members.flatMap(oldCas).includes('client')
      ? 'Clients with a certificate from the old client CA lose access.'
      : 'Only the old peer CA is removed. Clients are not affected.',
  )
  const cas = (host: Host) => trustedCas(host, { keep: false })
  return {
    title,
    on: hosts,
    plan: () => (isLimited ? [] : roll(title, hosts.filter(hasOldCa), cas, gate).plan()),
    tell: () =>
      hosts
        .filter(host => isLimited && hasOldCa(host))
        .map(({ name }) => notice(`${name} goes on trusting the old CA, until a run without --limit`)),
  }
}
