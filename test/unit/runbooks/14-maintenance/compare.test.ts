import assert from 'node:assert/strict'
import { test } from 'node:test'
import maintenance from '../../../../runbooks/14-maintenance.ts'
import { readStatus } from '../../../../runbooks/etcd/health/status/status.ts'
import { startedLink } from '../../../../runbooks/etcd/inventory/paths.ts'
import { cluster } from '../../../simulation/cluster-spec.ts'
import { started } from '../../../simulation/started.ts'

/** A cluster above 100 MB that has not compacted since its start. */
const large = async (hashes: Record<string, number> = {}, logged = '') => {
  const w = await started(cluster(), {
    output: (_, script) => (script.startsWith('last_compaction_hash') ? logged : undefined),
    functions: {
      'etcdctl endpoint hashkv': (_, words, { name }) =>
        w.database.compacted === 7 && words.includes('7')
          ? 'required revision has been compacted'
          : { stdout: `"revision":7,"hash":${hashes[name] ?? 1},"compact_revision":-1` },
    },
  })
  for (const machine of w.machines.values()) machine.size = 2e8
  w.database.used = 2e8
  const findings = async () => {
    let kinds: string[] = []
    await w.run(async run => {
      kinds = (await readStatus(run.cluster)).findings.map(({ kind }) => kind)
    })
    return kinds.filter(kind => /compared|different/.test(kind))
  }
  return { ...w, findings, hashed: () => w.log.filter(line => line.includes('hashkv')).length }
}

test('status warns that a large database was not compared, until maintenance has compared it', async () => {
  const w = await large()
  assert.deepEqual(await w.findings(), ['not-compared'])
  await w.run(maintenance)
  assert.equal(w.hashed(), 3)
  assert.deepEqual(await w.findings(), [])
  assert.equal(await w.run(maintenance), 0)
})

test('the hashes of maintenance count until a restart, and for a week', async t => {
  const w = await large()
  await w.run(maintenance)
  const link = [...w.machines.values()][0]!.files.get(startedLink)!
  link.target = 'another'
  assert.deepEqual(await w.findings(), ['not-compared'])
  await w.run(maintenance)
  assert.deepEqual(await w.findings(), [])
  t.mock.timers.enable({ apis: ['Date'], now: Date.now() + 8 * 86_400_000 })
  assert.deepEqual(await w.findings(), ['not-compared'])
})

test('maintenance fails on different data, and status then has the choices', async () => {
  const w = await large({ etcd3: 2 })
  await assert.rejects(w.run(maintenance), { exit: 1, message: 'The members have different data' })
  assert.deepEqual(await w.findings(), ['different-data'])
  await assert.rejects(w.run(maintenance), { exit: 5, message: /You must choose which data to keep/ })
})

test('no member is defragmented before the data is compared', async () => {
  const w = await large({ etcd3: 2 })
  for (const machine of w.machines.values()) machine.size = 1e9
  await assert.rejects(w.run(maintenance), /different data/)
  assert.doesNotMatch(w.log.join(), /defrag/)
})

test('equal hashes of an earlier compaction do not hide a difference that --compare has found', async () => {
  const w = await large({ etcd3: 2 }, '"hash":1,"revision":5,"compact-revision":3')
  assert.equal(await w.run(maintenance), 0)
  await assert.rejects(w.run(maintenance, ['--compare']), /different data/)
  assert.deepEqual(await w.findings(), ['different-data'])
})

test('a cluster without writes since its last compaction is compared', async () => {
  const w = await large()
  w.database.compacted = 7
  await w.run(maintenance)
  assert.deepEqual(await w.findings(), [])
})

test('a full cluster gets its space back without a comparison', async () => {
  const w = await large({ etcd3: 2 })
  w.fill()
  await w.run(maintenance)
  assert.deepEqual([w.hashed(), w.database.alarm], [0, false])
})
