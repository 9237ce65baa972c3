import assert from 'node:assert/strict'
import { test } from 'node:test'
import install from '../../../../../../runbooks/01-install.ts'
import upgrade from '../../../../../../runbooks/10-upgrade.ts'
import all from '../../../../../../runbooks/all.ts'
import { put } from '../../../../../simulation/machine.ts'
import { slowTest } from '../../../../../simulation/slow.ts'
import { type Secured, secured, withEtcd } from '../../../../promises/fixture.ts'

const [OLD, NEW] = ['3.6.14', '3.6.17']
const BINARY = `/opt/etcd/${OLD}/etcd`

/** The binary of etcd2 was replaced by hand, and etcd2 runs it. */
const upgradedByHand = async (version = NEW) => {
  const w = await secured([`etcd: { version: ${OLD} }`])
  put(w.on('etcd2'), BINARY, ['0755'], { size: 7 })
  w.on('etcd2').version = version
  return w
}
const keepsBinary = (w: Secured) => w.on('etcd2').files.get(BINARY)!.size === 7

for (const [version, message] of [
  [NEW, /older than the running etcd 3.6.17/],
  ['3.7.1', /^An upgrade is not finished/],
] as const)
  for (const book of [install, all])
    test(`${book.name} refuses a binary of ${version} before its first change`, slowTest(), async () => {
      const w = await upgradedByHand(version)
      w.on('etcd1').files.delete('/etc/profile.d/etcd.sh')
      for (const words of [['--dry-run'], []]) await assert.rejects(w.run(book, words), { exit: 5, message })
      assert.deepEqual(w.log, [])
    })

test('01-install still repairs the other members', async () => {
  const w = await upgradedByHand()
  w.on('etcd1').files.delete(BINARY)
  assert.ok(await w.run(install, ['--limit', 'etcd1']))
})

test('all.ts still starts a stopped member, and leaves the newer binary', async () => {
  const w = await upgradedByHand()
  w.crash('etcd3')
  await assert.rejects(w.run(all), { exit: 5, message: /older than the running etcd/ })
  assert.deepEqual([w.on('etcd3').runs, keepsBinary(w)], [true, true])
})

test('both ways of the advice end the refusal', slowTest(), async () => {
  const w = await upgradedByHand()
  const rewind = w.savepoint()
  const versions = () => w.demo.members.map(({ name }) => w.on(name).version)
  await w.run(all, [], withEtcd(w.demo, { version: NEW }))
  assert.deepEqual(versions(), [NEW, NEW, NEW])
  rewind()
  // The installation replaces the binary of the running etcd.
  w.on('etcd2').startedWith!.push('replaced')
  await w.run(upgrade, ['--back'])
  assert.deepEqual([versions(), keepsBinary(w)], [[OLD, OLD, OLD], false])
})
