import assert from 'node:assert/strict'
import { test } from 'node:test'
import install from '../../../../../../runbooks/01-install.ts'
import unit from '../../../../../../runbooks/02-unit.ts'
import cluster from '../../../../../../runbooks/04-cluster.ts'
import all from '../../../../../../runbooks/all.ts'
import type { ClusterSpec } from '../../../../../../runbooks/etcd/inventory/cluster.ts'
import { configFile, unitFile } from '../../../../../../runbooks/etcd/inventory/paths.ts'
import { DEFAULT_VERSION } from '../../../../../../runbooks/etcd/inventory/releases.ts'
import { loaded, withLines } from '../../../../../simulation/inventory.ts'
import { slowTest } from '../../../../../simulation/slow.ts'
import { edited, type Secured, withEtcd } from '../../../../promises/fixture.ts'
import { restorable } from '../../../09-restore/restorable.ts'
import { findingsOf, freshCluster, refusal } from './fixture.ts'
import { ALL, loseData, removeFiles, stop } from './states.ts'

// Outside 10-upgrade and a restore, a member with data keeps its minor version.

const newer = ({ demo }: Secured) => withEtcd(demo, { version: '3.7.1' })
const minors = (w: Secured) => ALL.map(name => w.on(name).runs && w.on(name).version!.slice(0, 3))

const setProgram = (w: Pick<Secured, 'machines'>, at: number, program: string) => {
  const file = [...w.machines.values()][at]!.files.get(unitFile)!
  Object.assign(file, {
    text: file.text!.replace(/^ExecStart=\S+/m, `ExecStart=${program}`),
    sha256: program,
  })
}

/** etcd1 and etcd2 have 3.7, and etcd3 still has 3.6. */
const halfUpgraded = async () => {
  const w = await freshCluster()
  for (const at of [0, 1]) {
    setProgram(w, at, '/opt/etcd/3.7.1/etcd')
    w.on(ALL[at]!).version = '3.7.1'
  }
  await w.run(install, [], newer(w))
  return w
}

for (const lost of [[], [unitFile]])
  test(
    `01, 02 and 04 do not upgrade a stopped cluster${lost.length ? ' that lacks a unit' : ''}`,
    slowTest(),
    async () => {
      const w = await freshCluster()
      stop(w)
      removeFiles(w, 'etcd2', ...lost)
      for (const book of [install, unit]) await w.run(book, [], newer(w))
      assert.match(JSON.stringify(w.events), /etcd2 keeps etcd 3\.6/)
      assert.match(await refusal(w, cluster, [], newer(w)), /has the data of etcd 3\.6/)
      await w.run(all)
      assert.deepEqual(minors(w), ['3.6', '3.6', '3.6'])
    },
  )

for (const book of [cluster, all])
  for (const [stopped, isNewer] of [
    [ALL, true],
    [ALL, false],
    [['etcd3'], true],
  ] as const)
    test(
      `with the ${isNewer ? 'new' : 'old'} version, ${book.name} starts ${stopped} and leaves an upgrade half done`,
      slowTest(),
      async () => {
        const w = await halfUpgraded()
        stop(w, [...stopped])
        const inventory = edited(isNewer ? newer(w) : w.demo)
        await assert.rejects(w.run(book, [], inventory), { exit: 5, message: /^An upgrade is not finished/ })
        assert.deepEqual(minors(w), ['3.7', '3.7', '3.6'])
        assert.doesNotMatch(w.on(isNewer ? 'etcd3' : 'etcd1').files.get(configFile)!.text!, /count: 5000/)
      },
    )

test('status reports a half-done upgrade of stopped members', async () => {
  const w = await halfUpgraded()
  stop(w)
  assert.match((await findingsOf(w, newer(w))).join(), /upgrade is half done.* etcd3 will start etcd 3\.6/)
})

/** Stopped members with the packages of these versions. The package lists offer 3.7.1. */
const packaged = async (...versions: string[]) => {
  const w = await freshCluster()
  stop(w)
  for (const [at, name] of ALL.entries()) {
    setProgram(w, at, '/usr/bin/etcd')
    w.write(name, '/usr/bin/etcd', '', '0755')
    w.answers[`${name} output /usr/bin/etcd --version`] =
      `etcd Version: ${versions[at]}\nGit SHA: Not provided`
    w.answers[`${name} output installed_packages`] = `manager apt\ninstalled etcd ${versions[at]}-1 hi`
    w.answers[`${name} output available_versions`] = 'available etcd 3.7.1-1'
  }
  const inventory = {
    ...newer(w),
    install: { ...w.demo.install, from: 'package' as const, packages: ['etcd'] },
  }
  /** The members on which a runbook would install packages. */
  const installsOn = async (book: typeof unit) => {
    await w.run(book, ['--dry-run'], inventory)
    const changes = w.events.flatMap(event => (event.event === 'step-end' && event.changes) || [])
    return changes.flatMap(({ host, what }) => (what === 'packages of etcd' ? host : []))
  }
  return { w, installsOn }
}

test('01 installs the packages of another minor version only on a member without data', async () => {
  const { w, installsOn } = await packaged('3.6.17', '3.6.17', '3.6.17')
  loseData(w, ['etcd3'])
  assert.deepEqual(await installsOn(install), ['etcd3'])
})

test('04 gives stopped members the packages of a patch release, but not of another minor version', async () => {
  const { installsOn } = await packaged('3.7.0', '3.7.0', '3.6.17')
  assert.deepEqual(await installsOn(cluster), ['etcd1', 'etcd2'])
})

test('a member of another minor version joins with etcd.version once its data is renamed', async () => {
  const w = restorable()
  const etcd3 = w.machines.get('etcd3')!
  setProgram(w, 2, '/opt/etcd/3.4.45/etcd')
  etcd3.runs = false
  etcd3.files.delete('/var/lib/etcd/etcd3.etcd/member/wal')
  await w.join()
  assert.match(etcd3.files.get(unitFile)!.text!, /^ExecStart=.opt.etcd.3\.5\.33.etcd /m)
  assert.match(w.log.join('\n'), /rename_data.*put_file \S+etcd.service.*systemctl start etcd.service/s)
})

test('a cluster that is older than the default gets both ways, also while a member is down', async () => {
  const w = await freshCluster()
  const byDefault = withEtcd(w.demo, { version: DEFAULT_VERSION })
  const line = '\netcd: { version: 3.6.17 }'
  const whole = await refusal(w, all, [], byDefault)
  assert.ok(whole.includes('zx runbooks/10-upgrade.ts\n') && whole.endsWith(line), whole)
  assert.ok((await findingsOf(w, byDefault)).some(one => one.includes('10-upgrade') && one.includes(line)))
  stop(w, ['etcd3'])
  assert.match(await refusal(w, all, [], byDefault), /version: 3.6.17 }\n.*all members serve.*10-upgrade/)
})

test('each run and status warn while a member lets a client read outside of its prefix', async () => {
  const w = await freshCluster()
  const { access } = loaded(withLines('access: { billing: /billing/ }'))[0]!
  const byDefault = { ...withEtcd(w.demo, { version: DEFAULT_VERSION }), access }
  const warns = async (inventory: ClusterSpec) => {
    w.events.length = 0
    await w.run(install, ['--dry-run'], inventory).catch(() => {})
    return JSON.stringify(w.events).includes('etcd 3.6.17 lets a client read')
  }
  assert.equal(await warns(byDefault), true)
  assert.equal(await warns({ ...byDefault, authentication: false }), false)
  assert.equal(await warns({ ...byDefault, access: {} }), false)

  // status reads whether authentication is on, because no run switches it off.
  const leak = /warn prefix-leak: etcd 3.6.17 lets a client read/
  for (const name of ALL) w.answers[`${name} output auth_state`] = 'off'
  assert.doesNotMatch((await findingsOf(w, byDefault)).join(), leak)
  for (const name of ALL) w.answers[`${name} output auth_state`] = 'on'
  for (const inventory of [byDefault, { ...w.demo, access, authentication: false }])
    assert.match((await findingsOf(w, inventory)).join(), leak)

  // 10-upgrade refuses while a member is down.
  stop(w, ['etcd3'])
  const findings = (await findingsOf(w, byDefault)).join()
  assert.match(findings, leak)
  assert.doesNotMatch(findings, /10-upgrade\.ts/)
})
