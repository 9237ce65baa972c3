import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { writeFile } from '../../../../../../simulation/nodes.ts'
import { PATRONI_FILE } from '../../../../../../simulation/patroni.ts'
import { slowTest } from '../../../../../../simulation/slow.ts'
import { ACCESS, assertUnharmed, newSite, SETTINGS, type Site, siteAt } from '../../nodes/fixture.ts'

const STOP = /restart(?= etcd\.service)|(?<=systemctl )reboot|member remove|defrag$/
const NEW_SETTING = { 'etcd.config.snapshot-count': 9 }
const RESTARTS = ['restart', 'restart', 'restart']
const printed = ({ w }: Site) => JSON.stringify(w.events)

const withOldPatroni = async () => {
  const s = await siteAt()
  s.w.forge((_, __, honest) => honest)
  s.patroni.state.version = '4.0.7'
  return s
}

const oneMember = async () => {
  const s = newSite({ ...SETTINGS, members: { etcd1: '10.0.0.11' } })
  await s.setUpWithoutAuth()
  await s.run(`${ACCESS} --allow-downtime`)
  return s
}

describe('--allow-downtime', () => {
  test('pauses an old Patroni', slowTest(), async () => {
    const s = await withOldPatroni()
    await s.run('04-cluster --allow-downtime', NEW_SETTING)
    assert.deepEqual(s.actions(STOP), ['txn', ...RESTARTS, 'txn'])
    assertUnharmed(s)
  })

  test('leaves a current Patroni its failover while quorum holds', slowTest(), async () => {
    const s = await siteAt()
    await s.run('04-cluster --allow-downtime', NEW_SETTING)
    assert.deepEqual(s.actions(STOP), RESTARTS)
  })

  test(
    'pauses any Patroni for the outage of a single member, and restarts vip-manager',
    slowTest(),
    async () => {
      const s = await oneMember()
      s.w.machines.get('10.0.0.11:22')!.size = 1e9
      for (const [command, action] of [
        ['14-maintenance', 'defrag'],
        ['04-cluster --restart', 'restart'],
        ['18-reboot', 'reboot'],
      ]) {
        await s.run(`${command} --allow-downtime`)
        assert.deepEqual(
          s.actions(STOP),
          ['txn', action, 'txn', 'pg1 restart vip-manager', 'pg2 restart vip-manager'],
          command,
        )
        assertUnharmed(s, command)
      }
    },
  )

  test('restarts no vip-manager of another etcd, and warns of a node that is off', slowTest(), async () => {
    const s = await oneMember()
    const { text = '', mode, owner, group } = s.on('pg1').files.get(PATRONI_FILE)!
    writeFile(s.on('pg1'), PATRONI_FILE, text.replace('10.0.0.11', '10.0.7.1'), mode, owner, group)
    s.turnOff('pg2')
    assert.match((await s.fails('04-cluster --restart --allow-downtime')).text, /uses another etcd/)
    assert.doesNotMatch(s.actions().join(), /vip-manager/)
    assert.match(printed(s), /vip-manager was not restarted on 10.0.0.43 after the outage/)
  })

  test('warns of that outage without nodes', slowTest(), async () => {
    const s = await oneMember()
    await s.run('04-cluster --restart --allow-downtime', { 'access.pg': { patroni: '/service/' } })
    assert.deepEqual(s.actions(STOP), ['restart'])
    assert.match(printed(s), /can demote PostgreSQL/)
  })

  test('goes on if a node does not confirm the pause', slowTest(), async () => {
    const s = await withOldPatroni()
    s.on('pg2').patroni.hangs = true
    assert.match((await s.fails('04-cluster', NEW_SETTING)).text, /has not confirmed its pause on pg2/)
    await s.run('04-cluster --allow-downtime', NEW_SETTING)
    assert.deepEqual(s.actions(STOP), ['txn', ...RESTARTS, 'txn'])
    assert.match(printed(s), /on pg2\. The run can demote/)
    assertUnharmed(s)
  })

  test('does not pause while the primary is down, because a replica must replace it', async () => {
    const s = await withOldPatroni()
    s.turnOff('pg1')
    await s.run('04-cluster --restart --limit etcd3 --allow-downtime')
    assert.deepEqual(s.actions(STOP), ['restart'])
    assert.match(printed(s), /No leader of Patroni .* The run can demote/)
  })

  test('does not pause for the reboot of the primary, which then needs its failover', async () => {
    const s = await withOldPatroni()
    s.w.forge(({ name }, query, honest) =>
      name === 'etcd3' && query.includes('patroni_databases') ? 'main leads' : honest,
    )
    await s.run('18-reboot --limit etcd2,etcd3 --allow-downtime')
    assert.deepEqual(s.actions(STOP), ['txn', 'reboot', 'txn', 'reboot'])
    assert.doesNotMatch(printed(s), /stays writable/)
  })
})

describe('While an alarm keeps a run from pausing Patroni,', () => {
  const raise = (s: Site, alarm: string) =>
    s.w.forge((_, query, honest) => {
      if (/^change .* txn/s.test(query)) return { code: 1, stderr: `Error: ${alarm}` }
      const isRaised = !s.w.log.some(line => line.includes('member remove'))
      return isRaised && /^output (probe_commit|etcdctl alarm list)/.test(query)
        ? `memberID:1 alarm:${alarm}`
        : honest
    })
  const ONLY_ALARM_IS_LEFT = /alarm is still set.*every member runs with the change.*14-maintenance/s
  const full = async () => {
    const s = await withOldPatroni()
    raise(s, 'NOSPACE')
    return s
  }

  for (const [nodes, access] of [
    ['with', {}],
    ['without', { 'access.pg': { patroni: '/service/' } }],
  ] as const)
    test(`a larger quota needs no option, ${nodes} nodes`, async () => {
      const s = await full()
      const larger = { ...access, 'etcd.config.quota-backend-bytes': 4e9 }
      assert.match((await s.fails('04-cluster', larger)).text, ONLY_ALARM_IS_LEFT)
      assert.deepEqual(s.actions(STOP), RESTARTS)
      assert.match(printed(s), /cannot be paused while etcd refuses writes/)
    })

  test('any other restart needs free space first, or --allow-downtime', async () => {
    const s = await full()
    const other = { 'etcd.config.quota-backend-bytes': 2e9 }
    const { exit, text } = await s.fails('04-cluster', other)
    assert.match(text, /cannot be paused.*--allow-downtime.*14-maintenance/s)
    assert.deepEqual([exit, s.actions(STOP)], [5, []])
    assert.match((await s.fails('04-cluster --allow-downtime', other)).text, ONLY_ALARM_IS_LEFT)
    assert.deepEqual(s.actions(STOP), RESTARTS)
  })

  test('a corrupt member is replaced', async () => {
    const s = await withOldPatroni()
    raise(s, 'CORRUPT')
    await s.run('11-members --replace etcd3')
    assert.deepEqual(s.actions(STOP), ['member remove'])
  })

  test('a delivery names the repair of the alarm', async () => {
    const s = await full()
    s.dropEndpoint()
    assert.match((await s.fails(ACCESS)).text, /cannot be paused while etcd refuses writes.*14-maintenance/s)
  })

  test('a pause that cannot end names the repair of the alarm', slowTest(), async () => {
    const s = await withOldPatroni()
    s.w.onRequest((_, { text }) => void (text.includes('restart etcd.service') && raise(s, 'NOSPACE')))
    await s.fails('04-cluster', NEW_SETTING)
    assert.match(JSON.stringify(s.w.events.at(-1)), /is still paused.*14-maintenance/)
  })
})

test('the pause does not depend on a member that rejects etcdctl', async () => {
  const s = await withOldPatroni()
  s.w.forge(({ name }, query, honest) => {
    if (name !== 'etcd1' || s.actions(STOP).includes('restart')) return honest
    if (query === 'output etcdctl_error') return 'Error: etcdserver: user name is empty'
    return /client_keys|get --prefix/.test(query) ? undefined : honest
  })
  await s.run('04-cluster --restart --limit etcd1')
  assert.deepEqual(s.actions(STOP), ['txn', 'restart', 'txn'])
})
