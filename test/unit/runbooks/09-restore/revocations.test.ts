import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { test } from 'node:test'
import startCluster from '../../../../runbooks/04-cluster.ts'
import { dataDirectory, pair, revokedFile } from '../../../../runbooks/etcd/inventory/paths.ts'
import { inspectCertificate } from '../../../../runbooks/etcd/pki/certificate.ts'
import { decodeCrl, encodeCrl } from '../../../../runbooks/etcd/pki/crl.ts'
import { completeRevocationList } from '../../../../runbooks/etcd/pki/revocation.ts'
import { snapshotOf } from '../../../simulation/backups.ts'
import { slowTest } from '../../../simulation/slow.ts'
import { temporaryFolder } from '../../../simulation/temporary-folder.ts'
import { lose, secured, stopAll } from '../../promises/fixture.ts'
import { restorable } from './restorable.ts'

const { path, manifest } = snapshotOf(0)
const EMPTY = encodeCrl([]).toString('latin1')

type World = Pick<ReturnType<typeof restorable>, 'machines'>

const crls = ({ machines }: World) =>
  [...machines.values()].map(({ files }) => {
    const text = files.get(revokedFile)?.text
    return text && decodeCrl(Buffer.from(text, 'latin1'))
  })

/** Only pki/ and lost members know the revocations of a client, 4711, and of a former member, 4712. */
const recordRevocations = (directory: string, ...more: string[]) => {
  writeFileSync(`${directory}/serials`, 'client:shop 4711 retired\n', { flag: 'a' })
  writeFileSync(`${directory}/revoked-serials`, `${['4712', ...more].join('\n')}\n`)
}

/** No member has those revocations. `lost` members have new machines. */
const withOldLists = (lost: string[] = []) => {
  const directory = temporaryFolder()
  const w = restorable(3, cluster => Object.assign(cluster, { pki: { ...cluster.pki, directory } }), {
    query: ({ name }, query): unknown =>
      query === `file ${revokedFile}` ? w.machines.get(name)!.files.get(revokedFile) : undefined,
  })
  lose(w, ...lost)
  for (const { name } of w.cluster.members) w.write(name, revokedFile, EMPTY)
  recordRevocations(directory)
  return w
}

for (const [words, lost] of [
  [['--snapshot', path], []],
  [
    ['--snapshot', path],
    ['etcd1', 'etcd2'],
  ],
  [['--from-survivor'], ['etcd1', 'etcd2']],
])
  test(`${words![0]} with ${lost!.length} new machines gives each member the revocations before its start`, async () => {
    const w = withOldLists(lost)
    await w.restore(words!)
    assert.deepEqual(crls(w), Array(3).fill(['4711', '4712']))
    assert.doesNotMatch(JSON.stringify(w.events), /may accept revoked/)
    assert.doesNotMatch(w.log.join(), /exchange_data.*revoked\.crl/)
  })

test('a member that a restore leaves out gets the revocations when it joins', slowTest(), async () => {
  const w = withOldLists()
  w.machines.get('etcd2')!.runs = false
  w.switchOff('etcd2')
  await w.restore(['--snapshot', path, '--without', 'etcd2'])
  assert.deepEqual(crls(w)[1], [])
  w.switchOn('etcd2')
  await w.join()
  assert.deepEqual(crls(w), Array(3).fill(['4711', '4712']))
  assert.match(w.log.join(), /etcd2: put_file \S+revoked\.crl.*etcd2: systemctl start etcd.service/)
})

test('revocations that cannot be read do not stop a restore', slowTest(), async () => {
  const w = withOldLists()
  writeFileSync(`${w.cluster.pki.directory}/revoked`, '')
  await w.restore(['--snapshot', path])
  assert.ok(w.holds(manifest))
  assert.match(JSON.stringify(w.events), /may accept revoked certificates/)
})

test(
  '--new-cluster gives each member the revocations, except those of the certificates that their owners use',
  slowTest(),
  async () => {
    const w = await secured()
    const inUse = inspectCertificate(w.on('etcd1').files.get(pair('peer').certificate)!.text!)!.serial
    recordRevocations(w.demo.pki.directory, inUse)
    stopAll(w)
    for (const member of w.demo.members) {
      const { files } = w.on(member.name)
      for (const file of files.keys())
        if (file.startsWith(`${dataDirectory(w.demo, member)}/`)) files.delete(file)
    }
    await w.run(startCluster, ['--new-cluster'])
    assert.deepEqual(crls(w), Array(3).fill(['4711', '4712']))
  },
)

test('a load balancer cannot keep a revoked certificate valid by showing it', slowTest(), async () => {
  const w = await secured(['loadBalancers: { lb1: 10.0.0.21 }'])
  const stolen = w.on('etcd1').files.get(pair('client').certificate)!.text!
  const { serial } = inspectCertificate(stolen)!
  w.on('etcd1').files.delete(pair('client').certificate)
  w.write('lb1', pair('client').certificate, stolen)
  recordRevocations(w.demo.pki.directory, serial)
  await w.run(run => run.ensure('Revoke', run.members, () => [completeRevocationList]))
  assert.ok(crls(w)[0]!.includes(serial))
})
