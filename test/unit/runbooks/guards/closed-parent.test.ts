import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { chmodSync, mkdtempSync, rmSync, statSync } from 'node:fs'
import { test } from 'node:test'
import type { Problem } from '../../../../lib/errors/problem.ts'
import { sh } from '../../../../lib/steps/script.ts'
import datadir from '../../../../runbooks/03-datadir.ts'
import all from '../../../../runbooks/all.ts'
import { renderUnit } from '../../../../runbooks/etcd/config/unit.ts'
import type { HostSpec } from '../../../../runbooks/etcd/inventory/cluster.ts'
import { unitFile } from '../../../../runbooks/etcd/inventory/paths.ts'
import { snapshotOf } from '../../etcd/backup/fixture.ts'
import { adviceText } from '../../simulation/advice.ts'
import { cluster } from '../../simulation/cluster-spec.ts'
import { needs } from '../../simulation/needs.ts'
import { sandbox } from '../../simulation/sandbox.ts'
import { temporaryFolder } from '../../simulation/temporary-folder.ts'
import { restorable } from '../09-restore/restorable.ts'
import { lose, restarted } from '../promises/fixture.ts'
import { findingsOf, freshCluster } from './fixture.ts'

// The CIS benchmark and Debian's package give the parent of the data mode 700.

for (const from of ['release', 'mirror', 'push', 'package'] as const)
  test(`with install.from: ${from}, the unit lets etcd enter the parents of its data and its log`, () => {
    const [dataBase, walBase] = [temporaryFolder(), temporaryFolder()]
    for (const parent of [dataBase, walBase]) chmodSync(parent, 0o700)
    const spec = { ...cluster({ dataBase, walBase }), install: { ...cluster().install, from } }
    const [, beforeStart = ':'] = /^ExecStartPre=\+(.*)/m.exec(renderUnit(spec, spec.members[0]!)) ?? []
    assert.equal(spawnSync('sh', ['-c', beforeStart]).status, 1, 'the member has no data')
    for (const parent of [dataBase, walBase]) assert.equal(statSync(parent).mode & 0o777, 0o710)
  })

test('the update of a unit that lacks the chmod restarts no member', async () => {
  const w = await freshCluster()
  const unitOf = (name: string) => w.on(name).files.get(unitFile)!.text!
  for (const { name } of w.demo.members)
    w.write(name, unitFile, unitOf(name).replace(/chmod [^;]*; /, ''), '0644')
  await w.run(all)
  assert.deepEqual(restarted(w), [])
  assert.match(unitOf('etcd2'), /chmod g\+x \/var\/lib\/etcd \/srv\/wal;/)
})

/** The user etcd cannot enter this directory on etcd3. */
const closing = (path: string) => (host: HostSpec, query: string) =>
  host.name === 'etcd3' && query.includes('unreadable_by_etcd') && query.split(' ').includes(path)
    ? path
    : undefined

for (const path of ['/var/lib/etcd', '/srv/wal'])
  test(`status names ${path} before the member that is down, and advises 03-datadir`, async t => {
    const w = await freshCluster()
    t.after(() => w.forge(undefined))
    w.forge((host, query, honest) => closing(path)(host, query) ?? honest)
    Object.assign(w.on('etcd3').files.get(path)!, { mode: '0700', group: 'root' })
    w.on('etcd3').runs = false
    const [first] = await findingsOf(w)
    assert.match(
      first!,
      RegExp(
        `^fail mount: etcd3: the user etcd cannot enter ${path}\\n.*03-datadir.ts\\nIf it refuses.*chgrp`,
        's',
      ),
    )
    await w.run(datadir)
    assert.deepEqual(w.log, [`etcd3: make_directory ${path} 0710 root etcd`])
  })

test('status advises no runbook for a directory that 03-datadir does not manage', async t => {
  const w = await freshCluster()
  t.after(() => w.forge(undefined))
  w.forge((host, query, honest) => closing('/srv')(host, query) ?? honest)
  const [found] = (await findingsOf(w)).filter(one => one.includes('cannot enter'))
  assert.match(found!, /ssh 10.0.0.13 "chmod g=x \/srv && chgrp etcd \/srv"$/)
  assert.match(found!, /^fail /, 'the member still serves, but crashes within seconds')
  assert.doesNotMatch(found!, /03-datadir/)
})

test('a restore refuses before any change, and works after the repair', async () => {
  for (const words of [['--from-survivor'], ['--snapshot', snapshotOf(7).path]]) {
    let isClosed = true
    const w = restorable(3, undefined, {
      query: (host, query) => (isClosed ? closing('/var/lib/etcd')(host, query) : undefined),
    })
    lose(w, 'etcd1', 'etcd2')
    const error: Problem = await w.restore(words).catch(error => error)
    assert.deepEqual([error.exit, w.log], [5, []])
    assert.match(error.message, /cannot enter \/var\/lib\/etcd/)
    // 03-datadir refuses states that a restore repairs, such as a split cluster or an unfinished restore.
    assert.match(
      adviceText(error.details.next),
      /^[^\n]*\nssh \S+ "chmod g=x (\S+) && chgrp etcd \1"\nThen run the restore/,
    )
    isClosed = false
    await w.restore(words)
  }
})

test('the check needs only the right to enter a directory', needs('root'), async t => {
  const { run, read, at, stub } = sandbox(t)
  stub('setpriv', 'shift 3; exec /usr/bin/setpriv --reuid=65534 --regid=65534 --clear-groups "$@"')
  const parent = mkdtempSync('/tmp/closed-parent-')
  t.after(() => rmSync(parent, { recursive: true }))
  for (const [mode, printed] of [
    [0o711, ''],
    [0o700, `${parent}\n`],
    [0o744, `${parent}\n`],
  ] as const) {
    chmodSync(parent, mode)
    await run([sh`unreadable_by_etcd ${at('missing')} ${parent}`])
    assert.equal(read('printed'), printed)
  }
})
