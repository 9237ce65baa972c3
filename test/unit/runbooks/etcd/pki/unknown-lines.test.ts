import assert from 'node:assert/strict'
import { appendFileSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import pki from '../../../../../runbooks/05-pki.ts'
import rotate from '../../../../../runbooks/12-rotate-certificates.ts'
import { certificateRecord } from '../../../../../runbooks/etcd/inventory/paths.ts'
import { formatRecord } from '../../../../../runbooks/etcd/pki/local-record.ts'
import { saveRevocations } from '../../../../../runbooks/etcd/pki/revocation.ts'
import { runningCluster } from '../../../../simulation/pki/running-cluster.ts'
import { slowTest } from '../../../../simulation/slow.ts'

const UNKNOWN = ['proxy:edge 7A01\n', 'client:shop 7A02 suspended\n', '# a note\n']
const unknownIn = (text = '') => UNKNOWN.filter(line => text.includes(line))

test('the records in pki/ keep their unknown lines', async () => {
  const { w, demo } = await runningCluster()
  const paths = ['serials', 'revoked-serials'].map(name => join(demo.pki.directory, name))
  for (const path of paths) appendFileSync(path, UNKNOWN.join(''))
  await w.run(rotate)
  await w.run(run => saveRevocations(run, ['7A03']))
  for (const path of paths) assert.deepEqual(unknownIn(readFileSync(path, 'utf8')), UNKNOWN, path)
})

test('the record on a host keeps its unknown lines, and no other host gets them', slowTest(), async () => {
  const { w, demo } = await runningCluster()
  const records = () =>
    demo.members.map(({ machine }) => w.machines.get(machine)!.files.get(certificateRecord.member)!.text)
  w.write('etcd1', certificateRecord.member, records()[0] + UNKNOWN.join(''))
  await w.run(rotate)
  assert.deepEqual(records().map(unknownIn), [UNKNOWN, [], []])
  assert.equal(await w.run(pki), 0)
})

test('an entry that cannot be read back is written only once', () => {
  const entries = [{ kind: 'client' as const, name: 'shop', serial: '00' }]
  assert.equal(formatRecord(entries, formatRecord(entries)), 'client:shop 00\n')
})
