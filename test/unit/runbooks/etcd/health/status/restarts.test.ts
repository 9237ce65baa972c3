import assert from 'node:assert/strict'
import { test } from 'node:test'
import { adviceText } from '../../../../../simulation/advice.ts'
import { sandbox } from '../../../../../simulation/sandbox.ts'
import { statusWith } from './fixture.ts'

test('after a restart, the printed command shows the cause, also behind the lines of the new start', async t => {
  const units = { 'etcd.service': { ActiveState: 'active', NRestarts: '2' } }
  const { next } = (await statusWith({ etcd2: { units } })).findings.find(({ kind }) => kind === 'restarts')!
  const causes = `etcd[7]: {"level":"fatal","msg":"discovery failed","error":"bind: cannot assign requested address"}
systemd[1]: etcd.service: Main process exited, code=killed, status=9/KILL
`
  const { run, stub, write, read, at } = sandbox(t)
  write('journal', causes + 'etcd[8]: {"level":"info","msg":"starting"}\n'.repeat(80))
  stub('ssh', 'shift; eval "$*"')
  stub('journalctl', `case $* in *-p*) grep ^systemd ;; *) cat ;; esac <${at('journal')}`)
  await run([{ parts: [adviceText(next).split('\n')[0]!] }])
  assert.equal(read('printed'), causes)
})
