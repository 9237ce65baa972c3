import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Host } from '../../../../../../lib/steps/host.ts'
import type { Script } from '../../../../../../lib/steps/script.ts'
import cluster from '../../../../../../runbooks/04-cluster.ts'
import backup from '../../../../../../runbooks/08-backup.ts'
import restore from '../../../../../../runbooks/09-restore.ts'
import reboot from '../../../../../../runbooks/18-reboot.ts'
import remove from '../../../../../../runbooks/19-remove.ts'
import all from '../../../../../../runbooks/all.ts'
import { takeBackup } from '../../../../../../runbooks/etcd/backup/save.ts'
import { backupsHang } from '../../../../../../runbooks/etcd/cluster/disk-space.ts'
import { sandbox } from '../../../../../simulation/sandbox.ts'
import type { Hosts } from '../../../../../simulation/simulation.ts'
import { emptyHosts, type Secured } from '../../../../promises/fixture.ts'
import { findingsOf, freshCluster, refusal } from './fixture.ts'
import { clusterWithRaft, operatorOf } from './operator.ts'
import { ALL, loseData } from './states.ts'

// A backup directory that hangs blocks only the steps that need it.

/** Lets the backup directory hang on these members, until the test ends. Any other read of it fails the run. */
const hang = (t: { after: (undo: () => void) => void }, w: Pick<Hosts, 'forge'>, names: string[]) => {
  t.after(() => w.forge(undefined))
  w.forge((host, query, honest) => {
    if (query.startsWith('change ')) return undefined
    if (!names.includes(host.name) || !/\/var\/backups\/etcd(\/demo|$)/.test(query)) return honest
    assert.match(query, /^output timeout /, 'this read would hang')
    return '137'
  })
}
const NO_ANSWER = /\/var\/backups\/etcd\/demo gives no answer on etcd2\b/

test('a member is replaced while the backup directory of another member hangs', async t => {
  const w = await clusterWithRaft()
  hang(t, w, ['etcd2'])
  loseData(w, ['etcd3'])
  assert.ifError(await operatorOf(w).run('11-members', []))
  const [first, , replaced] = w.hosts.nodes.map(w.hosts.writesOf)
  assert.ok(first! >= 10 && replaced === first)
  assert.doesNotMatch(w.log.join('\n'), /^etcd2: .*var.backups/m)
  assert.match(JSON.stringify(w.events), NO_ANSWER)
})

test('status names a backup directory that hangs, and all.ts refuses it', async t => {
  const w = await freshCluster()
  hang(t, w, ['etcd2'])
  assert.match((await findingsOf(w)).join(), NO_ANSWER)
  assert.doesNotMatch(JSON.stringify(w.events), /grep -R/, 'this advice would hang')
  assert.match(await refusal(w, all), NO_ANSWER)
})

test('a backup needs one member whose backup directory answers', async t => {
  const w = await freshCluster()
  hang(t, w, ['etcd2', 'etcd3'])
  await w.run(backup, ['--now'])
  assert.deepEqual([...new Set(w.log.map(line => line.split(':')[0]))], ['etcd1'])
  hang(t, w, ALL)
  assert.match(await refusal(w, backup, ['--now']), /gives no answer/)
  // The backup before an upgrade or a move.
  assert.match(await refusal(w, run => takeBackup(run, run.members).then(() => {})), /gives no answer/)
  assert.match(await refusal(w, remove), /gives no answer/)
})

test('no empty cluster starts while a hanging directory may have the backups of an earlier cluster', async t => {
  const w = emptyHosts()
  hang(t, w, ['etcd2'])
  assert.match(await refusal(w, cluster), NO_ANSWER)
})

test('a share that hangs hides no problem of the data disk', async t => {
  const w = await freshCluster()
  w.write('etcd2', '/proc/mounts', 'tmpfs / tmpfs rw 0 0')
  hang(t, w, ['etcd2'])
  assert.match((await findingsOf(w)).join(), /etcd2: etcd's data is in memory/)
  assert.match(await refusal(w, reboot, ['--limit', 'etcd2']), /in memory/)
})

test('a share that hangs hides no disk that would be missing after a reboot', async t => {
  const w = await freshCluster()
  w.answers['etcd2 output manual_mounts'] = '/srv/wal'
  hang(t, w, ['etcd2'])
  assert.match((await findingsOf(w)).join(), /etcd2: \/srv\/wal is mounted, but/)
})

test('status does not report missing backups while it cannot read them', async t => {
  const w = await freshCluster()
  hang(t, w, ALL)
  assert.doesNotMatch((await findingsOf(w)).join(), /no good backup/)
})

/** The inventory has another backup.directory, and the members still have the old backup program. */
const withNewDirectory = ({ answers, demo }: Secured) => {
  for (const name of ALL) answers[`${name} output sed -n s/^DIRECTORY=`] = '/var/backups/etcd/demo'
  return { ...demo, backup: { ...demo.backup, directory: '/srv/backups' } }
}

test('the advice for a lost share ends with a backup in the new directory', async t => {
  const w = await freshCluster()
  hang(t, w, ALL)
  const advice = (await findingsOf(w)).find(finding => NO_ANSWER.test(finding))
  assert.match(advice!, /systemctl stop .*etcd-backup.*backup\.directory.*08-backup\.ts$/s)

  await w.run(backup, [], withNewDirectory(w))
  assert.match(w.log.join('\n'), /make_directory \/srv\/backups\/demo.*systemctl start etcd-backup.service/s)
})

test('a restore warns that it leaves out an earlier backup directory that hangs', async t => {
  const w = await freshCluster()
  hang(t, w, ALL)
  await w
    .run(restore, ['--snapshot', 'list'], withNewDirectory(w))
    .catch(error => assert.equal(error.exit, 1, error))
  assert.match(
    JSON.stringify(w.events),
    /The old directory gives no answer, so a newer backup may be left out/,
  )
  assert.doesNotMatch((await findingsOf(w, withNewDirectory(w))).join(), /set backup.directory to/)
})

test('status and 08-backup name the stop of the backups on each member whose old directory hangs', async t => {
  const w = await freshCluster()
  // etcd1 has no backup, and its old directory answers.
  w.answers['etcd1 output directory='] = ''
  hang(t, w, ['etcd2', 'etcd3'])
  const found = (await findingsOf(w, withNewDirectory(w))).find(one => one.includes('backup-directory'))
  assert.match(found!, /etcd2 saves.*gives no answer/)
  assert.deepEqual(found!.match(/\S+(?= "systemctl stop 'etcd-backup)/g), ['10.0.0.12', '10.0.0.13'])

  w.events.length = 0
  await w.run(backup, [], withNewDirectory(w))
  assert.match(JSON.stringify(w.events), /old directory gives no answer.*systemctl stop/)
})

test('only a killed stat counts as a share that hangs', async t => {
  const { run, stub, read } = sandbox(t)
  const output = async (script: Script | string) => {
    await run([script as Script])
    return read('printed')
  }
  for (const [stat, hangs] of [
    ['echo blocks', false],
    ['exit 1', false],
    ['echo blocks; kill -KILL $$', true],
  ] as const) {
    stub('stat', stat)
    assert.equal(await backupsHang({ output } as Host, '/mnt/demo'), hangs, stat)
  }
})
