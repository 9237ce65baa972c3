import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdirSync } from 'node:fs'
import { type AddressInfo, createServer } from 'node:net'
import { type TestContext, test } from 'node:test'
import { sh } from '../../../../../../lib/steps/script.ts'
import { template } from '../../../../../../runbooks/etcd/config/template.ts'
import { needs } from '../../../../../simulation/needs.ts'
import { call, sandbox } from '../../../../../simulation/sandbox.ts'

test('a check is repeated until it passes', async t => {
  const box = sandbox(t)
  box.stub('check', `[ -e ${box.at('tried')} ] || { : >${box.at('tried')}; false; }`)
  assert.equal((await box.run([call(['retry_for', '30', 'it fails', 'check'])])).code, 0)
})

test('a check without time runs once, and its failure shows its output', async t => {
  const box = sandbox(t)
  box.stub('check', `echo no socket | tee -a ${box.at('tries')}; false`)
  const ran = await box.run([call(['retry_for', '0', 'it fails', 'check'])])
  assert.deepEqual(
    [ran, box.read('tries')],
    [{ code: 1, stderr: 'no socket\nit fails after 0 s\n' }, 'no socket\n'],
  )
})

test(
  'an open port, a closed port and a probe that cannot run have different answers',
  needs('bash'),
  async t => {
    const box = sandbox(t)
    const server = createServer(socket => socket.destroy()).listen(0, '127.0.0.1')
    await once(server, 'listening')
    const { port } = server.address() as AddressInfo
    const probe = async () => {
      const { code } = await box.run([call(['addresses_if_open', 'localhost', String(port)])])
      return `${code} ${box.read('printed')}`
    }
    const open = await probe()
    await once(server.close(), 'close')
    assert.match(open, /^0 open\n(.*\n)*127\.0\.0\.1\n/)
    assert.equal(await probe(), '0 ')
    box.stub('bash', 'exit 127')
    assert.equal(await probe(), '1 ')
  },
)

/** It has the parser of EnvironmentFile=, and needs no running systemd. */
const GENERATOR = '/usr/lib/systemd/user-environment-generators/30-systemd-environment-d-generator'
const ENDPOINTS = 'https://10.0.0.11:2379,https://[fd00::12]:2379'
const VARIABLES = [
  'ETCDCTL_CACERT=/etc/shop/ca.crt',
  'ETCDCTL_CERT=/etc/shop/shop.crt',
  `ETCDCTL_ENDPOINTS=${ENDPOINTS}`,
  'ETCDCTL_KEY=/etc/shop/shop.key',
]
const variablesIn = (text = '') => text.match(/^ETCDCTL_.*/gm)?.sort()

const withEnvironment = (t: TestContext, hasPassword: boolean) => {
  const box = sandbox(t)
  mkdirSync(box.at('environment.d'))
  box.write('password', 'a $b "c\n')
  const values = { endpoints: ENDPOINTS, directory: '/etc/shop', user: 'shop', username: 'shop+next' }
  const text = template('clients/service/etcdctl.env', {
    ...values,
    passwordFile: hasPassword && box.at('password'),
  })
  box.write('environment.d/etcdctl.conf', text)
  return box
}

for (const hasPassword of [true, false]) {
  const kind = `etcdctl.env ${hasPassword ? 'with' : 'without'} a password`

  test(`a shell exports the variables of ${kind}`, async t => {
    const box = withEnvironment(t, hasPassword)
    await box.run([sh`. ${box.at('environment.d/etcdctl.conf')}; env`], { ETCDCTL_USER: 'other' })
    const login = hasPassword ? ['ETCDCTL_USER=shop+next:a $b "c'] : []
    assert.deepEqual(variablesIn(box.read('printed')), [...VARIABLES, ...login])
  })

  test(`systemd reads the endpoints and paths of ${kind}`, {
    skip: !existsSync(GENERATOR) && 'needs systemd',
  }, t => {
    const env = { XDG_CONFIG_HOME: withEnvironment(t, hasPassword).directory }
    const printed = execFileSync(GENERATOR, { env, encoding: 'utf8', stdio: 'pipe' })
    assert.deepEqual(variablesIn(printed.replaceAll('"', '')), VARIABLES)
  })
}
