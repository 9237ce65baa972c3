import assert from 'node:assert/strict'
import { mkdirSync, rmSync } from 'node:fs'
import { describe, test } from 'node:test'
import { sh } from '../../../../lib/steps/script.ts'
import { sandbox } from '../../../simulation/sandbox.ts'
import { slowTest } from '../../../simulation/slow.ts'
import { type Site, siteAt } from '../etcd/clients/nodes/fixture.ts'

const MARKER = '/var/lib/etcd-runbooks/databases'
const REBOOT = '18-reboot --limit etcd2,etcd3'
const [REPLICA, PRIMARY] = ['main runs\nmain streams', 'main runs\nmain leads']

/** etcd2 and etcd3 run PostgreSQL. After its reboot, a machine shows `state.after`, unless Patroni is paused. */
const withDatabases = async (before = REPLICA) => {
  const s = await siteAt()
  const state = { after: REPLICA, rebooted: [] as string[] }
  // This version needs a pause for each reboot.
  s.patroni.state.version = '4.0.7'
  s.w.onRequest(({ name }, { text }) => void (text.includes('systemctl reboot') && state.rebooted.push(name)))
  s.w.forge(({ name }, query, honest) => {
    if (query !== 'output patroni_databases' || name === 'etcd1') return honest
    if (!state.rebooted.includes(name)) return before
    return s.patroni.isPaused() ? '' : state.after
  })
  return { s, state }
}
const markers = ({ w }: Site) => [...w.machines.values()].filter(({ files }) => files.has(MARKER))
const question = ({ w }: Site) => w.asked.at(-1)!
const findings = async (s: Site) => {
  await s.run('status').catch(error => assert.equal(error.exit, 1, error))
  const { findings } = s.w.events.find(event => event.event === 'status')!
  return findings.flatMap(({ kind, level, message }) =>
    kind === 'local-client' ? `${level} ${message}` : [],
  )
}

describe('After a reboot,', () => {
  for (const [after, fault] of [
    ['', 'does not run'],
    ['other runs\nother leads', 'does not run'],
    ['main runs', 'neither leads nor streams'],
  ] as const)
    test(`no machine follows while PostgreSQL ${fault}: ${JSON.stringify(after)}`, slowTest(), async t => {
      const { s, state } = await withDatabases()
      state.after = after
      let now = Date.now()
      t.mock.method(Date, 'now', () => (now += 20_000))
      const message = `PostgreSQL (main) on etcd2 ${fault}`
      for (const command of [REBOOT, REBOOT, '18-reboot --limit etcd3']) {
        const { exit, text } = await s.fails(command)
        assert.deepEqual([exit, text.slice(0, message.length)], [1, message])
      }
      assert.deepEqual([state.rebooted, s.patroni.isPaused()], [['etcd2'], false])
      assert.deepEqual(await findings(s), [`fail ${message}`])

      state.after = REPLICA
      assert.deepEqual(await findings(s), [])
      await s.run('18-reboot --limit etcd3')
      assert.deepEqual([state.rebooted, markers(s)], [['etcd2', 'etcd3'], []])
    })

  test('PostgreSQL may come back in the other role', slowTest(), async () => {
    for (const [before, after] of [
      [REPLICA, PRIMARY],
      [PRIMARY, REPLICA],
    ] as const) {
      const { s, state } = await withDatabases(before)
      state.after = after
      await s.run('18-reboot --limit etcd2 --allow-downtime')
      assert.deepEqual([state.rebooted, markers(s)], [['etcd2'], []])
      assert.equal(/writes to .service.main. fail until/.test(question(s)), before === PRIMARY)
    }
  })

  test("the run does not wait under the operator's pause, and the question says so", slowTest(), async () => {
    const { s, state } = await withDatabases()
    s.patroni.set('config', '{"pause":true}')
    await s.run(REBOOT)
    assert.match(question(s), /is paused, so its replicas on etcd2, etcd3 stay stopped until you resume it/)
    assert.deepEqual([state.rebooted, markers(s), s.patroni.isPaused()], [['etcd2', 'etcd3'], [], true])
  })
})

describe('The question and the dry run name the gap of a synchronous standby', () => {
  const STANDBY = '{"leader":"pg1","sync_standby":"pg2"}'
  for (const [config, sync, gap] of [
    [{}, '{"leader":"pg1","sync_standby":null}', undefined],
    [
      { loop_wait: 3 },
      STANDBY,
      /standby of .service.main. reboots \(now pg2\), commits wait for about 3 s\./,
    ],
    [{ synchronous_mode_strict: true }, STANDBY, /If no other replica streams, they wait until one does/],
    [{ postgresql: { parameters: { synchronous_standby_names: '*' } } }, '{}', /until it streams again/],
  ] as const)
    test(JSON.stringify(config), slowTest(), async () => {
      const { s } = await withDatabases()
      s.patroni.set('config', JSON.stringify(config))
      s.patroni.set('sync', sync)
      await s.run(`${REBOOT} --dry-run`)
      const shown = JSON.stringify(s.w.events)
      await s.run(REBOOT)
      for (const text of [shown, question(s)])
        gap ? assert.match(text, gap) : assert.doesNotMatch(text, /commits/)
      assert.doesNotMatch(JSON.stringify(s.w.events), /stays writable/)
    })
})

test('the titles of its processes show the state of PostgreSQL', async t => {
  const box = sandbox(t, { '/proc': 'work' })
  const read = async (
    titles: string[],
    { cgroup = 'system.slice/patroni.service', sockets = '', age = 600 } = {},
  ) => {
    rmSync(box.at('work'), { recursive: true })
    const stat = (start: number) => `1 (postgres) ${'0 '.repeat(19)}${start}\n`
    const all = ['python3\0/usr/bin/patroni', ...titles.map(title => `postgres: ${title} `)]
    for (const [pid, words] of [...all.entries(), ['self', 'awk']]) {
      mkdirSync(box.at(`work/${pid}`), { recursive: true })
      box.write(`work/${pid}/cmdline`, `${words}\0\0`)
      box.write(`work/${pid}/status`, 'Uid:\t1000\t1000\n')
      box.write(`work/${pid}/cgroup`, `0::/${pid ? cgroup : 'system.slice/patroni.service'}\n`)
      box.write(`work/${pid}/stat`, stat(pid === 'self' ? age : 0))
    }
    box.stub('ss', `echo '${sockets}'`)
    assert.deepEqual(await box.run([sh`patroni_databases`]), { code: 0, stderr: '' })
    return box.read('printed')
  }
  const sockets = 'users:(("postgres",pid=1,fd=4))'
  const STREAMING = 'main: walreceiver streaming 0/3000148'

  assert.equal(await read(['a: checkpointer', 'b: walwriter']), 'a runs\nb leads\n')
  assert.equal(await read(['my db: walwriter']), 'my?db leads\n')
  for (const title of [STREAMING, 'main: walreceiver'])
    assert.equal(await read([title], { sockets }), 'main streams\n')
  assert.equal(await read([STREAMING]), 'main streams\n', 'in a container, whose sockets ss does not show')
  assert.equal(await read(['main: walreceiver']), '', 'not connected')
  assert.equal(await read([STREAMING], { sockets, age: 100 }), '', 'has not stayed up')
  assert.equal(await read(['main: walreceiver idle'], { sockets }), '', 'on another timeline')
  assert.equal(await read(['main: walwriter shop [local] idle']), '', 'a session of a user with that name')
  for (const cgroup of ['user.slice/session-1.scope', 'system.slice/cron.service'])
    assert.equal(await read(['main: walwriter'], { cgroup }), '', 'a local user')
})
