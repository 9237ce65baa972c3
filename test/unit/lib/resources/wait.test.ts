import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { test } from 'node:test'
import { stubLog } from '../../../simulation/journal.ts'
import { needs } from '../../../simulation/needs.ts'
import { call, sandbox, shellFunctions } from '../../../simulation/sandbox.ts'

const ready = [call(['wait_joined', 'etcd.service'])]

const FAILING = 'echo ActiveState=activating SubState=auto-restart NRestarts=1'

test('a failed start prints the last errors of the service', async t => {
  const box = sandbox(t)
  box.stub('systemctl', FAILING)
  stubLog(box, 'invalid value')
  const { code, stderr } = await box.run(ready)
  assert.equal(code, 1)
  assert.equal(stderr, 'invalid value\netcd.service does not stay up\n')
})

test('a refused setting is printed from any log format', async t => {
  const refused = async (...lines: string[]) => {
    const box = sandbox(t)
    box.stub('systemctl', FAILING)
    stubLog(box, ...lines)
    return (await box.run(ready)).stderr.split('\n')[0]
  }
  // etcd 3.5.30, from a file and by a flag
  assert.equal(
    await refused(
      '{"level":"info","ts":"2026-12-17T18:44:34.9Z","msg":"Running: ","args":["etcd"]}',
      '{"level":"warn","ts":"2026-12-17T18:44:34.9Z","caller":"etcdmain/etcd.go:75","msg":"failed to verify flags","error":"json: cannot unmarshal string into Go struct field configYAML.Config.quota-backend-bytes of type int64"}',
    ),
    'failed to verify flags: json: cannot unmarshal string into Go struct field configYAML.Config.quota-backend-bytes of type int64',
  )
  const flag = 'invalid value "8GB" for flag -quota-backend-bytes: parse error'
  assert.equal(await refused(flag, 'Usage:', '', '  etcd [flags]'), flag)
})

test('an earlier failure does not count while a restart is pending', async t => {
  const { at, run, stub } = sandbox(t)
  const first = `[ -e ${at('asked')} ] || { : >${at('asked')}; echo Job=7 ActiveState=deactivating SubState=stop NRestarts=3; exit; }`
  stub('systemctl', `${first}; : >${at('again')}; echo ActiveState=active NRestarts=0`)
  assert.deepEqual(await run(ready), { code: 0, stderr: '' })
  assert.ok(existsSync(at('again')))
})

test('the wait ends when the connection is gone', async t => {
  const { at, stub } = sandbox(t)
  stub('systemctl', 'echo ActiveState=activating SubState=start NRestarts=0')
  writeFileSync(at('script'), `set -eu\n${shellFunctions()}\nwait_ready etcd.service`)
  const child = spawn('dash', [at('script')], {
    stdio: ['ignore', 'pipe', 'ignore'],
    env: { ...process.env, PATH: `${at('stubs')}:${process.env.PATH}`, SESSION: at('session') },
  })
  t.after(() => child.kill('SIGKILL'))
  child.stdout.destroy()
  await once(child, 'exit', { signal: AbortSignal.timeout(20_000) })
  assert.notEqual(child.exitCode, 0)
})

const until = (port: number) => [call(['until_answering', 'etcd', String(port)])]

test('a member that listens is waited for no longer', needs('ss'), async t => {
  const { run, stub } = sandbox(t)
  stub('systemctl', 'echo ActiveState=activating SubState=start NRestarts=0')
  const server = createServer().listen(0, '127.0.0.1')
  t.after(() => server.close())
  await new Promise(resolve => server.once('listening', resolve))
  const { port } = server.address() as { port: number }
  assert.deepEqual(await run(until(port)), { code: 0, stderr: '' })
})

test('a member whose start has failed is not waited for', needs('ss'), async t => {
  const { run, stub } = sandbox(t)
  stub('systemctl', 'echo ActiveState=failed SubState=failed NRestarts=0')
  // Port 1 (tcpmux) is never in use.
  assert.deepEqual(await run(until(1)), { code: 0, stderr: '' })
})

const RUNNING = 'ActiveState=active SubState=running NRestarts'
const healthy = call(['until_ok', 'it is healthy', 'etcdctl'])

for (const [later, error] of [
  ['SubState=auto-restart NRestarts=2', /^bad cipher\netcd.service does not stay up/],
  ['SubState=auto-restart-queued NRestarts=2', /does not stay up/],
  ['SubState=dead NRestarts=2', /does not stay up/],
  [`${RUNNING}=3`, /does not stay up/],
  [`${RUNNING}=2`, /timed out waiting until it is healthy/],
] as const)
  test(`a wait after the unit was ready with two earlier restarts: ${later}`, async t => {
    const box = sandbox(t)
    const { at, run, stub } = box
    stub('systemctl', `if [ -e ${at('asked')} ]; then echo ${later}; else echo ${RUNNING}=2; fi`)
    stub('etcdctl', `: >${at('asked')}; exit 1`)
    stubLog(box, 'bad cipher')
    stub('sleep', 'kill -TERM $PPID')
    assert.match((await run([...ready, healthy])).stderr, error)
  })

for (const [wait, program, condition] of [
  [healthy, 'etcdctl', 'it is healthy'],
  [call(['until_vrrp_settles', '10.0.0.9']), 'ip', 'the virtual IP 10.0.0.9 stops moving'],
  [call(['wait_closed', '/data', '2379']), 'ss', 'port 2379 is closed'],
] as const)
  test(`a timeout inside ${program} names the condition`, async t => {
    const { run, stub } = sandbox(t)
    stub(program, 'kill -TERM 0')
    assert.match((await run([wait])).stderr, new RegExp(`timed out waiting until ${condition}\n$`))
  })

test('a wait names its condition once, and only while the condition is open', async t => {
  const { at, run, read, stub } = sandbox(t)
  stub('etcdctl', `echo >>${at('tries')}; [ $(wc -l <${at('tries')}) -gt 2 ]`)
  await run([healthy, healthy])
  assert.equal(read('printed')?.trim(), 'waiting until it is healthy')
})
