import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { chmodSync, mkdirSync, mkdtempSync, rmSync, statSync, symlinkSync, writeFileSync } from 'node:fs'
import { test } from 'node:test'
import type { Problem } from '../../../../../../lib/errors/problem.ts'
import { sh } from '../../../../../../lib/steps/script.ts'
import datadir from '../../../../../../runbooks/03-datadir.ts'
import startCluster from '../../../../../../runbooks/04-cluster.ts'
import all from '../../../../../../runbooks/all.ts'
import { renderUnit } from '../../../../../../runbooks/etcd/config/unit.ts'
import type { ClusterSpec, HostSpec } from '../../../../../../runbooks/etcd/inventory/cluster.ts'
import { unitFile } from '../../../../../../runbooks/etcd/inventory/paths.ts'
import { adviceText } from '../../../../../simulation/advice.ts'
import { snapshotOf } from '../../../../../simulation/backups.ts'
import { cluster } from '../../../../../simulation/cluster-spec.ts'
import { FILE } from '../../../../../simulation/fake-hosts.ts'
import { needs } from '../../../../../simulation/needs.ts'
import { sandbox } from '../../../../../simulation/sandbox.ts'
import { slowTest } from '../../../../../simulation/slow.ts'
import { temporaryFolder } from '../../../../../simulation/temporary-folder.ts'
import { lose, restarted } from '../../../../promises/fixture.ts'
import { restorable } from '../../../09-restore/restorable.ts'
import { findingsOf, freshCluster, refusal } from './fixture.ts'

// The CIS benchmark and Debian's package give the parent of the data mode 700.

/** A directory with mode 700, and these directories in it. */
const closed = (...names: string[]) => {
  const parent = temporaryFolder()
  for (const name of names) mkdirSync(`${parent}/${name}`)
  chmodSync(parent, 0o700)
  return parent
}
const modeOf = (path: string) => statSync(path).mode & 0o777

/** Runs the unit's ExecStartPre, with this ID for the group etcd. */
const beforeStart = (spec: ClusterSpec, gid = process.getgid!()) => {
  const [, command = ':'] = /^ExecStartPre=\+(.*)/m.exec(renderUnit(spec, spec.members[0]!)) ?? []
  const { status } = spawnSync('sh', ['-c', command.replaceAll('-group etcd', `-gid ${gid}`)])
  assert.equal(status, 1, 'the member has no data')
}

for (const from of ['release', 'mirror', 'push', 'package'] as const)
  test(`with install.from: ${from}, the unit lets etcd enter the parents of its data and its log`, () => {
    const [dataBase, walBase] = [closed('etcd1.etcd'), closed('etcd1.wal')]
    beforeStart({ ...cluster({ dataBase, walBase }), install: { ...cluster().install, from } })
    assert.deepEqual([dataBase, walBase].map(modeOf), [0o710, 0o710])
  })

test('the unit does not open a parent to another group', () => {
  const dataBase = closed('etcd1.etcd')
  beforeStart(cluster({ dataBase }), process.getgid!() + 1)
  assert.equal(modeOf(dataBase), 0o700)
})

test('the unit does not change the target of a link that has replaced a parent', () => {
  const file = `${closed()}/shadow`
  writeFileSync(file, '', { mode: 0o700 })
  for (const target of [file, closed()]) {
    const dataBase = closed('etcd1.etcd')
    symlinkSync(target, `${dataBase}/wal`)
    beforeStart(cluster({ dataBase, walBase: `${dataBase}/wal` }))
    assert.deepEqual([dataBase, target].map(modeOf), [0o710, 0o700])
  }
})

test('the update of a unit with the plain chmod restarts no member', async () => {
  const w = await freshCluster()
  const unitOf = (name: string) => w.on(name).files.get(unitFile)!.text!
  for (const { name } of w.demo.members)
    w.write(name, unitFile, unitOf(name).replace(/'cd .*\+; /, "'chmod g+x /var/lib/etcd /srv/wal; "), '0644')
  await w.run(all)
  assert.deepEqual(restarted(w), [])
  assert.match(unitOf('etcd2'), /cd \/var\/lib\/etcd .*chmod g\+x.*cd \/srv\/wal .*chmod g\+x/)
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

test('a restore refuses before any change, and works after the repair', slowTest(), async () => {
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
  stub('getent', '')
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

/** /srv/wal on etcd3 has these attributes, as `root:root 0755`, and these entries of other programs. */
const withParent = async (attributes: string, entries = 'postgresql') => {
  const w = await freshCluster()
  const [owner, group, mode] = attributes.split(/[: ]/)
  Object.assign(w.on('etcd3').files.get('/srv/wal')!, { owner, group, mode })
  w.answers['etcd3 output ls -A /srv/wal'] = entries
  return w
}

for (const [before, entries, after] of [
  ['root:root 0755', 'postgresql', 'root:root 0755'],
  ['root:root 0711', 'postgresql', 'root:root 0711'],
  ['root:root 1755', 'postgresql', 'root:root 1755'],
  ['root:root 1775', 'postgresql', 'root:root 1775'],
  ['root:root 1777', '', 'root:etcd 0710'],
  ['etcd:etcd 1777', 'postgresql', 'root:etcd 1755'],
  ['root:www-data 0750', 'postgresql', 'root:www-data 0750'],
  ['etcd:etcd 0755', 'postgresql', 'root:etcd 0755'],
  ['etcd:etcd 0777', 'postgresql', 'root:etcd 0755'],
  ['etcd:etcd 2705', 'postgresql', 'root:etcd 2715'],
  ['root:UNKNOWN 0710', 'wal', 'root:etcd 0710'],
  ['root:systemd-journal 0710', 'member', 'root:etcd 0710'],
  ['root:root 0700', 'postgresql', 'root:etcd 0710'],
  ['root:root 0711', '', 'root:etcd 0710'],
  ['root:www-data 0710', '', 'root:etcd 0710'],
] as const)
  test(`03-datadir leaves a parent of ${before} with ${entries || 'no other program'} as ${after}`, async () => {
    const w = await withParent(before, entries)
    await w.run(datadir)
    const { owner, group, mode } = w.on('etcd3').files.get('/srv/wal')!
    assert.equal(`${owner}:${group} ${mode}`, after)
  })

for (const attributes of ['root:root 1777', 'root:root 1733', 'root:www-data 1770', 'root:etcd 3775'])
  test(`03-datadir and all.ts refuse a shared parent of ${attributes}, and status warns`, async () => {
    const w = await withParent(attributes)
    const expected = /can create files in \/srv\/wal on etcd3\n.*\nssh 10.0.0.13 chmod go-w \/srv\/wal$/s
    for (const runbook of [datadir, all]) assert.match(await refusal(w, runbook), expected)
    assert.match((await findingsOf(w)).filter(one => one.startsWith('warn unsafe-path')).join(), expected)
  })

test('a stopped member starts in a shared parent with mode 1777', async () => {
  const w = await withParent('root:root 1777')
  w.on('etcd3').runs = false
  await w.run(startCluster)
  assert.ok(w.on('etcd3').runs)
})

test('members that lost their data are prepared and restored in a shared parent with mode 1777', async () => {
  const shared = { ...FILE, type: 'directory', mode: '1777' }
  const w = restorable(3, undefined, {
    query: (_, query) => {
      if (query === 'file /var/lib/etcd') return shared
      if (query === 'output ls -A /var/lib/etcd') return 'postgresql'
    },
  })
  assert.match(await refusal(w, datadir), /can create files/)
  lose(w, 'etcd1', 'etcd2')
  await w.run(datadir)
  await w.restore(['--snapshot', snapshotOf(7).path])
  assert.deepEqual(w.wrong, [])
})

test('03-datadir refuses a shared parent that etcd cannot enter, and its first command keeps the group', async t => {
  const w = await withParent('root:www-data 0750')
  t.after(() => w.forge(undefined))
  w.forge((host, query, honest) => closing('/srv/wal')(host, query) ?? honest)
  assert.match(
    await refusal(w, datadir),
    /cannot enter \/srv\/wal\n.*www-data.*\nssh 10.0.0.13 chmod o\+x \/srv\/wal\n/,
  )
})

for (const [path, found] of [
  ['/srv/wal', { type: 'link', target: '/root', mode: '0777' }],
  ['/srv', { type: 'link', target: '/root', mode: '0777' }],
  ['/srv', { type: 'directory', mode: '0755' }],
] as const)
  test(`no advice changes rights through a ${found.type} of the user etcd at ${path}`, async t => {
    const w = await freshCluster()
    t.after(() => w.forge(undefined))
    w.forge((host, query, honest) => closing('/srv/wal')(host, query) ?? honest)
    w.on('etcd3').files.set(path, { ...FILE, owner: 'etcd', group: 'etcd', ...found })
    const findings = (await findingsOf(w)).join('\n')
    assert.match(findings, /cannot enter \/srv\/wal/)
    assert.doesNotMatch(findings, found.type === 'link' ? /chmod|chgrp|chown/ : /chmod|chgrp/)
  })

test('a host cannot choose the directory that the advice opens', async () => {
  const w = await freshCluster()
  w.answers['etcd3 output unreadable_by_etcd /var '] = '/root'
  assert.doesNotMatch((await findingsOf(w)).join(), /\/root/)
})
