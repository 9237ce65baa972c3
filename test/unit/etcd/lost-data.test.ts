import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { test } from 'node:test'
import { isRenamed } from '../../../lib/etcd/ownership.ts'
import { renderUnit } from '../../../lib/etcd/unit.ts'
import { unitFile } from '../../../lib/inventory/paths.ts'
import { parseOptions } from '../../../lib/run/options.ts'
import { check, contextOf } from '../../../lib/run/runbook.ts'
import type { Problem } from '../../../lib/show/problem.ts'
import install from '../../../runbooks/01-install.ts'
import unit from '../../../runbooks/02-unit.ts'
import datadir from '../../../runbooks/03-datadir.ts'
import bootstrap from '../../../runbooks/04-cluster.ts'
import { restorable } from '../backup/restored.ts'
import { loaded, withLines } from '../inventory/helper.ts'
import { Killed, world } from '../world.ts'
import { cluster } from './fixture.ts'

const demo = loaded(withLines())[0]!
const ALL = ['etcd1', 'etcd2', 'etcd3']

const bare = ({ backups = false, inventory = demo } = {}) => {
  const w = world(inventory, {
    functions: { disable_unit: (m, words) => void m.files.delete(`enabled ${words.at(-1)}`) },
    output: (_, script) => (backups && script.includes('/*.db') && isLost ? 'a.db' : undefined),
  })
  let isLost = false
  const machine = (name: string) => [...w.machines.values()][ALL.indexOf(name)]!
  const run = (words: string[] = [], books = [install, unit, datadir, bootstrap]) => {
    const options = parseOptions(['--plaintext', ...words], bootstrap)
    return w.go(live => [
      check('Check the name', [live], isRenamed),
      ...books.flatMap(book => book.steps(contextOf(live, options))).filter(({ on }) => on?.length !== 0),
    ])
  }
  return {
    ...w,
    machine,
    run,
    tokens: () => [...new Set(ALL.map(name => /cluster-token: (.*)/.exec(machine(name).loaded!)![1]))],
    loseDisks: (...names: string[]) => {
      isLost = true
      for (const m of names.map(machine)) {
        m.runs = false
        for (const path of m.files.keys()) if (path.startsWith('/var/lib/etcd/')) m.files.delete(path)
      }
    },
    refuses: async (next: RegExp, ...how: Parameters<typeof run>) => {
      const before = w.log.length
      await assert.rejects(run(...how), ({ exit, details }: Problem) => {
        assert.equal(exit, 5)
        assert.match(details.next ?? '', next)
        return true
      })
      assert.doesNotMatch(w.log.slice(before).join('\n'), /: (start|mark)_/)
    },
  }
}

const running = async (...options: Parameters<typeof bare>) => {
  const w = bare(...options)
  await w.run()
  return w
}

test('after all disks are lost, the hosts alone prevent a bootstrap', async () => {
  for (const backups of [true, false]) {
    const w = await running({ backups })
    w.loseDisks(...ALL)
    rmSync(w.fetchTo, { recursive: true, force: true })
    await w.refuses(backups ? /--snapshot latest/ : /--snapshot FILE/)
  }
})

test('after all hosts are reinstalled, the local record prevents a bootstrap', async () => {
  const w = await running()
  ALL.forEach(w.wipe)
  await w.refuses(/01-install.*02-unit.*03-datadir.*05-pki.*--snapshot FILE/s, [], [bootstrap])
  await w.refuses(/--snapshot FILE/)
})

test('one reinstalled host leads straight to 11-members', async () => {
  const w = await running()
  w.wipe('etcd2')
  await w.refuses(/:\nzx runbooks\/11-members.ts$/, [], [bootstrap])
})

test('a stopped majority can be started without the empty member', async () => {
  const w = await running()
  w.loseDisks('etcd2')
  w.machine('etcd3').runs = false
  await w.refuses(/04-cluster.ts --limit etcd1,etcd3\n.*11-members/)
  await w.run(['--limit', 'etcd1,etcd3'], [bootstrap])
  assert.deepEqual(
    ALL.map(name => w.machine(name).runs),
    [true, false, true],
  )
})

test('--new-cluster does not bypass a survivor, reachable or not', async () => {
  const w = await running()
  w.loseDisks('etcd1', 'etcd2')
  await w.refuses(/--from-survivor$/, ['--new-cluster'])
  w.switchOff(demo.members[2]!.machine)
  await w.refuses(/first bring back etcd3/, ['--new-cluster', '--limit', 'etcd1,etcd2'])
})

test('--new-cluster asks once, and bootstraps with a new token', async () => {
  const w = await running()
  const before = w.tokens()
  w.loseDisks(...ALL)
  await w.run(['--new-cluster'])
  assert.deepEqual([w.asked.length, w.tokens().length], [1, 1])
  assert.notDeepEqual(w.tokens(), before)
  assert.equal(await w.run(), 0)
})

test('a first bootstrap that is killed anywhere resumes with one token and no question', async () => {
  const prepared = async () => {
    const w = bare()
    await w.run([], [install, unit, datadir])
    return w
  }
  const commands = (await running()).counts.commands - (await prepared()).counts.commands
  for (let at = 0; at < commands; at++) {
    const w = await prepared()
    w.killAfter(at)
    await w.run().catch(error => assert.ok(error instanceof Killed))
    w.killAfter(Number.POSITIVE_INFINITY)
    await w.run()
    assert.deepEqual([w.asked, w.tokens().length], [[], 1], `killed after ${at} commands`)
  }
})

test('an old unit blocks 03-datadir on an empty disk, and gets the start guard without a restart', async () => {
  const w = await running()
  for (const name of ALL)
    w.write(
      name,
      unitFile,
      w
        .machine(name)
        .files.get(unitFile)!
        .text!.replace(/^ExecStartPre.*\n/m, ''),
    )
  w.loseDisks('etcd2')
  await w.refuses(/02-unit.ts --limit etcd2/, [], [datadir])
  await w.run(['--limit', 'etcd2'], [unit, datadir])
  await w.run(['--limit', 'etcd1'])
  assert.match(w.machine('etcd1').files.get(unitFile)!.text!, /^ExecStartPre/m)
  assert.doesNotMatch(w.log.join(), /restart_unit/)
})

test('the unit starts etcd only with a log, during a bootstrap, or for a member that joins', () => {
  const starts = (file: string, text = '') => {
    const dataBase = mkdtempSync(join(tmpdir(), 'guard-'))
    const path = join(dataBase, `etcd1.etcd${file}`)
    mkdirSync(dirname(path), { recursive: true })
    writeFileSync(path, text)
    const of = cluster({ dataBase })
    const [, guard = ':'] = /^ExecStartPre=\+(.*)/m.exec(renderUnit(of, of.members[0]!)) ?? []
    const { status } = spawnSync('sh', ['-c', guard])
    rmSync(dataBase, { recursive: true })
    return status === 0
  }
  assert.ok(starts('/member/wal/0.wal'))
  assert.ok(starts('.bootstrapping'))
  assert.ok(starts('.restoring', '{"stage":"exchanged"}'))
  assert.ok(!starts('.restoring', '{"stage":"stopping"}'))
  assert.ok(!starts('/member/snap/db'))
  assert.ok(!starts('/member/wal/0.tmp'))
})

test('members without a write-ahead log do not count as a majority against --from-survivor', async () => {
  const w = restorable()
  for (const m of w.machines.values()) m.runs = false
  for (const name of ['etcd1', 'etcd2'])
    w.machines.get(name)!.files.delete(`/var/lib/etcd/${name}.etcd/member/wal`)
  await w.restore(['--from-survivor'])
  assert.match(w.keysOf(w.cluster.members[0]!)!, /^restored/)
})

test('in a fresh clone, the copied pki folder alone prevents a bootstrap', async t => {
  const directory = mkdtempSync(join(tmpdir(), 'pki-'))
  t.after(() => rmSync(directory, { recursive: true }))
  const w = await running({ inventory: { ...demo, pki: { ...demo.pki, directory } } })
  ALL.forEach(w.wipe)
  rmSync(w.fetchTo, { recursive: true })
  await w.refuses(/--snapshot FILE/)
})
