import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { parseEnvironment, parseYaml } from '../../../../../../runbooks/etcd/config/formats.ts'
import { commandsOf, sampleOf } from '../../../../../simulation/kill.ts'
import { isActive, rejectNewFiles, UNITS, writeFile } from '../../../../../simulation/nodes.ts'
import { PATRONI_FILE, VIP_FILE } from '../../../../../simulation/patroni.ts'
import { slowTest } from '../../../../../simulation/slow.ts'
import { ACCESS, ADDRESSES, assertUnharmed, IN_PAUSE, type NodeName, type Site, siteAt } from './fixture.ts'

const ONE_YEAR = { 'pki.leafDays': 365 }
const CERTIFICATE = '/etc/billing/etcd/billing.crt'
const hasCertificate = (s: Site, name: NodeName) =>
  s.textOn(name, CERTIFICATE) === s.inFolder('billing', 'billing.crt')

describe('A delivery', () => {
  test("gives a node only its client's files, and only the owner can read the key", slowTest(), async () => {
    const s = await siteAt()
    const filesOn = (name: NodeName) =>
      [...s.on(name).files]
        .filter(([path, { type }]) => path.startsWith('/etc/') && type === 'file')
        .map(([path, { mode, owner, group }]) => `${path} ${mode} ${owner}:${group}`)
        .sort()
    assert.deepEqual(filesOn('app2'), [
      '/etc/billing/etcd/billing.crt 0644 root:root',
      '/etc/billing/etcd/billing.key 0600 billing:billing',
      '/etc/billing/etcd/ca.crt 0644 root:root',
      '/etc/billing/etcd/etcdctl.env 0644 root:root',
    ])
    assert.deepEqual(filesOn('pg1'), [
      `${VIP_FILE} 0640 root:root`,
      `${PATRONI_FILE} 0640 root:postgres`,
      '/etc/patroni/etcd/ca.crt 0644 root:root',
      '/etc/patroni/etcd/pg.crt 0644 root:root',
      '/etc/patroni/etcd/pg.key 0600 postgres:postgres',
    ])
    assert.equal(s.textOn('app2', '/etc/billing/etcd/billing.key'), s.inFolder('billing', 'billing.key'))
    assert.deepEqual(
      parseYaml(s.textOn('pg1', PATRONI_FILE)!)!['etcd3'],
      parseYaml(s.inFolder('pg', 'patroni.yml'))!['etcd3'],
    )
    assert.deepEqual(parseEnvironment(s.textOn('pg1', VIP_FILE)!), {
      ...{ VIP_KEY: '/service/main/leader', VIP_HOST: 'pg1', VIP_TYPE: 'etcd3' },
      ...parseEnvironment(s.inFolder('pg', 'vip-manager.env')),
    })
    assert.equal(await s.run(ACCESS), 0)
    assert.deepEqual(await s.findings(), [])
  })

  test('follows a due renewal without a question, and does not restart Patroni', slowTest(), async () => {
    const s = await siteAt()
    const old = s.textOn('app1', CERTIFICATE)
    s.skipDays(300)
    await s.run('05-pki', ONE_YEAR)
    assert.deepEqual(s.actions(), [
      ...['app1 restart billing', 'app2 restart billing'],
      ...['pg2 restart vip-manager', 'pg1 restart vip-manager'],
    ])
    assert.ok(s.textOn('app1', CERTIFICATE) !== old && hasCertificate(s, 'app1') && hasCertificate(s, 'app2'))
    assert.equal(s.textOn('pg1', '/etc/patroni/etcd/pg.crt'), s.inFolder('pg', 'pg.crt'))
    assert.deepEqual(s.w.asked, [])
    assert.doesNotMatch(JSON.stringify(s.w.events), /Hand out|handed-out/)
  })

  test(
    'restarts Patroni in a pause for a new password, the replica first. A dry run shows that',
    slowTest(),
    async () => {
      const s = await siteAt()
      s.newPassword()
      const before = s.w.state()
      await s.run(`${ACCESS} --dry-run`)
      assert.deepEqual([s.w.state(), s.w.log], [before, []])
      const plan = JSON.stringify(s.w.events)
      assert.match(
        plan,
        /Pause Patroni.*10\.0\.0\.43.*update etcd3\.username and etcd3\.password.*systemctl restart patroni@17-main/,
      )

      await s.run(ACCESS)
      const restarts = IN_PAUSE.slice(1, -1)
      assert.deepEqual(s.actions(/user (add pg\+next|delete \S+)/), [
        ...['user add pg+next', 'txn', ...restarts],
        ...['user delete pg', ...restarts, 'user delete pg+next', 'txn'],
      ])
      assert.doesNotMatch(plan + JSON.stringify([s.w.events, s.w.scripts]), /another-password/)
      assertUnharmed(s)
    },
  )

  test('rolls a failed node back, and goes on only with the other clients', slowTest(), async () => {
    const s = await siteAt()
    const old = s.textOn('app1', CERTIFICATE)
    rejectNewFiles(s.on('app1'))
    s.skipDays(300)
    s.dropEndpoint()
    const { exit, text } = await s.fails(ACCESS, ONE_YEAR)
    assert.equal(exit, 1)
    assert.match(text, /app1 did not accept the change\napp1 is rolled back and healthy; app2 unchanged/)
    assert.deepEqual([s.textOn('app1', CERTIFICATE), s.textOn('app2', CERTIFICATE)], [old, old])
    assert.equal(
      s
        .actions()
        .filter(action => /billing/.test(action))
        .join(),
      'app1 restart billing,app1 restart billing',
    )
    assert.ok(s.actions().includes('pg1 restart patroni'))

    s.on('app1').worksOnlyWith = undefined
    await s.run(ACCESS)
    assert.ok(hasCertificate(s, 'app1') && hasCertificate(s, 'app2'))
  })

  test("leaves Patroni's primary alone if the replica fails, and ends its pause", async () => {
    const s = await siteAt()
    s.dropEndpoint()
    rejectNewFiles(s.on('pg2'))
    assert.match((await s.fails(ACCESS)).text, /pg2 is rolled back and healthy; pg1 unchanged/)
    assert.doesNotMatch(s.actions().join(), /pg1/)
    assertUnharmed(s)
  })

  test('does not start a stopped client', async () => {
    const s = await siteAt()
    s.on('app1').files.delete(`active ${UNITS.billing}`)
    s.revoke('billing')
    await s.run(ACCESS)
    assert.ok(hasCertificate(s, 'app1') && !isActive(s.on('app1'), UNITS.billing))
  })

  test('resumes after a kill at each command', slowTest(), async () => {
    const prepare = async () => {
      const s = await siteAt()
      s.newPassword()
      s.on('app1').files.delete(CERTIFICATE)
      return s
    }
    const whole = await prepare()
    const count = await commandsOf(whole.w, () => whole.run(ACCESS))
    const expected = whole.w.state()
    for (const at of sampleOf([...Array(count).keys()], 11, 5)) {
      const s = await prepare()
      const moment = await s.kill(at, ACCESS)
      await s.run(ACCESS)
      assert.equal(s.w.state(), expected, moment)
      assertUnharmed(s, moment)
      assert.equal(await s.run(ACCESS), 0, moment)
    }
  })
})

describe('A delivery skips a node, and names it:', () => {
  const editSettings = (s: Site, edit: (text: string) => string) =>
    writeFile(s.on('pg2'), PATRONI_FILE, edit(s.textOn('pg2', PATRONI_FILE)!))
  const CASES: [title: string, cause: (s: Site) => unknown, text: RegExp][] = [
    [
      'Patroni with the v2 API',
      s => editSettings(s, text => `${text}etcd: { host: a }\n`),
      /section etcd\..*README\.md/s,
    ],
    [
      'a relative data_dir, which hides the role of the node',
      s => editSettings(s, text => text.replace(/data_dir: .*/, 'data_dir: data/pg2')),
      /no absolute path in postgresql\.data_dir/,
    ],
    [
      'a certificate that PostgreSQL also uses',
      s => editSettings(s, text => `${text}  parameters: { ssl_ca_file: /etc/patroni/etcd/ca.crt }\n`),
      /also uses \/etc\/patroni\/etcd\/ca\.crt outside of etcd3/,
    ],
    [
      'the endpoints of another etcd that answers',
      s => {
        editSettings(s, text => text.replace(/hosts: .*/, 'hosts: 10.0.7.1:2379'))
        s.on('pg2').openHosts = { '10.0.7.1': '10.0.7.1' }
      },
      /pg on pg2 uses another etcd/,
    ],
    [
      "another etcd with a member's name, as in a drill",
      s => {
        editSettings(s, text => text.replace(/hosts: .*/, 'hosts: etcd1:2379'))
        s.on('pg2').openHosts = { etcd1: '10.0.7.1' }
      },
      /pg on pg2 uses another etcd/,
    ],
    [
      'a unit that would stop PostgreSQL',
      s => Object.assign(s.on('pg2').programs![UNITS.patroni]!, { more: ['KillMode=control-group'] }),
      /lacks KillMode=process/,
    ],
    [
      'a variable that overrides the file',
      s => Object.assign(s.on('pg2').programs![UNITS.patroni]!, { more: ['variable PATRONI_ETCD3_HOSTS'] }),
      /PATRONI_ETCD3_HOSTS, which overrides its file/,
    ],
  ]
  for (const [title, cause, expected] of CASES)
    test(title, async () => {
      const s = await siteAt()
      s.on('pg2').files.delete('/etc/patroni/etcd/pg.crt')
      cause(s)
      const { exit, text } = await s.fails(ACCESS)
      assert.match(text, expected)
      assert.deepEqual([exit, s.w.log], [5, []])
    })

  test("sudo's log of the output, which would get the passwords in patroni.yml", async t => {
    const s = await siteAt()
    const reads: string[] = []
    s.sudoLogs.output = true
    t.after(() => Object.assign(s.sudoLogs, { output: false }))
    s.w.forge((_, query, honest) => reads.push(query) && honest)
    assert.match((await s.findings()).join('\n'), /node-undeliverable: .*sudo.*pg1/)
    assert.ok(!reads.includes(`text ${PATRONI_FILE}`))
  })

  test("sudo's log of the input, before the node loses its password", async t => {
    const s = await siteAt()
    s.sudoLogs.input = true
    t.after(() => Object.assign(s.sudoLogs, { input: false }))
    assert.match((await s.findings()).join('\n'), /node-undeliverable: .*sudo.*pg1/)
  })

  const NAME = 'db.example.com'
  const withAddress = (extra: string) => ({ 'members.etcd1': { address: '10.0.0.11', addresses: [extra] } })
  for (const [endpoint, extra] of [
    ['10.0.7.1', NAME],
    ['10.0.7.1', '10.0.7.1'],
    [NAME, NAME],
  ] as const)
    test(`another etcd at ${endpoint}, although a drill has kept ${extra} in addresses`, async () => {
      const s = await siteAt()
      editSettings(s, text => text.replace(/hosts: .*/, `hosts: ${endpoint}:2379`))
      s.on('pg2').openHosts = { [endpoint]: '10.0.7.1', [extra]: '10.0.7.1' }
      assert.match((await s.fails(ACCESS, withAddress(extra))).text, /uses another etcd/)
    })

  test('but not a name in addresses that leads to a member', async () => {
    const s = await siteAt()
    editSettings(s, text => text.replace(/hosts: .*/, `hosts: ${NAME}:2379`))
    s.on('pg2').openHosts = { [NAME]: '10.0.0.11' }
    await s.run(ACCESS, withAddress(NAME))
    assert.doesNotMatch(s.textOn('pg2', PATRONI_FILE)!, /db\.example\.com/)
  })

  test('but not an address to which the URL of a member leads', async () => {
    const s = await siteAt()
    editSettings(s, text => text.replace(/hosts: .*/, 'hosts: 10.0.7.1:2379'))
    s.w.forge((_, __, honest) =>
      typeof honest === 'string'
        ? honest.replace(/(?<="clientURLs":\[)(?="https:..10.0.0.11)/g, '"https://db.example.com:2379",')
        : honest,
    )
    s.on('pg2').openHosts = { '10.0.7.1': '10.0.7.1', 'db.example.com': '10.0.7.2' }
    assert.match((await s.fails(ACCESS)).text, /uses another etcd/)
    s.on('pg2').openHosts = { '10.0.7.1': '10.0.7.1', 'db.example.com': '10.0.7.1' }
    await s.run(ACCESS)
    assert.doesNotMatch(s.textOn('pg2', PATRONI_FILE)!, /10\.0\.7\.1/)
  })

  test('but not a name that leads to a member', async () => {
    const s = await siteAt()
    editSettings(s, text => text.replace(/hosts: .*/, 'hosts: etcd1:2379'))
    s.on('pg2').openHosts = { etcd1: '10.0.0.11' }
    await s.run(ACCESS)
    assert.doesNotMatch(s.textOn('pg2', PATRONI_FILE)!, /etcd1:2379/)
  })
})

test("Patroni's other ways to name its endpoints are removed, because it prefers them", async () => {
  const s = await siteAt()
  const wanted = s.textOn('pg2', PATRONI_FILE)!
  const others =
    'etcd3:\n  host: 10.0.0.11:2379\n  srv: example.com\n  srv_suffix: pg\n  url: http://10.0.0.12:2379\n'
  writeFile(s.on('pg2'), PATRONI_FILE, wanted.replace('etcd3:\n', others))
  await s.run(ACCESS)
  assert.equal(s.textOn('pg2', PATRONI_FILE), wanted)
  assert.equal(
    s.w.log.find(line => line.includes('keep_before')),
    `${ADDRESSES.pg2}: keep_before ${PATRONI_FILE}`,
  )
})

test('status fails for an old file, an old process and a node that is down', async () => {
  const s = await siteAt()
  s.on('pg2').files.delete('/etc/patroni/etcd/pg.key')
  s.on('app1').programs![UNITS.billing]!.loaded![CERTIFICATE] = 'old'
  s.turnOff('app2')
  assert.deepEqual(await s.findings(), [
    'fail node-outdated: billing on app1 is out of date: process billing.service',
    'fail node-unreachable: app2:22 is off',
    'fail node-outdated: pg on pg2 is out of date: file /etc/patroni/etcd/pg.key and process vip-manager@17-main.service',
  ])
})

describe('A node that is down', () => {
  test('delays no revocation, and no other node', async () => {
    const s = await siteAt()
    s.turnOff('app1')
    s.revoke('billing')
    const { exit, text } = await s.fails(ACCESS)
    assert.deepEqual([exit, /app1/.test(text)], [3, true])
    assert.equal(s.w.log.filter(line => /^etcd.: put_file \S+\.crl/.test(line)).length, 3)
    assert.ok(hasCertificate(s, 'app2') && !hasCertificate(s, 'app1'))
  })

  test('delays no replacement of a dead member', async () => {
    const s = await siteAt()
    s.turnOff('pg2')
    s.switchOff('10.0.0.13')
    const { exit, text } = await s.fails('11-members', { 'members.etcd3': '10.0.0.14' })
    assert.deepEqual([exit, /pg2/.test(text)], [3, true])
    assert.deepEqual(s.serving(), { addresses: ['10.0.0.11', '10.0.0.12', '10.0.0.14'], listed: 3 })
    assert.match(s.textOn('pg1', PATRONI_FILE)!, /10\.0\.0\.14:2379/)
    assertUnharmed(s)
  })
})

test('A client without nodes gets no login, and its folder is handed out by hand', async () => {
  const s = await siteAt()
  s.skipDays(300)
  await s.run('05-pki', { ...ONE_YEAR, 'access.billing': '/billing/' })
  assert.deepEqual(
    [...new Set(s.w.logins)].filter(address => /\.4\d$/.test(address)),
    [ADDRESSES.pg1, ADDRESSES.pg2],
  )
  assert.deepEqual(JSON.stringify(s.w.events).match(/Hand out .*? again/g), [
    'Hand out pki/demo/access/billing again',
  ])
})

test('A run with --limit changes no node', async () => {
  const s = await siteAt()
  s.skipDays(300)
  await s.run('05-pki --limit etcd1', ONE_YEAR)
  assert.deepEqual(
    s.w.log.filter(line => !line.startsWith('etcd')),
    [],
  )
})
