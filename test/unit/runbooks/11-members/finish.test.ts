import assert from 'node:assert/strict'
import { test } from 'node:test'
import { failed, interrupted, type Problem, refused } from '../../../../lib/errors/problem.ts'
import members from '../../../../runbooks/11-members.ts'
import { smokeTest } from '../../../../runbooks/etcd/service/smoke-test.ts'
import { checkCapacity } from '../../../../runbooks/tasks/11-members/checks.ts'
import { finishAll } from '../../../../runbooks/tasks/11-members/finish.ts'
import { releaseVirtualIp } from '../../../../runbooks/tasks/11-members/retire.ts'
import { adviceText } from '../../../simulation/advice.ts'
import { cluster } from '../../../simulation/cluster-spec.ts'
import { hasKeepalived, inventory, simulateServices } from '../../../simulation/load-balancers.ts'
import { simulate } from '../../../simulation/simulation.ts'
import { started } from '../../../simulation/started.ts'
import { smaller } from '../../promises/fixture.ts'
import { restorable } from '../09-restore/restorable.ts'

/** Runs one step for each of these errors. A step without an error succeeds. */
const finish = async (errors: (Error | undefined)[], words: string[] = []) => {
  const w = simulate(cluster())
  let ran = 0
  const steps = errors.map(error => async () => {
    ran++
    if (error) throw error
  })
  const error: Problem | undefined = await w
    .run(run => {
      run.cluster.reminders.set('move', 'update the clients')
      return finishAll(run, steps)
    }, words)
    .then(
      () => undefined,
      error => error,
    )
  return { ran, error, events: JSON.stringify(w.events) }
}

test('after a late failure the other steps run, and the advice ends with 11-members and the reminders', async () => {
  const errors = [refused('no writes', { next: 'free some space' }), undefined, failed('no backup')]
  const { ran, error, events } = await finish(errors)
  assert.deepEqual([ran, error?.exit, error?.message], [3, 5, 'no writes'])
  assert.match(adviceText(error?.details.next), /^free some space.*11-members.*update the clients$/s)
  assert.match(events, /no backup/)
})

test('last steps that succeed end the run without an error', async () => {
  const { ran, error } = await finish([undefined, undefined])
  assert.deepEqual([ran, error], [2, undefined])
})

for (const [title, first, words] of [
  ['Ctrl-C', interrupted('Stopped'), []],
  ['a bug', new TypeError('a bug'), []],
  ['a failure in a dry run', failed('no writes'), ['--dry-run']],
] satisfies [string, Error, string[]][])
  test(`no further step runs after ${title}`, async () => {
    const { ran, error } = await finish([first, undefined], words)
    assert.deepEqual([ran, error?.message], [1, first.message])
    assert.doesNotMatch(adviceText(error?.details?.next), /in place/)
  })

test('a full database refuses a join, and only during NOSPACE the first advice is 14-maintenance', async () => {
  const w = await started()
  w.fill()
  w.wipe('etcd3')
  const advice = async () => {
    const { exit, details }: Problem = await w.run(run => checkCapacity(run)).catch(error => error)
    assert.equal(exit, 5)
    return adviceText(details.next)
  }
  assert.match(await advice(), /^first bring the writes back:\n[^\n]*14-maintenance.*quota-backend-bytes/s)
  w.database.alarm = false
  assert.match(await advice(), /^(?!first bring).*quota-backend-bytes/s)
})

test('a test write during NOSPACE names 14-maintenance without the lost host, and then the same command', async () => {
  const w = await started()
  w.fill()
  w.switchOff('10.0.0.13:22')
  const { details }: Problem = await w
    .run({
      ...{ name: '99-test', number: '99', title: 'Test', summary: '', examples: [], requiredHosts: () => [] },
      script: async run => {
        await run.changeLocally('Change', () => {})
        await smokeTest(run)
      },
    })
    .catch(error => error)
  assert.match(
    adviceText(details.next),
    /14-maintenance.* --without etcd3.*\nThen run the same command again/,
  )
})

test('keepalived stops on a machine that leaves, unless that is still a load balancer or has another virtual IP', async () => {
  const [query, managed] = Object.entries(hasKeepalived('etcd2'))[0]!
  const w = simulateServices(inventory(), {
    ...hasKeepalived('lb1'),
    ...hasKeepalived('etcd3'),
    [query]: `${managed}vrrp_instance web {\n  virtual_ipaddress {\n    10.0.0.80\n  }\n}\n`,
  })
  await w.run(run => releaseVirtualIp(run, [...run.members, run.loadBalancers[0]!]))
  assert.deepEqual(w.log, ['etcd3: systemctl disable --now keepalived.service'])
})

test('00-preflight runs again at the end only if the firewall has rules for a member that left', async () => {
  const lastIncluded = async (tool: 'nftables' | 'off') => {
    const w = restorable(3, ({ firewall }) => Object.assign(firewall, { tool }))
    const included: string[] = []
    const script: typeof members.script = run =>
      members.script({
        ...run,
        include: async ({ number }) => void included.push(number),
        connect: host => run.connect({ ...host, machine: host.name }),
      })
    await w.run({ ...members, script }, [], smaller(w))
    return included.at(-1)
  }
  assert.deepEqual([await lastIncluded('nftables'), await lastIncluded('off')], ['00', '08'])
})
