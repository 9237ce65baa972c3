import assert from 'node:assert/strict'
import { rmSync } from 'node:fs'
import { describe, test } from 'node:test'
import type { Event } from '../../../../../../lib/output/events.ts'
import { READ_ONLY_STORE } from '../../../../../../lib/store/store.ts'
import pki from '../../../../../../runbooks/05-pki.ts'
import type { Settings } from '../../../../../simulation/features/world.ts'
import { filesAndTimes } from '../../../../../simulation/plan.ts'
import { slowTest } from '../../../../../simulation/slow.ts'
import { secured } from '../../../../promises/fixture.ts'
import { clone, withRestic } from '../../../../promises/ways-in/fixture.ts'
import { ACCESS, type Site, siteAt } from './fixture.ts'

const changingSteps = (events: Event[]): string[] =>
  events.flatMap(event => (event.event === 'step-end' && event.changes.length ? event.title : []))

/** The steps of a dry run. It must leave pki/ alone, and print none of the secrets that it has in memory. */
const dryRun = async (s: Site, command: string, edit?: Settings): Promise<string[]> => {
  let store = READ_ONLY_STORE
  s.w.onOpen(cluster => ({ store } = cluster))
  const before = filesAndTimes(s.local('..'))
  s.w.events.length = 0
  await s.run(`${command} --dry-run --verbose`, edit)
  assert.deepEqual([filesAndTimes(s.local('..')), s.w.log], [before, []])

  const secrets = store
    .filesBelow(s.local(''))
    .filter(({ name }) => /\.key|password$/.test(name))
    .map(({ name }) => store.textOf(s.local(name))!.match(/^[^-].*/m)![0])
  const printed = JSON.stringify(s.w.events)
  assert.ok(secrets.length && !secrets.some(secret => printed.includes(secret)))
  return changingSteps(s.w.events)
}

describe('The later steps of a dry run see its changes of pki/', () => {
  const CASES: [name: string, command: string, edit?: Settings][] = [
    ['a revoked client', `${ACCESS} --revoke billing`],
    ['a removed client', ACCESS, { 'access.billing': undefined }],
    ['a new client', ACCESS, { 'access.web': { write: '/web/', httpGateway: true } }],
    ['new rights', ACCESS, { 'access.billing.write': '/invoices/' }],
  ]
  for (const [name, command, edit] of CASES)
    test(`for ${name}, it has the steps of the real run`, slowTest(), async () => {
      const s = await siteAt()
      const planned = await dryRun(s, command, edit)
      s.w.events.length = 0
      await s.run(command, edit)
      assert.deepEqual(planned, changingSteps(s.w.events))
    })

  for (const command of [
    `${ACCESS} --revoke pg`,
    `${ACCESS} --new-password pg`,
    '12-rotate-certificates --ca',
  ])
    test(`${command} shows the delivery to each node`, slowTest(), async () => {
      const planned = await dryRun(await siteAt(), command)
      assert.match(
        planned.join(),
        /Write the folder of pg,.*files of pg to 10.0.0.43,.*files of pg to 10.0.0.42/,
      )
    })

  test(
    'without the old keys, the nodes get the new CA before the members get certificates',
    slowTest(),
    async () => {
      const s = await siteAt()
      for (const end of ['crt', 'key']) rmSync(s.local(`client-ca.${end}`))
      const planned = await dryRun(s, '12-rotate-certificates --ca client --finish')
      assert.match(planned.join(), /Write the folder of pg,.*Deliver.*Install certificates from the new CAs/)
      assert.match(JSON.stringify(s.w.events), /pair \/etc\/etcd\/ssl\/server/)
      assert.doesNotMatch(JSON.stringify(s.w.events), /Cannot update/)
    },
  )

  test('with --new-password, it shows the way through the second users', slowTest(), async () => {
    const planned = await dryRun(await siteAt(), `${ACCESS} --new-password pg`)
    assert.match(planned.join(), /Create second users.*Replace the old passwords.*Delete the second users/)
  })

  test(
    'after the fetch of a missing pki/, it shows neither a new CA nor a new copy',
    slowTest(),
    async () => {
      const w = await secured()
      const demo = withRestic(w.demo)
      await w.run(pki, [], demo)
      w.events.length = 0
      await w.run(pki, ['--dry-run'], clone(demo, { isNew: true }))
      const ofPki = changingSteps(w.events).filter(title => /^(Restore|Create|Copy) /.test(title))
      assert.deepEqual(ofPki, ['Restore the CAs from their copy of 2026-01-01'])
    },
  )
})
