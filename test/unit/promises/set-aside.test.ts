import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setAside } from '../../../runbooks/etcd/service/set-aside.ts'
import { adviceText } from '../../simulation/advice.ts'
import { snapshotOf } from '../../simulation/backups.ts'
import { comparing } from '../runbooks/09-restore/comparing.ts'
import { restorable } from '../runbooks/09-restore/restorable.ts'
import type { Restorable } from './fixture.ts'

const REPLACE = ['--replace', 'etcd3']
const remarks = (w: Restorable) => w.events.filter(one => one.event === 'note' || one.event === 'warning')
const risks = (w: Restorable) => remarks(w).flatMap(one => (one.kind === 'writes-at-risk' ? one.message : []))
const advice = (w: Restorable) => adviceText(remarks(w).map(({ next }) => next))

/** Three members. The keys of etcd1 and etcd2 have the hash 1. */
const withHash = (ofThird?: number) => {
  const w = restorable()
  w.hashes = { etcd1: 1, etcd2: 1, etcd3: ofThird }
  return w
}

/** etcd3 has data, but is no longer a member. */
const withOutsider = () => {
  const w = restorable()
  w.listed.get('old')!.delete('etcd3')
  w.machines.get('etcd3')!.runs = false
  return w
}

test('nothing is at risk if the cluster has all writes of the member', async () => {
  const w = withHash(1)
  await w.join(w.cluster, REPLACE)
  assert.deepEqual([risks(w), w.asked.length], [[], 1])
  assert.doesNotMatch(advice(w), /--database/)
})

for (const [what, hash, expected] of [
  ['differs', 2, /^The data of etcd3 differs.* only etcd3 has are discarded\.$/],
  ['cannot be compared', undefined, /^The data of etcd3 cannot be compared[^.]*\.$/],
] as const)
  test(`the plan and the only question name data that ${what}`, async () => {
    const [plan, w] = [withHash(hash), withHash(hash)]
    await plan.join(plan.cluster, [...REPLACE, '--dry-run'])
    assert.match(risks(plan).join(), expected)
    await w.join(w.cluster, REPLACE)
    assert.equal(w.asked.length, 1)
    assert.match(w.asked[0]!.split('\n').at(-1)!, expected)
    const [, database] = /--all-keys --only-deleted --database etcd3:(\S+)\/snap\/db/.exec(advice(w))!
    assert.equal(w.machines.get('etcd3')!.files.get(database!)?.text, 'old')
  })

test('--yes alone does not rename the data of a member that joins', async () => {
  const w = withOutsider()
  w.closeTerminal()
  await assert.rejects(w.join(w.cluster, ['--yes']), { exit: 2, message: /etcd3 cannot be compared/ })
  assert.deepEqual(w.log, [])
  w.events.length = 0
  await w.join(w.cluster, ['--confirm-cluster', w.cluster.name])
  assert.equal(risks(w).length, 1)
})

test('data that appears while the question is open gets its own question', async () => {
  const w = withOutsider()
  const data = '/var/lib/etcd/etcd3.etcd/member'
  for (const path of [data, `${data}/wal`]) w.machines.get('etcd3')!.files.delete(path)
  w.onAsked(() => w.write('etcd3', data, 'old'))
  await w.join()
  assert.deepEqual(
    w.asked.map(question => question.includes('cannot be compared')),
    [false, true],
  )
})

test('a member that leaves gets a second question only if its data differs', async () => {
  for (const [hash, questions] of [
    [1, 1],
    [undefined, 1],
    [2, 2],
  ]) {
    const w = withHash(hash)
    await w.join({ ...w.cluster, members: w.cluster.members.slice(0, 2) })
    assert.deepEqual([w.asked.length, risks(w).length], [questions, hash === 1 ? 0 : 1])
  }
})

test('a restore asks once, and names each member whose data it renames', async () => {
  const w = restorable()
  w.addBackup('etcd2', snapshotOf(0, { clusterId: '1' }))
  await w.restore(['--snapshot', 'latest'])
  assert.equal(w.asked.length, 1)
  assert.match(risks(w).join(), /snapshot lacks .* etcd1, etcd2, etcd3\.$/)
  assert.equal(advice(w).match(/--database/g)?.length, 3)
})

test('--database restores keys from a file on a member, and refuses any other value', async () => {
  const w = comparing({ deleted: 1 })
  const restore = (value: string) => w.restore(['--all-keys', '--database', value])
  for (const value of ['etcd9:/old/db', 'etcd3:db', '/old/db'])
    await assert.rejects(restore(value), { exit: 2 })
  await assert.rejects(restore('etcd3:/old/db'), { exit: 1, message: /no database \/old\/db on etcd3/ })
  w.write('etcd3', '/old/db', 'keys')
  await restore('etcd3:/old/db')
  assert.match(w.log.join('\n'), /etcd3: [^\n]*snapshot restore \/old\/db --skip-hash-check.*for_each_batch/s)
})

test('renamed data without keys is an error only for a prefix', async () => {
  const w = comparing({ new: 1 })
  w.write('etcd3', '/old/db', 'empty')
  await w.restore(['--all-keys', '--database', 'etcd3:/old/db'])
  await assert.rejects(w.restore(['--keys', '/a/', '--database', 'etcd3:/old/db']), /no keys under/)
})

test('a risk is not shown above the question that names it, but has its event after any answer', async () => {
  const [w, unanswered] = [withHash(2), withHash(2)]
  w.onAsked(() => assert.deepEqual(risks(w), []))
  await w.join(w.cluster, REPLACE)
  unanswered.closeTerminal()
  await assert.rejects(unanswered.join(unanswered.cluster, REPLACE), { exit: 2 })
  assert.deepEqual([risks(w).length, risks(unanswered).length], [1, 1])
})

test('data that no earlier question named needs the name of the cluster before it is renamed', async () => {
  const w = restorable()
  await w.run(run => setAside(run, run.members, { timestamp: '20260101T000000Z', kept: 'the snapshot' }))
  assert.match(w.askedByName.join(), /renamed data of etcd1, etcd2, etcd3/)
})
