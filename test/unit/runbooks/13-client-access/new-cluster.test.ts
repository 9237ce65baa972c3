import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Problem } from '../../../../lib/errors/problem.ts'
import cluster from '../../../../runbooks/04-cluster.ts'
import access from '../../../../runbooks/13-client-access.ts'
import all from '../../../../runbooks/all.ts'
import { backupTimer } from '../../../../runbooks/etcd/inventory/paths.ts'
import { simulatedUsers, TEAMS } from '../../etcd/clients/site.ts'
import { adviceText } from '../../simulation/advice.ts'
import { Killed } from '../../simulation/simulation.ts'
import { emptyHosts } from '../promises/fixture.ts'

/** A cluster with clients and authentication that has lost all its data. */
const lost = async () => {
  const { etcd, hooks } = simulatedUsers(() => '')
  const w = emptyHosts([], hooks)
  w.demo.access = TEAMS
  await w.run(all)
  await w.run(access)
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
  test(`${runbook.name} --new-cluster switches authentication on, and its one question says so`, async () => {
    const { w, etcd } = await lost()
    await w.run(runbook, ['--new-cluster'])
    assert.deepEqual([etcd.on, [...etcd.users.keys()]], [true, ['root', 'team-a', 'reports']])
    assert.deepEqual(
      w.asked.map(question => /authentication is switched on/.test(question)),
      [true],
    )
    assert.doesNotMatch(JSON.stringify(w.events), /"13-client-access","args"/)
  })

test('a killed --new-cluster applies access when it resumes, also without the option', async () => {
  const { w, etcd } = await lost()
  w.onRequest(() => etcd.users.size && w.killAfter(0))
  await assert.rejects(w.run(cluster, ['--new-cluster']), Killed)
  w.onRequest(() => {})
  w.killAfter(Number.POSITIVE_INFINITY)
  await w.run(cluster)
  assert.ok(etcd.on)
})

test('if access cannot be applied, all.ts sets up the rest, and then fails', async () => {
  const { w, etcd } = await lost()
  w.demo.access = { ...TEAMS, crm: TEAMS.reports }
  const { exit, details }: Problem = await w.run(all, ['--new-cluster']).catch(error => error)
  assert.deepEqual([exit, etcd.on], [5, false])
  assert.match(adviceText(details.next), /13-client-access/)
  assert.match(w.log.join(), /etcd-backup.timer/)
})
