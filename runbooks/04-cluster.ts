import { checkRegistryFiles, makeToken, registryFiles } from '../lib/etcd/discovery.ts'
import { meetByDns } from '../lib/etcd/dns-records.ts'
import { mustBeReplaced } from '../lib/etcd/lost-log.ts'
import { isDown } from '../lib/etcd/member.ts'
import { cantSpeak, phaseFor, programAndSettings, SOURCES } from '../lib/etcd/member-files.ts'
import { isAsListed, isWhole, ownData } from '../lib/etcd/ownership.ts'
import { fitsQuota } from '../lib/etcd/quota.ts'
import { memberGate } from '../lib/etcd/rolling-restart.ts'
import {
  confirmReplacement,
  markNewMembers,
  mayNotStart,
  mayNotStartEmpty,
  notReady,
  smokeTest,
  smokeTestTitle,
  startTogether,
} from '../lib/etcd/start.ts'
import { secondSources } from '../lib/etcd/unit.ts'
import { otherMinor } from '../lib/etcd/versions.ts'
import type { Host } from '../lib/hosts/host.ts'
import { guardsMetrics, watched } from '../lib/network/firewall.ts'
import { requireGuard } from '../lib/pki/trusted-cas.ts'
import { check, ensure, roll, runbook, step, verify } from '../lib/run/runbook.ts'

export default runbook(import.meta, {
  title: 'Cluster',
  about: `
Every member gets one etcd.yaml from the same template; keys of your own go under etcd.config in the inventory and are
checked against the version's list first, because etcd ignores what it does not know. With etcd.style: env the same
settings are variables in /etc/default/etcd, with flags they are in the unit. A changed style is a change like any
other: each member gets the new source, loses the old one and restarts once.

A new cluster starts with TLS, from the certificates of 05-pki. To learn, or to migrate later, an empty cluster may be
started in plain http with --plaintext. All members start together, since the first is ready only when a majority is. A
mark beside each data directory says that the cluster has not formed yet. It is there before anything that a boot could
start, and goes once all members are ready, so a run that is killed in between, or a host that loses its power, can be
followed by another run, and data that is there is never begun anew.

A cluster that has existed is not bootstrapped again. If members have lost their data, the run stops and prints the
commands that recover it. Each bootstrap gets its own cluster ID.

Members may also find each other by DNS (etcd.discovery: srv) or at a discovery service (token). What DNS lacks is told
as lines for the zone before anything starts; a token is made when it is needed. Once the cluster has formed, each
configuration names all members, and neither is asked again.

On a running cluster a changed value goes through the rolling gate: followers first, the leader last after handing over
its leadership; each is proven healthy before the next. A value that etcd refuses is put back on the one follower that
tried it, and the run stops. Comments and keys that etcd reads only once restart nothing.`,
  takes: ['allow-downtime', 'confirm-cluster'],
  options: {
    plaintext: 'start an empty cluster without TLS; 06-tls migrates it later',
    'new-cluster': 'bootstrap an empty cluster after all data was lost; asks for the cluster name',
  },
  before: cluster => {
    checkRegistryFiles(cluster)
    requireGuard(cluster)
  },
  examples: [
    'zx runbooks/04-cluster.ts',
    'zx runbooks/04-cluster.ts --dry-run         # what a changed hosts.yaml would roll',
    'zx runbooks/04-cluster.ts --plaintext       # the tutorial path',
  ],
  steps: ({ cluster, members, options }) => {
    const { discovery, discoveryTls, style } = cluster.etcd
    const plaintext = options.own.has('plaintext')
    const phase = (host: Host) => phaseFor(host, plaintext)
    const wanted = (host: Host) => programAndSettings(host, phase(host))
    const mistake = (hosts: Host[]) =>
      // The first speaks for all: what is behind it may only follow from it.
      [
        ownData(hosts),
        ...hosts.map(mustBeReplaced),
        isAsListed(cluster),
        mayNotStartEmpty(cluster, hosts, options.own.has('new-cluster')),
        notReady(hosts),
        mayNotStart(cluster, hosts),
        cantSpeak(hosts, plaintext),
        meetByDns(hosts, phase),
      ].find(problem => problem)
    return [
      check('Check that no restore is under way', [cluster], isWhole),
      check('Check that the members may take this version', [cluster], otherMinor),
      check(
        'Check that the members and their data belong to this cluster',
        [members],
        mistake,
        secondSources,
      ),
      check('Check that the database fits the quota', [cluster], fitsQuota),
      check('Check that a firewall guards the port for metrics', watched(members), guardsMetrics),
      ...(discoveryTls
        ? [ensure('Install what members show the discovery registry', members, registryFiles)]
        : []),
      step(
        'Mark the members of a cluster that has not formed yet',
        () => confirmReplacement(cluster, markNewMembers(cluster, members)),
        members,
      ),
      ...(discovery === 'token'
        ? [
            step(
              'Make a discovery token for the first start',
              () => confirmReplacement(cluster, makeToken(cluster, members)),
              members,
            ),
          ]
        : []),
      ensure(`Write ${SOURCES[style].called} where etcd does not run`, members, host =>
        isDown(host) ? wanted(host) : [],
      ),
      step(
        'Start the members together',
        () => confirmReplacement(cluster, startTogether(cluster, members)),
        members,
      ),
      roll(
        'Bring changes into running members, one at a time',
        members,
        host => (isDown(host) ? [] : wanted(host)),
        memberGate(cluster, options),
      ),
      verify(smokeTestTitle(cluster.members), () => smokeTest(cluster), cluster.members),
    ]
  },
})
