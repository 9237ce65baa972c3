import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { sh } from '../../../../lib/steps/script.ts'
import { linesOf } from '../../../../lib/util/text.ts'
import { historyOf, literalStart } from '../../../../runbooks/tasks/09-restore/history.ts'
import { sandbox } from '../../../simulation/sandbox.ts'

/** Above 2^31, as after a few restores. */
const BASE = 3_000_000_000

/** Each word is a revision with its events: +created, =overwritten, ~written with a lease, or -deleted. */
const watch = (revisions: string[]) =>
  revisions
    .flatMap((events, at) =>
      [...events.matchAll(/([-+=~])(\w+)/g)].map(
        ([, change, key]) => `"Type" : ${change === '-' ? 'DELETE' : 'PUT'}
"Key" : "${key}"
"ModRevision" : ${BASE + at + 1}
"Version" : ${change === '=' ? 2 : 1}
"Value" : "s3cret"
"Lease" : ${change === '~' ? 7 : 0}`,
      ),
    )
    // Old versions of etcd report progress before they have sent the history.
    .toSpliced(1, 0, 'progress notify: 1')
    .join('\n')

const read = async (t: TestContext, history: string, files = {}, last = 'progress notify: 1') => {
  const box = sandbox(t)
  const revisions = history.split(' ')
  for (const [name, text] of Object.entries<string>(files)) box.write(name, text)
  box.write('watch', `${watch(revisions)}\n${last}\n`)
  const result = await box.run([
    sh`etcdctl_at() { cat watch; }`,
    sh`read_history ${box.directory} url ${BASE + 1} ${BASE + revisions.length} ${['a', 'b'].map(literalStart)}`,
  ])
  const list = (name: string) =>
    linesOf(box.read(name)).map(line => line.replace(/30{6}\d+/, revision => `@${Number(revision) - BASE}`))
  return { ...result, list }
}

test('H4: similar requests are one row, and the largest row comes first', async t => {
  const { list } = await read(t, '-a1 -other -a2 -b1 -a3-a4-a5-a6 =a7=a8 +a9 ~b2 -b2')
  assert.deepEqual(list('deletions'), ['4 @5 "a3"', '3 @1 "a1"'])
  assert.deepEqual(list('overwrites'), ['2 @6 "a7"'])
})

test('H4: a row ends before a value that its revision lacks, and after a pause', async t => {
  const { list } = await read(t, `-a1 +a2 -a2 =b1 =b2 =b1 ${'=other '.repeat(21)}-a3`)
  assert.deepEqual(list('deletions'), ['1 @28 "a3"', '1 @3 "a2"', '1 @1 "a1"'])
  assert.deepEqual(list('overwrites'), ['2 @4 "b1"', '1 @6 "b1"'])
})

test('H4: a deleted key counts if the backup lacks it or its last value, unless it exists again', async t => {
  const files = { revision: `${BASE + 1}\n`, deleted: '"a1"\n"a2"\n', new: '"a4"\n' }
  const { list } = await read(t, '=a1 =a2 +a3 -a1-a2-a3-a4-a5 +a4', files)
  assert.deepEqual(list('only-in-history'), ['"a2"', '"a3"', '"a5"'])
})

test('H4: a watch that ends early is an error, not a short history', async t => {
  const { code, stderr } = await read(t, '-a1 -a2', {}, 'watch was canceled (compacted)')
  assert.deepEqual([code, stderr], [1, 'cannot read the history: watch was canceled (compacted)\n'])
})

test('H4: the larger the database, the fewer revisions are read', () => {
  const first = (used: number, compacted: number) => historyOf([{ used, compacted, revision: 100_000 }]).first
  assert.deepEqual(
    [first(1e6, 90_000), first(1e6, 0), first(2.5e9, 90_000), first(2.5e9, 99_000)],
    [90_001, 50_001, 99_601, 99_941],
  )
})

test('a prefix is quoted as etcdctl quotes a key', () => {
  assert.equal(literalStart('/é "\\\n\x01\u00a0\u{e0001}'), String.raw`"/é \"\\\n\x01\u00a0\U000e0001`)
})
