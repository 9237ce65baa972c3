import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { writeFile } from '../../../../../../simulation/nodes.ts'
import { PATRONI_FILE } from '../../../../../../simulation/patroni.ts'
import { slowTest } from '../../../../../../simulation/slow.ts'
import { ACCESS, assertUnharmed, type Site, siteAt } from '../../nodes/fixture.ts'

const OPERATORS_PAUSE = '{"ttl":20,"pause":true}'
const configOf = ({ patroni }: Site) => patroni.state.keys.get('config')!.value

const editPrimary = (s: Site, pattern: RegExp, text: string) =>
  writeFile(s.on('pg1'), PATRONI_FILE, s.textOn('pg1', PATRONI_FILE)!.replace(pattern, text))

/** A site whose next run restarts Patroni. `happens` runs before the primary's restart. */
const outdated = async (happens = (_: Site): unknown => undefined) => {
  const s = await siteAt()
  s.dropEndpoint()
  s.w.onRequest(({ address }, { changes }) => void (changes && address === '10.0.0.42' && happens(s)))
  return s
}

describe("Patroni's pause", () => {
  test('stays if the operator has started it', async () => {
    const s = await outdated()
    s.patroni.set('config', OPERATORS_PAUSE)
    await s.run(ACCESS)
    assert.deepEqual(s.actions(), ['pg2 restart patroni', 'pg1 restart patroni'])
    assert.equal(configOf(s), OPERATORS_PAUSE)
    assert.match((await s.findings()).join('\n'), /^warn patroni-paused: .*$/)
  })

  test('stays if the operator has changed the dynamic settings during the run', async () => {
    const s = await outdated(({ patroni }) => patroni.set('config', OPERATORS_PAUSE))
    assert.match((await s.fails(ACCESS)).text, /is still paused.*patronictl.* resume/s)
    assert.deepEqual([configOf(s), s.patroni.hasMarker()], [OPERATORS_PAUSE, false])
  })

  test('ends although the search for its marker fails, and the run and status report that failure', async () => {
    const s = await outdated(({ w }) => w.failReads((_, script) => script.includes('paused-by')))
    assert.match((await s.fails(ACCESS)).text, /Cannot read the state of etcd1/)
    assert.match((await s.findings()).join('\n'), /^fail unreadable/)
    assertUnharmed(s)
  })

  test('is named by status after a kill, and the same command ends it', slowTest(), async () => {
    const s = await outdated(({ w }) => w.killAfter(0))
    await s.kill(Number.POSITIVE_INFINITY, ACCESS)
    s.w.onRequest(() => {})
    assert.match((await s.findings()).at(-1)!, /^fail patroni-paused-by-run: .*\/service\/main\//)
    await s.run(ACCESS)
    assert.deepEqual(s.actions(), ['pg1 restart patroni', 'txn'])
    assertUnharmed(s)
  })

  test(
    'stays while the leader does not renew its lease, because a second primary could start',
    slowTest(),
    async () => {
      const s = await siteAt()
      s.dropEndpoint()
      s.w.onRequest(({ address }, { text }) => {
        if (address === '10.0.0.42' && text.startsWith('forget_old')) s.on('pg1').patroni.hangs = true
      })
      assert.match((await s.fails(ACCESS)).text, /is still paused.*No leader of Patroni/s)
      assert.ok(s.patroni.isPaused())
      s.on('pg1').patroni.hangs = false
      await s.run(ACCESS)
      assertUnharmed(s)
    },
  )

  test('must be confirmed by every node before the first restart', async () => {
    const s = await outdated()
    s.on('pg1').patroni.hangs = true
    assert.match((await s.fails(ACCESS)).text, /has not confirmed its pause on pg1/)
    assert.doesNotMatch(s.actions().join(), /restart/)
  })

  test('needs a leader. Without one, Patroni does not restart', async () => {
    const s = await outdated()
    for (const name of ['pg1', 'pg2'] as const) s.on(name).patroni.hangs = true
    s.patroni.state.keys.delete('leader')
    const { exit, text } = await s.fails(ACCESS)
    assert.match(text, /has no leader, so it cannot be paused/)
    assert.deepEqual([exit, s.actions()], [5, []])
  })

  test('needs no confirmation from a replica that has missed a new password', slowTest(), async () => {
    const s = await siteAt()
    s.turnOff('pg2')
    s.newPassword()
    await s.fails(`${ACCESS} --new-password pg --confirm-cluster demo`)
    s.w.off.clear()
    s.on('pg2').patroni.hangs = false
    await s.run(ACCESS)
    assert.deepEqual(s.patroni.state.outages, ['pg2 stops PostgreSQL'])
    assert.deepEqual([s.patroni.leader(), await s.findings()], ['pg1', []])
  })

  test('but does need it from a primary that has lost etcd', slowTest(), async () => {
    const s = await outdated()
    s.patroni.crash(s.on('pg1'))
    s.patroni.set('config', OPERATORS_PAUSE)
    assert.match((await s.fails(ACCESS)).text, /has not confirmed its pause on pg1/)
    assert.doesNotMatch(s.actions().join(), /pg1 restart/)
  })

  test('and from a node whose role cannot be read', async () => {
    const s = await outdated()
    s.patroni.crash(s.on('pg1'))
    s.patroni.set('config', OPERATORS_PAUSE)
    s.w.failReads((_, script) => script.includes('upstream_of'))
    assert.match((await s.fails(ACCESS)).text, /Cannot read the state of pg1/)
    assert.doesNotMatch(s.actions().join(), /pg1 restart/)
  })

  test('covers a revocation although another Patroni cluster cannot be paused', async () => {
    const s = await siteAt()
    for (const key of ['initialize', 'config', 'members/pg9'])
      s.patroni.state.otherKeys[`/service/a/${key}`] = {}
    s.revoke('pg')
    assert.match((await s.fails(ACCESS)).text, /^pg9 \(pg\) is locked out/)
    assert.deepEqual(s.actions(/(?<=^etcd1: )close_connections/).slice(2, 4), ['txn', 'close_connections'])
    assertUnharmed(s)
  })

  test('delays a revocation only once, however many clusters do not confirm', async () => {
    const s = await siteAt()
    for (const scope of ['a', 'b', 'c'])
      for (const key of ['initialize', 'config', 'members/pg9', 'leader'])
        s.patroni.state.otherKeys[`/service/${scope}/${key}`] = key === 'leader' ? 'pg9' : {}
    s.revoke('pg')
    const times: number[] = []
    s.w.onRequest((_, { text }) => void (/ txn|^close_connections/m.test(text) && times.push(Date.now())))
    await s.fails(ACCESS)
    const actions = s.actions(/(?<=^etcd1: )close_connections/)
    assert.deepEqual(actions.slice(2, 7), ['txn', 'txn', 'txn', 'txn', 'close_connections'])
    assert.equal(Math.round((times[4]! - times[0]!) / 60_000), 1)
    assert.equal(JSON.stringify(s.w.events).match(/on pg9\. The run can demote/g)?.length, 3)
    assertUnharmed(s)
  })

  test('is remembered by a primary whose data_dir ends with a slash', async () => {
    const s = await siteAt()
    editPrimary(s, /_dir: .*/g, '$&/')
    s.dropEndpoint()
    s.patroni.set('config', OPERATORS_PAUSE)
    s.patroni.settle()
    s.patroni.crash(s.on('pg1'))
    await s.run(ACCESS)
    assert.deepEqual([s.actions().at(-1), s.patroni.state.outages], ['pg1 restart patroni', []])
  })

  test('needs no config_dir, which a template can leave empty', async () => {
    const s = await outdated()
    editPrimary(s, /config_dir: .*/, 'config_dir:')
    await s.run(ACCESS)
    assert.ok(s.actions().includes('pg1 restart patroni'))
    assertUnharmed(s)
  })

  test("covers the revocation of Patroni's certificate", async () => {
    const s = await siteAt()
    s.revoke('pg')
    await s.run(ACCESS)
    assert.deepEqual(s.actions(/(?<=^etcd1: )close_connections/), [
      'pg2 restart vip-manager',
      'pg1 restart vip-manager',
      'txn',
      'close_connections',
      'txn',
    ])
    assertUnharmed(s)
  })
})

describe('While members stop,', () => {
  const STOP = /restart(?= etcd\.service)|(?<=systemctl )reboot|member remove/
  const withVersion = async (version: string) => {
    const s = await siteAt()
    s.patroni.state.version = version
    return s
  }
  const NEW_SETTING = { 'etcd.config.snapshot-count': 9 }

  test('a rolling restart pauses an old Patroni once', async () => {
    const s = await withVersion('4.0.7')
    await s.run('04-cluster', NEW_SETTING)
    assert.deepEqual(s.actions(STOP), ['txn', 'restart', 'restart', 'restart', 'txn'])
    assertUnharmed(s)
  })

  test('a current Patroni keeps its failover', async () => {
    const s = await withVersion('4.1.1')
    await s.run('04-cluster', NEW_SETTING)
    assert.deepEqual(s.actions(STOP), ['restart', 'restart', 'restart'])
  })

  test('an old Patroni without nodes is still left to its operator', async () => {
    const s = await withVersion('4.0.7')
    const { exit, text } = await s.fails('04-cluster', {
      ...NEW_SETTING,
      'access.pg': { patroni: '/service/' },
    })
    assert.match(text, /can demote PostgreSQL when a member stops/)
    assert.deepEqual([exit, s.actions(STOP)], [5, []])
  })

  test('18-reboot resumes after each machine, where a replica may have to start', async () => {
    const s = await withVersion('4.0.7')
    await s.run('18-reboot --limit etcd2,etcd3')
    assert.deepEqual(s.actions(STOP), ['txn', 'reboot', 'txn', 'txn', 'reboot', 'txn'])
    assertUnharmed(s)
  })

  test('so does a resumed 18-reboot', async () => {
    const s = await withVersion('4.0.7')
    const command = '18-reboot --limit etcd2,etcd3'
    s.w.onRequest((_, { text }) => void (text.includes('systemctl reboot') && s.w.killAfter(2)))
    await s.kill(Number.POSITIVE_INFINITY, command)
    s.w.onRequest(() => {})
    await s.run(command)
    assert.deepEqual(s.actions(STOP), ['txn', 'txn', 'reboot', 'txn'])
    assertUnharmed(s)
  })

  test('11-members pauses for a removal, also if no node restarts', async () => {
    const s = await withVersion('4.0.7')
    await s.run('11-members --replace etcd3')
    assert.deepEqual(s.actions(STOP), ['txn', 'member remove', 'txn'])
    assertUnharmed(s)
  })
})
