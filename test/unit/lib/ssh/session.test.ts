import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { Problem } from '../../../../lib/errors/problem.ts'
import { keepSessionsAlive } from '../../../../lib/ssh/heartbeat.ts'
import { loginError } from '../../../../lib/ssh/login-errors.ts'
import { type ConnectOptions, connect } from '../../../../lib/ssh/session.ts'
import { Secret } from '../../../../lib/util/secret.ts'
import { adviceText } from '../../../simulation/advice.ts'
import { needs } from '../../../simulation/needs.ts'
import { temporaryFolder } from '../../../simulation/temporary-folder.ts'
import { localSsh } from './local-ssh.ts'

const target = { host: '10.0.0.11', user: 'nobody' }

const refusal = async (options: ConnectOptions = {}): Promise<Problem> => {
  try {
    await (await connect('etcd1', target, options)).close()
  } catch (error) {
    if (error instanceof Problem) return error
    throw error
  }
  throw new Error('expected a Problem')
}
const asRoot = needs('root')
const notRoot = { user: 'nobody' }

test('a session runs scripts with uploads, counts round trips, and cleans up', asRoot, async t => {
  const { run } = localSsh(t)
  const session = await connect('etcd1', target)
  session.put('p0', Buffer.from("it's\n$HOME\n"))
  const [first, second] = await Promise.all([
    session.run({ text: 'cat "$SESSION/p0"; echo "$SESSION" >&2; exit 3\n', deadline: 5 }),
    session.run({ text: 'echo second', deadline: 5 }),
  ])
  assert.deepEqual({ code: first.code, stdout: first.stdout }, { code: 3, stdout: "it's\n$HOME\n" })
  assert.equal(second.stdout, 'second\n')
  assert.equal(session.counts.roundTrips, 2)
  await session.close()
  const folder = first.stderr.trim()
  assert.ok(!readdirSync(run).includes(folder.split('/').at(-1) ?? ''), folder)
})

test('a host gets heartbeats from a loop that blocks the event loop', asRoot, async t => {
  const { run } = localSsh(t)
  const session = await connect('etcd1', target)
  t.after(session.close)
  const { stdout } = await session.run({ text: 'basename "$SESSION"', deadline: 5 })
  const frames = () => Number(readFileSync(join(run, stdout.trim(), 'waiting'), 'utf8'))
  let now = performance.now()
  t.mock.method(performance, 'now', () => (now += 6000))
  const [wanted, end] = [frames() + 10, Date.now() + 30_000]
  while (frames() < wanted) {
    assert.ok(Date.now() < end, 'no heartbeat has arrived')
    keepSessionsAlive()
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20)
  }
})

test('binary input and output arrive whole, while other frames wait', asRoot, async t => {
  localSsh(t)
  const session = await connect('etcd1', target)
  t.after(session.close)
  const path = `${temporaryFolder()}/copy`
  const chunks = [300_001, 0, 1, 900_000].map(length => randomBytes(length))
  const received: Buffer[] = []
  const results = await Promise.all([
    session.run({
      text: `cat ${path}`,
      deadline: 20,
      append: { path, chunks },
      stdout: bytes => received.push(bytes),
    }),
    session.run({ text: `wc -c <${path}`, deadline: 20, append: { path, chunks } }),
  ])
  assert.ok(Buffer.concat(received).equals(Buffer.concat(chunks)))
  assert.deepEqual(
    results.map(({ stdout }) => stdout),
    ['', '2400004\n'],
  )
})

test('a failure on either side ends a transfer, and only a full disk ends the session', asRoot, async t => {
  localSsh(t)
  const { run, close } = await connect('etcd1', target)
  t.after(close)
  function* endless(read = () => Buffer.alloc(1e5)) {
    for (;;) yield read()
  }
  const broken = () => assert.fail('local disk')
  const path = `${temporaryFolder()}/copy`
  const send = (deadline: number, chunks = endless()) =>
    run({ text: ':', deadline, append: { path, chunks } })
  assert.equal((await send(0.1)).code, 124)
  await assert.rejects(send(20, endless(broken)), /local disk/)
  await assert.rejects(run({ text: 'seq 99999', deadline: 20, stdout: broken }), /local disk/)
  assert.equal((await run({ text: 'echo on', deadline: 20 })).stdout, 'on\n')

  await run({ text: `ln -sf /dev/full ${path}`, deadline: 20 })
  await assert.rejects(send(20), { exit: 1, message: /has no space/ })
  assert.equal(existsSync(path), false)
})

test('a lost connection is exit 3, and reports that the command may still run', asRoot, async t => {
  localSsh(t)
  const session = await connect('etcd1', target)
  const text = 'runner=$(ps -o ppid= -p $PPID)\nkill -KILL $runner $(ps -o ppid= -p $runner)\n'
  const { exit, message, details } = await session.run({ text, deadline: 5 }).catch(error => error)
  assert.deepEqual([exit, message], [3, 'The connection to etcd1 was lost'])
  assert.match(details.state, /keeps the lock until then/)
  await assert.rejects(session.run({ text: ':', deadline: 5 }), /was lost/)
})

test('a connection that sshd drops is tried again, one that it refuses is not', asRoot, async t => {
  const { folder } = localSsh(t)
  const ssh = join(folder, 'ssh')
  const [head, rest] = readFileSync(ssh, 'utf8').split('exec unshare')
  /** How often ssh was called where its first call ends with these words. */
  const tries = async (words: string) => {
    rmSync(join(folder, 'calls'), { force: true })
    const fails = `[ $(wc -l <${folder}/calls) -gt 1 ] || { echo '${words}' >&2; exit 255; }`
    writeFileSync(ssh, `${head}${fails}\nexec unshare${rest}`)
    const error = await refusal().catch(() => undefined)
    return [readFileSync(join(folder, 'calls'), 'utf8').length / 2, error?.exit]
  }
  assert.deepEqual(await tries('kex_exchange_identification: Connection closed by remote host'), [
    2,
    undefined,
  ])
  assert.deepEqual(await tries('ssh: connect to host 10.0.0.11 port 22: Connection refused'), [1, 3])
})

test('a connection that sshd always closes names both limits of sshd', () => {
  const stderr = 'kex_exchange_identification: read: Connection reset by peer'
  assert.match(
    loginError('etcd1', { host: '10.0.0.11' }, { stderr }).details.because!,
    /MaxStartups.*PerSourcePenalties/,
  )
})

test('an ssh failure exits with 3, the reason and advice', async t => {
  localSsh(t, { ssh: "echo 'ssh: connect to host 10.0.0.11 port 22: Connection refused' >&2; exit 255" })
  const { exit, message, details } = await refusal()
  assert.deepEqual([exit, message], [3, "etcd1 (10.0.0.11) can't be reached over ssh"])
  assert.match(details.because ?? '', /no sshd listens/)
  assert.match(details.output ?? '', /Connection refused$/)
})

for (const [how, words, because, next] of [
  [
    'wants a password',
    'sudo: a password is required',
    /sudo asks nobody for a password/,
    /NOPASSWD.*--sudo-password-fd/,
  ],
  ['ends without a word', '', /sudo asks nobody for a password/, /NOPASSWD/],
  ['wants a terminal', 'sudo: sorry, you must have a tty to run sudo', /requires a terminal/, /!requiretty/],
] as const)
  test(`a login without root is refused with what to do when sudo ${how}`, asRoot, async t => {
    localSsh(t, { sudo: `${words && `echo '${words}' >&2; `}exit 1` }, notRoot)
    const { exit, details } = await refusal()
    assert.equal(exit, 3)
    assert.match(details.because ?? '', because)
    assert.match(adviceText(details.next), next)
  })

test('a login that is not root where there is no sudo is refused', asRoot, async t => {
  const { folder } = localSsh(t, {}, notRoot)
  localSsh(t, {}, { ...notRoot, path: folder })
  const error = await refusal()
  assert.equal(error.exit, 3)
  assert.match(error.details.because ?? '', /nobody is not root and there is no sudo/)
})

// Like sudo -S: it reads the password's line alone, asks again after a wrong one, and waits for another.
const sudo = `[ "$1" != -n ] || exit 1
shift 3
while read -r word; do [ "$word" = right ] && exec "$@"; echo 'Sorry, try again.' >&2; done
echo 'sudo: 1 incorrect password attempt' >&2; exit 1`

test('a sudo password reaches sudo alone, and the session then works', asRoot, async t => {
  localSsh(t, { sudo }, notRoot)
  const session = await connect('etcd1', target, { sudoPassword: async () => new Secret('right') })
  assert.equal((await session.run({ text: 'echo in', deadline: 5 })).stdout, 'in\n')
  await session.close()
})

for (const [answer, because] of [
  ['echo "Sorry, try again."; read -r _', /refused the password/],
  ['echo "sudo: Authentication failed, try again."; read -r _', /refused the password/],
  [`echo "sudo: I'm sorry ops. I'm afraid I can't do that"`, /may not use it/],
  ['echo "sudo: PAM error"', /sudo did not start a shell/],
] as const)
  test(`a refusal after the sudo password is reported immediately: ${answer}`, {
    ...asRoot,
    timeout: 30_000,
  }, async t => {
    localSsh(t, { sudo: `[ "$1" = -n ] || { read -r _; ${answer}; } >&2; exit 1` }, notRoot)
    const { exit, details } = await refusal({ sudoPassword: async () => new Secret('wrong') })
    assert.equal(exit, 3)
    assert.match(details.because ?? '', because)
    assert.doesNotMatch(JSON.stringify(details), /wrong/)
  })

test('without OpenSSH, the error advises installing it', async t => {
  localSsh(t)
  process.env.PATH = '/nonexistent' // localSsh restores it
  const error = await refusal()
  assert.equal(error.exit, 3)
  assert.match(adviceText(error.details.next), /install the OpenSSH client/)
})

test('a host that lets in and then never answers is given up', async t => {
  localSsh(t, { ssh: 'echo welcome; exec sleep 300' })
  t.mock.timers.enable({ apis: ['setTimeout'] })
  const refused = refusal()
  t.mock.timers.tick(60_000)
  const error = await refused
  assert.equal(error.exit, 3)
  assert.match(error.details.because ?? '', /no shell started/)
})

test('a host that misses the deadline of a command is given up 30 s later', asRoot, async t => {
  localSsh(t)
  const session = await connect('etcd1', target)
  t.mock.timers.enable({ apis: ['setTimeout'] })
  const result = session.run({ text: 'sleep 0.5', deadline: 5 })
  t.mock.timers.tick(35_000)
  await assert.rejects(result, { exit: 3, message: 'etcd1 does not answer any more' })
})

test('a large upload avoids a small /run, and a full /run is reported through sudo', asRoot, async t => {
  const mount = 'exec /bin/mount -t tmpfs -o size=1m tmpfs /run/etcd-runbooks'
  localSsh(t, { mount, sudo: 'shift; exec "$@"' }, notRoot)
  const session = await connect('etcd1', target)
  t.after(session.close)
  const upload = async (name: string, size: number) => {
    session.put(name, Buffer.alloc(size))
    return (await session.run({ text: `readlink -nf "$SESSION/${name}"`, deadline: 5 })).stdout
  }
  const onDisk = await upload('p0', 2e6)
  assert.equal(readFileSync(onDisk).length, 2e6)
  assert.match(await upload('p0', 6e5), /^\/run\//)
  await assert.rejects(upload('p1', 6e5), { exit: 1, message: 'etcd1 has no space for temporary files' })
  assert.ok(!existsSync(onDisk))
})
