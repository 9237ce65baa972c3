import assert from 'node:assert/strict'
import { copyFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import type { Problem } from '../../../../../lib/errors/problem.ts'
import pki from '../../../../../runbooks/05-pki.ts'
import access from '../../../../../runbooks/13-client-access.ts'
import all from '../../../../../runbooks/all.ts'
import { certificateRecord, pair, revokedFile } from '../../../../../runbooks/etcd/inventory/paths.ts'
import { inspectCertificate } from '../../../../../runbooks/etcd/pki/certificate.ts'
import { decodeCrl } from '../../../../../runbooks/etcd/pki/crl.ts'
import { localRecord, writeLocalRecord } from '../../../../../runbooks/etcd/pki/local-record.ts'
import { simulatedUsers, TEAMS } from '../../../../simulation/clients.ts'
import { slowTest } from '../../../../simulation/slow.ts'
import { temporaryFolder } from '../../../../simulation/temporary-folder.ts'
import { writable } from '../../../../simulation/writable.ts'
import { emptyHosts, type Secured, secured, stopAll } from '../../../promises/fixture.ts'
import { findingsOf } from '../launcher/guards/fixture.ts'

const PAIRS = (['server', 'peer', 'client'] as const).map(name => pair(name).certificate)

const site = async () => {
  const { etcd, hooks } = simulatedUsers()
  const w = await secured([], hooks)
  w.asked.length = 0
  return { w, etcd }
}

const found = async (w: Secured) =>
  (await findingsOf(w))
    .filter(one => /^\w+ (former-host|removed-|unlisted-user|shared-|credentials-)/.test(one))
    .join('\n')
const revoked = (w: Secured) => decodeCrl(Buffer.from(w.on('etcd3').files.get(revokedFile)!.text!, 'latin1'))

/** Deletes the certificates and the record of these members. Returns the serial numbers. */
const loseKeys = (w: Secured, ...names: string[]) =>
  names.flatMap(name => {
    const { files } = w.on(name)
    const serials = PAIRS.map(path => inspectCertificate(files.get(path)!.text!)!.serial)
    for (const path of [...PAIRS, certificateRecord.member]) files.delete(path)
    return serials
  })

for (const names of [['etcd2'], ['etcd1', 'etcd2', 'etcd3']])
  test(
    `the lost certificates of ${names} are reported until all.ts has asked, and revoked them`,
    slowTest(),
    async () => {
      const { w } = await site()
      const lost = loseKeys(w, ...names)
      await w.run(pki)
      assert.match(await found(w), /^fail .*etcd2.* admin access.*11-members/s)
      assert.ok(await w.run(all, ['--dry-run']))
      await w.run(all)
      assert.match(w.asked.join(), /Revoke the certificates of the old .*etcd2/)
      assert.deepEqual([revoked(w), await found(w), await w.run(all, ['--dry-run'])], [lost.sort(), '', 0])
    },
  )

test(
  'a join that was given up is reported while a member serves, but a killed renewal is not',
  slowTest(),
  async () => {
    const { w } = await site()
    const sent = { kind: 'member', address: '10.9.9.9', isUnconfirmed: true } as const
    writeLocalRecord(writable(w.demo), [
      ...localRecord(w.demo),
      { ...sent, name: 'etcd1', serial: '4B'.repeat(16) },
    ])
    assert.equal(await found(w), '')
    writeLocalRecord(writable(w.demo), [
      ...localRecord(w.demo),
      { ...sent, name: 'etcd4', serial: '4A'.repeat(16) },
    ])
    assert.match(await found(w), /^fail .* old etcd4 are not revoked/)
    assert.ok(await w.run(all, ['--dry-run']))
    stopAll(w)
    assert.equal(await found(w), '')
  },
)

test(
  'all.ts leaves a member that has left to 11-members, and a short serial number to the operator',
  slowTest(),
  async () => {
    const { w } = await site()
    const record = w.on('etcd1').files.get(certificateRecord.member)!
    const before = record.text
    record.text += `etcd4 10.9.9.9 ${'4A'.repeat(16)}\n`
    await assert.rejects(w.run(all), { exit: 5, message: /old etcd4 are not revoked/ })
    assert.deepEqual(revoked(w), [])

    for (const { name } of w.demo.members) {
      const one = w.on(name).files.get(certificateRecord.member)!
      one.text = `${name === 'etcd1' ? before : one.text!.replace(/^etcd4.*\n/m, '')}etcd4 10.9.9.9 1F\n`
    }
    await assert.rejects(w.run(all), { exit: 5, message: /serial numbers are short/ })
    assert.match(await found(w), /^fail .*refuse 1F from every CA.*--revoke-unlisted/s)
    await w.run(access, ['--revoke-unlisted'])
    assert.match(w.asked.join(), /serial number 1F stops working/)
    assert.deepEqual([revoked(w), await found(w), await w.run(all)], [['1F'], '', 0])
  },
)

test('a removed load balancer is reported, but a renamed one is not', slowTest(), async () => {
  const { hooks } = simulatedUsers()
  const w = emptyHosts(['loadBalancers: { lb1: 10.0.0.21 }'], hooks)
  await w.run(all)
  w.demo.loadBalancers = [{ ...w.demo.loadBalancers[0]!, name: 'front' }]
  assert.equal(await found(w), '')
  w.demo.loadBalancers = []
  assert.match(await found(w), /^fail .*old lb1 are not revoked.*all\.ts/s)
  await w.run(all)
  assert.equal(await found(w), '')
})

test('an unlisted user is reported until it is listed, or deleted after a question', slowTest(), async () => {
  const { w, etcd } = await site()
  etcd.on = false
  etcd.users.set('backdoor', ['root']).set('legacy', []).set('--x\ny', [])
  assert.equal(await found(w), '', 'a user has no effect while authentication is off')
  w.demo.access = TEAMS
  await w.run(access)
  assert.match(await found(w), /^fail .*backdoor, legacy and \?-x\?y.*unmanagedUsers: .*--revoke-unlisted/s)
  for (const option of ['--dry-run', '--yes'])
    await assert.rejects(w.run(all, [option]), { exit: 5, message: /backdoor/ })
  assert.ok(etcd.users.has('backdoor'))

  w.demo.unmanagedUsers = ['legacy']
  w.asked.length = 0
  await w.run(access, ['--revoke-unlisted'])
  assert.match(w.asked.join(), /^(?!.*legacy).*backdoor/s)
  assert.deepEqual([...etcd.users.keys()].sort(), ['legacy', 'reports', 'root', 'team-a'])
  assert.deepEqual([await found(w), await w.run(all, ['--dry-run'])], ['', 0])
})

test(
  'the user of a revoked client is reported when it comes back, also without an access section',
  slowTest(),
  async () => {
    const { w, etcd } = await site()
    w.demo.access = TEAMS
    await w.run(access)
    await w.run(access, [], { ...w.demo, access: {} })
    w.demo.access = undefined
    etcd.users.set('team-a', ['root'])
    assert.match(await found(w), /^fail removed-client: team-a can still connect/)
    await w.run(all)
    assert.deepEqual([[...etcd.users.keys()], await found(w)], [['root'], ''])
  },
)

test('users or a pki/ that cannot be read do not count as fine', slowTest(), async () => {
  const { w, etcd } = await site()
  etcd.on = true
  w.forge((_, query, honest) =>
    query.includes('users_and_roles') ? 'Error: context deadline exceeded' : honest,
  )
  assert.match(await found(w), /^warn .*Cannot list the users/)
  await assert.rejects(w.run(all, ['--dry-run']), { exit: 5, message: /^Cannot list the users/ })

  w.forge(undefined)
  rmSync(w.demo.pki.directory, { recursive: true })
  writeFileSync(w.demo.pki.directory, '')
  assert.match(await found(w), /^warn .*Cannot read .*pki/)
})

test(
  'a shared key that a replaced machine had stays reported, and is revoked when it is no longer used',
  slowTest(),
  async () => {
    const { w } = await site()
    const { certificate, key } = pair('client')
    const from = temporaryFolder()
    const adminOf = (name: string) => {
      const texts = [certificate, key].map(path => w.on(name).files.get(path)!.text!)
      return { pem: texts.join(''), serial: inspectCertificate(texts[0]!)!.serial }
    }
    const provide = ({ pem }: { pem: string }) => {
      writeFileSync(join(from, 'admin.pem'), pem)
      w.demo.pki = { ...w.demo.pki, from }
    }
    for (const { name } of w.demo.members)
      for (const use of ['server', 'peer'] as const)
        writeFileSync(
          join(from, `${name}-${use}.pem`),
          [pair(use).certificate, pair(use).key].map(path => w.on(name).files.get(path)!.text).join(''),
        )
    for (const kind of ['client', 'peer'])
      copyFileSync(join(w.demo.pki.directory, `${kind}-ca.crt`), join(from, `${kind}-ca.pem`))
    const [first, second] = [adminOf('etcd1'), adminOf('etcd2')]
    provide(first)
    await w.run(pki)
    assert.equal(await found(w), '')

    loseKeys(w, 'etcd1')
    await w.run(all)
    assert.match(await found(w), /^warn .*keys of the old etcd1.* stay valid.*admin.pem/m)
    assert.ok(!revoked(w).includes(first.serial))
    provide(second)
    await w.run(all)
    assert.ok(revoked(w).includes(first.serial))
    assert.doesNotMatch(await found(w), /admin.pem/)
  },
)

test(
  'a user whose name etcdctl cannot take does not protect the other unlisted users',
  slowTest(),
  async () => {
    const { w, etcd } = await site()
    w.demo.access = TEAMS
    await w.run(access)
    for (const name of ['a\0b', 'b\uFFFDd', 'backdoor']) etcd.users.set(name, ['root'])
    await assert.rejects(w.run(access, ['--revoke-unlisted']), { exit: 5, message: /a\?b and b\?d$/ })
    assert.ok(!etcd.users.has('backdoor'))
    assert.match(await found(w), /^fail (?!.*--revoke-unlisted).*docs\/certificates.md/s)
  },
)

test(
  'a member whose settings have no revocation list is reported, although it has the file',
  slowTest(),
  async () => {
    const { w } = await site()
    loseKeys(w, 'etcd1')
    await w.run(all)
    const settings = w.on('etcd2').files.get('/etc/etcd/etcd.yaml')!
    w.write('etcd2', '/etc/etcd/etcd.yaml', settings.text!.replace(/^ClientTLSInfo:\n.*\n/m, ''))
    assert.match((await findingsOf(w)).join('\n'), /^fail .*etcd2.* revoked certificates.*all/ms)
    await w.run(all)
    assert.doesNotMatch((await findingsOf(w)).join(), /revoked certificates/)
  },
)

test(
  'a role with a binary name is refused with the command that takes it from a client',
  slowTest(),
  async () => {
    const { w, etcd } = await site()
    w.demo.access = TEAMS
    await w.run(access)
    etcd.users.get('team-a')!.push('a\0b')
    await assert.rejects(w.run(access), (error: Problem) => {
      assert.match(JSON.stringify([error.exit, error.details?.next]), /^\[5,.*user delete team-a/)
      return true
    })
    etcd.users.delete('team-a')
    await w.run(access)
    assert.deepEqual(etcd.users.get('team-a'), ['team-a'])
  },
)
