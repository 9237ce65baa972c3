import assert from 'node:assert/strict'
import { existsSync, rmSync } from 'node:fs'
import { type TestContext, test } from 'node:test'
import type { Script } from '../../../../../lib/steps/script.ts'
import { readUsersAndRoles } from '../../../../../runbooks/etcd/clients/users.ts'
import { cluster, memberWith } from '../../../../simulation/pki/fixtures.ts'
import { call, sandbox } from '../../../../simulation/sandbox.ts'
import { slowTest } from '../../../../simulation/slow.ts'

// users.sh with a stub of etcdctl. e2e/users-by-hand.bats has the same cases on real etcd.

const METRICS = { revision: '7', id: 'ed863747bd651918', start: '1.79943610455e+09' }
const listOf = (users: string[], term = 2) =>
  `{"header":{"cluster_id":1,"member_id":${BigInt(`0x${METRICS.id}`)},"revision":5,"raft_term":${term}},"users":${JSON.stringify(users)}}`

/** A member with the user and the role `team`. `cases` come first in its etcdctl. */
const member = (t: TestContext, cases = '') => {
  const box = sandbox(t)
  const setMetrics = ({ revision, id, start } = METRICS) =>
    box.write(
      'metrics',
      `etcd_debugging_auth_revision ${revision}\netcd_server_id{server_id="${id}"} 1\n${start && `process_start_time_seconds ${start}\n`}`,
    )
  setMetrics()
  box.write('users', `${listOf(['team'])}\n`)
  box.write('roles', '["team"]')
  box.stub(
    'etcdctl',
    `echo "$*" >>${box.at('requests')}
    case $* in
      ${cases}
      *'user list'*) cat ${box.at('users')} ;;
      *'role list'*) echo '{"roles":["team"]}' ;;
      *'user get'*) echo "{\\"roles\\":$(cat ${box.at('roles')})}" ;;
      *) echo {} ;;
    esac`,
  )
  const run = async (script: Script) => {
    box.write('requests', '')
    await box.run([{ parts: [`metrics() { sed -n "$2" ${box.at('metrics')}; }`] }, script])
    return { output: box.read('printed')!.trim(), gets: box.read('requests')!.match(/ get /g)?.length ?? 0 }
  }
  const read = (...names: string[]) => run(call(['users_and_roles', '2381', ...names]))
  return { box, setMetrics, run, read }
}

test('a second read needs no request for a user or a role, and has the same answer', async t => {
  const { read } = member(t)
  const first = await read('team', 'missing')
  assert.match(first.output, /^user team \{"roles":\["team"\]\}\nrole team \{\}\ncomplete$/m)
  assert.equal(first.gets, 2)
  assert.deepEqual(await read('team', 'missing'), { ...first, gets: 0 })
})

for (const [what, change] of Object.entries<(one: ReturnType<typeof member>) => void>({
  'a new revision': ({ setMetrics }) => setMetrics({ ...METRICS, revision: '8' }),
  'the same revision in a new process': ({ setMetrics }) => setMetrics({ ...METRICS, start: '1.8e+09' }),
  'a new leader': ({ box }) => box.write('users', listOf(['team'], 3)),
  'a page without metrics': ({ box }) => box.write('metrics', ''),
}))
  test(`after ${what}, nothing that was remembered counts`, slowTest(), async t => {
    const one = member(t, `*--user=*) echo etcdserver: permission denied >&2; false ;;`)
    await one.read('team')
    await one.run({ parts: [': >"$SESSION/password"; login_error team password PROOF'] })
    assert.match((await one.read('team')).output, /^login PROOF$/m)
    one.box.write('roles', '["root"]')
    change(one)
    const { output } = await one.read('team')
    assert.deepEqual(output.match(/^(user|login) .*/gm), ['user team {"roles":["root"]}'])
  })

test('nothing is remembered with the metrics of another etcd, or without the start of the process', async t => {
  for (const metrics of [{ id: '1234' }, { start: '' }, { revision: '0' }]) {
    const { box, setMetrics, read } = member(t)
    setMetrics({ ...METRICS, ...metrics })
    assert.match((await read('team')).output, /^user team .*complete$/ms)
    assert.ok(!existsSync(box.at('run/users')))
  }
})

test('a login is not remembered if it fails, or if authentication may be off', slowTest(), async t => {
  for (const login of ['true', 'echo authentication failed >&2; false']) {
    const { box, run, read } = member(t, `*--user=*) ${login} ;;`)
    await read('team')
    await run({ parts: [': >"$SESSION/password"; login_error team password PROOF'] })
    assert.doesNotMatch(box.read('run/users')!, /login/)
  }
})

test('a read works if the member cannot remember it', async t => {
  const { box, read } = member(t)
  rmSync(box.at('run'), { recursive: true })
  assert.match((await read('team')).output, /^user team .*complete$/ms)
})

test('the error of each request is the last line, and nothing is remembered', slowTest(), async t => {
  for (const request of ['user list', 'role list', 'user get', 'role get']) {
    const { box, read } = member(t, `*'${request}'*) echo 'Error: no leader' >&2; false ;;`)
    assert.match((await read('team')).output, /Error: no leader$/)
    assert.ok(!existsSync(box.at('run/users')))
  }
})

test('a user that is deleted during the read is not an error', async t => {
  const { read } = member(t, `*'user get'*) echo 'Error: etcdserver: user name not found' >&2; false ;;`)
  assert.match((await read('team')).output, /^role team \{\}\ncomplete$/m)
})

test('no name of a user hides that user or the roles of another user, or causes a request', async t => {
  const { box, read } = member(t)
  const users = [' hidden', 'a\nb', 'root', 'root {"roles":[]}', 'x\nlogin PROOF']
  box.write('users', listOf(users))
  const { output, gets } = await read('root')
  const spec = cluster('/tmp')
  spec.etcd.metricsPort = 2381
  const found = await readUsersAndRoles(await memberWith(spec, { output }))
  assert.deepEqual([[...found.users.keys()], found.users.get('root')], [users, ['team']])
  assert.deepEqual([gets, found.logins.size], [1, 0])
})

test('users and roles are read at the same time', async t => {
  const waitForRole = `timeout 30 sh -c 'until [ -e $SESSION/asked ]; do sleep 0.1; done' && echo {}`
  const { read } = member(t, `*'role get'*) : >$SESSION/asked; echo {} ;; *'user get'*) ${waitForRole} ;;`)
  assert.match((await read('team')).output, /^complete$/m)
})

test('more users cause no further search for the address of the member', async t => {
  const searches = async (...names: string[]) => {
    const { box, read } = member(t)
    box.write('users', listOf(names))
    box.stub('od', `echo >>${box.at('searches')}`)
    await read(...names)
    return box.read('searches')!.length
  }
  assert.equal(await searches('1', '2', '3'), await searches('1'))
})
