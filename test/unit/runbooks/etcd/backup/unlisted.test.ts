import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import backup from '../../../../../runbooks/08-backup.ts'
import members from '../../../../../runbooks/11-members.ts'
import all from '../../../../../runbooks/all.ts'
import { backUpAndFetch } from '../../../../../runbooks/etcd/backup/save.ts'
import status from '../../../../../runbooks/status.ts'
import { manifestAt, snapshotOf } from '../../../../simulation/backups.ts'
import { slowTest } from '../../../../simulation/slow.ts'
import { lose, secured } from '../../../promises/fixture.ts'
import { restorable } from '../../09-restore/restorable.ts'
import { holding, MISSING, withRepository } from './restic/fake-restic.ts'

const [older, newer] = [snapshotOf(20), snapshotOf(21)]
const LATEST = ['--snapshot', 'latest', '--dry-run']
const SURVIVOR = ['--from-survivor', '--dry-run']

/** etcd2 gives these answers, by a part of the query. */
const answering = (answers: Record<string, string>) => ({
  query: ({ name }: { name: string }, query: string) =>
    name === 'etcd2' ? Object.entries(answers).find(([part]) => query.includes(part))?.[1] : undefined,
})

/** Only etcd1 has its data, and a backup. */
const afterLoss = (answers: Record<string, string> = {}, restic?: string) => {
  const w = restorable(3, of => restic && Object.assign(of, withRepository(restic, of)), answering(answers))
  w.addBackup('etcd1', older)
  lose(w, 'etcd2', 'etcd3')
  return w
}

const withLocalFile = (fetchTo: string) => {
  const w = afterLoss()
  writeFileSync(join(w.cluster.backup.fetchTo, 'new.db'), '')
  w.cluster.backup.fetchTo += fetchTo
  return w
}

const savingElsewhere = (manifest?: object) => ({
  '^DIRECTORY=': '/srv/new/demo',
  'directory=/srv/new/demo': JSON.stringify(manifest) ?? '',
})

for (const [warning, given] of [
  [/on etcd2, [^"]+ new\.db/, () => afterLoss({ 'for manifest': 'snapshot new.db\n{"format":1,' })],
  [/Cannot read all backups on etcd2/, () => afterLoss({ 'for manifest': 'unread' })],
  [/no valid manifest for new\.db/, () => withLocalFile('')],
  [/does not exist or has no copies/, () => afterLoss({}, MISSING)],
  [/newest copy in restic/, () => afterLoss({}, holding(newer).replace('manifest=', 'manifest=AAAA'))],
  [/is not in backup.elsewhere/, () => afterLoss({ '/copied': JSON.stringify(newer.manifest) })],
  [/saves its backups in .srv.new/, () => afterLoss(savingElsewhere())],
] as const)
  test(`status, the list and both restores warn: ${warning.source}`, slowTest(), async () => {
    for (const words of [undefined, ['--snapshot', 'list'], LATEST, SURVIVOR]) {
      const w = given()
      await (words ? w.restore(words) : assert.rejects(w.run(status)))
      assert.ok(warning.test(JSON.stringify(w.events)), String(words))
    }
  })

test('the list warns of a local directory that cannot be read', async () => {
  const w = withLocalFile('/new.db')
  await w.restore(['--snapshot', 'list'])
  assert.match(JSON.stringify(w.events), /Cannot read the backups on this machine/)
})

test('a complete list has no warning', async () => {
  const json = JSON.stringify(older.manifest)
  const w = afterLoss(
    { 'for manifest': `snapshot ${older.manifest.file}\n${json}`, '/copied': json },
    holding(older),
  )
  await w.restore(LATEST)
  assert.doesNotMatch(JSON.stringify(w.events), /left out/)
})

test('latest names a later backup with another cluster ID', async () => {
  const w = afterLoss({}, holding(snapshotOf(22, { clusterId: 'f' })))
  await w.restore(LATEST)
  assert.match(JSON.stringify(w.events), /was saved later/)
})

test("latest does not take a survivor's later snapshot for that of another cluster", async () => {
  const w = afterLoss()
  snapshotOf(22, { clusterId: '0', restored: false }, w.cluster.backup.fetchTo)
  await w.restore(LATEST)
  assert.match(JSON.stringify(w.events), /saved later, but is left out because it was not test-restored/)
})

const OLD_DIRECTORY = { exit: 5, message: /^etcd2 saves its backups in .srv.new, but the inventory/ }

test('with an old backup.directory, only a backup with a name is restored', slowTest(), async () => {
  const w = afterLoss(savingElsewhere(newer.manifest))
  for (const words of [LATEST, SURVIVOR]) await assert.rejects(w.restore(words), OLD_DIRECTORY)
  await w.restore(['--snapshot', older.manifest.file])
})

test(
  '08-backup does not go back to a directory with older backups, but accepts a new directory',
  slowTest(),
  async () => {
    const answers = {}
    const w = await secured([], answering(answers))
    Object.assign(answers, savingElsewhere(manifestAt('09:00')))
    await assert.rejects(w.run(backup), OLD_DIRECTORY)
    for (const runbook of [members, all]) {
      w.events.length = 0
      await assert.rejects(w.run(runbook), OLD_DIRECTORY)
      const steps = w.events.flatMap(event => (event.event === 'step-start' ? event.title : []))
      assert.deepEqual(
        steps.filter(title => !title.startsWith('Check that pki/')),
        ['Check that the run can start'],
      )
    }
    await w.run(backup, ['--dry-run'], { ...w.demo, backup: { ...w.demo.backup, directory: '/srv/third' } })
  },
)

test(
  'a backup that was saved to another directory is not fetched, and the error names the setting',
  slowTest(),
  async () => {
    const answers = {}
    const w = await secured([], answering(answers))
    Object.assign(answers, savingElsewhere(manifestAt('09:00')), { 'directory=/var/backups': '' })
    await assert.rejects(
      w.run(run => backUpAndFetch(run, [run.members[1]!])),
      { ...OLD_DIRECTORY, exit: 1 },
    )
  },
)
