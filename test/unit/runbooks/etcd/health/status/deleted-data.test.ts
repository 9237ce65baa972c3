import assert from 'node:assert/strict'
import { test } from 'node:test'
import { MANAGED } from '../../../../../../lib/resources/files.ts'
import * as paths from '../../../../../../runbooks/etcd/inventory/paths.ts'
import { adviceText } from '../../../../../simulation/advice.ts'
import { slowTest } from '../../../../../simulation/slow.ts'
import { answerer, config, DOWN, demo, type Hosts, type Overrides, statusWith } from './fixture.ts'

/** The data directory of a member is gone, and its etcd still runs. */
const deleted = (at: number): Overrides => {
  const member = demo.members[at]!
  const data = paths.dataDirectory(demo, member)
  return {
    texts: { [paths.configFile]: `# ${MANAGED}\n${config()}data-dir: ${data}\n` },
    files: { [`${data}/member`]: undefined!, [paths.walFilesDirectory(demo, member)]: undefined! },
  }
}
const lost = (at: number): Overrides => ({
  ...deleted(at),
  ...DOWN,
  units: { [paths.UNIT]: { ActiveState: 'failed' } },
})

/** The advice of each member that is down. */
const adviceWith = async (hosts: Hosts) =>
  (await statusWith(hosts)).findings
    .filter(({ kind }) => kind === 'member-down')
    .map(({ next }) => adviceText(next))

test('a member that serves without its data is replaced if the others have a quorum', async () => {
  assert.match(
    (await adviceWith({ etcd1: deleted(0) })).join(),
    /^replace etcd1.*11-members.ts --replace etcd1$/s,
  )
})

test(
  'if the quorum needs that member, no finding advises 11-members, which would refuse',
  slowTest(),
  async () => {
    const all = await adviceWith({ etcd1: deleted(0), etcd3: lost(2) })
    assert.equal(all.length, 2)
    for (const advice of all) assert.match(advice, /^(?!.*11-members).*--from-survivor --keep etcd2$/s)
  },
)

test('if no member has its data, the advice restores from the open files', async () => {
  const all = await adviceWith({ etcd1: deleted(0), etcd2: deleted(1), etcd3: lost(2) })
  assert.equal(all.length, 3)
  for (const advice of all)
    assert.match(advice, /^(?!.*08-backup).*do not stop etcd.*--from-survivor --keep etcd1,etcd2$/s)
})

for (const [part, files] of Object.entries<Overrides['files']>({
  'write-ahead log': { '/var/lib/etcd/etcd1.etcd/member/wal': undefined! },
  database: { '/var/lib/etcd/etcd1.etcd/member/snap': {} },
}))
  test(`a member that serves without its ${part} is replaced, and does not count for another replacement`, async () => {
    const etcd1 = { ...deleted(0), files }
    assert.match((await adviceWith({ etcd1 })).join(), /--replace etcd1$/)
    assert.doesNotMatch((await adviceWith({ etcd1, etcd2: deleted(1) })).join(), /--replace/)
  })

test('a member that commits nothing is not restored in the place of a majority without files', async () => {
  const all = await adviceWith({
    etcd1: deleted(0),
    etcd2: deleted(1),
    etcd3: { outputs: { probe_commit: 'stalled' } },
  })
  assert.match(all[0]!, /--from-survivor --keep etcd1,etcd2$/)
})

test('the keys of a majority without files are saved before a stopped member is repaired', async () => {
  const [first] = await adviceWith({ etcd1: DOWN, etcd2: deleted(1), etcd3: deleted(2) })
  assert.match(first!, /^do not stop etcd.*--keep etcd2,etcd3$/s)
})

test('a member is not healthy if only its process shows that the database is deleted', async () => {
  const page = (answerer(demo.members[0]!, {}) as (query: string) => string)('output member_status')
  const etcd1 = { texts: deleted(0).texts, outputs: { member_status: `${page}\ndatabaseDeleted 1` } }
  assert.match((await adviceWith({ etcd1 })).join(), /--replace etcd1$/)
})
