import assert from 'node:assert/strict'
import { readdirSync } from 'node:fs'
import { test } from 'node:test'
import type { Problem } from '../../../../../../lib/errors/problem.ts'
import { AFTER_DRILL } from '../../../../../../runbooks/tasks/09-restore/drill.ts'
import { adviceText } from '../../../../../simulation/advice.ts'
import { snapshotOf } from '../../../../../simulation/backups.ts'
import { simulate } from '../../../../../simulation/simulation.ts'
import { slowTest } from '../../../../../simulation/slow.ts'
import { CHAIN, PLAINTEXT } from '../../../../../simulation/started.ts'
import { restorable } from '../../../09-restore/restorable.ts'
import { holding, WRONG_PASSWORD, withRepository } from './fake-restic.ts'

const restoring = (script: string) => restorable(3, of => Object.assign(of, withRepository(script, of)))
const LATEST = ['--snapshot', 'latest']

test('a copy is restored by its name, or as latest', slowTest(), async () => {
  const copy = snapshotOf(41)
  for (const name of [copy.manifest.file, 'latest']) {
    const w = restoring(holding(copy))
    await w.restore(['--snapshot', name])
    assert.deepEqual([w.holds(copy.manifest), w.asked.length], [true, 1])
  }
})

test('a restore changes nothing after a wrong password, a damaged copy, or a copy of an empty cluster', async () => {
  for (const [script, message] of [
    [WRONG_PASSWORD, /Cannot use the restic repository/],
    [holding(snapshotOf(42)).replace('cat', 'tr m M <'), /is damaged/],
    [
      holding(snapshotOf(42, { keys: 9 }), snapshotOf(43, { clusterId: 'f', keys: 0 })),
      /after keys were deleted/,
    ],
  ] as const) {
    const w = restoring(script)
    await assert.rejects(w.restore(LATEST), message)
    const fetched = readdirSync(w.cluster.backup.fetchTo).filter(name => name !== '.gitignore')
    assert.deepEqual([w.log, fetched], [[], []])
  }
})

/** Production has the ID f. It keeps saving after a drill has started with the ID d. */
const production = snapshotOf(53, { clusterId: 'f', revision: 50, keys: 45 })
const drill = snapshotOf(52, { clusterId: 'd', revision: 900, keys: 30 })
const withDrill = holding(snapshotOf(51, { clusterId: 'f', keys: 30 }), drill, production)
const offers =
  (options = '') =>
  ({ exit, details }: Problem) => {
    const commands = adviceText(details.next).match(/(?<=09-restore.ts --snapshot )demo.*/g)
    assert.deepEqual(
      [exit, commands],
      [5, [production, drill].map(({ manifest }) => manifest.file + options)],
    )
    return true
  }

test('latest is refused if two cluster IDs were in use at the same time', slowTest(), async () => {
  const w = restoring(withDrill)
  await assert.rejects(w.restore(LATEST), offers())
  await assert.rejects(w.restore([...LATEST, '--set-up']), offers(' --set-up'))
  await w.restore(['--snapshot', 'list'])
  assert.doesNotMatch(JSON.stringify(w.events), /latest is demo/)
  assert.deepEqual(w.log, [])
  await w.restore(['--snapshot', production.manifest.file])
  assert.ok(w.holds(production.manifest))
})

test('a restore that may be a drill has no advice for production', slowTest(), async () => {
  for (const words of [[], ['--set-up']]) {
    const w = restoring(withDrill)
    await w.restore(['--snapshot', production.manifest.file, ...words])
    const isDrill = words.length > 0
    assert.equal(adviceText(w.next()) === AFTER_DRILL, isDrill, adviceText(w.next()))
    assert.equal(/brings back the users/.test(JSON.stringify(w.events)), !isDrill)
  }
})

test("latest is refused if a member has the drill's backups", async () => {
  const w = restoring(withDrill)
  w.addBackup('etcd1', drill)
  await assert.rejects(w.restore(LATEST), offers())
})

test('--from-survivor does not choose between newer backups of two cluster IDs', async () => {
  const w = restoring(withDrill)
  for (const name of ['etcd2', 'etcd3']) {
    const machine = w.machines.get(name)!
    machine.runs = false
    for (const path of machine.files.keys()) if (path.includes('.etcd/member')) machine.files.delete(path)
  }
  await assert.rejects(w.restore(['--from-survivor']), offers())
  assert.equal(w.keysOf(w.cluster.members[0]!), 'old')
})

test('a backup with a time in the future does not put its cluster ID first', async () => {
  const future = snapshotOf(54, { clusterId: 'd', at: '2999-01-01T00:00:00Z' })
  const w = restoring(holding(snapshotOf(51, { clusterId: 'f', keys: 30 }), drill, production, future))
  await assert.rejects(w.restore(LATEST), offers())
})

test("a drill does not block the latest backup on production's members", slowTest(), async () => {
  const w = restoring(withDrill)
  w.addBackup('etcd1', production)
  await w.restore(LATEST)
  assert.ok(w.holds(production.manifest))
})

test('the advice for empty members names a backup of each cluster ID', async () => {
  const w = simulate(withRepository(withDrill))
  await assert.rejects(w.run(CHAIN, PLAINTEXT), offers())
})

/** A staging copy has the member's name of production, and keeps saving after production is lost. */
const ON_OLD = { clusterId: 'f', address: '10.0.0.1' }
const ON_SPARE = { clusterId: 'd', address: '10.9.9.9' }
const adviceFor = async (w: ReturnType<typeof restoring>) =>
  adviceText((await w.restore(LATEST).catch(error => error)).details?.next)

test(
  'latest is refused if its cluster ID is new and has other machines, and the advice has the addresses',
  slowTest(),
  async () => {
    const staging = [snapshotOf(31, ON_SPARE), snapshotOf(33, { ...ON_SPARE, clusterId: 'e' })]
    for (const copies of [staging.slice(0, 1), staging, [snapshotOf(32, ON_OLD), staging[0]!]])
      assert.match(
        await adviceFor(restoring(holding(snapshotOf(30, ON_OLD), ...copies))),
        /not a recommendation.*\nID f, saved .* on etcd1 at 10.0.0.1,.*\nID [de], .* at 10.9.9.9,/s,
      )
  },
)

test('latest follows a restore on the same machines, and new machines after a week', slowTest(), async () => {
  for (const earlier of [{ address: ON_SPARE.address }, { at: '2026-11-13T10:00:00Z' }]) {
    const current = snapshotOf(35, ON_SPARE)
    const w = restoring(holding(snapshotOf(34, { ...ON_OLD, ...earlier }), current))
    await w.restore(LATEST)
    assert.match(w.asked.join(), /saved 2026-11-21 10:35 UTC on etcd1 at 10.9.9.9/)
  }
})

test('the ID of the running cluster is marked, and comes first', async () => {
  const running = snapshotOf(37, { ...ON_OLD, clusterId: '1' })
  const w = restoring(holding(snapshotOf(36, ON_SPARE), running, snapshotOf(38, ON_SPARE)))
  assert.match(await adviceFor(w), /\nID 1 \(running on your members\), .*\nID d, /s)
  await w.restore(['--snapshot', 'list'])
  assert.match(JSON.stringify(w.events), /running on your members/)
})

test("a broken repository does not block a member's backup, but a newer copy does", slowTest(), async () => {
  const [broken, ahead] = [restoring(WRONG_PASSWORD), restoring(holding(snapshotOf(45, { revision: 6 })))]
  for (const w of [broken, ahead]) w.addBackup('etcd1', snapshotOf(44))
  await broken.restore(LATEST)
  assert.match(JSON.stringify(broken.events), /copies are left out.*password is wrong/)
  await assert.rejects(ahead.restore(LATEST), /restic repository has a backup with a higher revision/)
})
