import assert from 'node:assert/strict'
import { existsSync, writeFileSync } from 'node:fs'
import { test } from 'node:test'
import access from '../../../../../../runbooks/13-client-access.ts'
import { clientCaFile, configFile } from '../../../../../../runbooks/etcd/inventory/paths.ts'
import { inspectCertificate } from '../../../../../../runbooks/etcd/pki/certificate.ts'
import { adviceText } from '../../../../../simulation/advice.ts'
import { site } from '../../../../../simulation/clients.ts'
import { commandsOf, killedRuns, moments } from '../../../../../simulation/kill.ts'
import { slowTest } from '../../../../../simulation/slow.ts'
import { CLIENTS } from '../programs.ts'

const siteWith = async (clients = CLIENTS) => {
  const result = await site()
  result.demo.access = clients
  return result
}
const PATRONI = { pg: CLIENTS['pg-main']! }

test(
  'each program gets the user, role and certificate that it needs, and no password is printed',
  slowTest(),
  async () => {
    const { w, etcd, passwords, fileOf } = await siteWith()
    assert.equal(await w.run(access, ['--dry-run', '--verbose']), await w.run(access, ['--verbose']))
    assert.deepEqual([etcd.on, etcd.users.get('production')], [true, ['root']])
    assert.deepEqual([...etcd.roles].map(String), [
      'pg-main,readwrite,/service/,/service0',
      'gateway,read,/apisix,/apisiy,readwrite,/apisix/,/apisix0',
      'billing,readwrite,/billing/,/billing0',
    ])
    assert.deepEqual(
      Object.keys(CLIENTS).map(name => inspectCertificate(fileOf(name, `${name}.crt`))!.commonName),
      [undefined, undefined, 'production', 'billing'],
    )
    assert.deepEqual([...passwords.keys()], ['pg-main', 'gateway'])
    for (const password of passwords.values())
      assert.ok(!JSON.stringify([w.events, w.log]).includes(password.trim()))
    assert.equal(await w.run(access), 0)
  },
)

test(
  'an existing user has the password of its folder once authentication is on, after a kill at any point',
  slowTest(),
  async () => {
    const prepare = async () => {
      const { w, ...rest } = await siteWith(PATRONI)
      rest.etcd.users.set('pg', [])
      return { ...w, ...rest }
    }
    const assertPassword = async ({ run, etcd, passwords, fileOf }: Awaited<ReturnType<typeof prepare>>) => {
      await run(access)
      assert.deepEqual(
        [etcd.on, etcd.users.get('pg'), passwords.get('pg')],
        [true, ['pg'], fileOf('pg', 'password')],
      )
    }
    const whole = await prepare()
    const points = moments(await commandsOf(whole, w => w.run(access)), 5)
    await assertPassword(whole)
    for await (const { w } of killedRuns(points, prepare, w => w.run(access))) await assertPassword(w)
  },
)

test('a password that works is replaced only with --clients-updated', slowTest(), async () => {
  const { w, directory, passwords, fileOf } = await siteWith(PATRONI)
  await w.run(access)
  writeFileSync(`${directory}/access/pg/password`, 'another')
  await assert.rejects(w.run(access, ['--yes']), {
    exit: 5,
    message: /^The user pg does not have the password/,
  })
  const { details } = await w.run(access).catch(error => error)
  assert.match(adviceText(details.next), /--clients-updated/)
  await w.run(access, ['--clients-updated'])
  assert.equal(passwords.get('pg'), 'another\n')
  assert.match(fileOf('pg', 'patroni.yml'), /password: another/)
})

test('authentication: false writes the folders without a question, and leaves authentication off', async () => {
  const { w, demo, etcd, fileOf } = await siteWith()
  await w.run(access, [], { ...demo, authentication: false })
  assert.match(fileOf('production', 'kubeadm.yaml'), /external:/)
  assert.deepEqual([etcd.on, w.asked], [false, []])
})

test('no folder is written while a member trusts another CA, or uses plain HTTP', slowTest(), async () => {
  const { w, directory, issueFor } = await siteWith()
  w.write('etcd2', clientCaFile, await issueFor('another CA'))
  await assert.rejects(w.run(access), { exit: 5, message: /^etcd2 trusts another client CA/ })
  w.write('etcd2', clientCaFile, '')
  w.write('etcd2', configFile, '# Managed by etcd-runbooks\nlisten-client-urls: http://0.0.0.0:1\n')
  await assert.rejects(w.run(access), { exit: 5, message: /^etcd2 does not verify client certificates/ })
  assert.equal(existsSync(`${directory}/access`), false)
})

test(
  'an etcd that is too old for kubeadm causes a warning, if Kubernetes is a client',
  slowTest(),
  async () => {
    const { w, demo } = await site()
    const warns = async (version: string, clients = CLIENTS) => {
      for (const machine of w.machines.values()) machine.version = version
      await w.run(access, ['--dry-run'], { ...demo, access: clients, etcd: { ...demo.etcd, version } })
      return JSON.stringify(w.events.splice(0)).includes('kubeadm may refuse')
    }
    assert.deepEqual(
      [await warns('3.5.23'), await warns('3.5.24'), await warns('3.5.23', PATRONI)],
      [true, false, false],
    )
  },
)

test('no password is sent to a member whose sudo logs its input', async () => {
  const { w, demo, passwords } = await site({ sudoLogs: { input: true, output: false } })
  await assert.rejects(w.run(access, [], { ...demo, access: PATRONI }), { exit: 5, message: /I\/O log/ })
  assert.equal(passwords.size, 0)
})
