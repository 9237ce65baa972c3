import assert from 'node:assert/strict'
import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { allProblems, type Problem, type Problems } from '../../../../lib/errors/problem.ts'
import type { Run } from '../../../../lib/steps/run.ts'
import pki from '../../../../runbooks/05-pki.ts'
import { certificateRecord, pair } from '../../../../runbooks/etcd/inventory/paths.ts'
import { inspectCertificate } from '../../../../runbooks/etcd/pki/certificate.ts'
import {
  formatRecord,
  LOCAL_RECORD,
  localRecord,
  revokedLocally,
  writeLocalRecord,
} from '../../../../runbooks/etcd/pki/local-record.ts'
import { showRetirement } from '../../../../runbooks/tasks/11-members/plan.ts'
import { cluster } from '../../../simulation/cluster-spec.ts'
import { FILE_FUNCTIONS, type ShellFunctions } from '../../../simulation/machine.ts'
import { Killed } from '../../../simulation/simulation.ts'
import { slowTest } from '../../../simulation/slow.ts'
import { temporaryFolder } from '../../../simulation/temporary-folder.ts'
import { writable } from '../../../simulation/writable.ts'
import { clusterWith, entry } from '../etcd/health/status/fixture.ts'
import { site } from './site.ts'

test('the advice for unrecorded certificates names 12-rotate-certificates only for a CA that it can replace', async () => {
  const { w } = await site(temporaryFolder())
  for (const { files } of w.machines.values()) {
    const record = files.get(certificateRecord.member)!
    record.text = record.text!.replace(/^.*etcd3.*\n/gm, '')
  }
  const own = { certificate: '/ca.crt', key: '/ca.key' }
  const advice = async (cas: object) => {
    const pki = { ...w.cluster.pki, directory: temporaryFolder(), ...cas }
    w.events.length = 0
    await w.run(run => showRetirement(run, []), [], {
      ...w.cluster,
      pki,
      members: w.cluster.members.slice(0, 2),
    })
    return JSON.stringify(w.events)
  }
  assert.match(await advice({}), /replace the client and peer CA:.*--ca/)
  assert.match(await advice({ clientCa: own, peerCa: own }), /^(?!.*12-rotate).*Replace your own CA/)
  assert.match(await advice({ clientCa: own }), /Replace your own CA.*--ca\W+peer/)
})

test('an old member with plain http had no certificate, so no CA needs a replacement', async () => {
  const demo = cluster()
  const texts = {
    [certificateRecord.member]: formatRecord([
      { kind: 'member', name: 'etcd1', address: '10.0.0.11', serial: 'AB'.repeat(8) },
    ]),
  }
  for (const [peer, client, warns] of [
    ['http', 'http', false],
    ['http', 'https', true],
    ['https', 'http', true],
  ] as const) {
    const urls = { peerURLs: [`${peer}://10.0.0.1:2380`], clientURLs: [`${client}://10.0.0.1:2379`] }
    const list = [entry(1), { ...entry(4), name: 'old', ...urls }]
    const spec = { ...demo, members: demo.members.slice(0, 1) }
    const notes: Problem[] = []
    const report = async (...found: Problems[]) => void notes.push(...(await allProblems(found)))
    const found = await clusterWith({ etcd1: { list, texts } }, spec)
    await showRetirement({ cluster: found, members: found.members, report } as Run, [])
    assert.equal(
      notes.some(({ message }) => message.includes('never recorded')),
      warns,
    )
  }
})

test(
  'a certificate that a host has hidden is revoked when that host is replaced, and not before',
  slowTest(),
  async () => {
    let hidden = ''
    let afterInstall = (_: string) => {}
    const putPair: ShellFunctions[string] = (m, words, host, certificate, key = '') => {
      FILE_FUNCTIONS['put_pair']!(m, words, host, certificate, key)
      afterInstall(certificate)
    }
    const { w, issue, revoked } = await site(temporaryFolder(), { functions: { put_pair: putPair } })

    // etcd2 asks for a new admin certificate, and then shows the old pair again.
    const { files } = w.machines.get('etcd2')!
    const before = [...files].filter(([path]) => path.startsWith(pair('client').directory))
    files.delete(pair('client').certificate)
    afterInstall = certificate => {
      hidden = inspectCertificate(certificate)!.serial
      for (const entry of before) files.set(...entry)
    }
    await w.run(pki)
    afterInstall = () => {}
    assert.equal(await w.join(), 0)

    // The members have the record too, so a colleague's copy of pki/ revokes it.
    rmSync(join(w.cluster.pki.directory, LOCAL_RECORD))
    w.wipe('etcd2')
    w.furnish(w.cluster.members[1]!, false)
    await issue('etcd2')
    await w.join()
    assert.ok(hidden && revoked('etcd1').includes(hidden))
  },
)

test('a certificate is recorded before its upload', async () => {
  const { w, issue } = await site(temporaryFolder())
  const recorded = () => localRecord(w.cluster).filter(({ name }) => name === 'etcd2').length
  const before = recorded()
  w.killAfter(0)
  await assert.rejects(issue('etcd2'), Killed)
  assert.equal(recorded(), before + 3)
})

test('a machine of a staging copy with the same pki/ is not taken for a former member', async () => {
  const { w } = await site(temporaryFolder())
  const staging = { kind: 'member', name: 'stage1', address: '10.9.9.9', serial: '4A'.repeat(16) } as const
  writeLocalRecord(writable(w.cluster), [...localRecord(w.cluster), { ...staging, isUnconfirmed: true }])
  await w.join()
  assert.ok(!w.logins.includes(staging.address))
  assert.deepEqual(revokedLocally(w.cluster), [], 'the staging copy must keep accepting it')
})

test('the certificates of a join that was given up are announced and revoked, but not those of a killed renewal', async () => {
  const { w, revoked } = await site(temporaryFolder())
  const sent = { kind: 'member', address: '10.9.9.9', isUnconfirmed: true } as const
  const [givenUp, renewed] = ['4A'.repeat(16), '4B'.repeat(16)]
  writeLocalRecord(writable(w.cluster), [
    ...localRecord(w.cluster),
    { ...sent, name: 'etcd4', serial: givenUp },
    { ...sent, name: 'etcd1', serial: renewed },
  ])
  await w.join()
  assert.match(JSON.stringify(w.events), /1 certificate of the old etcd4 will be revoked/)
  assert.deepEqual([revoked('etcd1'), await w.join()], [[givenUp], 0])
})

test('a key that other members share is reported as valid, and is revoked once they have other keys', async () => {
  const { w, issue, serials, revoked } = await site(temporaryFolder())
  const { certificate } = pair('client')
  const shared = w.machines.get('etcd3')!.files.get(certificate)!
  const { serial } = inspectCertificate(shared.text!)!
  const from = temporaryFolder()
  writeFileSync(join(from, 'admin.pem'), shared.text!)
  const two = { ...w.cluster, members: w.cluster.members.slice(0, 2) }
  await w.run(run => showRetirement(run, []), [], { ...two, pki: { ...two.pki, from } })
  assert.match(
    JSON.stringify(w.events),
    /2 certificates of the old etcd3 will be revoked.*stay valid.*admin.pem/,
  )

  // The other members had it as their admin certificate.
  const old = serials('etcd3')
  w.machines.get('etcd1')!.files.get(certificateRecord.member)!.text += `etcd1 10.0.0.11 ${serial} local\n`
  await issue('etcd1')
  await w.join(two)
  assert.deepEqual(revoked('etcd1'), old)
})
