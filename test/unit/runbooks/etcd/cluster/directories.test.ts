import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { File } from '../../../../../lib/ssh/batch.ts'
import datadir from '../../../../../runbooks/03-datadir.ts'
import { adviceText } from '../../../../simulation/advice.ts'
import { snapshotOf } from '../../../../simulation/backups.ts'
import { cluster } from '../../../../simulation/cluster-spec.ts'
import { FILE } from '../../../../simulation/fake-hosts.ts'
import { simulate } from '../../../../simulation/simulation.ts'
import { slowTest } from '../../../../simulation/slow.ts'
import { CHAIN, PLAINTEXT, withConfig } from '../../../../simulation/started.ts'
import { restorable } from '../../09-restore/restorable.ts'

const BASE = '/var/lib/etcd'
const OF_ETCD = { owner: 'etcd', group: 'etcd', mode: '0700' }
const RESTORE = ['--snapshot', snapshotOf(0).path]

/** A serving cluster with these directories on etcd1. */
const having = (directories: Record<string, Partial<File>>) => {
  const w = restorable()
  const { files } = w.machines.get('etcd1')!
  for (const [path, more] of Object.entries(directories))
    files.set(path, { ...FILE, type: 'directory', mode: '0755', ...more })
  return Object.assign(w, { files })
}

test('03 takes the parent of the data from the etcd user, without a restart', async () => {
  const w = having({ [BASE]: OF_ETCD })
  await w.run(datadir)
  const { owner, group, mode } = w.files.get(BASE)!
  assert.deepEqual([owner, group, mode], ['root', 'etcd', '0710'])
  assert.doesNotMatch(w.log.join(), /systemctl/)
})

test('a restore takes the parent of the data before it writes there', slowTest(), async () => {
  const w = having({ [BASE]: OF_ETCD })
  await w.restore(RESTORE)
  assert.match(w.log[0]!, /^etcd1: \w+ \/var\/lib\/etcd 0710 root etcd$/)
})

test('a restore refuses files that the etcd user has put next to the data', async () => {
  for (const suffix of ['restore', 'restoring', 'restored', 'bootstrapping']) {
    const w = having({ [`${BASE}/etcd1.etcd.${suffix}`]: OF_ETCD })
    await assert.rejects(w.restore(RESTORE), { exit: 5, message: /belongs to etcd, not to root/ })
    assert.deepEqual(w.log, [])
  }
})

test('a directory that another user controls is refused, also behind a link', async () => {
  for (const directories of [
    { '/var/lib': { owner: 'alice' } },
    { '/var/lib': { mode: '0777' } },
    { '/var/lib': { mode: '0775', group: 'users' } },
    { '/var/lib': { type: 'link', target: '../home/alice/lib' }, '/home/alice': { owner: 'alice' } },
  ] as Record<string, Partial<File>>[]) {
    const w = having(directories)
    await assert.rejects(w.run(datadir), { exit: 5, message: /^A user other than root can change/ })
    assert.deepEqual(w.log, [])
  }
  await having({ '/var/lib': { mode: '1777' } }).run(datadir)
})

test('advice that opens a directory first protects the files in it', async () => {
  const w = simulate(cluster(), {
    output: (_, script) => (script.startsWith('unprotected_files') ? '/var/lib/diary' : undefined),
  })
  w.machines.get('etcd1')!.files.set('/var/lib', { ...FILE, type: 'directory', owner: 'alice', mode: '0700' })
  const { details } = await w.run(datadir).catch(error => error)
  assert.match(adviceText(details.next), /chmod go= \/var\/lib\/diary.*chmod go\+x \/var\/lib/s)
})

test(
  'the commands for an unsafe directory remove its cause, and etcd can still pass through it',
  slowTest(),
  async () => {
    for (const [found, commands] of [
      [{ mode: '0777' }, ['chmod go-w /var/lib']],
      [{ mode: '0775', group: 'users' }, ['chmod go-w /var/lib']],
      [{ owner: 'alice' }, ['chown -h root /var/lib']],
      [{ owner: 'alice', mode: '0777' }, ['chown -h root /var/lib', 'chmod go-w /var/lib']],
      [OF_ETCD, ['chmod g+x /var/lib', 'chown -h root /var/lib']],
      [{ ...OF_ETCD, mode: '0750' }, ['chown -h root /var/lib']],
      [{ owner: 'etcd', mode: '0750' }, ['chmod go+x /var/lib', 'chown -h root /var/lib']],
      [{ owner: 'alice', group: 'etcd', mode: '0705' }, ['chmod go+x /var/lib', 'chown -h root /var/lib']],
      [{ owner: 'alice', type: 'link', mode: '0777', target: '/srv' }, ['chown -h root /var/lib']],
      [{ type: 'link', target: '/var/lib' }, ['namei -l /var/lib/etcd']],
    ] as [Partial<File>, string[]][]) {
      const error = await having({ '/var/lib': found })
        .run(datadir)
        .catch(error => error)
      assert.deepEqual(adviceText(error.details.next).match(/(?<=^ssh \S+ ).*/gm), commands)
    }
  },
)

test('a private directory of a release or of logs is not opened while it protects a file', async () => {
  const inventory = withConfig('log-outputs: [stderr, /var/log/etcd/etcd.log]')
  for (const path of [`/opt/etcd/${inventory.etcd.version}`, '/var/log/etcd']) {
    const w = simulate(inventory, {
      output: (_, script) => (script.startsWith(`unprotected_files ${path} `) ? `${path}/old` : undefined),
    })
    for (const { files } of w.machines.values()) files.set(path, { ...FILE, type: 'directory', mode: '0700' })
    await assert.rejects(w.run(CHAIN, PLAINTEXT), {
      exit: 5,
      message: new RegExp(`Only the mode of ${path} protects 1 unmanaged file`),
    })
  }
})
