import assert from 'node:assert/strict'
import { mkdirSync, readdirSync } from 'node:fs'
import { test } from 'node:test'
import { sh } from '../../../../lib/steps/script.ts'
import { ELECTION_PATTERNS } from '../../../../runbooks/etcd/clients/programs/patroni/election-keys.ts'
import { keyRange } from '../../../../runbooks/tasks/09-restore/keys.ts'
import { sandbox } from '../../../simulation/sandbox.ts'

test('the history is compared with the chosen revision', async t => {
  const box = sandbox(t)
  await box.run([sh`compare_keys ${box.directory} url 586 1 1 1 keep ''`])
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
  await box.run([sh`cd ${box.directory}`, sh`compare_pages 1 2 300 overwrite ''`])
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

for (const source of ['backup', '586'])
  test(`the keys that choose a Patroni primary are not restored from the source ${source}`, async t => {
    const box = sandbox(t)
    const page = (keys: Record<string, unknown>) =>
      Object.entries(keys)
        .map(
          ([key, value]) =>
            `"Key" : "${key}"\n"ModRevision" : 7\n"Value" : ${JSON.stringify(JSON.stringify(value))}\n"Lease" : 0\n`,
        )
        .concat('"More" : false\n"Count" : 9\n')
        .join('')
    const skipped = {
      '/db/pg/failover': { leader: 'pg2', member: 'pg1' },
      '/db/pg/failsafe': { pg1: 'http://10.0.0.31:8008/patroni' },
      '/db/pg/optime/leader': 50331744,
      '/db/pg/status': { optime: 50331744, retain_slots: ['pg1'] },
      '/db/pg/sync': { leader: 'pg2', quorum: 0, sync_standby: 'pg1' },
      '/service/new/sync': {},
    }
    const restored = { '/db/pg/config': { ttl: 30 }, '/shop/status': { open: true }, '/shop/sync': 'on' }
    box.write('old', page({ ...skipped, ...restored }))
    box.write(
      'now',
      page({ '/db/pg/status': { optime: 69206016 }, '/service/new/sync': { sync_standby: 'a' } }),
    )
    box.write('revision', '586')
    const { code, stderr } = await box.run([
      sh`scratch_etcdctl() { cat old; }`,
      sh`etcdctl_at() { if grep -q rev=586; then cat old; else cat now; fi; }`,
      sh`compare_keys ${box.directory} url ${source} 100 100 9999 overwrite ${ELECTION_PATTERNS} ${keyRange('/')} /`,
    ])
    assert.equal(code, 0, stderr)
    const keysIn = (file: string) => box.read(file)?.match(/(?<=^")[^"]+/gm)
    assert.deepEqual(keysIn('batches/00000001.0001'), Object.keys(restored))
    assert.deepEqual(keysIn('patroni'), Object.keys(skipped))
  })

test('a key that a client has written since the comparison keeps its value', async t => {
  const box = sandbox(t)
  mkdirSync(box.at('batches'))
  box.write('batches/1', '"idle"\t7\t"1"\n"changed"\t7\t"2"\n"missing"\t0\t"3"\n"created"\t0\t"4"\n')
  box.write('true', 'mod("idle") = "7"\nmod("changed") = "8"\nmod("missing") = "0"\nmod("created") = "9"\n\n')
  // Like `etcdctl txn`: the comparisons end at the first empty line.
  box.stub(
    'txn',
    `[ "$1" != --help ] || exit
    cat >request
    if sed '/^$/q' request | grep -qvxFf true; then echo FAILURE; else echo SUCCESS; grep ^put request >>written; fi`,
  )
  await box.run([sh`for_each_batch ${box.directory} txn`])
  assert.equal(box.read('written'), 'put -- "idle" "1"\nput -- "missing" "3"\n')
  assert.equal(box.read('conflicts'), '"changed"\n"created"\n')
})
