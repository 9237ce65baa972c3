import { isAsListed, isRenamed, isWhole } from '../lib/etcd/ownership.ts'
import { fitsQuota } from '../lib/etcd/quota.ts'
import { otherMinor } from '../lib/etcd/versions.ts'
import { flushOf } from '../lib/health/disks.ts'
import { compareHosts } from '../lib/health/preflight.ts'
import { hostNames, hostname } from '../lib/hosts/system.ts'
import * as firewall from '../lib/network/firewall.ts'
import { check, ensure, roll, runbook, step } from '../lib/run/runbook.ts'

export default runbook(import.meta, {
  title: 'Preflight',
  about: `
Looks at every host before anything changes there: that ssh and root work; that it is the machine the inventory means,
with the address and interface it names; that systemd runs it and the few tools it needs are there; that clocks agree,
since certificates carry a time; that nobody else listens on etcd's and HAProxy's ports, and no other etcd lives there;
that members get through to each other, and mean the same machines by their names; that data, programs and backups have
room on a disk that etcd can work with, and that it is mounted and no link leads there; that etcd may have as many files
open as it needs; that a cluster that lives there has the inventory's name, members and minor version. Where data will
live a few blocks are written and flushed, to a file that has no name any more, because a slow flush is what makes members
lose their leader.

What it finds on all hosts is one table. A warning (!) can wait; whatever would endanger the cluster ends the run here,
all of it in one go, before anything was changed (exit 5). When all is well it says nothing.

Then it keeps a marked block in /etc/hosts with the cluster's names, so that people and logs can use them; the runbooks
themselves do not depend on it. hostsFile: false leaves the file alone. A machine keeps the host name it has, unless the
inventory gives it one with hostname.

A firewall is touched only where the inventory asks for one: then just the cluster and its clients get in. One host at a
time, each takes the change back by itself unless etcd is healthy with it and a new ssh connection gets in. firewall: off
takes the rules out again.`,
  takes: ['confirm-cluster'],
  examples: [
    'zx runbooks/00-preflight.ts',
    'zx runbooks/00-preflight.ts --verbose    # the table, even when all is well',
    'zx runbooks/00-preflight.ts --dry-run    # not even the flushed blocks',
    'zx runbooks/00-preflight.ts --confirm-cluster demo    # after a change of firewall, with nobody to type the name',
  ],
  next: ['zx runbooks/01-install.ts', 'or everything in order: zx runbooks/all.ts'],
  steps: ({ cluster, hosts, members, options }) => {
    // Whoever is member and load balancer at once is one machine.
    const machines = hosts.filter(({ machine }, at) => hosts.findIndex(one => one.machine === machine) === at)
    const { tool } = cluster.firewall
    return [
      // Connecting did it: the run has ended already where a host or root there can't be had.
      check('Reach every host', hosts),
      check('Check that no restore is under way', [cluster], isWhole),
      step(
        'Write and flush a few blocks where data will live',
        () => {
          members.map(flushOf)
          return []
        },
        options.dryRun ? [] : members,
      ),
      compareHosts(hosts, options),
      check(
        'Check that a cluster there is the one meant',
        [cluster],
        // The first speaks for all: what is behind it may only follow from it.
        () => isRenamed(cluster) ?? isAsListed(cluster) ?? otherMinor(cluster),
      ),
      check('Check that the database fits the quota', [cluster], fitsQuota),
      ensure("Keep the cluster's names in /etc/hosts", cluster.hostsFile ? machines : [], hostNames),
      // After /etc/hosts, so that the machine can resolve its new name from the first moment.
      ensure(
        'Set the host names that the inventory gives',
        hosts.filter(host => host.hostname),
        host => hostname(host.hostname!),
      ),
      ...(tool === 'off'
        ? []
        : [ensure(`Install ${tool} and a program that loads our rules`, machines, firewall.tools)]),
      roll(
        tool === 'off'
          ? "Leave the hosts' firewalls alone"
          : 'Let in only the cluster and its clients, one host at a time',
        machines,
        firewall.settings,
        firewall.gate(cluster),
      ),
    ]
  },
})
