import { formerCertificates, revocationNotes, stillMembers } from '../lib/backup/former-machines.ts'
import {
  add,
  clear,
  joiningSettings,
  leavers,
  leftovers,
  mayJoin,
  mayLeave,
  plan,
  remove,
  retire,
  settle,
  start,
  unreached,
} from '../lib/backup/members.ts'
import { revokeSerials } from '../lib/etcd/access.ts'
import { clientsKeepAnEndpoint } from '../lib/etcd/client-endpoints.ts'
import { nothingToJoin } from '../lib/etcd/lost-data.ts'
import { isOne, isRenamed, isWholeBut } from '../lib/etcd/ownership.ts'
import { memberGate } from '../lib/etcd/rolling-restart.ts'
import { otherMinor } from '../lib/etcd/versions.ts'
import { steered } from '../lib/network/haproxy.ts'
import { revokedOnMembers } from '../lib/pki/revocation.ts'
import { type Context, check, ensure, roll, runbook, step, tell } from '../lib/run/runbook.ts'
import { listed } from '../lib/show/text.ts'
import preflight from './00-preflight.ts'
import install from './01-install.ts'
import unit from './02-unit.ts'
import datadir from './03-datadir.ts'
import cluster from './04-cluster.ts'
import pki, { recordSerials } from './05-pki.ts'
import tls from './06-tls.ts'
import haproxy from './07-haproxy.ts'
import backup from './08-backup.ts'

/** What is looked at before the machine of a member that joins is prepared. */
const first = ({ cluster, members, others, options }: Context) => [
  check('Check that no restore is under way', [cluster], isWholeBut('11-members')),
  // In the place of the check of that name in 00, which wants the members that there are.
  check(
    'Check that a cluster there is the one meant',
    [cluster],
    () => isRenamed(cluster) ?? isOne(cluster) ?? otherMinor(cluster) ?? mayLeave(cluster),
  ),
  // Replaces the warning of the same title in 03.
  { ...check('Check for members that lost their data', [cluster], nothingToJoin), first: true },
  tell('Compare the members with the inventory', () => [
    ...plan(cluster, members),
    ...unreached(others),
    ...revocationNotes(cluster, others),
  ]),
  check('Check that every client keeps an endpoint', [cluster], () =>
    clientsKeepAnEndpoint(cluster, others, options.own.has('clients-updated')),
  ),
]

const REVOKE = 'Revoke the certificates of removed and replaced machines'

const revoke = ({ cluster, members, options }: Pick<Context, 'cluster' | 'members' | 'options'>) => {
  const former = formerCertificates(cluster)
  if (!former.length) return []
  const revoked = revokedOnMembers(cluster)
  const due = new Set(former.filter(({ serial }) => !revoked.includes(serial)).map(({ name }) => name))
  const question = `All clients reconnect once, and copies of these certificates stop working. Revoke the certificates of the old ${listed([...due])}?`
  const resources = revokeSerials(former.map(({ serial }) => serial))
  return roll(REVOKE, members, () => resources, memberGate(cluster, options))
    .plan()
    .map(action => (due.size ? { ...action, question } : action))
}

export default runbook(import.meta, {
  title: 'Members',
  about: `
Makes the cluster have the members that the inventory lists. Edit members: in hosts.yaml and run this; it shows what that
means before it asks.

A new name joins: its machine is prepared by the same runbooks as ever, then it comes in as a learner, which counts for no
quorum, and votes once it has all keys. One after the other, so a cluster that grows from one to three, or from three to
five, stands at an even number only for as long as one member takes.

A name that is gone leaves: load balancers send its clients elsewhere, it hands over what it leads, then it is removed.
On its own host etcd is switched off and its data renamed, never deleted; the cluster's name must be typed for that.
Unlisted members that are down, never started or are learners leave first, because they block every join.

A machine that burnt down is replaced: give its name the address of the new machine, or put an empty disk into the old
one. A member that has its data and another address than before has moved, and the others are told.
A member that lost its write-ahead log, or was started in an empty directory, is replaced too.

Clients such as kube-apiserver read their endpoints only at startup. This runbook refuses to remove the last member that
a client is connected to, even with --yes. Update and restart the client first: see docs/clients.md.

The admin, server and peer certificates of a removed or replaced machine are revoked, even if it is unreachable. All
clients reconnect once. docs/certificates.md has the limits, under “Machines that leave”.

Then everybody learns of it: /etc/hosts, firewalls, certificates, HAProxy, and the configuration of the others, which
restarts nobody.`,
  takes: ['allow-downtime', 'confirm-cluster', 'pki-passphrase-fd'],
  options: { 'clients-updated': 'confirm that every client has the address of a member that stays' },
  examples: [
    'zx runbooks/11-members.ts --dry-run',
    'zx runbooks/11-members.ts',
    'zx runbooks/11-members.ts --confirm-cluster demo   # lets members leave with nobody to type the name',
  ],
  next: ['zx runbooks/status.ts'],
  others: leavers,
  chain: own => [
    { ...own, steps: first },
    ...[preflight, install, unit, datadir, pki],
    own,
    ...[cluster, tls, haproxy, backup],
  ],
  steps: ({ cluster, members, loadBalancers, others, options }) => [
    step(
      'Record the certificates of members that leave',
      () => recordSerials({ cluster, members }, stillMembers(others)),
      others,
    ),
    step(
      'Remove unlisted members that are down or do not vote',
      () => remove(cluster, others, steered(loadBalancers), leftovers(cluster)),
      members,
    ),
    check('Check that whoever joins can', [cluster], mayJoin),
    step('Make room for a member that joins', () => clear(members), members),
    step('Add it as a learner', () => add(members), members),
    ensure('Write the configuration with which it joins', members, joiningSettings),
    step('Start it, and let it vote once it has all keys', () => start(members), members),
    step('Let a reboot start it again, and resume its backups', () => settle(members), members),
    step(
      'Remove members that the inventory does not list',
      () => remove(cluster, others, steered(loadBalancers)),
      members,
    ),
    step('Retire them on their hosts', () => retire(others), others),
    step(REVOKE, () => revoke({ cluster, members, options }), members),
  ],
})
