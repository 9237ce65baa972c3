import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { type TestContext, test } from 'node:test'
import { readUsersAndRoles } from '../../../../runbooks/etcd/clients/users.ts'
import { call, sandbox } from '../../simulation/sandbox.ts'
import { cluster, memberWith } from '../pki/fixtures.ts'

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

test('no value of a key decides whether authentication is on', async t => {
  for (const [status, get, expected] of [
    ['echo Authentication Status: true', 'true', 'on'],
    ['echo Authentication Status: false', 'echo permission denied', 'off'],
    ['echo NAME: auth', 'echo x; echo permission denied', 'off'],
    ['echo NAME: auth', 'echo permission denied >&2; false', 'on'],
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

test('no name of a user hides that user, or the roles of another user', async t => {
  const users = [' hidden', 'a\nb', 'team', 'team {"roles":[]}']
  const output = await printed(
    t,
    ['users_and_roles', 'team'],
    `case $* in
      *'user list -w json') printf '%s\\n' '${JSON.stringify({ users })}' ;;
      *'role list -w json') echo '{}' ;;
      *'user list') printf '%s\\n' '${users.join('\n')}' ;;
      *'user get'*' team'*) echo '{"roles":["root"]}' ;;
    esac`,
  )
  const found = await readUsersAndRoles(await memberWith(cluster('/tmp'), { output }))
  assert.deepEqual([[...found.users.keys()], found.users.get('team')], [users, ['root']])
})

test('users that a client has created cause no further request', async t => {
  const etcdctl = `case $* in *'list -w json') echo {} ;; *list) seq 100; echo team ;; *) echo {} ;; esac`
  const output = await printed(t, ['users_and_roles', 'team', 'missing'], etcdctl)
  assert.equal(output, 'users {}\nuser team {}\nroles {}\nrole team {}\ncomplete')
})

test('users and roles are read at the same time', async t => {
  const box = sandbox(t)
  const waitForRole = `timeout 30 sh -c 'until [ -e ${box.at('role')} ]; do sleep 0.1; done'`
  box.stub('etcdctl', `case $* in *'role list') : >${box.at('role')} ;; *'user list') ${waitForRole} ;; esac`)
  await box.run([call(['users_and_roles', 'team'])], { CLIENT_PORT: '2379' })
  assert.match(box.read('printed')!, /^complete$/m)
})

test('the error of either list is the last line', async t => {
  for (const kind of ['user', 'role']) {
    const etcdctl = `case $* in *'${kind} list'*) echo 'Error: no leader' >&2; false ;; *) echo {} ;; esac`
    assert.match((await printed(t, ['users_and_roles', 'team'], etcdctl))!, /Error: no leader$/)
  }
})

test('more users cause no further search for the address of the member', async t => {
  const searches = async (...names: string[]) => {
    const box = sandbox(t)
    box.stub('etcdctl', `case $* in *list) seq 9 ;; *) echo {} ;; esac`)
    box.stub('od', `echo >>${box.at('searches')}`)
    await box.run([call(['users_and_roles', ...names])], { CLIENT_PORT: '2379' })
    return box.read('searches')!.length
  }
  assert.equal(await searches('1', '2', '3'), await searches('1'))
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
