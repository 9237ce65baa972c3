import assert from 'node:assert/strict'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { installed } from '../../../simulation/needs.ts'
import { slowTest } from '../../../simulation/slow.ts'
import { temporaryFolder } from '../../../simulation/temporary-folder.ts'
import { farShell } from './far-shell.ts'

const exists = async (path: string) => {
  while (!existsSync(path)) await new Promise(resolve => setTimeout(resolve, 5))
}

const shells = installed('dash', 'bash', 'busybox sh')

for (const command of shells)
  test(`without a heartbeat, ${command[0]} exits and releases the lock`, async t => {
    const folder = temporaryFolder()
    const silent = farShell(t, folder, { beat: 1, command })
    // Both frames are sent together, so the shell never waits between them. The command outlasts the heartbeat timeout.
    const [locked, ran] = await Promise.all([silent.lock('silent'), silent.run('sleep 1.5; echo done')])
    assert.deepEqual([locked.code, ran.stdout], [0, 'done\n'])
    assert.equal(await silent.exited, 129)
    assert.equal((await farShell(t, folder).lock('next')).code, 0)
  })

for (const command of shells)
  test(`${command[0]} releases the lock if the controller hangs before the last line of a frame`, {
    timeout: 60_000,
  }, async t => {
    const folder = temporaryFolder()
    const silent = farShell(t, folder, { beat: 1, command })
    const [locked] = await Promise.all([silent.lock('silent'), silent.send('run 5 4\ntrue')])
    assert.equal(locked.code, 0)
    assert.equal(await silent.exited, 129)
    assert.equal((await farShell(t, folder).lock('next')).code, 0)
  })

test('heartbeats keep the shell beyond its beat', slowTest(), async t => {
  const shell = farShell(t, temporaryFolder(), { beat: 4 })
  const heart = setInterval(() => shell.send('ping\n'), 100)
  t.after(() => clearInterval(heart))
  assert.equal((await shell.lock('alive')).code, 0)
  await new Promise(resolve => setTimeout(resolve, 5000))
  assert.equal((await shell.run('echo alive')).stdout, 'alive\n')
})

test('one of two shells gets the lock, and the other gets the holder’s latest note', async t => {
  const folder = temporaryFolder()
  const first = farShell(t, folder)
  const second = farShell(t, folder)
  assert.equal((await first.lock("it's first")).code, 0)
  const refused = await second.lock('it is second')
  assert.deepEqual({ code: refused.code, stdout: refused.stdout }, { code: 75, stdout: "it's first" })
  first.send('note step * 2\n')
  await first.run(':')
  assert.equal((await second.lock('again')).stdout, 'step * 2')
  writeFileSync(join(folder, 'holder'), '')
  assert.equal((await second.lock('again')).stdout, 'Another run holds the lock')
  first.send('exit 0\n')
  await first.exited
  assert.equal((await second.lock('again')).code, 0)
  assert.match(readFileSync(join(folder, 'holder'), 'utf8'), /^again\n/)
})

test('concurrent shells all see the new holder, never an earlier holder', async t => {
  const folder = temporaryFolder()
  for (let round = 0; round < 5; round++) {
    writeFileSync(join(folder, 'holder'), 'before\n')
    const shells = Array.from({ length: 8 }, () => farShell(t, folder))
    await Promise.all(shells.map(shell => shell.ready()))
    const answers = await Promise.all(shells.map((shell, n) => shell.lock(`shell ${n}`)))
    const winner = answers.findIndex(({ code }) => code === 0)
    const told = answers.filter(({ code }) => code === 75).map(({ stdout }) => stdout)
    assert.deepEqual(told, Array(7).fill(`shell ${winner}`))
    for (const shell of shells) shell.send('exit 0\n')
    await Promise.all(shells.map(({ exited }) => exited))
  }
})

test('the lock dies with its shell, even by SIGKILL and with the connection still open', async t => {
  const folder = temporaryFolder()
  const first = farShell(t, folder)
  assert.equal((await first.lock('first')).code, 0)
  first.child.kill('SIGKILL')
  await new Promise(resolve => first.child.once('exit', resolve))
  assert.equal((await farShell(t, folder).lock('next')).code, 0)
})

/** Takes the lock and starts a command. Returns the function that lets the command finish. */
const lockedCommand = async (shell: ReturnType<typeof farShell>, folder: string) => {
  assert.equal((await shell.lock('first')).code, 0)
  const go = join(folder, 'go')
  const started = join(folder, 'started')
  void shell.run(`touch ${started}; until [ -e ${go} ]; do sleep 0.02; done`).catch(() => {})
  await exists(started)
  return () => writeFileSync(go, '')
}

test('a command whose shell was killed keeps the lock until it has ended', async t => {
  const folder = temporaryFolder()
  const first = farShell(t, folder)
  const finish = await lockedCommand(first, folder)
  first.child.kill('SIGKILL')
  const second = farShell(t, folder)
  assert.equal((await second.lock('second')).code, 75)
  finish()
  for (let answer = await second.lock('second'); answer.code !== 0; answer = await second.lock('second'))
    assert.equal(answer.code, 75)
})

for (const command of shells)
  test(`${command[0]} marks a lost holder immediately, while its last command keeps the lock`, async t => {
    const folder = temporaryFolder()
    const first = farShell(t, folder, { command })
    const finish = await lockedCommand(first, folder)
    const second = farShell(t, folder)
    assert.equal((await second.lock('second')).stdout, 'first', 'it lives, however long that takes')
    first.child.stdin.end()
    for (let said = 'first'; said !== 'gone first'; said = (await second.lock('second')).stdout)
      assert.equal(said, 'first')
    finish()
    await first.exited
    assert.equal((await second.lock('second')).code, 0)
  })

test('unlock frees the lock while the session continues', async t => {
  const folder = temporaryFolder()
  const first = farShell(t, folder)
  await first.lock('first')
  await first.send('unlock\n')
  await first.run(':')
  assert.equal((await farShell(t, folder).lock('second')).code, 0)
  assert.equal((await first.lock('first')).stdout, 'second')
})
