import assert from 'node:assert/strict'
import { test } from 'node:test'
import { parseOptions } from '../../../../lib/cli/options.ts'
import type { Problem } from '../../../../lib/errors/problem.ts'
import { type Table, tableLines } from '../../../../lib/output/table.ts'
import { sh } from '../../../../lib/steps/script.ts'
import restore from '../../../../runbooks/09-restore.ts'
import upgrade from '../../../../runbooks/10-upgrade.ts'
import { operationMarker, restoredMarker } from '../../../../runbooks/etcd/inventory/paths.ts'
import { forRun } from '../../../../runbooks/etcd/inventory/run-state.ts'
import { prepare } from '../../../../runbooks/etcd/launcher/run-cluster.ts'
import { adviceText } from '../../../simulation/advice.ts'
import { snapshotOf } from '../../../simulation/backups.ts'
import { cluster } from '../../../simulation/cluster-spec.ts'
import { commandsOf, killedRuns, moments } from '../../../simulation/kill.ts'
import { sandbox } from '../../../simulation/sandbox.ts'
import { stopAll } from '../../promises/fixture.ts'
import { comparing, KEYS } from './comparing.ts'

type World = ReturnType<typeof comparing>
const ran = (w: Pick<World, 'log'>, command: string) => w.log.some(line => line.includes(`: ${command}`))

const fillDisk = (w: World) => Object.assign(w.machines.get('etcd2')!, { free: 1e6 })
const interrupt = (w: World) => w.write('etcd1', operationMarker(w.cluster, w.cluster.members[0]!), '{}')

const refusals: [string, string[], Record<string, number>, RegExp, ((w: World) => unknown)?][] = [
  ['no quorum', KEYS, {}, /^5 No member is serving/, stopAll],
  ['an alarm', KEYS, {}, /^5 .*refuses writes.*alarm disarm.*14-maintenance/s, w => w.fill()],
  ['an alarm and a revision', [...KEYS, '--revision', '1'], {}, /alarm disarm$/, w => w.fill()],
  ['no backup', KEYS, {}, /^1 No reachable member has a good backup/, w => w.backups.clear()],
  ['a full disk', KEYS, {}, /^5 .* a scratch etcd needs/, fillDisk],
  ['a full disk', ['--rehearse'], {}, /^5 .* the restore needs/, fillDisk],
  ['an unfinished restore', KEYS, {}, /^5 09-restore is not finished/, interrupt],
  ['an unfinished restore', ['--rehearse'], {}, /^5 09-restore is not finished/, interrupt],
  ['too small a quota', KEYS, { deleted: 1, bytes: 2e9 }, /^5 .*quota-backend-bytes: 3100000000/],
  ['a future revision', [...KEYS, '--revision', '99999'], {}, /^5 .* does not exist yet: .*--revision list/s],
  ['a late backup', KEYS, { new: 1 }, /^1 .*\n.* --keys \/a\/ --snapshot \S+T100000Z.db$/],
]
for (const [what, words, found, expected, happen] of refusals)
  test(`with ${what}, ${words[0]} stops before any question or write`, async () => {
    const w = comparing(found)
    happen?.(w)
    const { exit, message, details } = (await w.restore(words).catch(error => error)) as Problem
    assert.match(`${exit} ${message}: ${adviceText(details.next)}`, expected)
    assert.deepEqual([w.asked, ran(w, 'for_each_batch')], [[], false])
  })

test('the scratch etcd also runs in a dry run, and does not count as a change', async () => {
  for (const [words, found, changes] of [
    [[...KEYS, '--dry-run'], { deleted: 1 }, 1],
    [KEYS, { unchanged: 1, new: 1, leased: 1 }, 0],
    [['--rehearse'], {}, 0],
  ] as const) {
    const w = comparing(found)
    assert.equal(await w.restore([...words]), changes)
    assert.deepEqual([w.asked, ran(w, 'systemd-run'), ran(w, 'for_each_batch')], [[], true, false])
  }
})

test('no scratch etcd starts with a file whose checksum differs from its manifest', async t => {
  const box = sandbox(t)
  const { path, manifest } = snapshotOf(30, {}, box.directory)
  assert.equal((await box.run([sh`require_trailer ${path} ${manifest.sha256}`])).code, 0)
  const { stderr } = await box.run([sh`require_trailer ${path} ${'0'.repeat(64)}`])
  assert.match(stderr, /does not have the checksum in its manifest/)

  const checked: string[][] = []
  const w = comparing({ deleted: 1 }, { require_trailer: (_, words) => checked.push(words) && stderr })
  await assert.rejects(w.restore(KEYS), { exit: 1 })
  const newest = w.backups.get('etcd2')!.at(-1)!
  assert.deepEqual(checked, [[`/var/backups/etcd/demo/${newest.file}`, newest.sha256]])
  assert.deepEqual([ran(w, 'scratch_etcdctl'), ran(w, 'for_each_batch')], [false, false])
})

test('a backup and a revision both report the skipped keys of Patroni', async () => {
  for (const words of [KEYS, [...KEYS, '--revision', '1']]) {
    const w = comparing({ patroni: 1 })
    assert.equal(await w.restore(words), 0)
    assert.match(
      JSON.stringify(w.events),
      /1 patroni.*Patroni's replication state is skipped.*Restore under Patroni/,
    )
  }
})

test('only overwriting a key needs the name of the cluster', async () => {
  const withoutName: typeof restore = {
    ...restore,
    script: run => restore.script({ ...run, agreeByName: question => assert.fail(question) }),
  }
  assert.equal(await comparing({ deleted: 2 }).run(withoutName, KEYS), 1)
  await assert.rejects(
    comparing({ deleted: 2, changed: 1 }).run(withoutName, KEYS),
    /1 changed key will lose/,
  )
})

test('deleted keys are restored only with --yes if there is no terminal', async () => {
  const w = comparing({ deleted: 2 })
  w.closeTerminal()
  await assert.rejects(w.restore(KEYS), { exit: 2 })
  assert.deepEqual([ran(w, 'for_each_batch'), await w.restore([...KEYS, '--yes'])], [false, 1])
})

test('H4: a revision needs no backup and no scratch etcd, and a prefix within another is compared once', async () => {
  const w = comparing({ deleted: 1 })
  w.backups.clear()
  assert.equal(await w.restore(['--keys', 'ab', '--keys', 'a', '--keys', 'c', '--revision', '1']), 1)
  assert.equal(ran(w, 'scratch_etcdctl'), false)
  const ranges = w.scripts.find(script => script.includes('compare_keys'))!.match(/(?<=\\x)\w\w/g)
  assert.deepEqual(ranges, ['61', '62', '63', '64'])
})

test('a backup and a revision both warn about deleted keys whose last value they lack', async () => {
  for (const [words, warning] of [
    [KEYS, /The backup lacks the last value of 2 deleted keys/],
    [
      [...KEYS, '--revision', '1'],
      /Revision 1 lacks the last value of 2 deleted keys.*row of their deletion/,
    ],
  ] as const) {
    const w = comparing({ deleted: 1, 'only-in-history': 2 })
    await w.restore([...words, '--dry-run'])
    assert.match(JSON.stringify(w.events), warning)
  }
})

test('a snapshot that was restored before can be rehearsed', async () => {
  const w = comparing({})
  const { sha256 } = w.backups.get('etcd2')!.at(-1)!
  const newCluster = { sha256, token: 'a', initialCluster: 'etcd1=https://a:1', bump: 0 }
  const last = { format: 1, again: 'a', stage: 'exchanged', timestamp: '20261121T110000Z', newCluster }
  for (const host of w.cluster.members)
    w.write(host.name, restoredMarker(w.cluster, host), JSON.stringify(last))
  await w.restore(['--rehearse'])
  assert.match(JSON.stringify(w.events), /the rehearsal passed/)
})

test('a key that was not written fails the run, and the advice names the same backup', async () => {
  for (const list of ['conflicts', 'oversized'])
    await assert.rejects(
      comparing({ deleted: 3, [list]: 1 }).restore(KEYS),
      ({ message, details }: Problem) =>
        /^Skipped 1 key.*--snapshot \S+T100300Z.db$/s.test(message + adviceText(details.next)),
    )
})

test('the list has one line for each backup in a narrow window', async () => {
  const w = comparing({})
  await w.restore(['--snapshot', 'list'])
  const list = w.events.find(event => 'rows' in event) as Table
  list.rows[0]![list.columns.indexOf('WHERE')] = 'etcd2, local, restic'
  assert.equal(tableLines({ width: 80, paint: { dim: String } } as never, list).length, 1 + list.rows.length)
})

test('options that contradict --keys or --rehearse are refused', async () => {
  const spec = cluster()
  spec.install.from = 'package'
  for (const [book, words, message] of [
    [restore, '--keys /a --from-survivor', /combined/],
    [restore, '--keys /a --rehearse', /combined/],
    [restore, '--keys /a --all-keys', /combined/],
    [restore, '--all-keys --from-survivor', /combined/],
    [restore, '--keys /a --revision 5 --snapshot latest', /combined/],
    [restore, '--keys /a --revision 0', /not a revision/],
    [restore, '--revision 5', /only with --keys/],
    [restore, '--snapshot latest --only-deleted', /only with --keys/],
    [restore, '--rehearse --give-up', /combined/],
    [restore, '--rehearse --set-up', /combined/],
    [restore, '--rehearse --again', /combined/],
    [upgrade, '--rehearse --back', /combined/],
    [upgrade, '--rehearse', /install.from: package/],
  ] as const)
    await assert.rejects(async () => prepare(book, forRun(spec), parseOptions(words.split(' '), book)), {
      exit: 2,
      message,
    })
})

for (const [source, words] of [
  ['a backup', KEYS],
  ['a revision', [...KEYS, '--revision', '1']],
] as const)
  test(`keys of ${source} are written once after a kill at any command, and no member stops`, async () => {
    const prepare = () => {
      const cluster = { missing: 2, written: 0 }
      const found = { deleted: 0 }
      const w = comparing(found, {
        // The lists of a killed run stay until the next comparison.
        compare_keys: () =>
          Object.assign(found, { deleted: cluster.missing, unchanged: 2 - cluster.missing }),
        for_each_batch: () =>
          Object.assign(cluster, { missing: 0, written: cluster.written + found.deleted }),
      })
      return { ...w, written: () => cluster.written, before: w.state() }
    }
    const run = (w: Pick<World, 'restore'>) => w.restore([...words])
    for await (const { w, at } of killedRuns(moments(await commandsOf(prepare(), run), 3), prepare, run)) {
      await run(w)
      assert.deepEqual(
        [w.written(), ran(w, 'systemctl stop etcd.service'), w.state()],
        [2, false, w.before],
        `killed after ${at} commands`,
      )
      assert.match(w.log.at(-1)!, /systemctl stop etcd-scratch-cleanup$/)
    }
  })

test('keys that only the history has lead to their revision, or to the list of several deletions', async () => {
  for (const [deletions, revision, ...words] of [
    ['1\n2 7 "/a/x"', '6', '--snapshot', 'latest'],
    ['2\n2 7 "/a/x"', 'list'],
  ] as const) {
    const w = comparing({ 'only-in-history': 2, deletions })
    const { details }: Problem = await w.restore([...KEYS, ...words]).catch(error => error)
    assert.match(adviceText(details.next), new RegExp(`--keys /a/ --revision ${revision}$`))
    assert.doesNotMatch(details.because!, /prefix/)
  }
})

test('the only deletion is undone in the same run, unless the backup has some of the keys', async () => {
  for (const unchanged of [0, 1]) {
    const found = { 'only-in-history': 2, deletions: '1\n2 2 "/a/x"', deleted: 0, unchanged }
    const w = comparing(found, {
      compare_keys: (_, [, , source]) => {
        found.deleted = source === '1' ? 2 : 0
      },
    })
    await w.restore(KEYS)
    assert.deepEqual(w.asked, unchanged ? [] : ['No key is overwritten. Restore 2 keys under /a/?'])
    assert.equal(ran(w, 'for_each_batch'), !unchanged)
  }
})

test('--revision list prints the revision of its only row in the command', async () => {
  const w = comparing({ deletions: '1\n2 7 "/a/x"' })
  await w.restore([...KEYS, '--revision', 'list'])
  assert.match(adviceText(w.next()), /--revision 6$/)
})

test('a prefix that has keys in the cluster is not called wrong', async () => {
  const { details }: Problem = await comparing({ new: 2 })
    .restore(KEYS)
    .catch(error => error)
  assert.equal(details.because, 'the keys did not exist at that time. The cluster has 2 keys there now')
})

test('the data of the scratch etcd is synced while it grows', async () => {
  const w = comparing({ deleted: 1 })
  await w.restore(KEYS)
  assert.match(w.log.join('\n'), /: with_steady_sync (\S+) \S+ snapshot restore .*--data-dir=\1$/m)
})
