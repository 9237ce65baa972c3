import assert from 'node:assert/strict'
import { existsSync, readFileSync, rmSync } from 'node:fs'
import { test } from 'node:test'
import { pair } from '../../../../../../runbooks/etcd/inventory/paths.ts'
import { moments } from '../../../../../simulation/kill.ts'
import { needs } from '../../../../../simulation/needs.ts'
import { certificateFolder } from '../../../../../simulation/pki/openssl.ts'
import { slowTest } from '../../../../../simulation/slow.ts'
import { assertUnharmed, newSite, SETTINGS, type Site, SWAP, siteAt } from './fixture.ts'

const REPLACE = '12-rotate-certificates --ca --finish'

const loseCas = (site: Site) => {
  for (const name of ['client-ca', 'peer-ca'])
    for (const end of ['crt', 'key']) rmSync(site.local(`${name}.${end}`))
  return site
}

const serverCertificates = ({ w }: Site) =>
  ['10.0.0.11:22', '10.0.0.12:22'].map(
    name => w.machines.get(name)!.files.get(pair('server').certificate)!.text,
  )

const assertDone = async (site: Site, message?: string) => {
  const ca = readFileSync(site.local('client-ca.crt'), 'utf8')
  const onNodes = [
    site.textOn('pg1', '/etc/patroni/etcd/ca.crt'),
    site.textOn('pg2', '/etc/patroni/etcd/ca.crt'),
  ]
  assert.deepEqual([ca.match(/BEGIN/g)!.length, onNodes, await site.findings()], [1, [ca, ca], []], message)
  assertUnharmed(site, message)
}

test(
  'without the old keys, one run replaces the CAs, and the nodes get the new CA first',
  slowTest(),
  async () => {
    const site = loseCas(await siteAt())
    await site.run(REPLACE)
    const actions = site.actions(/put_pair(?= \S*server)/).join()
    assert.match(
      actions.slice(0, actions.indexOf('put_pair')),
      /(restart billing.*){2}(restart vip-manager.*){2}/,
    )
    await assertDone(site)
  },
)

test('that run resumes after a kill', slowTest(), async () => {
  const whole = loseCas(await siteAt())
  const before = whole.w.counts.commands
  await whole.run(REPLACE)
  for (const at of moments(whole.w.counts.commands - before, 23)) {
    const site = loseCas(await siteAt())
    await site.kill(at, REPLACE)
    await site.run(REPLACE)
    await assertDone(site, `after ${at} commands`)
  }
})

test('nodes that are down stop that run before any change, and it names them all', async () => {
  const site = loseCas(await siteAt())
  site.turnOff('app2')
  site.turnOff('pg2')
  assert.match((await site.fails(REPLACE)).text, /app2.*pg2/s)
  assert.deepEqual([site.w.log, existsSync(site.local('client-ca.crt'))], [[], false])
})

test('so does a member that the quorum needs for the restarts', async () => {
  const site = loseCas(await siteAt())
  site.w.machines.get('10.0.0.13:22')!.runs = false
  assert.match((await site.fails(REPLACE)).text, /etcd3 is down/)
  assert.deepEqual([site.w.log, existsSync(site.local('client-ca.crt'))], [[], false])
})

test('so does a node on which no Patroni runs', async () => {
  const site = loseCas(await siteAt())
  const pg = { patroni: '/service/', nodes: ['10.0.0.42', '10.0.0.43', '10.0.0.41'] }
  site.on('app1').files.set('user postgres', site.on('pg1').files.get('user postgres')!)
  const { text } = await site.fails(REPLACE, { 'access.pg': pg })
  assert.match(text, /Patroni does not run on app1.*remove that node/s)
  assert.deepEqual([site.w.log, existsSync(site.local('client-ca.crt'))], [[], false])
})

test(
  'while a node lacks the new CA, no run installs a new server certificate, but a member can be replaced',
  slowTest(),
  async () => {
    const site = loseCas(await siteAt())
    const before = serverCertificates(site)
    await site.kill(0, REPLACE)
    site.turnOff('app2')
    for (const command of [REPLACE, '12-rotate-certificates --finish --clients-updated'])
      assert.match((await site.fails(command)).text, /app2/)
    assert.match((await site.fails('all')).text, /may not have the new CA.*--finish/s)
    site.switchOff('10.0.0.13')
    await site.fails('11-members', SWAP)
    assert.match(site.w.log.join('\n'), /member promote/)
    assert.deepEqual(serverCertificates(site), before)
  },
)

test(
  "a company's intermediate is no new CA, so a node that is down delays no renewal",
  needs('openssl'),
  async () => {
    const company = certificateFolder()
    company.ca('root', { subject: '/CN=Acme root', days: 900 })
    company.ca('etcd', { subject: '/CN=Acme etcd', by: 'root', days: 800 })
    company.write('ca.crt', company.read('etcd.pem') + company.read('root.pem'))
    const clientCa = { certificate: company.at('ca.crt'), key: company.at('etcd-key.pem') }
    const site = newSite({ ...SETTINGS, 'access.pg': undefined, 'pki.clientCa': clientCa })
    await site.run('all')
    const before = serverCertificates(site)
    site.turnOff('app2')
    assert.match((await site.fails('12-rotate-certificates')).text, /app2/)
    assert.notEqual(serverCertificates(site)[0], before[0])
  },
)
