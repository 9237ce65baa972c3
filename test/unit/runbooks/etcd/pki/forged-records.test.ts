import assert from 'node:assert/strict'
import { createPublicKey, generateKeyPairSync } from 'node:crypto'
import { test } from 'node:test'
import { HEADER } from '../../../../../lib/resources/files.ts'
import pki from '../../../../../runbooks/05-pki.ts'
import { certificateRecord, pair } from '../../../../../runbooks/etcd/inventory/paths.ts'
import { inspectCertificate } from '../../../../../runbooks/etcd/pki/certificate.ts'
import { encodeCrl } from '../../../../../runbooks/etcd/pki/crl.ts'
import { serialAndDates, signCertificate } from '../../../../../runbooks/etcd/pki/issue.ts'
import { localRecord, parseRecord } from '../../../../../runbooks/etcd/pki/local-record.ts'
import { runningCluster } from '../../../../simulation/pki/running-cluster.ts'
import { slowTest } from '../../../../simulation/slow.ts'

const lines = (count: number, line: (serial: string) => string) =>
  Array.from({ length: count }, (_, at) => `${line(`7A${String(at).padStart(14, '0')}`)}\n`).join('')

test('a serial number with leading zeros is not recorded, and cannot make a CRL that etcd refuses', () => {
  assert.deepEqual(parseRecord('load-balancer:lb1 00000000000001 local\n'), [])
  assert.deepEqual(encodeCrl(['000001', '000080']), encodeCrl(['01', '80']))
})

test('the record on a load balancer adds nothing to the record in pki/', async () => {
  const { w, demo } = await runningCluster({ loadBalancer: true })
  const before = localRecord(demo)
  const forged = lines(3, serial => `load-balancer:lb1 ${serial} local`)
  w.write('lb1', certificateRecord.loadBalancer, `${HEADER}\n${forged}`)
  await w.run(pki)
  assert.deepEqual(localRecord(demo), before)
})

test('an oversized serial number on a load balancer reaches no member', async () => {
  const { w } = await runningCluster({ loadBalancer: true })
  const key = generateKeyPairSync('ec', { namedCurve: 'P-256' }).privateKey
  const serial = '7A'.repeat(100)
  const spec = { commonName: 'forged', purposes: [], sans: [] } as never
  const forged = signCertificate(
    spec,
    createPublicKey(key),
    { key },
    { ...serialAndDates(9, new Date()), serial: Buffer.from(serial, 'hex') },
  )
  w.forge(({ name }, query, honest) => (name === 'lb1' && query.startsWith('output cat ') ? forged : honest))
  await w.run(pki)
  assert.ok(!w.state().includes(serial))
})

test('a member that floods its record is named, and nothing is copied from it', slowTest(), async () => {
  const { w, demo } = await runningCluster()
  const before = localRecord(demo)
  w.write('etcd2', certificateRecord.member, `${HEADER}\n${lines(30_000, serial => `a b ${serial} local`)}`)
  await assert.rejects(w.run(pki), { exit: 5, message: /record of certificates on etcd2 is too long/ })
  assert.deepEqual([localRecord(demo), w.log], [before, []])
})

test(
  '--accept-record does not accept the certificate of a member as that of a client',
  slowTest(),
  async () => {
    const { w, demo } = await runningCluster()
    const { files } = w.machines.get(demo.members[2]!.machine)!
    const { serial } = inspectCertificate(files.get(pair('client').certificate)!.text!)!
    w.write('etcd3', certificateRecord.member, `${HEADER}\nclient:team ${serial}\n`)
    await assert.rejects(w.run(pki, ['--accept-record']), { exit: 5 })
    assert.ok(localRecord(demo).every(({ kind }) => kind !== 'client'))
  },
)
