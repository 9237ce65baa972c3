import assert from 'node:assert/strict'
import { createHash, randomBytes } from 'node:crypto'
import { existsSync, readdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { installed } from '../../../simulation/needs.ts'
import { slowTest } from '../../../simulation/slow.ts'
import { temporaryFolder } from '../../../simulation/temporary-folder.ts'
import { farShell } from './far-shell.ts'

const shells = installed('dash', 'bash')

for (const command of shells)
  test(`300 kB of random bytes arrive whole in ${command[0]}, three times in a row`, async t => {
    const shell = farShell(t, temporaryFolder(), { command })
    for (let time = 0; time < 3; time++) {
      const bytes = randomBytes(300_000)
      shell.put('p0', bytes)
      const { code, stdout } = await shell.run('sha256sum <"$SESSION/p0"')
      assert.equal(code, 0)
      assert.equal(stdout.slice(0, 64), createHash('sha256').update(bytes).digest('hex'))
    }
  })

test('lines of a payload are never run', async t => {
  const folder = temporaryFolder()
  const shell = farShell(t, folder)
  const script = `touch ${folder}/ran\n`
  shell.put('p0', Buffer.from(`run 5 ${script.length}\n${script}exit 1\n$(touch ${folder}/ran)\n`))
  shell.put('p1', Buffer.alloc(0))
  const { stdout } = await shell.run('cat "$SESSION/p0" "$SESSION/p1" | wc -l')
  assert.equal(stdout.trim(), '4')
  assert.equal(existsSync(join(folder, 'ran')), false)
})

test('stdout, stderr and exit code are kept apart and exact', async t => {
  const shell = farShell(t, temporaryFolder())
  const cases: [string, string, string, number][] = [
    ["printf 'no newline'; printf 'nor here' >&2; exit 7", 'no newline', 'nor here', 7],
    ["printf '\\n@c0ffee\\n@c0ffee'; printf '@c0ffee 0 0\\n' >&2", '\n@c0ffee\n@c0ffee', '@c0ffee 0 0\n', 0],
    ["printf '@c0ffee 0 0\\n'", '@c0ffee 0 0\n', '', 0],
    ["printf '\\n\\n'; exit 255", '\n\n', '', 255],
    ['cat; echo done', 'done\n', '', 0],
  ]
  for (const [script, ...expected] of cases) {
    const answer = await shell.run(script)
    assert.deepEqual([answer.stdout, answer.stderr, answer.code], expected, script)
  }
})

test('of a flood on stderr the start and the end are kept', async t => {
  const { code, stderr } = await farShell(t, temporaryFolder()).run(
    "head -c 200000 /dev/zero | tr '\\0' x >&2; echo last >&2",
  )
  assert.equal(code, 0)
  assert.equal(stderr.length, 8192 + 65536)
  assert.match(stderr, /xlast\n$/)
})

test('a script that times out exits with 124, and the shell continues', slowTest(), async t => {
  const shell = farShell(t, temporaryFolder())
  const late = await shell.run('echo started; sleep 60', 3)
  assert.equal(late.code, 124)
  assert.equal(late.stdout, 'started\n')
  assert.equal((await shell.run('echo on')).stdout, 'on\n')
})

test('variables of etcd and etcdctl in the login environment do not reach scripts', async t => {
  process.env.ETCDCTL_ENDPOINTS = 'http://elsewhere'
  t.after(() => delete process.env.ETCDCTL_ENDPOINTS)
  const { stdout } = await farShell(t, temporaryFolder()).run('env | grep ^ETCD || echo none')
  assert.equal(stdout, 'none\n')
})

test('a script that was cut short by a lost connection is not run, one that came whole is', async t => {
  const folder = temporaryFolder()
  const ran = async (missing: number) => {
    const shell = farShell(t, folder)
    const script = `touch ${join(folder, `ran-${missing}`)}\n`
    await shell.send(`run 5 ${script.length + missing}\n${script}`, missing ? '' : '.\n')
    shell.child.stdin.end()
    await shell.exited
    return existsSync(join(folder, `ran-${missing}`))
  }
  assert.equal(await ran(20), false)
  assert.equal(await ran(0), true)
})

test('a session leaves nothing behind, and clears what a killed one left', async t => {
  const folder = temporaryFolder()
  const killed = farShell(t, folder)
  killed.put('p0', Buffer.from('secret'))
  await killed.run(':')
  killed.child.kill('SIGKILL')
  await killed.exited
  assert.equal(readdirSync(folder).length, 1)
  const shell = farShell(t, folder)
  shell.put('p0', Buffer.from('secret'))
  await shell.run(':')
  assert.equal(readdirSync(folder).length, 1)
  shell.send('exit 0\n')
  assert.equal(await shell.exited, 0)
  assert.deepEqual(readdirSync(folder), [])
})

test('the shell exits if a frame stops halfway', { timeout: 30_000 }, async t => {
  const shell = farShell(t, temporaryFolder(), { stall: 1 })
  await shell.send('put p0 100\nhalf')
  assert.equal(await shell.exited, 1)
})

for (const [where, input] of [
  ['in a chunk', '100\nhalf'],
  ['between chunks', '4\nfull.\n'],
] as const)
  test(`the shell exits if an upload stops ${where}`, { timeout: 30_000 }, async t => {
    const exits = shells.map(async command => {
      const shell = farShell(t, temporaryFolder(), { beat: 1, stall: 1, command })
      await shell.send(`ping\nappend ${temporaryFolder()}/copy ${input}`)
      assert.notEqual(await shell.exited, 0)
    })
    await Promise.all(exits)
  })

// The kernel reports a failed write to the disk only once, so the sync after the last chunk would succeed.
test('a failed sync ends an upload, and removes the file', async t => {
  const folder = temporaryFolder()
  symlinkSync('/dev/null', `${folder}/copy`) // accepts writes, but no sync
  const shell = farShell(t, temporaryFolder())
  await shell.send(`append ${folder}/copy 4\nfull.\nexit 0\n`)
  assert.equal(await shell.exited, 1)
  assert.deepEqual(readdirSync(folder), [])
})

test('the bash of a probe does not read root’s .bashrc', async t => {
  const home = temporaryFolder()
  writeFileSync(`${home}/.bashrc`, 'echo noise')
  const login = ['env', 'SHLVL=0', 'SSH_CLIENT=192.0.2.1', `HOME=${home}`]
  const shell = farShell(t, temporaryFolder(), { command: [...login, 'dash'] })
  assert.equal((await shell.run('bash -c "echo open"')).stdout, 'open\n')
})

test('other users cannot read an upload, even if the login has the umask 000', async t => {
  const shell = farShell(t, temporaryFolder(), { command: ['dash', '-c', 'umask 000; exec dash'] })
  shell.put('p0', Buffer.from('a private key'))
  assert.equal((await shell.run('stat -c %a "$SESSION" "$SESSION/p0"')).stdout, '700\n600\n')
})
