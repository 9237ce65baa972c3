import {
  authenticate,
  clientsShown,
  keepsGatewayClients,
  knowsClients,
  shutOut,
  speaker,
  users,
} from '../lib/etcd/access.ts'
import { isWhole } from '../lib/etcd/ownership.ts'
import { memberGate } from '../lib/etcd/rolling-restart.ts'
import { issueClients, requireClients, revokeClients } from '../lib/pki/clients.ts'
import { needsRevoked } from '../lib/pki/revocation.ts'
import { check, ensure, roll, runbook, step, tell } from '../lib/run/runbook.ts'

const RIGHTS = 'Let each client at its own keys'

export default runbook(import.meta, {
  title: 'Client access',
  about: `
Gives each client that the inventory has under access its own keys, and nobody else's: a user without a password, what it
may read and write, and a folder in pki/<cluster>/access with its certificate, the endpoints and a command to paste. Hand
that folder over as it is. Run this again now and then: a certificate with a third of its life left is replaced, and the
former folder stays beside as <name>.before-<time>.

Only with authentication on do rights count: without, every client certificate may do everything. It is switched on as
soon as every certificate that was ever issued here has a user. Until then those that would be cut off are listed, and how
to name them under access. A kube-apiserver needs all: true, because it compacts, which only root may.

Authentication locks out clients of etcd's HTTP gateway, such as Patroni and APISIX. If their keys exist, this runbook
refuses to switch it on, even with --yes. docs/clients.md shows how to prepare these clients, and how to end a lockout.

Whoever is taken out of the inventory is out at once: members refuse the certificate from then on, the user goes, and all
connections of clients are closed once, so that open watches end as well. Everybody else connects anew by itself. The
folder moves to pki/<cluster>/revoked. Any other certificate that you put there, for a key that somebody has seen, is
refused just the same after the next run, for good; its client gets a new one then, if the inventory still has it.

Where only rights change, a watch that is open goes on as before until its client connects anew.`,
  takes: ['allow-downtime', 'pki-passphrase-fd'],
  options: { 'clients-updated': 'confirm that Patroni and APISIX are prepared for authentication' },
  needs: ({ members }) => members,
  examples: [
    'zx runbooks/13-client-access.ts --dry-run   # who would get what, and who would lose it',
    'zx runbooks/13-client-access.ts',
  ],
  before: requireClients,
  steps: ({ cluster, hosts, members, options }) => [
    check('Check that no restore is under way', [cluster], isWhole),
    check('Check that members tell clients apart by their certificates', members, knowsClients),
    check('Check that no host needs a certificate that is revoked', hosts, needsRevoked),
    step('Take out whom the inventory has no longer', () => revokeClients(cluster)),
    roll(
      'Refuse revoked certificates, and end what they have open',
      members,
      () => shutOut,
      memberGate(cluster, options),
    ),
    // After the revocations: a refusal must not delay them.
    check('Check for clients of the HTTP gateway', [cluster], () =>
      options.own.has('clients-updated') ? undefined : keepsGatewayClients(cluster),
    ),
    step('Give each client a folder with its certificate', () => issueClients(cluster)),
    step(RIGHTS, () => ensure(RIGHTS, [speaker(cluster)], users).plan(), members),
    step('Let nobody else in: switch authentication on', () => authenticate(cluster), members),
    tell('Show who may do what', () => clientsShown(cluster, members), members),
  ],
})
