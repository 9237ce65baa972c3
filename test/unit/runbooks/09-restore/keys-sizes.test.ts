import assert from 'node:assert/strict'
import { mkdirSync } from 'node:fs'
import { test } from 'node:test'
import type { Problem } from '../../../../lib/errors/problem.ts'
import { sh } from '../../../../lib/steps/script.ts'
import { adviceText } from '../../../simulation/advice.ts'
import { snapshotOf } from '../../../simulation/backups.ts'
import { sandbox } from '../../../simulation/sandbox.ts'
import { slowTest } from '../../../simulation/slow.ts'
import { comparing, KEYS } from './comparing.ts'

test('--keys first says that a count of many keys delays writes', async () => {
  for (const keys of [1000, 5e6]) {
    const w = comparing({ deleted: 1 })
    w.keys = keys
    await w.restore(KEYS)
    assert.equal(JSON.stringify(w.events).includes('writes wait for each count'), keys === 5e6)
  }
})

test('a large history does not advise the revision that is being compared', async () => {
  const w = comparing({ deleted: 1 })
  w.write('etcd3', '/proc/meminfo', 'MemAvailable:   100 kB\n')
  await w.restore([...KEYS, '--revision', '1', '--dry-run'])
  assert.match(JSON.stringify(w.events), /changes before revision 7 were not read/)
  assert.doesNotMatch(JSON.stringify(w.events), /oldest revision/)
})

test('H4: a member with little memory gets only as many values as fit, even if all have the largest size', async () => {
  const argumentsWith = async (kB: number) => {
    const w = comparing({ deleted: 1 })
    w.write('etcd3', '/proc/meminfo', `MemAvailable:   ${kB} kB\n`)
    await w.restore(KEYS)
    const words = (name: string) => w.log.find(line => line.includes(`: ${name}`))!.split(' ')
    return { first: words('read_history')[4], pageSize: words('compare_keys')[5] }
  }
  assert.deepEqual(await argumentsWith(1e6), { first: '2', pageSize: '2048' })
  assert.deepEqual(await argumentsWith(100), { first: '7', pageSize: '1' })
})

test('a large database is compared in small pages, unless its keys are small', slowTest(), async () => {
  const pageSizeWith = async (keys: number) => {
    const w = comparing({})
    Object.assign(w, { used: 700e6, keys })
    await w.restore([...KEYS, '--revision', '1']).catch(() => {})
    return w.log.find(line => line.includes(': compare_keys'))!.split(' ')[5]
  }
  assert.deepEqual([await pageSizeWith(200_000), await pageSizeWith(5e6)], ['128', '2048'])
})

test('the question of a restore names the long start with many keys', async () => {
  for (const keys of [9, 5e6]) {
    const w = comparing({})
    w.addBackup('etcd2', snapshotOf(9, { clusterId: '1', revision: 6, keys }))
    await w.restore(['--snapshot', 'latest']).catch(() => {}) // this fixture restores no data
    assert.match(w.asked.join(), /will stop/)
    assert.equal(/no answer while etcd loads/.test(w.asked.join()), keys > 9)
  }
})

test('the advice for a skipped key has the size of its transaction', async t => {
  const box = sandbox(t)
  mkdirSync(box.at('batches'))
  box.write('batches/1', `"${'\\xff'.repeat(1000)}"\t0\t"a"\n`)
  box.stub('refuse', 'echo request is too large >&2; exit 1')
  await box.run([sh`for_each_batch ${box.directory} refuse`])
  assert.match(box.read('request-bytes') ?? '', /^20\d\d\n$/)

  const adviceFor = (size: number) =>
    comparing({ deleted: 1, oversized: 1, 'request-bytes': size })
      .restore(KEYS)
      .then(String, ({ details }: Problem) => adviceText(details.next))
  assert.match(await adviceFor(1_800_000), /^set max-request-bytes: 1865536 /)
  assert.match(await adviceFor(2_200_000), /^their clients must write these keys again/)
})

test('keys that are too long for a comparison are named, with the way out', async t => {
  const box = sandbox(t)
  box.stub('refuse', 'echo trying to send message larger than max >&2; exit 1')
  const { stderr } = await box.run(
    [sh`read_page page --limit=1 ${`"/a/${'x'.repeat(999)}"`} b refuse`].map(
      call => sh`cd ${box.directory}; ${call}`,
    ),
  )
  assert.match(stderr, /larger than max\ncannot read the keys from "\/a\/x{76} on\n$/)

  await assert.rejects(
    comparing({}, { compare_keys: () => stderr }).restore(KEYS),
    ({ message, details }: Problem) =>
      /^Some keys are too long.*"\/a\/x.*--keys/s.test(message + details.output + adviceText(details.next)),
  )
})
