import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { test } from 'node:test'
import { sha256 } from '../../../../lib/resources/files.ts'
import { sh } from '../../../../lib/steps/script.ts'
import { call, sandbox, sent } from '../../../simulation/sandbox.ts'
import { restorable } from '../09-restore/restorable.ts'

const promote = call([
  'retry_unless',
  'can only promote a learner member$',
  'at_leader',
  'http://1,http://12',
  'etcdctl',
  'member',
  'promote',
  'a1',
])
const LEARNER = 'Error: etcdserver: can only promote a learner member'

test('a learner is promoted at the current leader, until it has caught up or votes already', async t => {
  const { run, stub, at } = sandbox(t)
  stub(
    'etcdctl',
    `id=\${3##*/} leader=12
[ ! -e ${at('asked')} ] || leader=1
case $* in
  *status*) printf '[{"header":{"member_id":%s,"revision":1},"leader":%s,"raftIndex":1}]\\n' $id $leader; exit ;;
esac
echo $id >>${at('asked')}
if [ $leader = 12 ]; then echo '${LEARNER} which is in sync with leader'; else echo '${LEARNER}'; fi >&2
exit 1`,
  )
  const { code, stderr } = await run([promote])
  assert.equal(code, 0, stderr)
  assert.equal(readFileSync(at('asked'), 'utf8'), '12\n1\n')
})

test('a `member add` that times out, but was committed, is done. Another member at its URL is not', async t => {
  const w = restorable()
  w.wipe('etcd2')
  w.furnish(w.cluster.members[1]!, false)
  await w.join()
  const [, url] = /--peer-urls=(\S+)/.exec(w.log.join('\n'))!
  const addWith = (entry: string) => {
    const { run, stub, at } = sandbox(t)
    stub(
      'etcdctl',
      `case $* in *'member list'*) echo '${entry}'; exit ;; esac
if [ -e ${at('added')} ]; then echo 'Error: etcdserver: Peer URLs already exists'; else echo 'Error: context deadline exceeded'; fi >&2
: >${at('added')}; exit 1`,
    )
    // The second pause stands for the timeout.
    stub('sleep', `[ ! -e ${at('paused')} ] || kill -TERM $PPID; : >${at('paused')}`)
    return run([sent(w, 'member add')])
  }
  assert.deepEqual(await addWith(`a1, unstarted, , ${url}, , true`), { code: 0, stderr: '' })
  assert.match((await addWith(`b2, started, etcd4, ${url}, https://c, false`)).stderr, /etcd4.*\n.*timed out/)
})

test('a peer that etcd counts twice is connected, and a peer that it counts zero times is not', async t => {
  const { run, stub, at } = sandbox(t)
  const page = [0, 1, 2].map(count => `etcd_network_active_peers{Local="f",Remote="a${count}"} ${count}`)
  stub('ss', 'echo LISTEN')
  // Replaces the HTTP client; the remaining arguments are the reader of the page.
  stub('bash', `shift 7; echo '${page.join('\n')}' | "$@" >${at('read')}`)
  await run([call(['member_status', '2381', 'true'])])
  assert.equal(readFileSync(at('read'), 'utf8'), 'link a1\nlink a2\n')
})

test('the raft log counts from its second file until the first raft snapshot', async t => {
  const { run, read, write, at } = sandbox(t)
  await run([call(['mkdir', '-p', at('data/wal'), at('data/member/snap')])])
  for (const [file, size] of Object.entries({ 'wal/0.wal': 0, 'wal/1.wal': 6, 'member/snap/1.snap': 0 })) {
    write(`data/${file}`, 'abc')
    await run([sh`untruncated_log_size ${at('data')} ${at('data/wal')} >${at('size')}`])
    assert.equal(Number(read('size')), size)
  }
})

test('a binary is damaged if its content or its mode has changed', async t => {
  const { run, at, read } = sandbox(t)
  writeFileSync(at('etcd'), 'evil', { mode: 0o755 })
  writeFileSync(at('etcdctl'), 'good', { mode: 0o755 })
  writeFileSync(at('etcdutl'), 'good', { mode: 0o644 })
  writeFileSync(
    at('.manifest'),
    ['etcd', 'etcdctl', 'etcdutl'].map(name => `${name} 4 0 ${sha256('good')}\n`).join(''),
  )
  await run([call(['damaged_binaries', at('.')])])
  assert.equal(read('printed')?.trim(), 'etcd\netcdutl')
})
