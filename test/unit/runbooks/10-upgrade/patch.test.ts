import assert from 'node:assert/strict'
import { test } from 'node:test'
import cluster from '../../../../runbooks/04-cluster.ts'
import upgrade from '../../../../runbooks/10-upgrade.ts'
import all from '../../../../runbooks/all.ts'
import { adviceText } from '../../../simulation/advice.ts'
import { killedRuns, moments, rewinding } from '../../../simulation/kill.ts'
import { slowTest } from '../../../simulation/slow.ts'
import { restarted, secured, withEtcd } from '../../promises/fixture.ts'
import { findingsOf, refusal } from '../etcd/launcher/guards/fixture.ts'

const [OLD, NEW] = ['3.6.14', '3.6.17']

const running = async (version: string) => {
  const w = await secured([`etcd: { version: ${version} }`])
  const versions = () => w.demo.members.map(({ name }) => w.on(name).version)
  return { ...w, versions, wanting: (version: string) => withEtcd(w.demo, { version }) }
}

test('a patch release is installed one member at a time, also after a kill', slowTest(), async () => {
  const w = await running(OLD)
  const rewind = w.savepoint()
  assert.ok(await w.run(upgrade, ['--dry-run'], w.wanting(NEW)))
  await w.run(upgrade, [], w.wanting(NEW))
  assert.deepEqual(
    [w.versions(), restarted(w)],
    [
      [NEW, NEW, NEW],
      ['etcd2', 'etcd3', 'etcd1'],
    ],
  )
  assert.deepEqual(w.asked, [`Members restart one at a time. Upgrade etcd2, etcd3, etcd1 to etcd ${NEW}?`])
  const points = moments(w.log.length, 7)
  assert.equal(await w.run(all, [], w.wanting(NEW)), 0)
  rewind()
  for await (const { at } of killedRuns(points, rewinding(w), w => w.run(upgrade, [], w.wanting(NEW)))) {
    await w.run(upgrade, [], w.wanting(NEW))
    assert.deepEqual(w.versions(), [NEW, NEW, NEW], `killed after ${at} commands`)
  }
})

test(
  'a patch release has one canary, which is rolled back even after it has crashed',
  slowTest(),
  async () => {
    const w = await running(OLD)
    await w.run(upgrade, ['--canary'], w.wanting(NEW))
    assert.equal(await w.run(upgrade, ['--canary'], w.wanting(NEW)), 0)
    assert.deepEqual(w.versions(), [OLD, NEW, OLD])
    assert.match(JSON.stringify(w.events), /3.6.17 does not run on etcd3, etcd1 yet/)
    w.crash('etcd2')
    assert.match(await refusal(w, upgrade, ['--canary'], w.wanting(NEW)), /^etcd2 does not serve/)
    await w.run(upgrade, ['--back'])
    await w.run(cluster)
    assert.deepEqual(w.versions(), [OLD, OLD, OLD])
  },
)

test('an old inventory undoes a patch release only with --back', slowTest(), async () => {
  const w = await running(NEW)
  const old = w.wanting(OLD)
  for (const book of [all, cluster, upgrade]) {
    const { exit, message, details } = await w.run(book, ['--yes'], old).catch(error => error)
    assert.equal(exit, 5, book.name)
    assert.match(adviceText([message, details.next]), /older than the running etcd 3.6.17.*--back$/s)
  }
  assert.deepEqual(restarted(w), [])
  assert.match((await findingsOf(w, old)).join(), /warn version: .*inventory may be old.*--back/s)
  await w.run(upgrade, ['--back'], old)
  assert.deepEqual(w.versions(), [OLD, OLD, OLD])
  assert.doesNotMatch(w.log.join('\n'), /downgrade enable|start etcd-backup/)
})

test(
  'an older patch release starts stopped members, because the newer one may be the cause',
  slowTest(),
  async () => {
    const w = await running(NEW)
    for (const { name } of w.demo.members) w.crash(name)
    await w.run(all, ['--yes'], w.wanting(OLD))
    assert.deepEqual(w.versions(), [OLD, OLD, OLD])
  },
)

test('a member that is down and has the old version fails the run, also a dry run', slowTest(), async () => {
  const w = await running(OLD)
  await w.run(upgrade, ['--canary'], w.wanting(NEW))
  for (const name of ['etcd1', 'etcd3']) w.on(name).version = NEW
  w.crash('etcd3')
  for (const words of [['--dry-run'], []])
    await assert.rejects(w.run(upgrade, words, w.wanting(NEW)), {
      exit: 5,
      message: 'etcd 3.6.17 is not verified on etcd3',
    })
  await w.run(cluster, [], w.wanting(NEW))
  await w.run(upgrade, [], w.wanting(NEW))
})

test('the run fails if a member reports another version than its unit names', async () => {
  const w = await running(NEW)
  w.on('etcd3').version = OLD
  await assert.rejects(w.run(upgrade), { exit: 1, message: /but etcd3 runs 3.6.14$/ })
})
