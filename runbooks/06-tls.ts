import { etcdctls } from '../lib/etcd/member-files.ts'
import { isWhole } from '../lib/etcd/ownership.ts'
import { fitsQuota } from '../lib/etcd/quota.ts'
import { smokeTest, smokeTestTitle } from '../lib/etcd/start.ts'
import { cantMigrate, migrate } from '../lib/etcd/tls.ts'
import { guardsMetrics, watched } from '../lib/network/firewall.ts'
import * as haproxy from '../lib/network/haproxy.ts'
import { requireGuard } from '../lib/pki/trusted-cas.ts'
import { check, ensure, roll, runbook, step, verify } from '../lib/run/runbook.ts'

export default runbook(import.meta, {
  title: 'TLS',
  about: `
Takes a running cluster from http to https without losing a write and without an interruption. Each member restarts
three times, one at a time, the leader last after handing over:

  first   it loads the certificates and answers clients in both http and https, on the same port
  then    it announces an https peer URL and speaks it; everybody can already dial it, since all have the CA
  last    it stops answering plain http

Nobody goes a phase ahead before all have reached the one before, so every member understands every other at any
moment, and each restart is proven by a read through the member and by live links to all its peers, both ways. What
has been reached is read from the members themselves: killed anywhere, the same command goes on.

On a cluster that is TLS already it checks and changes nothing. It also installs etcdctls on every member: etcdctl with
all endpoints and the admin certificate set.`,
  wholeCluster: true,
  takes: ['allow-downtime'],
  examples: [
    'zx runbooks/06-tls.ts',
    'zx runbooks/06-tls.ts --dry-run',
    'zx runbooks/06-tls.ts --yes   # clients speak https by the last phase',
  ],
  before: requireGuard,
  steps: ({ cluster, members, loadBalancers, options }) => [
    check('Check that no restore is under way', [cluster], isWhole),
    check("Check that members accept each other's peer certificates", [cluster], cantMigrate),
    check('Check that the database fits the quota', [cluster], fitsQuota),
    check('Check that a firewall guards the port for metrics', watched(members), guardsMetrics),
    step(
      'Speak https to each other and, besides http, to clients',
      () => migrate(cluster, ['both', 'peer'], options),
      members,
    ),
    roll(
      'Let the load balancers check the members over TLS',
      loadBalancers,
      haproxy.settings,
      haproxy.gate,
      host => (haproxy.isSetUp(host) ? undefined : 'no HAProxy of ours yet; 07-haproxy sets it up'),
    ),
    step('Stop answering plain http', () => migrate(cluster, ['tls'], options), members),
    ensure('Install etcdctls, etcdctl with endpoints and certificate', members, host => [etcdctls(host)]),
    verify(smokeTestTitle(members), () => smokeTest(cluster), members),
  ],
})
