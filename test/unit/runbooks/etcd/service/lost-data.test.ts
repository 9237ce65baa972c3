import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { test } from 'node:test'
import type { Problem } from '../../../../../lib/errors/problem.ts'
import bootstrap from '../../../../../runbooks/04-cluster.ts'
import { inspect } from '../../../../../runbooks/etcd/cluster/state.ts'
import { renderUnit } from '../../../../../runbooks/etcd/config/unit.ts'
import { mustJoinFirst } from '../../../../../runbooks/etcd/health/recovery.ts'
import { adviceText } from '../../../../simulation/advice.ts'
import { cluster } from '../../../../simulation/cluster-spec.ts'
import { loaded, withLines } from '../../../../simulation/inventory.ts'
import { slowTest } from '../../../../simulation/slow.ts'
import { CHAIN, PLAINTEXT, started } from '../../../../simulation/started.ts'
import { temporaryFolder } from '../../../../simulation/temporary-folder.ts'
import { restorable } from '../../09-restore/restorable.ts'

const demo = loaded(withLines())[0]!
const ALL = ['etcd1', 'etcd2', 'etcd3']

const running = async ({ backups = false, inventory = demo } = {}) => {
  let isLost = false
  const w = await started(inventory, {
    output: (_, script) => (backups && script.includes('/*.db') && isLost ? 'a.db' : undefined),
  })
  const machine = (name: string) => [...w.machines.values()][ALL.indexOf(name)]!
  const run = (words: string[] = [], books = CHAIN) => w.run(books, [...PLAINTEXT, ...words])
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
        assert.match(adviceText(details.next), next)
        return true
      })
      assert.doesNotMatch(w.log.slice(before).join('\n'), /: (systemctl start|write_bootstrap_marker)/)
    },
  }
}

test('after all disks are lost, the hosts alone prevent a bootstrap', slowTest(), async () => {
  for (const backups of [true, false]) {
    const w = await running({ backups })
    w.loseDisks(...ALL)
    rmSync(w.fetchTo, { recursive: true, force: true })
    await w.refuses(backups ? /--snapshot latest/ : /--snapshot FILE/)
  }
})

test('after all hosts are reinstalled, the local record prevents a bootstrap', slowTest(), async () => {
  const w = await running()
  ALL.forEach(w.wipe)
  await w.refuses(/--snapshot FILE --set-up/, [], [bootstrap])
  await w.refuses(/--snapshot FILE/)
})

test('one reinstalled host leads straight to 11-members', slowTest(), async () => {
  const w = await running()
  w.wipe('etcd2')
  await w.refuses(/:\nzx runbooks\/11-members.ts$/, [], [bootstrap])
})

test('a stopped majority can be started without the empty member', slowTest(), async () => {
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

test(
  'a dry run refuses lost data too, although it has planned the data directories',
  slowTest(),
  async () => {
    for (const lost of [ALL, ['etcd1', 'etcd2']]) {
      const w = await running()
      w.loseDisks(...lost)
      w.machine('etcd3').runs = false
      await w.refuses(/09-restore/, ['--dry-run'])
    }
  },
)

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

test('--new-cluster stops if data returns during the question', async () => {
  const w = await running()
  const disk = new Map(w.machine('etcd1').files)
  w.loseDisks(...ALL)
  w.onAsked(() => Object.assign(w.machine('etcd1'), { files: disk }))
  await w.refuses(/--from-survivor/, ['--new-cluster'])
})

test('the unit starts etcd only with a log, during a bootstrap, or for a member that joins', () => {
  const starts = (file: string, text = '') => {
    const dataBase = temporaryFolder()
    const path = join(dataBase, `etcd1.etcd${file}`)
    mkdirSync(dirname(path), { recursive: true })
    writeFileSync(path, text)
    const of = cluster({ dataBase })
    const [, guard = ':'] = /^ExecStartPre=\+(.*)/m.exec(renderUnit(of, of.members[0]!)) ?? []
    const { status } = spawnSync('sh', ['-c', guard])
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

test('in a fresh clone, the copied pki folder alone prevents a bootstrap', async () => {
  const directory = temporaryFolder()
  const w = await running({ inventory: { ...demo, pki: { ...demo.pki, directory } } })
  ALL.forEach(w.wipe)
  rmSync(w.fetchTo, { recursive: true })
  await w.refuses(/--snapshot FILE/)
})

test('a new member must join, and is not reported as a member that lost its data', async () => {
  const w = restorable()
  const check = () => w.run(async run => run.check('Check', mustJoinFirst(await inspect(run.cluster))))
  await check()
  w.wipe('etcd3')
  await assert.rejects(check, { exit: 5, message: /^etcd3 has no data/ })
  w.listed.get('old')!.delete('etcd3')
  await assert.rejects(check, { exit: 5, message: 'etcd3 must first join the running cluster demo' })
})
