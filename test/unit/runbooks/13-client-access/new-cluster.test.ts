import assert from 'node:assert/strict'
import { test } from 'node:test'
import cluster from '../../../../runbooks/04-cluster.ts'
import all from '../../../../runbooks/all.ts'
import { backupTimer } from '../../../../runbooks/etcd/inventory/paths.ts'
import { simulatedUsers, TEAMS } from '../../../simulation/clients.ts'
import { Killed } from '../../../simulation/simulation.ts'
import { slowTest } from '../../../simulation/slow.ts'
import { emptyHosts } from '../../promises/fixture.ts'

/** A cluster with clients and authentication that has lost all its data. */
const lost = async () => {
  const { etcd, hooks } = simulatedUsers()
  const w = emptyHosts([], hooks)
  w.demo.access = TEAMS
  await w.run(all)
  for (const machine of w.machines.values()) {
    machine.runs = false
    for (const path of machine.files.keys())
      if (path.includes('.etcd/') || path.endsWith(backupTimer)) machine.files.delete(path)
  }
  Object.assign(etcd, { on: false, users: new Map(), roles: new Map() })
  w.asked.length = w.log.length = w.events.length = 0
  return { w, etcd }
}

for (const runbook of [all, cluster])
  test(
    `${runbook.name} --new-cluster switches authentication on, and its one question says so`,
    slowTest(),
    async () => {
      const { w, etcd } = await lost()
      await w.run(runbook, ['--new-cluster'])
      assert.deepEqual([etcd.on, [...etcd.users.keys()]], [true, ['root', 'team-a', 'reports']])
      assert.deepEqual(
        w.asked.map(question => /authentication is switched on/.test(question)),
        [true],
      )
      assert.doesNotMatch(JSON.stringify(w.events), /"13-client-access","args"/)
    },
  )

test(
  'a killed --new-cluster applies access when it resumes, also without the option',
  slowTest(),
  async () => {
    const { w, etcd } = await lost()
    w.onRequest(() => etcd.users.size && w.killAfter(0))
    await assert.rejects(w.run(cluster, ['--new-cluster']), Killed)
    w.onRequest(() => {})
    w.killAfter(Number.POSITIVE_INFINITY)
    await w.run(cluster)
    assert.ok(etcd.on)
  },
)

test(
  'a client that has no folder yet does not keep authentication off, and all.ts also sets it up',
  slowTest(),
  async () => {
    for (const [runbook, users] of [
      [cluster, ['root', 'team-a', 'reports']],
      [all, ['root', 'team-a', 'reports', 'crm']],
    ] as const) {
      const { w, etcd } = await lost()
      w.demo.access = { ...TEAMS, crm: TEAMS.reports }
      await w.run(runbook, ['--new-cluster'])
      assert.deepEqual([etcd.on, [...etcd.users.keys()]], [true, users])
    }
  },
)

test(
  'the clients of a lost cluster have their users before the switch, and their earlier watches end',
  slowTest(),
  async () => {
    const { w } = await lost()
    w.answers['etcd2 output client_sockets'] = 'sk:1 10.0.0.21:4000'
    await w.run(cluster, ['--new-cluster'])
    assert.match(w.log.join('\n'), /user grant-role reports reports.*auth enable.*etcd2: close_connections/s)
  },
)
