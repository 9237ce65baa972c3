import assert from 'node:assert/strict'
import { test } from 'node:test'
import install from '../../../../../../runbooks/01-install.ts'
import unit from '../../../../../../runbooks/02-unit.ts'
import cluster from '../../../../../../runbooks/04-cluster.ts'
import all from '../../../../../../runbooks/all.ts'
import { recordBootstrap } from '../../../../../../runbooks/etcd/cluster/bootstrap-record.ts'
import { adviceText } from '../../../../../simulation/advice.ts'
import { writable } from '../../../../../simulation/writable.ts'
import { emptyHosts } from '../../../../promises/fixture.ts'
import { findingsOf, refusal } from './fixture.ts'
import { ALL } from './states.ts'

const REMOVED = /etcd1, etcd2, etcd3 have the data of a removed cluster/
const UNTRUE = /existed before|demo was removed|will not start/

/** The hosts have nothing that names the cluster demo. */
const afterOtherCluster = (w = emptyHosts()) => {
  for (const name of ALL)
    w.answers[`${name} output ignore_missing ls -d /var/lib/etcd/${name}.etcd.removed-`] = 'found'
  return w
}

test('the data of a removed cluster is not attributed to a new cluster, also in a dry run', async () => {
  const w = afterOtherCluster()
  const refusals = [await refusal(w, all, ['--dry-run']), await refusal(w, all)]
  for (const text of [...refusals, (await findingsOf(w)).join('\n')]) {
    assert.match(text, REMOVED)
    assert.doesNotMatch(text, UNTRUE)
    assert.match(text, /all.ts --new-cluster.*09-restore/s)
  }

  w.events.length = 0
  await w.run(all, ['--new-cluster'])
  assert.match(w.asked.join('\n'), REMOVED)
  assert.doesNotMatch(JSON.stringify([w.events, w.asked]), UNTRUE)
  assert.ok(ALL.every(name => w.on(name).runs))
})

test('a restore is the first advice if this machine knows the cluster', async () => {
  const w = afterOtherCluster()
  recordBootstrap(writable(w.demo))
  assert.match(await refusal(w, all), /09-restore.*all.ts --new-cluster/s)
})

test('hosts that already have their units are refused with the same message', async () => {
  const w = emptyHosts()
  await w.run([install, unit])
  afterOtherCluster(w)
  for (const book of [all, cluster]) {
    const { exit, message, details } = await w.run(book, ['--dry-run']).catch(error => error)
    assert.equal(exit, 5)
    assert.match(message, REMOVED)
    assert.match(adviceText(details.next), /--new-cluster/)
  }
})
