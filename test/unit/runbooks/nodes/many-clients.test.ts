import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ACCESS, newSite, SETTINGS } from './fixture.ts'

/** What a run does from the change of the first node to that of the second. */
const workForOneNode = async (otherClients: number) => {
  const others = Array.from({ length: otherClients }, (_, at) => [`access.c${at}`, { write: `/c${at}/` }])
  const { w, run, on } = newSite({ ...SETTINGS, 'access.pg': undefined, ...Object.fromEntries(others) })
  await run('all')
  for (const node of [on('app1'), on('app2')]) node.files.delete('/etc/billing/etcd/billing.crt')
  let characters = 0
  w.forge((_, query, honest) => {
    characters += query.length
    return honest
  })
  const totals: number[][] = []
  w.onRequest((_, { text }) => {
    if (text.includes('keep_old client')) totals.push([w.counts.probes, w.counts.commands, characters])
  })
  await run(ACCESS)
  return totals[1]!.map((total, at) => total - totals[0]![at]!)
}

test('more clients cause no further round trip, command or query for a node', async () =>
  assert.deepEqual(await workForOneNode(20), await workForOneNode(0)))
