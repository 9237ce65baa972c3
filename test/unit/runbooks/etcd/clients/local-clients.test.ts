import assert from 'node:assert/strict'
import { mkdirSync } from 'node:fs'
import { type TestContext, test } from 'node:test'
import { call, sandbox } from '../../../../simulation/sandbox.ts'

type Process = { words: string[]; cgroup: string; properties?: string; uid?: number; age?: number }

const stat = (start: number) => `1 (a) b) S${' 0'.repeat(18)} ${start} 0\n`
const socket = (pid: number, port = 40000) =>
  `0 0 10.0.0.11:${port} 10.0.0.12:2379 users:(("x",pid=${pid},fd=3))`

/** The lines that the function prints if this process has the ID 5. `ss` is the body of that stub. */
const printed = async (t: TestContext, name: string, process: Process, ss = `echo '${socket(5)}'`) => {
  const {
    words,
    cgroup,
    properties = 'ActiveState=active\nTriggeredBy=\nTransient=no',
    uid = 0,
    age = 60,
  } = process
  const box = sandbox(t, { '/proc/': 'proc/' })
  for (const pid of ['5', 'self']) mkdirSync(box.at(`proc/${pid}`), { recursive: true })
  box.write('proc/5/cmdline', `${words.join('\0')}\0`)
  box.write('proc/5/cgroup', `0::${cgroup}\n`)
  box.write('proc/5/status', `Uid:\t${uid}\n`)
  box.write('proc/5/stat', stat(100_000 - 100 * age))
  box.write('proc/self/stat', stat(100_000))
  box.stub('ss', `cd ${box.directory}; ${ss}`)
  box.stub('sleep', ':')
  box.stub('systemctl', `echo '${properties}'`)
  // host.output does not run under set -e.
  const { code } = await box.run([{ parts: ['set +e\n'] }, call([name, '2379'])])
  return code ? 'failed' : box.read('printed')!.trim().split('\n').join()
}

const APISERVER = { words: ['kube-apiserver', '--v=2'], cgroup: '/kubepods.slice/cri-containerd-1.scope' }
const APP = { words: ['/usr/bin/app', 'watch', 'patroni'], cgroup: '/system.slice/app.service' }

for (const [what, process, expected] of [
  ['a static pod', APISERVER, 'kube-apiserver'],
  [
    "Debian's Patroni",
    {
      words: ['/usr/bin/python3', '/usr/bin/patroni'],
      cgroup: '/system.slice/system-patroni.slice/patroni@15-main.service',
    },
    'patroni,patroni@15-main.service',
  ],
  ['a service', APP, 'app.service'],
  ['a oneshot job', { ...APP, properties: 'ActiveState=activating' }, ''],
  ['the job of a timer', { ...APP, properties: 'ActiveState=active\nTriggeredBy=app.timer' }, ''],
  ['a job of systemd-run', { ...APP, properties: 'ActiveState=active\nTransient=yes' }, ''],
  ['a job of cron', { ...APP, cgroup: '/system.slice/cron.service' }, ''],
  ['a pod that can move', { ...APISERVER, words: ['coredns'] }, ''],
  ['a login', { ...APISERVER, uid: 1000, cgroup: '/user.slice/user-1000.slice/user@1000.service' }, ''],
  ["etcd's gateway", { ...APP, cgroup: '/system.slice/etcd.service' }, ''],
] as [string, Process, string][])
  test(`${what} ${expected ? 'must work again' : 'does not count'}`, async t =>
    assert.equal(await printed(t, 'local_clients', process), expected))

test('a program counts as connected only if it has stayed up, and keeps its connection', async t => {
  const connected = (process: Process, ss?: string) => printed(t, 'connected_programs', process, ss)
  assert.equal(await connected(APISERVER), 'kube-apiserver')
  assert.equal(await connected({ ...APISERVER, age: 4 }), '')
  const reconnecting = `if [ -e seen ]; then echo '${socket(5, 40001)}'; else : >seen; echo '${socket(5)}'; fi`
  assert.equal(await connected(APISERVER, reconnecting), '')
  assert.equal(await connected(APISERVER, ':'), '')
})

test('a failure of ss is not an empty list', async t => {
  for (const name of ['local_clients', 'connected_programs'])
    assert.equal(await printed(t, name, APISERVER, 'exit 1'), 'failed')
})
