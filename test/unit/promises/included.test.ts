import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Problem } from '../../../lib/errors/problem.ts'
import type { Run } from '../../../lib/steps/run.ts'
import haproxy from '../../../runbooks/07-haproxy.ts'
import upgrade from '../../../runbooks/10-upgrade.ts'
import members from '../../../runbooks/11-members.ts'
import rotate from '../../../runbooks/12-rotate-certificates.ts'
import monitoring from '../../../runbooks/15-monitoring.ts'
import { haproxyConfig, keepalivedConfig } from '../../../runbooks/etcd/inventory/paths.ts'
import { adviceText } from '../../simulation/advice.ts'
import {
  hasCheckCertificate,
  inventory,
  simulateServices,
  withoutTls,
} from '../../simulation/load-balancers.ts'
import { simulate } from '../../simulation/simulation.ts'
import { started, withConfig } from '../../simulation/started.ts'

// A runbook that includes another runbook does no more than its own name says.

for (const runbook of [members, monitoring])
  test(`${runbook.name} starts no new cluster`, async () => {
    const w = simulate(withConfig())
    const { exit, message, details }: Problem = await w.run(runbook, ['--yes']).catch(error => error)
    assert.deepEqual([exit, w.log], [5, []])
    assert.match(`${message}: ${adviceText(details.next)}`, /does not start a new cluster.*all\.ts/s)
  })

test('11-members leaves a cluster without TLS as it is', async () => {
  const w = await started()
  const onlyTls =
    (run: Run<string>): Run['include'] =>
    async (part, variables) =>
      void (part.name === '06-tls' && (await run.include(part, variables)))
  await w.run(run => members.script({ ...run, include: onlyTls(run) }))
  assert.deepEqual(w.asked, [])
  assert.match(w.log.join(), /etcdctls/)
  assert.doesNotMatch(w.log.join(), /restart/)
})

for (const [edit, yaml] of [
  ['another port', 'virtualAddress: 10.0.0.20\n    haproxy: { port: 2479 }'],
  ['another virtual IP', 'virtualAddress: 10.0.0.30'],
  ['no virtual IP', ''],
])
  test(`only 07-haproxy and all.ts apply ${edit}`, async () => {
    const answers = { ...hasCheckCertificate('lb1'), ...hasCheckCertificate('lb2'), ...withoutTls('etcd1') }
    const w = simulateServices(inventory(), { ...answers, 'etcd1 file /var/lib/etcd/etcd1.etcd/member': {} })
    await w.run(haproxy)
    w.log.length = 0
    for (const runbook of [upgrade, members, rotate])
      await assert.rejects(w.run(runbook, ['--yes'], inventory(yaml)), {
        exit: 5,
        message: `${runbook.name} would also cut off the clients at 10.0.0.20:2379`,
      })
    assert.deepEqual(w.log, [])
  })

for (const [unit, path, next, added] of [
  ['haproxy', haproxyConfig, /^frontend clients/m, 'listen postgres\n    bind *:5000\n'],
  [
    'keepalived',
    keepalivedConfig,
    /^vrrp_instance/m,
    'vrrp_instance db {\n    virtual_ipaddress {\n        10.0.0.99/24 dev eth0\n    }\n}\n',
  ],
] as const)
  test(`the advice for another service in ${path} needs no runbook, which would be refused too`, async () => {
    const answers = { ...hasCheckCertificate('lb1'), ...hasCheckCertificate('lb2'), ...withoutTls('etcd1') }
    const w = simulateServices(inventory(), { ...answers, 'etcd1 file /var/lib/etcd/etcd1.etcd/member': {} })
    await w.run(haproxy)
    const { text } = w.machines.get('10.0.0.21:22')!.files.get(path)!
    w.write('lb1', path, text!.replace(next, `${added}$&`))
    for (const runbook of [upgrade, members]) {
      const { message, details }: Problem = await w.run(runbook, ['--yes']).catch(error => error)
      assert.match(message, /would also remove (postgres \(\*:5000\)|10\.0\.0\.99) from lb1/)
      assert.match(adviceText(details.next), new RegExp(`from ${path} on lb1.*systemctl reload ${unit}`, 's'))
      assert.doesNotMatch(adviceText(details.next), /07-haproxy/)
    }
  })
