import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Endpoints } from '../../../../reliability/load/endpoints.ts'
import { readEverywhere } from '../../../../reliability/load/final-reads.ts'

/** The clients know m1 and the dead m2. The inventory now lists these members. */
const withInventory = (...listed: string[]): Endpoints => {
  const endpoints = (names: string[]) => names.map(name => ({ name, host: name, port: 2379 }))
  const call = async (url: string) => {
    if (url.includes('m2')) throw new Error('connect EHOSTUNREACH')
    return { header: { revision: '7' } }
  }
  const around: Endpoints = {
    places: [],
    members: endpoints(['m1', 'm2']),
    scheme: 'https',
    secure: call,
    plain: call,
    look: async () => {
      around.members = endpoints(listed)
    },
  }
  return around
}

test('the final reads ask a new member, and not the member that it replaced', async () => {
  const { finals, silent } = await readEverywhere(withInventory('m1', 'm3'), '/load/', 0)
  assert.deepEqual({ read: finals.map(({ member }) => member), silent }, { read: ['m1', 'm3'], silent: [] })
})

test('the final reads report a dead member that the inventory still lists', async () => {
  const { silent } = await readEverywhere(withInventory('m1', 'm2'), '/load/', 0)
  assert.deepEqual(silent, ['m2 could not be read in the end: connect EHOSTUNREACH'])
})
