import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Problem, refused, runbookCommand } from '../../../lib/errors/problem.ts'
import type { Runbook } from '../../../lib/steps/run.ts'
import cluster from '../../../runbooks/04-cluster.ts'
import pki from '../../../runbooks/05-pki.ts'
import members from '../../../runbooks/11-members.ts'
import { etcdService } from '../../../runbooks/etcd/service/restart.ts'
import { adviceText } from '../../simulation/advice.ts'
import { planOf } from '../../simulation/plan.ts'
import { simulate } from '../../simulation/simulation.ts'
import { CHAIN, PLAINTEXT, started, withConfig } from '../../simulation/started.ts'
import { edited, emptyHosts } from './fixture.ts'

const otherChange = {
  script: run => run.change('Reload', run.members, host => host.change`systemctl daemon-reload`),
} as Runbook

for (const [when, chain] of Object.entries({
  alone: [cluster],
  'after another change': [otherChange, cluster],
}))
  test(`the restart of a single member is refused in the dry run and the real run, ${when}`, async () => {
    const single = withConfig()
    single.members = single.members.slice(0, 1)
    const w = simulate(single)
    await w.run(CHAIN, PLAINTEXT)
    for (const words of [['--dry-run'], []])
      await assert.rejects(
        w.run(chain, words, edited(single)),
        ({ exit, details }: Problem) => exit === 5 && adviceText(details.next).includes('--allow-downtime'),
      )
    assert.match(JSON.stringify(w.events), /would-change.*snapshot-count/)
    assert.ok(await w.run(chain, ['--dry-run', '--allow-downtime'], edited(single)))
  })

for (const [order, before, words] of [
  ['before 05', [], []],
  ['after 05', [pki], []],
  ['with --plaintext', [], PLAINTEXT],
] as [string, Runbook[], string[]][])
  test(`04 runs preflight for a new cluster ${order}`, async () => {
    const w = emptyHosts([], { functions: { put_block: () => 'no space left' } })
    w.demo.hostsFile = true
    await w.run([...CHAIN.slice(0, -1), ...before])
    await assert.rejects(w.run(cluster, words))
    assert.match(w.log.at(-1)!, /\/etc\/hosts/)
    assert.doesNotMatch(w.log.join(), /systemctl start etcd/)
  })

test('a dry run of 11-members foresees no refusal for the empty member that it adds', async () => {
  const w = await started()
  w.wipe('etcd3')
  const only04 = {
    ...members,
    script: async run => {
      await otherChange.script(run)
      await run.include(cluster)
    },
  } as Runbook
  await planOf(w, () => w.run(only04, ['--dry-run']))
})

test('a dry run foresees no refusal that advises only a runbook whose changes it has planned', async () => {
  const w = await started()
  const checking = {
    script: async run => {
      await run.include({ ...otherChange, name: '00-preflight' })
      const blocked = () => refused('no rules', { next: runbookCommand('00-preflight') })
      await run.check('Firewall', blocked())
      const service = { ...etcdService(run), blocked }
      await run.rolling('Restart', run.members, () => [], service, { mustRestart: run.members })
      await run.check('Certificates', refused('no certificate', { next: runbookCommand('05-pki') }))
    },
  } as Runbook
  w.events.length = 0
  await w.run(checking, ['--dry-run'])
  const warnings = w.events.flatMap(one => (one.event === 'warning' ? one.message.split('\n')[1] : []))
  assert.deepEqual(warnings, ['no certificate'])
})
