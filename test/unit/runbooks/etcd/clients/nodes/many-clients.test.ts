import assert from 'node:assert/strict'
import { test } from 'node:test'
import { slowTest } from '../../../../../simulation/slow.ts'
import { ACCESS, newSite, SETTINGS } from './fixture.ts'

/** What a run does from the change of the first node to that of the second. */
const workForOneNode = async (otherClients: number) => {
  const others = Array.from({ length: otherClients }, (_, at) => [`access.c${at}`, { write: `/c${at}/` }])
  const { w, run, on } = newSite({ ...SETTINGS, 'access.pg': undefined, ...Object.fromEntries(others) })
  await run('all')
  for (const node of [on('app1'), on('app2')]) node.files.delete('/etc/billing/etcd/billing.crt')
  let characters = 0
  const totals: number[][] = []
  const ofMembers: string[] = []
  w.forge(({ role }, query, honest) => {
    if (role === 'member' && totals.length === 1) ofMembers.push(query.trim())
    characters += query.length
    return honest
  })
  w.onRequest((_, { text }) => {
    if (text.includes('keep_old client')) totals.push([w.counts.probes, w.counts.commands, characters])
  })
  await run(ACCESS)
  return { counts: totals[1]!.map((total, at) => total - totals[0]![at]!), ofMembers }
}

test(
  'a node costs the members one list of users, and more clients cause no further round trip, command or query',
  slowTest(),
  async () => {
    const alone = await workForOneNode(0)
    assert.deepEqual(alone.ofMembers, ['output users_and_roles 2381'])
    assert.deepEqual(await workForOneNode(20), alone)
  },
)
