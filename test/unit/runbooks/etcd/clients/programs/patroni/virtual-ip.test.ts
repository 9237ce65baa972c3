import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import {
  addProgram,
  failUnit,
  isActive,
  stopUnit,
  UNITS,
  writeFile,
} from '../../../../../../simulation/nodes.ts'
import { VIP_FILE } from '../../../../../../simulation/patroni.ts'
import { slowTest } from '../../../../../../simulation/slow.ts'
import { ACCESS, ADDRESSES, assertUnharmed, type NodeName, type Site, siteAt } from '../../nodes/fixture.ts'

const RECORD = '/var/lib/etcd-runbooks/nodes/demo/pg/programs.json'
const ADDRESS = '10.0.0.250'

const edit = (s: Site, name: NodeName, from: string | RegExp, to: string) => {
  const { text = '', mode, owner, group } = s.on(name).files.get(VIP_FILE)!
  writeFile(s.on(name), VIP_FILE, text.replace(from, to), mode, owner, group)
}

const withAddress = async () => {
  const s = await siteAt()
  for (const name of ['pg1', 'pg2'] as const) edit(s, name, /^/, `VIP_IP=${ADDRESS}\n`)
  s.on('pg1').patroni.virtualIp = ADDRESS
  return s
}

const moveAddress = (s: Site, from: NodeName, to: NodeName) => {
  s.on(from).patroni.virtualIp = undefined
  s.on(to).patroni.virtualIp = ADDRESS
}

describe('status', () => {
  test('fails while the virtual IP is on a replica', slowTest(), async () => {
    const s = await withAddress()
    assert.deepEqual(await s.findings(), [])
    moveAddress(s, 'pg1', 'pg2')
    assert.deepEqual(await s.findings(), [
      `fail vip-misplaced: The virtual IP ${ADDRESS} of Patroni (/service/main/) is not on its primary pg1`,
      `fail vip-misplaced: The virtual IP ${ADDRESS} of Patroni (/service/main/) is on pg2, which is not the primary`,
    ])
  })

  test('passes if the address arrives while it waits', slowTest(), async () => {
    const s = await withAddress()
    moveAddress(s, 'pg1', 'pg2')
    s.w.forge(({ name }, query, honest) => {
      if (name === ADDRESSES.pg2 && query.includes('ip -o addr')) moveAddress(s, 'pg2', 'pg1')
      return honest
    })
    assert.deepEqual(await s.findings(), [])
  })

  test('warns of a vip-manager that is stopped on a replica', slowTest(), async () => {
    const s = await withAddress()
    stopUnit(s.on('pg2'), UNITS.vipManager)
    assert.match((await s.findings()).join('\n'), /^warn vip-manager-stopped: .* on pg2, .*$/)
  })

  test('fails for a vip-manager that has failed before any run saw it', slowTest(), async () => {
    const s = await siteAt()
    failUnit(s.on('pg2'), UNITS.vipManager)
    s.on('pg2').files.delete(RECORD)
    assert.match(
      (await s.findings()).join('\n'),
      /^fail node-broken: .*vip-manager@17-main.service has failed.*$/,
    )
    s.on('pg2').files.delete(`enabled ${UNITS.vipManager}`)
    assert.match(
      (await s.findings()).join('\n'),
      /^fail node-broken: vip-manager@17-main.service on pg2 has failed.*$/,
    )
  })

  test('ignores a former unit while its successor runs', slowTest(), async () => {
    const s = await withAddress()
    addProgram(s.on('pg2'), 'vip-manager@18-main.service', { ...s.on('pg2').programs![UNITS.vipManager]! })
    stopUnit(s.on('pg2'), UNITS.vipManager)
    assert.deepEqual(await s.findings(), [])
  })

  test("ignores the failed default unit of Debian's package", slowTest(), async () => {
    const s = await siteAt()
    addProgram(s.on('pg2'), 'vip-manager.service', {
      ...{ name: 'vip-manager', user: 'root', command: ['/usr/bin/vip-manager'] },
      more: ['EnvironmentFiles=/etc/default/vip-manager (ignore_errors=yes)'],
    })
    failUnit(s.on('pg2'), 'vip-manager.service')
    assert.deepEqual(await s.findings(), [])
  })

  test('does not warn of an old Patroni that the runs pause', slowTest(), async () => {
    const s = await siteAt()
    s.patroni.state.version = '4.0.7'
    await s.findings()
    assert.doesNotMatch(JSON.stringify(s.w.events), /"patroni-outdated"/)
  })
})

for (const [from, to, message] of [
  ['/service/', '/postgresql-common/', 'watches the key /postgresql-common/main/leader'],
  ['/leader', '/status', 'watches the key /service/main/status'],
  [/^/, 'VIP_TRIGGER_KEY=/service/main2/leader\n', 'watches the key /service/main2/leader'],
  ['HOST=pg2', 'HOST=pg1', 'waits for the leader pg1'],
] as const)
  test(`status and a run fail for a vip-manager that ${message}`, slowTest(), async () => {
    const s = await siteAt()
    edit(s, 'pg2', from, to)
    assert.match(
      (await s.findings()).join('\n'),
      new RegExp(`^fail vip-manager-misconfigured: .* on pg2 ${message},.*$`),
    )
    assert.match((await s.fails(ACCESS)).text, new RegExp(message))
  })

describe('a run that repairs the file of a failed vip-manager', () => {
  const withOldPassword = async () => {
    const s = await siteAt()
    edit(s, 'pg2', /(?<=PASSWORD=).*/, 'old')
    failUnit(s.on('pg2'), UNITS.vipManager)
    return s
  }

  test('starts it, without a pause', slowTest(), async () => {
    const s = await withOldPassword()
    await s.run(ACCESS)
    assert.deepEqual(
      [isActive(s.on('pg2'), UNITS.vipManager), s.actions()],
      [true, ['pg2 restart vip-manager']],
    )
  })

  test('leaves it alone if it is not enabled', slowTest(), async () => {
    const s = await withOldPassword()
    s.on('pg2').files.delete(`enabled ${UNITS.vipManager}`)
    await s.run(ACCESS)
    assert.equal(isActive(s.on('pg2'), UNITS.vipManager), false)
  })

  test('finishes a new password although the unit fails again', slowTest(), async () => {
    const s = await withOldPassword()
    s.on('pg2').programs![UNITS.vipManager]!.keepsCrashing = true
    await s.run(`${ACCESS} --new-password pg`)
    assert.match(JSON.stringify(s.w.events), /vip-manager@17-main.service on 10.0.0.43 has failed/)
    assertUnharmed(s)
  })
})
