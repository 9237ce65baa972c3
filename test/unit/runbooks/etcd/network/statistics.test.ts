import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'
import { type TestContext, test } from 'node:test'
import { $ } from 'zx'
import { template } from '../../../../../runbooks/etcd/config/template.ts'
import { needs } from '../../../../simulation/needs.ts'
import { shellFunctions } from '../../../../simulation/sandbox.ts'

const run = (shell: string, input: string) => $({ input, nothrow: true, quiet: true })`${shell}`
const call = (...words: string[]) => run('dash', `${shellFunctions()}\n${words.join(' ')}`)

/** Opens a local port that answers each connection with a text. */
const listening = async (t: TestContext, answer = () => ''): Promise<number> => {
  const server = createServer(socket => void socket.on('error', () => {}).end(answer()))
  t.after(() => server.close())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return (server.address() as AddressInfo).port
}

/** A row of HAProxy's statistics, with as many columns as it has. */
const row = (member: string, status: string, check = 'L7OK') =>
  `etcd,${member},${','.repeat(15)}${status},${','.repeat(18)}${check},200,`
const page = (...rows: string[]) =>
  `HTTP/1.0 200 OK\r\nCache-Control: no-cache\r\n\r\n# pxname,svname,…\nclients,FRONTEND,\n${rows.join('\n')}\n${row('BACKEND', 'UP')}\n`

test('haproxy_backends prints each state, and INI before the first check', async t => {
  const port = await listening(t, () =>
    page(
      row('etcd1', 'UP'),
      row('etcd2', 'DOWN 1/2'),
      row('etcd3', 'UP', '* INI'),
      row('etcd4', 'MAINT', 'INI'),
    ),
  )
  const { stdout } = await call('haproxy_backends', `${port}`, '/none', '1')
  assert.equal(stdout, 'etcd1 UP\netcd2 DOWN 1/2\netcd3 INI\netcd4 MAINT\n')
})

test('haproxy_backends waits for a DOWN member that accepts connections', async t => {
  let asked = 0
  const port = await listening(t, () =>
    page(row('etcd1', asked++ < 2 ? 'DOWN 1/2' : 'UP'), row('etcd2', 'DOWN')),
  )
  const clients = await listening(t)
  // etcd2 does not listen and HAProxy marks it down, so there is no need to wait.
  const members = ['etcd1/127.0.0.1', 'etcd2/127.0.0.2']
  const { stdout } = await call('haproxy_backends', `${port}`, '/none', `${clients}`, ...members)
  assert.equal(stdout, 'etcd1 UP\netcd2 DOWN\n')
  assert.equal(asked, 3)
})

test('haproxy_backends uses the socket while HAProxy does not have the new statistics port', async () => {
  const socket = `haproxy_command() { echo '${row('etcd1', 'UP')}'; };`
  assert.equal((await call(socket, 'haproxy_backends', '1', '/none', '1')).stdout, 'etcd1 UP\n')
})

const isAlive = async (statsPort: number, port = 2) =>
  (await run('bash', template('etcd-balancer.sh', { statsPort, port }))).ok

test('the keepalived check passes only if HAProxy sees a member up', async t => {
  const says = async (text: string) => isAlive(await listening(t, () => text))
  assert.equal(await says(page(row('etcd1', 'UP'))), true)
  assert.equal(await says(page(row('etcd1', 'DOWN')).replace(/(BACKEND.*),UP,/, '$1,DOWN,')), false)
  assert.equal(await says(page().replace('etcd,BACKEND', 'statistics,BACKEND')), false)
  assert.equal(await isAlive(1), false)
})

test('without a statistics page, the keepalived check tests the client port', needs('ss'), async t => {
  assert.equal(await isAlive(0, await listening(t)), true)
  assert.equal(await isAlive(0), false)
})
