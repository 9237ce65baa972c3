import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { sh } from '../../../../lib/steps/script.ts'
import { largestPrefixes, parseUsage, usageTable } from '../../../../runbooks/tasks/14-maintenance/usage.ts'
import { sandbox } from '../../../simulation/sandbox.ts'

/** Runs `prefix_sizes` on keys with these sizes. `ending` replaces the line that marks a complete read. */
const usageOf = async (t: TestContext, sizes: Record<string, number>, ending = 'end') => {
  const box = sandbox(t)
  const keys = Object.keys(sizes).sort()
  box.write('keys', [...keys.map(key => `${sizes[key]} ${key}`), ending].join('\n'))
  await box.run([sh`key_sizes() { cat ${box.at('keys')}; }`, sh`prefix_sizes 1 >${box.at('usage')}`])
  return parseUsage(box.read('usage')!)
}
const many = (count: number, key: (at: number) => string, size = 1000) =>
  Object.fromEntries(Array.from({ length: count }, (_, at) => [key(at), size]))

for (const [title, sizes, expected] of [
  [
    'Kubernetes shows its resources, but not their namespaces',
    { ...many(90, at => `/registry/events/default/${at}`), '/registry/pods/a/b': 5000, compact_rev_key: 20 },
    ['/registry/events/ 90', '/registry/pods/ 1', 'compact_rev_key 1'],
  ],
  [
    'a prefix that all keys share is skipped',
    { '/company/prod/a/1': 10, '/company/prod/a/2': 10, '/company/prod/b/1': 30 },
    ['/company/prod/b/ 1', '/company/prod/a/ 2'],
  ],
  ['a prefix with many small prefixes stays whole', many(200, at => `/orders/${at}/item`), ['/orders/ 200']],
  ['a prefix with only keys stays whole', many(16, at => `/junk/${at}`), ['/junk/ 16']],
  ['a small prefix is not split', { '/a/x/1': 10, '/a/y/1': 10, '/big': 1000 }, ['/big 1', '/a/ 2']],
] as const)
  test(`H5: ${title}`, async t => {
    const shown = largestPrefixes(await usageOf(t, sizes)).map(({ prefix, keys }) => `${prefix} ${keys}`)
    assert.deepEqual(shown, expected)
  })

test('H5: ten prefixes are shown, and the rows add up to the database', async t => {
  const { rows } = usageTable(
    await usageOf(
      t,
      many(12, at => `/app${at}/key`),
    ),
    { size: 40_000, used: 20_000 },
  )
  assert.deepEqual(rows.slice(10), [
    ['other keys', '2', '2 kB', '5 %', '█░░░░░░░░░░░░░░░'],
    ['old revisions and overhead', '–', '8 kB', '20 %', '███░░░░░░░░░░░░░'],
    ['free space', '–', '20 kB', '50 %', '████████░░░░░░░░'],
  ])
})

test('the keys directly under a split prefix have their own row', async t => {
  const sizes = {
    ...many(4, at => `/billing/pdf/${at}`, 8e5),
    '/billing/state': 8e5,
    '/billing/hi': 9,
    hello: 9,
  }
  const { rows } = usageTable(await usageOf(t, sizes), { size: 5e6, used: 5e6 })
  assert.deepEqual(
    rows.slice(0, -2).map(([name, keys]) => `${name} ${keys}`),
    ['/billing/pdf/ 4', 'rest of /billing/ 2', 'hello 1'],
  )
})

test('H5: text is shown as text, and other bytes stay escaped', async t => {
  const usage = await usageOf(t, { '/gr\\xc3\\xbcn/a': 2, '/\\x1b[2J\\xff/a': 1 })
  const names = usageTable(usage, { size: 9, used: 9 }).rows.map(([name]) => name)
  assert.deepEqual(names.slice(0, 2), ['/grün/', '/\\x1b[2J\\xff/'])
})

test('a read that ends early has no total', async t => {
  assert.ok((await usageOf(t, { '/a/1': 1, '/b/1': 1 }, '')).every(({ prefix }) => prefix))
})

test('a very long key does not stall the count', async t => {
  const box = sandbox(t)
  const key = '\x01'.repeat(1_500_000)
  box.write('page', JSON.stringify({ kvs: [{ key: btoa(key) }], count: 1 }))
  box.stub('etcdctl', `cat ${box.at('page')}`)
  // The limit is on processor time, so other processes do not matter.
  await box.run([sh`ulimit -t 4`, sh`page_sizes a b 1 etcdctl >${box.at('sizes')}`])
  assert.ok(box.read('sizes') === `${key.length} ${'\\x01'.repeat(key.length)}\nend 1 0 ${key.length}\n`)
})
