import assert from 'node:assert/strict'
import { test } from 'node:test'
import { call, sandbox } from '../../../../simulation/sandbox.ts'

const put = [call(['must_print', 'OK', 'etcdctl', 'put', 'k', 'v'])]

/** etcdctl that fails with this the first time, and then prints what is given. */
const after = (at: (name: string) => string, error: string, printed = 'OK') =>
  `[ -e ${at('tried')} ] && { echo ${printed}; exit; }; : >${at('tried')}; echo '${error}' >&2; exit 1`

test('must_print retries while the member is unavailable', async t => {
  const { at, run, stub } = sandbox(t)
  stub('etcdctl', after(at, 'rpc error: code = DeadlineExceeded desc = connection refused'))
  assert.deepEqual(await run(put), { code: 0, stderr: '' })
})

test('must_print fails immediately on any other error', async t => {
  const { at, run, stub } = sandbox(t)
  stub('etcdctl', after(at, 'Error: etcdserver: mvcc: database space exceeded'))
  const { code, stderr } = await run(put)
  assert.equal(code, 1)
  assert.match(stderr, /database space exceeded\nfailed: etcdctl put k v\n$/)
})

test('must_print fails on unexpected output', async t => {
  const { run, stub } = sandbox(t)
  stub('etcdctl', 'echo other')
  assert.match((await run(put)).stderr, /expected 'OK', read 'other'/)
})

test('at the timeout, must_print names the command and its last error', async t => {
  const { run, stub } = sandbox(t)
  stub('etcdctl', "echo 'Error: context deadline exceeded' >&2; exit 1")
  stub('sleep', 'kill -TERM $PPID')
  assert.match(
    (await run(put)).stderr,
    /context deadline exceeded\n.*timed out waiting until this works: etcdctl put k v/,
  )
})

test('etcdctl saves a snapshot with garbage collection', async t => {
  const { run, stub, read } = sandbox(t)
  stub('etcdctl', 'echo $GOGC')
  await run([call(['etcdctl', 'endpoint', 'status']), call(['etcdctl', 'snapshot', 'save', 'file'])])
  assert.equal(read('printed'), 'off\n100\n')
})
