import assert from 'node:assert/strict'
import { rmSync } from 'node:fs'
import { describe, test } from 'node:test'
import pki from '../../../../runbooks/05-pki.ts'
import rotate from '../../../../runbooks/12-rotate-certificates.ts'
import access from '../../../../runbooks/13-client-access.ts'
import all from '../../../../runbooks/all.ts'
import { clientCaFile, pair } from '../../../../runbooks/etcd/inventory/paths.ts'
import { simulatedUsers, TEAMS } from '../../../simulation/clients.ts'
import { needs } from '../../../simulation/needs.ts'
import { certificateFolder } from '../../../simulation/pki/openssl.ts'
import { slowTest } from '../../../simulation/slow.ts'
import { emptyHosts, type Secured, stopAll } from '../../promises/fixture.ts'
import { findingsOf } from '../etcd/launcher/guards/fixture.ts'

describe("a company's intermediate CA", needs('openssl'), () => {
  const company = certificateFolder()
  company.ca('root', { subject: '/CN=Acme root', days: 900 })
  company.ca('etcd', { subject: '/CN=Acme etcd', by: 'root', days: 800 })

  const useCompanyCa = (w: Secured, also = '') => {
    const { at, write } = certificateFolder()
    write('ca.pem', company.read('etcd.pem') + company.read('root.pem') + also)
    w.demo.pki.clientCa = { certificate: at('ca.pem'), key: company.at('etcd-key.pem') }
  }
  const WOULD_OPEN = {
    exit: 5,
    message: /^Without authentication, every certificate below the root CA “Acme root”/,
  }
  const IS_OPEN = { exit: 5, message: /^Every certificate below the root CA “Acme root” can delete all keys/ }
  const isReported = async (w: Secured) =>
    (await findingsOf(w)).some(one => one.startsWith('fail company-root'))

  /** A cluster after `etcdctl auth disable`. */
  const open = async (clients?: typeof TEAMS) => {
    const { etcd, hooks } = simulatedUsers()
    const w = emptyHosts([], hooks)
    useCompanyCa(w)
    w.demo.access = clients
    await w.run(all)
    etcd.on = false
    await assert.rejects(w.run(all), clients ? { exit: 5, message: /^Authentication is off/ } : IS_OPEN)
    return w
  }

  test('a new cluster trusts the root only with authentication', slowTest(), async () => {
    const w = emptyHosts()
    useCompanyCa(w)
    await assert.rejects(w.run(all, ['--yes'], { ...w.demo, authentication: false }), WOULD_OPEN)
    await assert.rejects(w.run(pki, [], { ...w.demo, access: TEAMS, authentication: false }), WOULD_OPEN)
    assert.equal(w.on('etcd1').files.has(clientCaFile), false)
    await w.run(all)
    assert.deepEqual([w.database.hasAuth, await isReported(w)], [true, false])
  })

  test('all.ts and status fail until authentication is on', slowTest(), async () => {
    const w = await open(TEAMS)
    assert.ok(await isReported(w))
    assert.match((await findingsOf(w)).join(), /authentication is off\W+switch it on:/)
    await w.run(access)
    assert.deepEqual([await isReported(w), await w.run(all)], [false, 0])
  })

  test(
    'a cluster that already trusts the root is still renewed and repaired, also without its record',
    slowTest(),
    async () => {
      const w = await open()
      rmSync(`${w.demo.pki.directory}/serials`)
      w.on('etcd2').files.delete(pair('server').certificate)
      assert.ok(await w.run(pki))
      await w.run(rotate)

      stopAll(w)
      rmSync(`${w.demo.pki.directory}/serials`)
      for (const { files } of w.machines.values()) files.delete(clientCaFile)
      await assert.rejects(w.run(all), IS_OPEN)
      assert.ok([...w.machines.values()].every(({ runs }) => runs))
    },
  )

  test('a running cluster gets the root only after authentication is on', slowTest(), async () => {
    const w = emptyHosts([], simulatedUsers().hooks)
    w.demo.access = TEAMS
    await w.run(all, [], { ...w.demo, authentication: false })
    const own = w.on('etcd1').files.get(clientCaFile)!.text!
    useCompanyCa(w, own)
    await assert.rejects(w.run(all, ['--yes']), WOULD_OPEN)
    w.demo.pki.clientCa = undefined
    await w.run(access)
    useCompanyCa(w, own)
    assert.ok(await w.run(all))
  })
})
