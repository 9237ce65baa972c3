import assert from 'node:assert/strict'
import { X509Certificate } from 'node:crypto'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import pki from '../../../../../runbooks/05-pki.ts'
import { pair, revokedFile } from '../../../../../runbooks/etcd/inventory/paths.ts'
import { inspectCertificate } from '../../../../../runbooks/etcd/pki/certificate.ts'
import { CRL_DATE, decodeCrl, encodeCrl, serialsIn } from '../../../../../runbooks/etcd/pki/crl.ts'
import { issue } from '../../../../../runbooks/etcd/pki/issue.ts'
import { retire, revokedLocally } from '../../../../../runbooks/etcd/pki/local-record.ts'
import { revocationList, revokedButInUse } from '../../../../../runbooks/etcd/pki/revocation.ts'
import { fakeCluster } from '../../../../simulation/fake-hosts.ts'
import { authority, cluster, memberWith, NOW, spec, uploadsOf } from '../../../../simulation/pki/fixtures.ts'
import { call, sandbox } from '../../../../simulation/sandbox.ts'
import { slowTest } from '../../../../simulation/slow.ts'
import { temporaryFolder } from '../../../../simulation/temporary-folder.ts'
import { writable } from '../../../../simulation/writable.ts'
import { secured } from '../../../promises/fixture.ts'

test('a CRL has the format that openssl and etcd read, and can be parsed again', slowTest(), () => {
  // openssl crl -inform DER -text: Version 2, Serial Number: 80AB
  const one =
    '30493038020101300a06082a8648ce3d0403023000170d3236303130313030303030305a3016301402030080ab170d3236303130313030303030305a300a06082a8648ce3d040302030100'
  assert.equal(encodeCrl(['80AB']).toString('hex'), one)
  const many = Array.from({ length: 15_000 }, (_, at) => (at + 0x4000).toString(16).toUpperCase())
  for (const serials of [[], ['7F'], many]) assert.deepEqual(decodeCrl(encodeCrl(serials)), serials)
})

test('each member’s CRL gets the local revocations, and those of a majority, but not those of one other member', async () => {
  const demo = cluster(temporaryFolder())
  const revoked = join(demo.pki.directory, 'revoked')
  mkdirSync(revoked, { recursive: true })
  const { certificate } = await issue(spec(), await authority(), NOW)
  writeFileSync(join(revoked, 'any name'), new X509Certificate(certificate).raw)
  const { serial } = inspectCertificate(certificate)!
  const { members } = await fakeCluster(
    demo,
    ({ name }) =>
      query =>
        query.includes('base64')
          ? encodeCrl(name === 'etcd1' ? ['0666'] : ['4711']).toString('base64')
          : undefined,
  )
  for (const host of members)
    assert.deepEqual(await uploadsOf(await revocationList(host, revokedLocally(demo))), [
      encodeCrl([serial, '4711', ...(host.name === 'etcd1' ? ['0666'] : [])].sort()).toString(),
    ])

  for (const name of ['client', 'peer'] as const) {
    const host = await memberWith(demo, { [`text ${pair(name).certificate}`]: certificate })
    assert.match(String(await revokedButInUse(host)), /etcd1 still uses the certificate revoked\/any name/)
  }
})

test('client connections are closed in at most 50 batches, with a pause after each', async t => {
  for (const [connections, batches] of [
    [0, 0],
    [3, 3],
    [999, 50],
  ] as const) {
    const box = sandbox(t)
    const ports = Array.from({ length: connections }, (_, at) => `${40000 + at}`)
    box.write('open', ports.map(port => `0 0 [fd00::1]:2379 [fd00::2]:${port}\n`).join(''))
    box.stub(
      'ss',
      `cd ${box.directory}; if [ "$1" = -K ]; then printf %s "$*" >>log; : >open; else cat open; fi`,
    )
    box.stub('sleep', `echo >>${box.at('log')}`)
    await box.run([call(['close_connections', box.at('marker'), '2379'])])
    const log = box.read('log') ?? ''
    assert.deepEqual(log.match(/(?<=dport = :)\d+/g) ?? [], ports)
    assert.equal(log.split('\n').length - 1, batches)
    assert.equal(box.read('marker'), 'closed\n')
  }
})

test("the connection of etcd's gateway stays open, but not that of another program with the name etcd", async t => {
  const box = sandbox(t)
  const ports = [40000, 40001]
  box.write(
    'open',
    ports.map(port => `0 0 [::ffff:127.0.0.1]:2379 [::ffff:127.0.0.1]:${port} sk:${port}\n`).join(''),
  )
  box.write(
    'own',
    ports
      .map((port, at) => `0 0 127.0.0.1:${port} 127.0.0.1:2379 users:(("etcd",pid=${[7, 77][at]},fd=9))\n`)
      .join(''),
  )
  box.stub('systemctl', 'echo 7')
  box.stub(
    'ss',
    `cd ${box.directory}; case $1 in -K) echo "$*" >>log; sed -i /40001/d open ;; *p) cat own ;; *) cat open ;; esac`,
  )
  await box.run([call(['close_connections', box.at('marker'), '2379'])])
  assert.deepEqual([box.read('log')!.match(/400\d+/g), box.read('marker')], [['40001'], 'closed\n'])
})

test('a connection that survives two tries needs a restart, but a new connection from the same port does not', async t => {
  for (const [kill, result] of [
    ['', 'restart\n'],
    ['s/sk:1a/sk:1b/', 'closed\n'],
    ['/missed/d; s/$/ missed/', 'closed\n'],
  ]) {
    const box = sandbox(t)
    const open = box.at('open')
    box.write('open', '0 0 10.0.0.11:2379 10.0.9.9:40000 uid:999 sk:1a <->\n')
    box.stub('ss', `if [ "$1" = -K ]; then sed -i '${kill}' ${open}; else cat ${open}; fi`)
    await box.run([call(['close_connections', box.at('marker'), '2379'])])
    assert.equal(box.read('marker'), result)
  }
})

test('the diff of a CRL has the serial numbers', async () => {
  const crl = encodeCrl(['4711']).toString('base64')
  const answer = (query: string) => (query.includes('base64') ? crl : undefined)
  const { members } = await fakeCluster(cluster(temporaryFolder()), () => answer)
  const change = await revocationList(members[0]!, ['80AB'])
  assert.match(change!.diff!, /\n revoked serial number 4711\n\+revoked serial number 80AB\n$/)
})

const SERIALS = ['41', '8B', '7C'].map(byte => byte.repeat(16)).sort()

test('a CRL that is cut off, longer or overwritten is damaged, and its whole entries can still be read', () => {
  const whole = encodeCrl(SERIALS)
  for (let length = 0; length < whole.length; length++) {
    const cut = whole.subarray(0, length)
    assert.throws(() => decodeCrl(cut))
    assert.deepEqual(serialsIn(cut), SERIALS.slice(0, serialsIn(cut).length))
  }
  const zeroed = Buffer.from(whole).fill(0, 0, 30)
  // The second list has an entry without a number.
  for (const list of [zeroed, encodeCrl(['', ...SERIALS]), Buffer.concat([whole, Buffer.from('\n')])]) {
    assert.throws(() => decodeCrl(list))
    assert.deepEqual(serialsIn(list), SERIALS)
  }
})

test('a CRL of another tool can be read', () => {
  const other = Buffer.from(
    encodeCrl(SERIALS).toString('latin1').replaceAll(CRL_DATE, '250607080910Z'),
    'latin1',
  )
  assert.deepEqual(decodeCrl(other), SERIALS)
  assert.throws(() => decodeCrl(other.subarray(0, -1)))
})

test(
  '05-pki repairs a damaged CRL from its remains, from pki/ and from the other members',
  slowTest(),
  async () => {
    const w = await secured()
    const [, retired, saved] = SERIALS as [string, string, string]
    retire(writable(w.demo), [{ kind: 'client', name: 'billing', serial: retired }])
    writeFileSync(join(w.demo.pki.directory, 'revoked-serials'), `${saved}\n`)
    w.write('etcd2', revokedFile, encodeCrl([saved]).toString('latin1'))
    for (const [length, expected] of [
      [70, SERIALS],
      [9, [retired, saved]],
      [0, [retired, saved]],
    ] as const) {
      w.write('etcd1', revokedFile, encodeCrl(SERIALS).toString('latin1', 0, length))
      await w.run(pki, ['--limit', 'etcd1'])
      assert.deepEqual(
        decodeCrl(Buffer.from(w.on('etcd1').files.get(revokedFile)!.text!, 'latin1')),
        expected,
      )
    }
    w.write('etcd1', revokedFile, '-----BEGIN X509 CRL-----')
    await assert.rejects(w.run(pki), { exit: 5, message: /was not written by these runbooks/ })
  },
)
