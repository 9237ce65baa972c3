import assert from 'node:assert/strict'
import { test } from 'node:test'
import { emitter } from '../../../../lib/output/events.ts'
import { terminal } from '../../../../lib/output/terminal.ts'
import cluster from '../../../../runbooks/04-cluster.ts'
import { backupScript, configFile } from '../../../../runbooks/etcd/inventory/paths.ts'
import { slowTest } from '../../../simulation/slow.ts'
import { CHAIN, started, withConfig } from '../../../simulation/started.ts'
import { edited, emptyHosts, restarted } from '../../promises/fixture.ts'

const demo = withConfig()

test(
  '--restart asks, restarts each member once with the leader last, and changes no file',
  slowTest(),
  async () => {
    const w = await started()
    const files = () =>
      JSON.stringify(
        [...w.machines.values()].map(m => [...m.files].filter(([path]) => path.startsWith('/etc'))),
      )
    const before = files()
    assert.ok(await w.run(cluster, ['--restart', '--dry-run']))
    assert.deepEqual(restarted(w), [])
    await w.run(cluster, ['--restart'])
    assert.deepEqual([restarted(w), w.counts.leastUp, files()], [['etcd2', 'etcd3', 'etcd1'], 2, before])
    assert.match(w.asked.join(), /Restart etcd2, etcd3, etcd1/)
    assert.equal(await w.run(cluster), 0)
  },
)

test('--restart keeps quorum, and does not restart a member that it has started', async () => {
  const w = await started()
  w.crash('etcd3')
  await assert.rejects(w.run(cluster, ['--restart', '--limit', 'etcd2']), { exit: 5 })
  await w.run(cluster, ['--restart', '--limit', 'etcd2,etcd3'])
  assert.deepEqual(restarted(w), ['etcd2'])
})

test('--restart runs the guards that the start of a member leaves out', async () => {
  const w = await started()
  w.crash('etcd3')
  w.write('etcd2', '/etc/fstab', '/dev/sdb /opt ext4 defaults 0 2')
  await assert.rejects(w.run(cluster, ['--restart']), { exit: 5, message: /Nothing is mounted on \/opt/ })
  assert.deepEqual(restarted(w), [])
})

test('--restart starts no new cluster', async () => {
  const w = emptyHosts()
  await w.run(CHAIN.slice(0, -1))
  await assert.rejects(w.run(cluster, ['--restart']), { exit: 5, message: /--restart does not start a new/ })
})

test(
  'the changed lines are above the question, once for equal members, and without secrets',
  slowTest(),
  async () => {
    const w = await started()
    const path = '/etc/etcd/etcd.yaml'
    // This line is next to the name, which differs on each member.
    for (const { name, machine } of demo.members) {
      const { text } = w.machines.get(machine)!.files.get(path)!
      w.write(name, path, text!.replace(/^name:/m, 'discovery-password: hunter2\n$&'))
    }
    let screen = ''
    w.events.length = 0
    w.onAsked(() => {
      const emit = emitter([terminal({ stream: { write: text => (screen += text) } })])
      w.events.forEach(emit)
      emit({ event: 'question', question: w.asked.at(-1)! })
    })
    await w.run(cluster, [], edited(demo))
    assert.equal(screen.match(/\+snapshot-count: 5000/g)?.length, 1, screen)
    assert.match(screen, /-discovery-password: <hidden.*etcd3, etcd1 {2}the same change/s)
    assert.doesNotMatch(screen, /hunter2/)
  },
)

test('without a terminal, the changed lines are shown with the advice to use --yes', slowTest(), async () => {
  const w = await started()
  w.closeTerminal()
  w.events.length = 0
  await assert.rejects(w.run(cluster, [], edited(demo)), { exit: 2 })
  let screen = ''
  w.events.forEach(emitter([terminal({ stream: { write: text => (screen += text) } })]))
  assert.match(screen, /\+snapshot-count: 5000/)
})

test(
  'deleted settings are written again, and only a running member restarts to verify them',
  slowTest(),
  async () => {
    const w = await started()
    const texts = () => [...w.machines.values()].map(({ files }) => files.get(configFile)?.text)
    const before = texts()
    const [, etcd2, etcd3] = demo.members.map(({ machine }) => w.machines.get(machine)!)
    for (const { files } of [etcd2!, etcd3!]) files.delete(configFile)
    etcd3!.runs = false
    await assert.rejects(w.run(cluster), { exit: 5, message: /etcd3 holds the data of an etcd/ })
    w.write('etcd3', backupScript(demo), '')
    await w.run(cluster)
    assert.deepEqual([texts(), restarted(w)], [before, ['etcd2']])
  },
)

test('deleted settings and an edit of the inventory need one run', slowTest(), async () => {
  const w = await started()
  w.machines.get(demo.members[1]!.machine)!.files.delete(configFile)
  await w.run(cluster, [], edited(demo))
  assert.equal(await w.run(cluster, [], edited(demo)), 0)
})
