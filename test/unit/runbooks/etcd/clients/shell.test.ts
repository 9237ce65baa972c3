import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { type TestContext, test } from 'node:test'
import { call, sandbox } from '../../../../simulation/sandbox.ts'
import { slowTest } from '../../../../simulation/slow.ts'

/** What a shell function prints if etcdctl is this script. Undefined if it fails. */
const printed = async (t: TestContext, words: string[], etcdctl: string) => {
  const box = sandbox(t)
  box.stub('etcdctl', etcdctl)
  const { code } = await box.run([call(words)], { CLIENT_PORT: '2379' })
  return code ? undefined : box.read('printed')?.trim()
}

const versions = (...all: string[]) =>
  `echo '${JSON.stringify(all.map(version => ({ Status: { version } })))}'`

test('`auth status` is never sent while a member may run etcd 3.4, which would crash', async t => {
  for (const members of [versions('3.5.30', '3.4.23'), `${versions('3.5.30')}; false`]) {
    const etcdctl = `case $* in
      *'auth status') echo Authentication Status: true ;;
      *--cluster*) ${members} ;;
    esac`
    assert.equal(await printed(t, ['auth_state', 'tls.crt', 'tls.key'], etcdctl), 'off')
  }
})

test('no value of a key decides whether authentication is on', slowTest(), async t => {
  for (const [status, get, expected] of [
    ['echo Authentication Status: true', 'true', 'on'],
    ['echo Authentication Status: false', 'echo etcdserver: permission denied', 'off'],
    ['echo NAME: auth', 'echo x; echo etcdserver: permission denied', 'off'],
    ['echo NAME: auth', 'echo etcdserver: permission denied >&2; false', 'on'],
    ['false', 'echo context deadline exceeded >&2; false', 'context deadline exceeded'],
  ]) {
    const etcdctl = `case $* in *'auth status') ${status} ;; *--cluster*) ${versions('3.5.30')} ;; *) ${get} ;; esac`
    assert.equal(await printed(t, ['auth_state', 'tls.crt', 'tls.key'], etcdctl), expected)
  }
})

test('a server certificate that has a user does not hide that authentication is on', async t => {
  const etcdctl = `case $* in
    *--cluster*) ${versions('3.4.23')} ;;
    *--user=*) echo 'Error: etcdserver: authentication failed, invalid user ID or password' >&2; false ;;
  esac`
  assert.equal(await printed(t, ['auth_state', 'tls.crt', 'tls.key'], etcdctl), 'on')
})

test('the sockets of etcd, HAProxy, the runbooks and ended processes are not those of a client', async t => {
  const box = sandbox(t)
  const sleeper = (env = {}) => spawn('sleep', ['30'], { env: { PATH: process.env.PATH, ...env } })
  const [client, runbook] = [sleeper(), sleeper({ SESSION: box.at('run/session.1') })]
  t.after(() => [client, runbook].map(child => child.kill()))
  const owners = [
    ['kube-apiserver', client.pid],
    ['etcd', client.pid],
    ['haproxy', client.pid],
    ['etcdctl', runbook.pid],
    ['etcdctl', 2 ** 23],
  ]
  const lines = owners.map(
    ([name, pid], at) => `0  0  127.0.0.1:${at}  127.0.0.1:2379 users:(("${name}",pid=${pid},fd=3))`,
  )
  box.stub('ss', `echo '${lines.join('\n')}'`)
  await box.run([call(['program_sockets', '2379'])])
  assert.equal(box.read('printed'), '127.0.0.1:0\n')
})
