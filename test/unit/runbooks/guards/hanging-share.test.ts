import assert from 'node:assert/strict'
import { test } from 'node:test'
import cluster from '../../../../runbooks/04-cluster.ts'
import backup from '../../../../runbooks/08-backup.ts'
import remove from '../../../../runbooks/19-remove.ts'
import all from '../../../../runbooks/all.ts'
import { takeBackup } from '../../../../runbooks/etcd/backup/save.ts'
import type { Hosts } from '../../simulation/simulation.ts'
import { emptyHosts } from '../promises/fixture.ts'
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
