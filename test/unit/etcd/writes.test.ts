import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { LiveCluster } from '../../../lib/hosts/host.ts'
import { dataDirectory } from '../../../lib/inventory/paths.ts'
import { parseOptions } from '../../../lib/run/options.ts'
import { chainOf, contextOf, type Runbook } from '../../../lib/run/runbook.ts'
import install from '../../../runbooks/01-install.ts'
import unit from '../../../runbooks/02-unit.ts'
import datadir from '../../../runbooks/03-datadir.ts'
import cluster from '../../../runbooks/04-cluster.ts'
import maintenance from '../../../runbooks/14-maintenance.ts'
import { all } from '../../../runbooks/all.ts'
import { loaded } from '../inventory/helper.ts'
import { world } from '../world.ts'

const options = parseOptions(['--plaintext'], { options: { plaintext: '' } })
const steps =
  (...books: Runbook[]) =>
  (live: LiveCluster) =>
    books.flatMap(book => book.steps(contextOf(live, options))).filter(({ on }) => !on || on.length)
const inventory = (config = '') =>
  loaded(
    `clusters: { demo: { members: { etcd1: 10.0.0.11, etcd2: 10.0.0.12, etcd3: 10.0.0.13 }, etcd: { config: { ${config} } } } }`,
  )[0]!
const changed = inventory('snapshot-count: 5000')
const quota = (bytes: number) => inventory(`quota-backend-bytes: ${bytes}`)

/** A running cluster. `replies` overrides what the commit probe prints on a member. */
const started = async (initial = inventory()) => {
  const replies: Record<string, string> = {}
  const w = world(initial, {
    output: (_, script, host) => (script.startsWith('probe_commit') ? replies[host.name] : undefined),
  })
  await w.go(steps(install, unit, datadir, cluster))
  w.log.length = 0
  return { ...w, replies }
}

for (const name of ['etcd1', 'etcd2', 'etcd3'])
  test(`no member is restarted or defragmented while the disk of ${name} hangs`, async () => {
    const w = await started()
    w.replies[name] = 'stalled'
    for (const book of [cluster, maintenance])
      await assert.rejects(w.go(steps(book), changed), {
        exit: 5,
        message: new RegExp(`${name} cannot commit writes`),
      })
    assert.deepEqual(w.log, [])
  })

test('no member is restarted or defragmented during a CORRUPT alarm', async () => {
  const w = await started()
  for (const alarm of ['alarm:CORRUPT ', 'memberID:3 alarm:CORRUPT ']) {
    w.replies.etcd1 = alarm
    for (const book of [cluster, maintenance])
      await assert.rejects(w.go(steps(book), changed), { exit: 5, message: /CORRUPT alarm/ })
  }
  assert.deepEqual(w.log, [])
})

test('all.ts succeeds only if the cluster accepts writes', async () => {
  const w = await started()
  const finish = () => w.go(steps(chainOf(all).at(-1)!))
  const { probes } = w.counts
  await finish()
  assert.equal(w.counts.probes - probes, 1)
  w.replies.etcd1 = 'stalled'
  await finish()
  w.fill()
  await assert.rejects(finish(), { exit: 1, message: /refuses writes/ })
  Object.assign(w.replies, { etcd2: 'stalled', etcd3: 'unknown' })
  await assert.rejects(finish(), { exit: 1, message: /Cannot write/ })
})

for (const [title, wanted, message] of [
  ['a quota below the database size', quota(1e9), /new quota .* too small/],
  ['a quota just above the database size', quota(3.1e9), /new quota .* too small/],
  ['removing a quota that the database needs', inventory(), /default quota .* too small/],
] as const)
  test(`${title} is refused, also in a dry run`, async () => {
    const w = await started(quota(8e9))
    for (const machine of w.machines.values()) machine.size = 3e9
    for (const dryRun of [true, false])
      await assert.rejects(w.go(steps(cluster), wanted, { dryRun }), { exit: 5, message })
    assert.deepEqual(w.log, [])
  })

test('a stopped cluster is not started with a quota below the database size', async () => {
  const initial = inventory()
  const w = await started(initial)
  for (const member of initial.members) {
    const path = `${dataDirectory(initial, member)}/member/snap/db`
    w.write(member.name, path, '')
    w.machines.get(member.machine)!.files.get(path)!.size = 1e9
    w.crash(member.name)
  }
  await assert.rejects(w.go(steps(cluster), quota(5e8)), { exit: 5, message: /too small/ })
})

test('a quota may be lowered if the database fits, and raised by any amount', async () => {
  const w = await started()
  assert.ok(await w.go(steps(cluster), quota(1e8)))
  for (const machine of w.machines.values()) machine.size = 1e8
  assert.ok(await w.go(steps(cluster), quota(1.05e8)))
})
