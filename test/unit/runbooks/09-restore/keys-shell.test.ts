import assert from 'node:assert/strict'
import { mkdirSync, readdirSync } from 'node:fs'
import { test } from 'node:test'
import { sh } from '../../../../lib/steps/script.ts'
import { keyRange } from '../../../../runbooks/tasks/09-restore/keys.ts'
import { sandbox } from '../../simulation/sandbox.ts'

test('the history is compared with the chosen revision', async t => {
  const box = sandbox(t)
  await box.run([sh`compare_keys ${box.directory} url 586 1 1 1 keep`])
  assert.equal(box.read('revision'), '586\n')
})

test('the range of a prefix is counted in bytes', () => {
  assert.deepEqual(keyRange('"ÿ'), ['"\\x22\\xc3\\xbf"', '"\\x22\\xc3\\xc0"'])
})

test('pages are compared by value and lease, and batches respect both limits', async t => {
  const box = sandbox(t)
  const page = (keys: string) =>
    keys.replace(
      /(\w)=(\w*):(\d) ?/g,
      '"Key" : "$1"\n"ModRevision" : 3000000007\n"Value" : "$2"\n"Lease" : $3\n',
    )
  const large = 'x'.repeat(300)
  box.write('backup', page(`a=1:0 b=:0 c=1:0 d=${large}:0 e=1:0 f=1:9 g=1:0`))
  box.write('cluster', page('a=01:0 e=1:0 g=2:9 h=1:0'))
  mkdirSync(box.at('batches'))
  await box.run([sh`cd ${box.directory}`, sh`compare_pages 1 2 300 overwrite`])
  const lists = ['changed', 'deleted', 'unchanged', 'leased', 'new'].map(list =>
    box.read(list)?.replace(/\W/g, ''),
  )
  assert.deepEqual(lists, ['a', 'bcd', 'e', 'fg', 'h'])
  assert.deepEqual(
    readdirSync(box.at('batches')).map(name => box.read(`batches/${name}`)),
    ['"a"\t3000000007\t"1"\n"b"\t0\t""\n', '"c"\t0\t"1"\n', `"d"\t0\t"${large}"\n`],
  )
})

test('a truncated page is an error, and an error of etcdctl shows no value', async t => {
  const box = sandbox(t)
  box.write('batch', '"a"\t0\t"s3cret"\n')
  box.stub('repeat', 'echo "invalid txn request: $(grep put)" >&2; exit 3')
  const run = (words: string) => box.run([sh`cd ${box.directory}`, sh`${words.split(' ')}`])
  assert.match((await run('read_page page --limit=1 a b echo')).stderr, /too full/)
  assert.deepEqual(await run('commit_batch batch repeat'), { code: 1, stderr: 'invalid txn request: \n' })
})
