import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Problem } from '../../../../lib/errors/problem.ts'
import { template } from '../../../../runbooks/etcd/config/template.ts'
import { haproxyConfig, haproxyUnit } from '../../../../runbooks/etcd/inventory/paths.ts'
import { haproxyValues } from '../../../../runbooks/etcd/network/haproxy-config.ts'
import { adviceText } from '../../../simulation/advice.ts'
import { snapshotOf } from '../../../simulation/backups.ts'
import { lose } from '../../promises/fixture.ts'
import { findingsOf } from '../etcd/launcher/guards/fixture.ts'
import { restorable } from './restorable.ts'

const { path, manifest } = snapshotOf(0)
const WITHOUT = ['--snapshot', path, '--without', 'etcd3']
const OTHER_PROGRAM = '\nlisten web\n    server etcd3 10.0.0.13:80\n'

/** Two load balancers that also serve another program. lb2 can run on the machine of etcd3. */
const balanced = async (secondMachine = 'lb2') => {
  const reloads = { failsOn: '' }
  const w = restorable(
    3,
    cluster => {
      cluster.loadBalancers = ['lb1', secondMachine].map((machine, at) => ({
        ...cluster.members[0]!,
        role: 'loadBalancer',
        name: `lb${at + 1}`,
        machine,
        address: `10.0.0.2${at + 1}`,
      }))
    },
    {
      functions: {
        'systemctl reload-or-restart': () => {},
        wait_for_new_worker: (_, __, { name }) => (name === reloads.failsOn ? 'no new worker' : undefined),
        wait_ready: () => {},
      },
    },
  )
  const rendered = async () => {
    let text = ''
    await w.run(
      async ({ loadBalancers }) => {
        text = template('haproxy.cfg', await haproxyValues(loadBalancers[0]!)) + OTHER_PROGRAM
      },
      ['--limit', 'lb1'],
    )
    return text
  }
  for (const { name } of w.cluster.loadBalancers) w.write(name, haproxyConfig, await rendered())
  await w.run(({ loadBalancers, change }) =>
    change('Start', loadBalancers, host => host.change`systemctl start ${haproxyUnit}`),
  )
  const configOn = (machine: string) => w.machines.get(machine)!.files.get(haproxyConfig)!.text!
  const serversOn = (machine: string) =>
    configOn(machine)
      .match(/(?<=server )\w+(?= \S+:2379)/g)!
      .join()
  const switchOffThird = () => {
    w.machines.get('etcd3')!.runs = false
    w.switchOff('etcd3')
  }
  return { w, reloads, rendered, configOn, serversOn, switchOffThird }
}

test('HAProxy loses a member that is left out before the restored cluster starts, until that member joins', async () => {
  const { w, rendered, configOn, serversOn, switchOffThird } = await balanced()
  const before = configOn('lb1')
  switchOffThird()
  await w.restore(WITHOUT)
  assert.deepEqual([serversOn('lb1'), serversOn('lb2')], ['etcd1,etcd2', 'etcd1,etcd2'])
  assert.match(w.log.join(), /lb2: systemctl reload-or-restart.*systemctl start etcd/)
  assert.equal(configOn('lb1'), await rendered(), '07-haproxy keeps that file')
  w.switchOn('etcd3')
  await w.join()
  assert.equal(await rendered(), before)
})

test('HAProxy loses the old machine of a member, but never its last server', async () => {
  for (const [replaced, expected] of [
    [['etcd3'], 'etcd1,etcd2'],
    [['etcd1', 'etcd2', 'etcd3'], 'etcd1,etcd2,etcd3'],
  ] as const) {
    const { w, configOn, serversOn } = await balanced()
    lose(w, ...replaced)
    const moved = new RegExp(`(?<=server (${replaced.join('|')}) )10\\.0(?=\\S+:2379)`, 'g')
    w.write('lb1', haproxyConfig, configOn('lb1').replace(moved, '10.9'))
    await w.restore(['--snapshot', path])
    assert.deepEqual([serversOn('lb1'), serversOn('lb2')], [expected, 'etcd1,etcd2,etcd3'])
  }
})

test('a load balancer that is down or broken fails the run only after the restore', async () => {
  for (const isDown of [true, false]) {
    const { w, reloads, serversOn, switchOffThird } = await balanced()
    switchOffThird()
    if (isDown) w.switchOff('lb1')
    else reloads.failsOn = 'lb1'
    const { exit, details }: Problem = await w.restore(WITHOUT).catch(error => error)
    assert.deepEqual([exit, serversOn('lb2')], [isDown ? 3 : 1, 'etcd1,etcd2'])
    assert.match(adviceText(details.next), /etcd3 must stay off.*07-haproxy.ts --limit lb1/s)
    assert.ok(w.keysOf(w.cluster.members[0]!)!.includes(manifest.sha256))
    assert.doesNotMatch(w.left().join(), /\.restoring/)
    w.switchOn('lb1')
    assert.match(
      (await findingsOf(w)).join(),
      /fail balancer-members: HAProxy on lb1 has etcd3, which the last restore left out/,
    )
  }
})

test('a load balancer on a machine that is left out does not fail the restore', async () => {
  const { w, serversOn, switchOffThird } = await balanced('etcd3')
  switchOffThird()
  await w.restore(WITHOUT)
  assert.equal(serversOn('lb1'), 'etcd1,etcd2')
})
