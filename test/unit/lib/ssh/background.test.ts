import assert from 'node:assert/strict'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { type TestContext, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { splitCommands } from '../../../../lib/ssh/commands.ts'
import { sshConnector } from '../../../../lib/ssh/connection.ts'
import { SHELL_FILES } from '../../../../runbooks/etcd/launcher/shell-files.ts'
import { loaded } from '../../../simulation/inventory.ts'
import { needs } from '../../../simulation/needs.ts'
import { temporaryFolder } from '../../../simulation/temporary-folder.ts'
import { farShell } from './far-shell.ts'
import { localSsh } from './local-ssh.ts'

const [machine] = loaded('clusters: { demo: { members: { etcd1: 10.0.0.11 } } }')[0]!.members
const connect = () => sshConnector({ files: SHELL_FILES, variables: {} }, {}, () => {})(machine!)
const { skip } = needs('root')

const setUp = async (t: TestContext) => {
  const { folder } = localSsh(t)
  const connection = await connect()
  t.after(connection.close)
  const start = (text: string, upload = '', timeout = 60) => {
    const exits: number[] = []
    const changes = { commands: splitCommands(text), onExit: (code: number) => exits.push(code) }
    const files = new Map([['upload0', Buffer.from(upload)]])
    return { exits, result: connection.run({ text, files, timeout, changes, inBackground: true }) }
  }
  return { folder, start }
}
const until = async (isDone: () => unknown) => {
  while (!(await isDone())) await sleep(20)
}

test('scripts in the background overlap, and each has its own uploads and results', { skip }, async t => {
  const { folder, start } = await setUp(t)
  const slow = start(`true\nuntil_ok it test -e ${folder}/go\ncat "$SESSION/upload0" >&2`, 'slow')
  const failing = await start('cat "$SESSION/upload0"\ndie fault\necho never', 'quick').result
  assert.deepEqual(failing, { code: 1, stdout: 'quick', stderr: 'fault\n' })
  await until(() => slow.exits.length)
  await start(`touch ${folder}/go`).result
  const { code, stderr } = await slow.result
  assert.deepEqual([code, stderr, slow.exits], [0, 'slow', [0, 0, 0]])
})

test('the host ends a script in the background at its timeout', { skip }, async t => {
  const { start } = await setUp(t)
  assert.equal((await start('sleep 60', '', 1).result).code, 124)
})

for (const shell of ['dash', 'bash'])
  test(`without its connection, a script in the background of ${shell} keeps the lock up to its next wait`, async t => {
    const folder = temporaryFolder()
    const first = farShell(t, folder, { command: [shell] })
    const script = `${SHELL_FILES.get('lib/resources/wait.sh')}
      until [ -e ${folder}/go ] && [ -e "$SESSION/gone" ]; do sleep 0.05; done
      cp "$SESSION/upload0" ${folder}/written
      pause 0
      touch ${folder}/waited`
    await first.lock('first')
    await first.put('job1/upload0', Buffer.from('key'))
    await first.put('job1/run', Buffer.from(script))
    await first.send('start job1 60\n')
    first.child.stdin.end()
    const second = farShell(t, folder)
    await until(async () => (await second.lock('second')).stdout !== 'first')
    assert.equal((await second.lock('second')).stdout, 'gone first')
    writeFileSync(`${folder}/go`, '')
    await first.exited
    assert.deepEqual(
      [readFileSync(`${folder}/written`, 'utf8'), existsSync(`${folder}/waited`)],
      ['key', false],
    )
    assert.equal(existsSync(`${folder}/session.${first.child.pid}`), false)
    assert.equal((await second.lock('second')).code, 0)
  })
