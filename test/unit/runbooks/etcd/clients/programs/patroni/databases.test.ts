import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { addProgram, stopUnit, UNITS, writeFile } from '../../../../../../simulation/nodes.ts'
import { PATRONI_FILE, VIP_FILE } from '../../../../../../simulation/patroni.ts'
import { slowTest } from '../../../../../../simulation/slow.ts'
import { ACCESS, ADDRESSES, assertUnharmed, type NodeName, type Site, siteAt } from '../../nodes/fixture.ts'

// Several Patroni clusters in one namespace, and several units on one node.

const NODES = [ADDRESSES.pg1, ADDRESSES.pg2]
const CONFIRM = '--confirm-cluster demo'
const scoped = (scope: string, nodes = NODES) => ({ patroni: '/service/', scope, nodes })

/** A second unit, with a copy of the settings of the first. */
const addUnit = (s: Site, name: NodeName, instance: string, scope: string) => {
  const [unit, file] = [`patroni@${instance}.service`, `/etc/patroni/${instance}.yml`]
  const { text = '', mode, owner, group } = s.on(name).files.get(PATRONI_FILE)!
  writeFile(s.on(name), file, text.replace('scope: main', `scope: ${scope}`), mode, owner, group)
  addProgram(s.on(name), unit, { name: 'patroni', user: 'postgres', command: ['/usr/bin/patroni', file] })
  return unit
}

/** The keys of a cluster that runs on one machine. */
const addKeys = (s: Site, scope: string, address: string) =>
  Object.assign(s.patroni.state.otherKeys, {
    [`/service/${scope}/initialize`]: '1',
    [`/service/${scope}/config`]: {},
    [`/service/${scope}/leader`]: 'other',
    [`/service/${scope}/members/other`]: { api_url: `http://${address}:8008/patroni`, version: '4.1.1' },
  })

const printed = ({ w }: Site) => JSON.stringify(w.events)

describe('a client with a scope', () => {
  test(
    'gets only the keys of that scope, and its Patroni does not restart for that',
    slowTest(),
    async () => {
      const s = await siteAt()
      await s.run(`${ACCESS} ${CONFIRM}`, { 'access.pg': scoped('main') })
      assert.match(s.w.log.join('\n'), /grant-permission pg readwrite \/service\/main\/ \/service\/main0$/m)
      assert.match(s.inFolder('pg', 'patroni.yml'), /^scope: main$/m)
      assert.doesNotMatch(s.actions().join(), /restart patroni/)
    },
  )

  test('keeps its namespace while another cluster there has no client', slowTest(), async () => {
    const s = await siteAt()
    addKeys(s, 'main2', '10.0.0.45')
    const { text } = await s.fails(`${ACCESS} ${CONFIRM}`, { 'access.pg': scoped('main') })
    assert.match(text, /^patroni-main2: \{ patroni: \/service\/, scope: main2 \}$/m)
    assert.doesNotMatch(s.w.log.join('\n'), /revoke-permission/)
  })

  test('gets its certificates on the machines of another client, whose files stay', slowTest(), async () => {
    const s = await siteAt()
    const before = [s.textOn('pg1', PATRONI_FILE), s.textOn('pg1', VIP_FILE)]
    s.w.forge((_, query, honest) => (query.includes('has_keys /service/main2/') ? 'no' : honest))
    await s.run(ACCESS, { 'access.second': scoped('main2') })
    assert.equal(s.textOn('pg1', '/etc/patroni/etcd/second.key'), s.inFolder('second', 'second.key'))
    assert.deepEqual([s.textOn('pg1', PATRONI_FILE), s.textOn('pg1', VIP_FILE)], before)
    assert.match(printed(s), /The Patroni of second does not run on 10.0.0.42. The one there belongs to pg/)
    assert.match(printed(s), /correct the line of second in the inventory. Only for a new Patroni cluster: /)
  })

  test(
    'takes its Patroni and vip-manager over from the client of the namespace, in two runs',
    slowTest(),
    async () => {
      const s = await siteAt()
      const [added, replaced] = [{ 'access.main': scoped('main') }, { 'access.pg': undefined }]
      const { text } = await s.fails(`${ACCESS} ${CONFIRM}`, { ...added, ...replaced })
      assert.match(text, /^Patroni \(\/service\/main\/\) still needs the access that pg would lose/)
      assert.deepEqual(s.w.log, [])

      await s.run(ACCESS, added)
      assert.match(s.textOn('pg2', VIP_FILE)!, /^VIP_ETCD_USER="?main\b/m)
      await s.run(`${ACCESS} ${CONFIRM}`, { ...added, ...replaced })
      assert.deepEqual(s.actions(), [])
      assertUnharmed(s)
    },
  )

  test('keeps the old access after a first run that has not reached the primary', slowTest(), async () => {
    const s = await siteAt()
    const added = { 'access.main': scoped('main') }
    s.w.failReads(({ name }, script) => name === ADDRESSES.pg1 && script.includes('describe_programs'))
    await s.fails(ACCESS, added)
    s.w.failReads(() => false)
    const { text } = await s.fails(`${ACCESS} ${CONFIRM}`, { ...added, 'access.pg': undefined })
    assert.match(text, /^Patroni \(\/service\/main\/\) still needs the access that pg would lose/)
    assertUnharmed(s)
  })

  test('needs its folder before --revoke ends the certificate of its Patroni', slowTest(), async () => {
    const s = await siteAt()
    const { text } = await s.fails(`${ACCESS} --revoke pg`, { 'access.main': scoped('main') })
    assertUnharmed(s)
    assert.match(text, /still needs the access that pg would lose.*without --revoke/s)
    assert.deepEqual(s.w.log, [])
  })

  test('needs its folder first while the state of Patroni is unknown', slowTest(), async () => {
    const s = await siteAt()
    s.w.forge((_, query, honest) => (query.includes('patroni_values') ? '' : honest))
    const edit = { 'access.main': scoped('main'), 'access.pg': undefined }
    const { text } = await s.fails(`${ACCESS} ${CONFIRM}`, edit)
    assert.match(text, /^Patroni \(\/service\/main\/\) may still need the access that pg would lose/)
    assert.deepEqual(s.w.log, [])
  })
})

for (const [what, other] of [
  ['a scope', { patroni: '/service/', scope: 'main2' }],
  ['the same namespace on other machines', { patroni: '/service/', nodes: ['10.0.0.45'] }],
] as const)
  test(`a revocation leaves the Patroni of a client with ${what} alone`, slowTest(), async () => {
    const s = await siteAt()
    addKeys(s, 'main2', '10.0.0.45')
    if ('scope' in other) await s.run(ACCESS, { 'access.other': other })
    await s.run(`${ACCESS} --revoke pg`, { 'access.other': other }).catch(error => {
      // The simulated machine of that client has no Patroni.
      assert.match(error.message, /^10\.0\.0\.45 has no Unix account/)
    })
    assert.deepEqual([...new Set(printed(s).match(/(?<=Pause Patroni \()[^)]+/g))], ['/service/main/'])
    assert.doesNotMatch(printed(s), /also runs as/)
    assertUnharmed(s)
  })

test('two units for one client are refused, with the way to a client for each', slowTest(), async () => {
  const s = await siteAt()
  addUnit(s, 'pg2', '17-other', 'other')
  const { text } = await s.fails(ACCESS)
  assert.match(text, /^pg has several units of Patroni on pg2.*its own client with a scope/s)
})

describe('after a major upgrade', () => {
  const upgraded = async () => {
    const s = await siteAt()
    const unit = addUnit(s, 'pg2', '18-main', 'main')
    stopUnit(s.on('pg2'), UNITS.patroni)
    return { s, unit, record: () => s.textOn('pg2', '/var/lib/etcd-runbooks/nodes/demo/pg/programs.json')! }
  }

  test('status passes, and the next run only records the unit that runs', slowTest(), async () => {
    const { s, record } = await upgraded()
    assert.deepEqual(await s.findings(), [])
    await s.run(ACCESS)
    assert.deepEqual([JSON.parse(record()).patroni.unit, s.actions()], ['patroni@18-main.service', []])
  })

  test('the enabled unit outranks the record while both are stopped', slowTest(), async () => {
    const { s, unit, record } = await upgraded()
    s.on('pg2').files.delete(`enabled ${UNITS.patroni}`)
    stopUnit(s.on('pg2'), unit)
    await s.run(ACCESS)
    assert.equal(JSON.parse(record()).patroni.unit, unit)
  })
})

test('a node without data gets its settings while the cluster has no leader yet', slowTest(), async () => {
  const s = await siteAt()
  s.on('pg1').patroni.hangs = true
  s.patroni.state.keys.delete('leader')
  s.on('pg2').files.delete('/var/lib/postgresql/17/main/postmaster.pid')
  s.on('pg2').patroni.hangs = true
  s.w.forge((host, query, honest) =>
    host.name === ADDRESSES.pg2 && query.includes('has_database') ? undefined : honest,
  )
  const { text = '', mode, owner, group } = s.on('pg2').files.get(PATRONI_FILE)!
  writeFile(s.on('pg2'), PATRONI_FILE, text.replace(', "10.0.0.13:2379"', ''), mode, owner, group)
  await s.run(ACCESS)
  assert.deepEqual(s.actions(), ['pg2 restart patroni'])
})
