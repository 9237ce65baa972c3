import assert from 'node:assert/strict'
import { test } from 'node:test'
import { HEADER } from '../../../lib/resources/files.ts'
import type { Runbook } from '../../../lib/steps/run.ts'
import startCluster from '../../../runbooks/04-cluster.ts'
import pki from '../../../runbooks/05-pki.ts'
import tls from '../../../runbooks/06-tls.ts'
import backup from '../../../runbooks/08-backup.ts'
import upgrade from '../../../runbooks/10-upgrade.ts'
import rotate from '../../../runbooks/12-rotate-certificates.ts'
import access from '../../../runbooks/13-client-access.ts'
import maintenance from '../../../runbooks/14-maintenance.ts'
import monitoring from '../../../runbooks/15-monitoring.ts'
import reboot from '../../../runbooks/18-reboot.ts'
import remove from '../../../runbooks/19-remove.ts'
import all from '../../../runbooks/all.ts'
import { backupScript } from '../../../runbooks/etcd/inventory/paths.ts'
import { snapshotOf } from '../../simulation/backups.ts'
import { site } from '../../simulation/clients.ts'
import { DAY } from '../../simulation/pki/fixtures.ts'
import { emptyCluster } from '../../simulation/pki/running-cluster.ts'
import { planOf } from '../../simulation/plan.ts'
import { slowTest } from '../../simulation/slow.ts'
import { CHAIN, PLAINTEXT } from '../../simulation/started.ts'
import { restorable } from '../runbooks/09-restore/restorable.ts'
import { lose } from './fixture.ts'

// A dry run calls the work of each step. The tests of firewalls, 07, 17 and 18 use `planOf` on their own hosts.

type Site = Pick<ReturnType<typeof emptyCluster>, 'w' | 'demo'>

const setUp = (chain: Runbook[], words?: string[]) => async () => {
  const site = emptyCluster()
  await site.w.run(chain, words)
  return site
}
const empty = async () => emptyCluster({ loadBalancer: true })
const serving = setUp(CHAIN.toSpliced(-1, 0, pki))
const plain = setUp([...CHAIN, pki], PLAINTEXT)
const after = (change: (site: Site) => unknown) => async () => {
  const site = await serving()
  change(site)
  return site
}

/** The simulated hosts would not pass the checks of 00-preflight. */
const withoutPreflight = (runbook: Runbook): Runbook => ({
  ...runbook,
  script: run =>
    runbook.script({
      ...run,
      include: async (part, values) => (part.number === '00' ? undefined : run.include(part, values)),
    }),
})

const CASES: [Runbook, string[], () => Promise<Site>, RegExp][] = [
  [
    withoutPreflight(all),
    [],
    empty,
    /tar -xzf.*useradd .*start etcd.*install .* haproxy.*start etcd-backup/s,
  ],
  [
    startCluster,
    [],
    after(({ demo }) => Object.assign(demo.etcd.config, { 'snapshot-count': 9 })),
    /etcd3: systemctl restart.*move-leader.*etcd1: systemctl restart.* put /s,
  ],
  [tls, [], plain, /systemctl restart.*member update/s],
  [backup, ['--now'], serving, /\.manual.*systemctl start etcd-backup.service/s],
  [
    upgrade,
    [],
    async () => {
      const site = emptyCluster()
      site.demo.etcd.version = '3.6.17'
      await site.w.run(CHAIN.toSpliced(-1, 0, pki))
      site.demo.etcd.version = '3.7.4'
      return site
    },
    /tar -xzf.*systemctl restart/s,
  ],
  [rotate, [], serving, /write a certificate and its key/],
  [
    rotate,
    ['--ca', 'peer'],
    serving,
    /^(?!.*client-ca).*peer-ca.crt.*restart etcd.*ssl\/peer \(.*peer-ca.crt.*restart etcd/s,
  ],
  [access, [], site, /user add team-a/],
  [maintenance, ['--compare'], after(({ w }) => w.fill()), /compact 7.*defrag.*alarm disarm.*hashkv/s],
  [withoutPreflight(monitoring), [], serving, /etcd-backup.timer/],
  [
    reboot,
    [],
    serving,
    /etcd3: systemctl reboot.*move-leader.*etcd1: systemctl reboot.*etcd1: remove \S+reboot/s,
  ],
  [
    remove,
    [],
    after(({ w, demo }) => w.write('etcd1', backupScript(demo), HEADER)),
    /^(?!.*disable --now etcd.service).*start etcd-backup.*stop etcd.service.*\.removed-<time>/s,
  ],
]
for (const [runbook, words, prepare, commands] of CASES)
  test(
    `a dry run of ${[runbook.name, ...words].join(' ')} lists its commands, and has no effect`,
    slowTest(),
    async t => {
      const { w, demo } = await prepare()
      demo.backup.fetchTo = w.fetchTo
      // 12-rotate-certificates keeps a certificate that was just issued.
      t.mock.timers.enable({ apis: ['Date'], now: Date.now() + DAY })
      const plan = await planOf(w, () => w.run(runbook, [...words, '--dry-run']), demo.inventory.directory)
      assert.match(plan.join('\n'), commands)
    },
  )

type World = ReturnType<typeof restorable>
const DRY = ['--dry-run']
const SNAPSHOT = ['--snapshot', snapshotOf(0).path]
const SURVIVOR = ['--from-survivor']
const stoppedAt = async (w: World, step: string, words: string[]) => {
  w.quitAt(step)
  await assert.rejects(w.restore([...words, '--confirm']), { exit: 130 })
}

const RESTORES: [string, string[], (w: World) => unknown, RegExp][] = [
  ['a file', SNAPSHOT, () => {}, /snapshot restore.*stop etcd.service.*start etcd.*alarm disarm/s],
  [
    'the latest backup',
    ['--snapshot', 'latest'],
    w => w.addBackup('etcd2', snapshotOf(1)),
    /link to the backup.*snapshot restore/s,
  ],
  ['a survivor', SURVIVOR, w => lose(w, 'etcd2', 'etcd3'), /etcd1: copy the database/],
  [
    'a survivor whose database is copied',
    SURVIVOR,
    async w => {
      lose(w, 'etcd2', 'etcd3')
      await stoppedAt(w, 'Fetch the data of etcd1, revision 9', SURVIVOR)
    },
    /^$/,
  ],
  [
    'an interrupted run',
    [],
    w => stoppedAt(w, 'Stop all members', SNAPSHOT),
    /stop etcd.service.*start etcd.service/s,
  ],
  [
    'the previous data',
    ['--give-up'],
    w => stoppedAt(w, 'Start etcd with the restored data', SNAPSHOT),
    /given-up.*start etcd.service/s,
  ],
]
for (const [source, words, prepare, commands] of RESTORES)
  test(`a dry run of a restore from ${source} lists its commands, and has no effect`, async () => {
    const w = restorable()
    await prepare(w)
    const plan = await planOf(w, () => w.restore([...words, ...DRY]), w.cluster.backup.fetchTo)
    assert.match(plan.join('\n'), commands)
  })

test('a dry run of a restore lists no command for a member that it leaves out', async () => {
  const w = restorable()
  for (const machine of w.machines.values()) machine.runs = false
  w.switchOff('etcd1')
  const plan = await planOf(w, () => w.restore([...SNAPSHOT, '--without', 'etcd1', ...DRY]))
  assert.match(plan.join('\n'), / put /)
  assert.doesNotMatch(plan.join('\n'), /^etcd1|10\.0\.0\.11/m)
})

test('a dry run of 11-members lists a join and a removal, and has no effect', async () => {
  const w = restorable(5)
  lose(w, 'etcd2')
  const smaller = { ...w.cluster, members: w.cluster.members.slice(0, 4) }
  const words = [...DRY, '--confirm-cluster', w.cluster.name]
  const plan = await planOf(w, () => w.join(smaller, words), w.cluster.backup.fetchTo)
  assert.match(
    plan.join('\n'),
    /member add etcd2 .*member promote '<ID of the learner>'.*member remove.*etcd5: rename/s,
  )
})
