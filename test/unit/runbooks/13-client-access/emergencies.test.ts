import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { test } from 'node:test'
import pki from '../../../../runbooks/05-pki.ts'
import access from '../../../../runbooks/13-client-access.ts'
import { site, TEAMS } from '../../../simulation/clients.ts'
import { slowTest } from '../../../simulation/slow.ts'
import { skipWaits } from '../../promises/fixture.ts'
import { CLIENTS } from '../etcd/clients/programs.ts'

const RUNNING_PATRONI = {
  '/service/pg/initialize': 1,
  '/service/pg/config': {},
  '/service/pg/leader': 'pg1',
  '/service/pg/members/pg1': { version: '4.1.4' },
}

type Site = Awaited<ReturnType<typeof site>>

const CAUSES: [RegExp, (site: Site) => unknown][] = [
  [/^vip-manager/, ({ etcd }) => Object.assign(etcd, { on: false })],
  [/must be paused/, ({ directory }) => writeFileSync(`${directory}/access/pg-main/password`, 'new')],
  [/keys of Kubernetes/, ({ demo }) => Object.assign(demo.access!, { staging: CLIENTS['production'] })],
]

for (const [refusal, cause] of CAUSES)
  for (const [outage, stopped, isSingle] of [
    ['a member down', 1, false],
    ['no member serving', 3, false],
    ['one member', 0, true],
  ] as const)
    test(
      `the refusal ${refusal} delays no revocation and no nightly renewal with ${outage}`,
      slowTest(),
      async t => {
        const found = await site({ isSingle })
        const { w, demo, scan, revoked } = found
        demo.access = { ...CLIENTS, leaked: TEAMS['team-a'] }
        await w.run(access)
        skipWaits(t)
        scan.keys = RUNNING_PATRONI
        demo.access = { ...CLIENTS }
        cause(found)
        for (const machine of [...w.machines.values()].slice(0, stopped)) machine.runs = false

        const words = /paused/.test(refusal.source) ? ['--clients-updated'] : []
        await assert.rejects(w.run(access, words), {
          message: stopped === 3 ? /^No member|keys of Kubernetes/ : refusal,
        })
        for (const serials of revoked()) assert.equal(serials!.length, 1)
        await w.run(pki)
      },
    )
