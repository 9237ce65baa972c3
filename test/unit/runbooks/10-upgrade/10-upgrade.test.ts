import assert from 'node:assert/strict'
import { test } from 'node:test'
import { directory } from '../../../../lib/resources/directories.ts'
import type { Run, Runbook } from '../../../../lib/steps/run.ts'
import { unpackedRelease } from '../../../../runbooks/01-install.ts'
import startCluster, { settingsAndUnit } from '../../../../runbooks/04-cluster.ts'
import pki from '../../../../runbooks/05-pki.ts'
import upgrade from '../../../../runbooks/10-upgrade.ts'
import { listManifests, type Manifest } from '../../../../runbooks/etcd/backup/manifest.ts'
import { settingsOf } from '../../../../runbooks/tasks/04-cluster/settings.ts'
import { adviceText } from '../../../simulation/advice.ts'
import { manifestAt } from '../../../simulation/backups.ts'
import { cluster, clusterOf } from '../../../simulation/cluster-spec.ts'
import { runningEtcd } from '../../../simulation/etcd.ts'
import { killedRuns, moments, rewinding } from '../../../simulation/kill.ts'
import { put } from '../../../simulation/machine.ts'
import { needs } from '../../../simulation/needs.ts'
import { MEMBERS, providedCertificates } from '../../../simulation/pki/openssl.ts'
import { simulate } from '../../../simulation/simulation.ts'
import { slowTest } from '../../../simulation/slow.ts'
import { skipWaits } from '../../promises/fixture.ts'

const NEXT = cluster({ version: '3.6.17' })

/** Three members without a recent raft snapshot. After `downgrade enable`, they need a few polls to convert their data. */
const started = async (spec = cluster(), backup?: Manifest, v2Key?: string) => {
  let polls = 0
  const w = simulate(spec, {
    functions: { 'systemctl start etcd-backup.service': () => {} },
    output: (m, script): string | undefined => {
      if (script === listManifests(spec)) return backup && JSON.stringify(backup)
      // The snapshot stays after a restart with other settings.
      if (m.loaded?.includes('snapshot-count: 1\n')) put(m, '1.snap', [])
      if (script.startsWith('has_raft_snapshot') && m.files.has('1.snap')) return '1.snap'
      if (script.startsWith('first_v2_key') && m.files.has('1.snap')) return v2Key
      if (script.includes('endpoint status') && w.log.some(line => line.includes('downgrade enable')))
        return `"enabled":true,"storageVersion":"${++polls > 4 ? '3.5.0' : '3.6.0'}"`
      if (script === 'etcdctl endpoint status -w json') return '"storageVersion":"3.6.0"'
    },
  })
  if (spec.pki.from) await w.run(pki)
  await w.run(({ ensure, members }) =>
    ensure('Start', members, async host => [
      directory(spec.install.directory),
      unpackedRelease,
      ...(await settingsOf(settingsAndUnit, !spec.pki.from)(host)),
      runningEtcd,
    ]),
  )
  w.log.length = 0
  const versions = () => [...w.machines.values()].map(({ version }) => version).join(' ')
  const ran = (command: string) =>
    w.log
      .filter(line => line.includes(command))
      .map(line => line.split(':')[0])
      .join(' ')
  return { ...w, versions, ran, polls: () => polls }
}

/** 10-upgrade without 07 and 08, which have their own tests. */
const upgradeWith = (replace: (run: Run) => Partial<Omit<Run, 'options'>> = () => ({})): Runbook => ({
  ...upgrade,
  script: run => {
    const include: Run['include'] = async (part, variables) => {
      if (part.number === '01') await run.include(part, variables)
    }
    return upgrade.script({ ...run, include, ...replace(run) })
  },
})
const runbook = upgradeWith()

test(
  'members are upgraded one at a time after a backup and raft snapshots, also after a kill',
  slowTest(),
  async () => {
    const whole = await started()
    assert.ok(await whole.run(runbook, ['--dry-run'], NEXT))
    assert.equal(whole.log.length, 0)
    await whole.run(runbook, [], NEXT)
    assert.match(
      whole.log.find(line => /systemctl start etcd-backup|systemctl restart/.test(line))!,
      /^etcd2: systemctl start etcd-backup/,
    )
    assert.equal(whole.ran('systemctl restart'), 'etcd2 etcd3 etcd1 etcd1 etcd3 etcd2')
    assert.equal(whole.counts.leastUp, 2)
    const points = moments(whole.log.length, 13)
    for await (const { w, at } of killedRuns(points, rewinding(await started()), w =>
      w.run(runbook, [], NEXT),
    )) {
      await w.run(runbook, [], NEXT)
      assert.equal(w.versions(), '3.6.17 3.6.17 3.6.17', `killed after ${at} commands`)
      assert.equal(await w.run(runbook, [], NEXT), 0)
    }
  },
)

test('a rehearsal creates a new install.directory that the etcd user can enter', async () => {
  const w = await started(cluster(), manifestAt('06:00', { clusterId: '7' }))
  w.quitAt('Start a scratch etcd with the snapshot')
  const moved = { ...NEXT, install: { ...NEXT.install, directory: '/srv/etcd' } }
  await assert.rejects(w.run(runbook, ['--rehearse', '--confirm'], moved))
  assert.match(w.log.join('\n'), /etcd1: make_directory \/srv\/etcd 0755 .*etcd1: move_verified_binaries/s)
})

test('a canary is upgraded alone, and can be rolled back', slowTest(), async () => {
  const w = await started()
  await w.run(runbook, ['--canary'], NEXT)
  assert.equal(await w.run(runbook, ['--canary'], NEXT), 0)
  assert.match(JSON.stringify(w.events), /etcd1 runs etcd 3\.6\.17, etcd2 and etcd3 run etcd 3\.5\.33/)
  for (const inventory of [NEXT, cluster()])
    await assert.rejects(w.run(startCluster, [], inventory), { exit: 5, message: /upgrade is not finished/ })
  assert.equal(w.versions(), '3.6.17 3.5.33 3.5.33')
  await w.run(runbook, ['--back'])
  assert.deepEqual([w.versions(), w.ran('downgrade')], ['3.5.33 3.5.33 3.5.33', ''])
})

test('the first question shows the settings that change together with the version', async () => {
  const w = await started()
  w.closeTerminal()
  const edited = cluster({ version: '3.6.17', config: { 'max-txn-ops': 64 } })
  await assert.rejects(w.run(runbook, [], edited), { exit: 2 })
  assert.match(JSON.stringify(w.events.filter(({ event }) => event === 'plan')), /\+max-txn-ops: 64/)
})

test('a canary that is down is rolled back too', async () => {
  const w = await started()
  await w.run(runbook, ['--canary'], NEXT)
  w.crash('etcd1')
  await w.run(runbook, ['--back'])
  assert.match(
    w.machines.get('etcd1')!.files.get('/etc/systemd/system/etcd.service')!.text!,
    /3\.5\.33.etcd /,
  )
})

test(
  'the advice for v2 keys in the new raft snapshot also removes snapshot-count: 1',
  slowTest(),
  async () => {
    const w = await started(cluster(), undefined, '/old')
    const { message, details } = await w.run(runbook, [], NEXT).catch(error => error)
    assert.match(`${message} ${adviceText(details.next)}`, /v2 store.*snapshot-count: 1.*04-cluster.ts$/s)
    await w.run(startCluster)
    assert.doesNotMatch(w.state(), /snapshot-count/)
  },
)

test(
  'an upgrade that ends early, or is rolled back, names the snapshot-count that it leaves',
  slowTest(),
  async () => {
    const w = await started()
    w.quitAt('Upgrade followers')
    await assert.rejects(w.run(runbook, ['--confirm'], NEXT), { exit: 130 })
    assert.match(JSON.stringify(w.events), /snapshot-count: 1 stays on etcd1, etcd2, etcd3.*04-cluster/)
    await w.run(runbook, ['--canary'], NEXT)
    w.events.length = 0
    await w.run(runbook, ['--back'])
    assert.match(JSON.stringify(w.events), /snapshot-count: 1 stays on etcd\d, etcd\d\b[^,].*04-cluster/)
  },
)

test('a member that does not answer is named before the versions are judged', async () => {
  const w = await started()
  w.crash('etcd3')
  await assert.rejects(w.run(runbook, ['--back'], cluster({ version: '3.4.45' })), /etcd3 does not serve/)
})

test('each run takes a new backup on the old version, and only the last question warns about rollback', async () => {
  const w = await started()
  await w.run(runbook, ['--canary'], NEXT)
  assert.doesNotMatch(w.asked.join(), /rollback/)
  await w.run(runbook, [], NEXT)
  assert.deepEqual([w.versions(), w.ran('/.manual')], ['3.6.17 3.6.17 3.6.17', 'etcd2 etcd3'])
  assert.match(w.asked.at(-1)!, /^Simple rollback ends with this last member/)
})

test('a slow peer connection rolls back a follower, but never the last member', async () => {
  const checksPeers: boolean[] = []
  const rolling: Run['rolling'] = async (title, _hosts, _resources, { unavailable }) => {
    if (title.startsWith('Upgrade')) checksPeers.push(unavailable !== undefined)
  }
  const withoutRestarts = upgradeWith(() => ({ rolling }))
  await assert.rejects((await started()).run(withoutRestarts, [], NEXT), /etcd1 runs 3.5.33/)
  assert.deepEqual(checksPeers, [true, false])
})

for (const step of ['Write a raft snapshot on the current version', 'Upgrade followers'])
  test(`quitting at “${step}” upgrades no member`, async () => {
    const w = await started()
    w.quitAt(step)
    await assert.rejects(w.run(runbook, ['--confirm'], NEXT), { exit: 130 })
    assert.equal(w.versions(), '3.5.33 3.5.33 3.5.33')
  })

test('a downgrade is enabled once, and waits until all members have converted their data', async () => {
  const w = await started(NEXT)
  w.quitAt('Downgrade the members')
  await assert.rejects(w.run(runbook, ['--back', '--confirm'], cluster()), { exit: 130 })
  assert.equal(w.polls(), 9)
  await w.run(runbook, ['--back'], cluster())
  assert.deepEqual([w.ran('downgrade validate 3.5'), w.ran('downgrade enable 3.5')], ['etcd1', 'etcd1'])
  assert.equal(w.versions(), '3.5.33 3.5.33 3.5.33')
})

test('a member that is down blocks the start of an upgrade, and is reported after it', async () => {
  const w = await started()
  w.crash('etcd3')
  await assert.rejects(w.run(runbook, [], NEXT), { exit: 5, message: /^etcd3/ })
  await w.run(runbook)
  assert.match(JSON.stringify(w.events), /Skipped members that are down: etcd3/)
})

for (const [words, inventory] of [
  [[], NEXT],
  [['--back'], cluster()],
] as const)
  test(`a member that comes back during the run also gets etcd ${inventory.etcd.version}`, async () => {
    const w = await started()
    w.quitAt('Upgrade the last member (simple rollback ends here)')
    if (words.length) await assert.rejects(w.run(runbook, ['--confirm'], NEXT), { exit: 130 })
    else await w.run(runbook, ['--canary'], NEXT)
    const etcd3 = w.machines.get('etcd3')!
    etcd3.runs = false
    const returning = upgradeWith(run => ({
      rolling: (title, ...rest) => {
        etcd3.runs ||= /^(Up|Down)grade/.test(title)
        run.cluster.facts.clear()
        return run.rolling(title, ...rest)
      },
    }))
    await w.run(returning, [...words], inventory)
    assert.equal(etcd3.version, inventory.etcd.version)
  })

for (const [machine, message] of [
  [{ size: 2e9 }, /too full for a version change: 2.0 GB of 2.1 GB/],
  [{ free: 100e6 }, /a version change needs 138 MB/],
  [{ free: 200e6 }, /for its next backup, but needs 296 MB/],
] as const)
  test(`nothing is installed on a member with ${JSON.stringify(machine)}`, async () => {
    const w = await started()
    Object.assign([...w.machines.values()][2]!, machine)
    for (const words of [[], ['--dry-run']])
      await assert.rejects(w.run(runbook, words, NEXT), { exit: 5, message })
    // 08-backup would refuse, because the new version is not installed yet.
    assert.match(
      adviceText((await w.run(runbook, [], NEXT).catch(error => error)).details.next),
      /same command again$/,
    )
    assert.deepEqual(w.log, [])
  })

test('a downgrade is not enabled if a disk is too small', async () => {
  const w = await started(NEXT)
  w.machines.get('etcd3')!.free = 100e6
  await assert.rejects(w.run(runbook, ['--back'], cluster()), { exit: 5, message: /a version change needs/ })
  assert.deepEqual(w.log, [])
})

test('no member restarts if a member goes down or an alarm is raised while the question is open', async t => {
  const five = clusterOf(5)
  const w = await started(five)
  const rewind = w.savepoint()
  skipWaits(t)
  for (const [happen, message] of [
    [() => w.crash('etcd5'), /etcd5 does not serve/],
    [() => Object.assign(w.database, { alarm: true }), /raised an alarm/],
  ] as const) {
    rewind()
    w.onAsked(happen)
    await assert.rejects(w.run(runbook, [], { ...five, etcd: NEXT.etcd }), { exit: 5, message })
    assert.equal(w.ran('systemctl restart'), '')
  }
})

test('a downgrade asks before it converts the data', async () => {
  const w = await started(NEXT)
  w.closeTerminal()
  await assert.rejects(w.run(runbook, ['--back'], cluster()), {
    exit: 2,
    message: /Downgrade etcd2, etcd3, etcd1/,
  })
  assert.deepEqual(w.log, [])
})

test('an upgrade that would remove allowed-cn is refused before any change', needs('openssl'), async () => {
  const { certs, demo } = providedCertificates()
  for (const name of MEMBERS) certs.member(name, { subject: '/CN=members' })
  const w = await started({ ...cluster(), pki: demo().pki })
  certs.member('etcd4', { subject: '/CN=members' })
  await assert.rejects(w.run(runbook, [], { ...NEXT, pki: demo().pki }), { message: /cannot distinguish/ })
  assert.deepEqual(w.log, [])
})
