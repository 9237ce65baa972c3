import {
  areAll,
  clusterAt,
  copyCertificates,
  foundTable,
  othersOf,
  writeInventory,
} from '../lib/etcd/describe.ts'
import { etcdctls } from '../lib/etcd/member-files.ts'
import { isWholeBut } from '../lib/etcd/ownership.ts'
import { fitsQuota } from '../lib/etcd/quota.ts'
import { smokeTest, smokeTestTitle } from '../lib/etcd/start.ts'
import { isDescribed, isFit, ours, remarks, snapshot, takeOverGate } from '../lib/etcd/take-over.ts'
import { secondSources } from '../lib/etcd/unit.ts'
import type { Cluster } from '../lib/inventory/cluster.ts'
import type { Options } from '../lib/run/options.ts'
import {
  type Context,
  check,
  ensure,
  type Runbook,
  roll,
  runbook,
  step,
  tell,
  verify,
} from '../lib/run/runbook.ts'
import install from './01-install.ts'
import pki from './05-pki.ts'

const onlyLooks = ({ own }: Options) => own.has('from')
const isPackaged = ({ install }: Pick<Cluster, 'install'>) => install.from === 'package'

/** A runbook that helps with it, where that is due. */
const where = (book: Runbook, isDue: (cluster: Pick<Cluster, 'install' | 'pki'>) => boolean): Runbook => ({
  ...book,
  before: (cluster, options, asking) =>
    onlyLooks(options) || !isDue(cluster) ? undefined : book.before?.(cluster, options, asking),
  steps: context => (onlyLooks(context.options) || !isDue(context.cluster) ? [] : book.steps(context)),
})

/** Looks at what runs, and writes an inventory. */
const look = ({ members, others }: Context) => {
  const all = [...members, ...others]
  return [
    tell('Show what runs there', () => [...foundTable(all), ...remarks(all)]),
    check('Check that it can be taken over', all, isFit),
    check('Check that every member was found', [all], areAll),
    step("Copy the members' certificates to this machine", () => copyCertificates(all)),
    step('Write the inventory', () => writeInventory(all)),
  ]
}

/** Whether the way is free. */
const first = ({ cluster, members, options }: Context) =>
  onlyLooks(options)
    ? []
    : [
        check('Check that no restore is under way', [cluster], isWholeBut('17-adopt')),
        { ...check('Check that every member can be taken over', members, isFit), first: true },
        check('Check that they are the cluster that the inventory describes', [cluster], isDescribed),
        check('Check that nothing else tells etcd anything', [members], secondSources),
        check('Check that the database fits the quota', [cluster], fitsQuota),
        tell('Say what is odd, or will be different', () => remarks(members), members),
      ]

export default runbook(import.meta, {
  title: 'Adopt',
  about: `
Takes over a cluster that somebody else has set up: by hand, by a distribution's package, by Ansible. Its data, its
members, its certificates and its settings stay; clients notice nothing but a restart of one member after another.

With --from and the address of one member it only looks. What runs there counts, not what files say: it follows the
member list to the other hosts, shows what it found and what is odd about it, copies the certificates to this machine, and
writes an inventory that describes the cluster, or adds it to the one there is. Read that.

Without --from it takes the cluster over. Each member stops once, followers first, the leader last after handing over. Its
data is renamed to where the inventory says, on the same disk, and it starts again from a unit and a configuration of these
runbooks. It must be the same member of the same cluster as before, or what was there comes back. The old unit stays
beside, as etcd.service.before; no file of the old set-up is deleted.

Nothing else changes: no new certificates, no newer version, plain http stays plain http. Those are runs of their own
afterwards. Whoever set the cluster up before must not run again: switch that off first.

What kubeadm, k3s, Docker or a snap runs can't be taken over, as these would start it again. Then it says what to do.`,
  wholeCluster: true,
  takes: ['allow-downtime', 'pki-passphrase-fd'],
  options: { 'from ADDRESS': 'only look at the cluster that this member is of, and write an inventory' },
  examples: [
    'zx runbooks/17-adopt.ts --from 10.0.0.11   # or admin@10.0.0.11; writes hosts.yaml',
    'zx runbooks/17-adopt.ts --dry-run',
    'zx runbooks/17-adopt.ts',
  ],
  next: options =>
    onlyLooks(options)
      ? [`less ${options.hosts}`, 'zx runbooks/17-adopt.ts --dry-run']
      : ['zx runbooks/status.ts', 'zx runbooks/all.ts --dry-run   # what else these runbooks would do'],
  clusters: ({ own, hosts }) => (own.has('from') ? [clusterAt(own.get('from')!, hosts)] : undefined),
  others: cluster => (cluster.adopting && !cluster.etcd.version ? othersOf(cluster) : []),
  before: cluster => {
    cluster.adopting = true
  },
  chain: own => [
    { ...own, steps: first },
    where(install, cluster => !isPackaged(cluster)),
    where(pki, ({ pki }) => pki.from !== undefined),
    own,
    where(install, isPackaged),
  ],
  steps: context => {
    const { cluster, members, options } = context
    if (onlyLooks(options)) return look(context)
    return [
      step('Save a snapshot first', () => snapshot(members), members),
      roll('Take the members over, one at a time', members, ours, takeOverGate(cluster, options)),
      ensure('Install etcdctls, etcdctl with endpoints and certificate', members, host => [etcdctls(host)]),
      verify(smokeTestTitle(members), () => smokeTest(cluster), members),
    ]
  },
})
