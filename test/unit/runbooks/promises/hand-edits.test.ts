import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import cluster from '../../../../runbooks/04-cluster.ts'
import rotate from '../../../../runbooks/12-rotate-certificates.ts'
import maintenance from '../../../../runbooks/14-maintenance.ts'
import all from '../../../../runbooks/all.ts'
import { inspectMember } from '../../../../runbooks/etcd/cluster/state.ts'
import { STYLES } from '../../../../runbooks/etcd/config/styles.ts'
import { withoutCopyOfConfig } from '../../../../runbooks/etcd/config/unit.ts'
import { readStatus } from '../../../../runbooks/etcd/health/status/status.ts'
import { configFile, unitFile } from '../../../../runbooks/etcd/inventory/paths.ts'
import { restartEtcd } from '../../../../runbooks/etcd/service/restart.ts'
import { snapshotOf } from '../../etcd/backup/fixture.ts'
import { adviceText } from '../../simulation/advice.ts'
import type { Machine } from '../../simulation/machine.ts'
import type { Hosts } from '../../simulation/simulation.ts'
import { slowTest } from '../../simulation/slow.ts'
import { restorable } from '../09-restore/restorable.ts'
import { edited, lose, restarted, type Secured, secured, skipWaits, smaller, withEtcd } from './fixture.ts'

type Edit = (text: string) => string

const textOf = (w: Pick<Hosts, 'machines'>, at: number, path = configFile) =>
  [...w.machines.values()][at - 1]!.files.get(path)!.text!
const edit = (w: Pick<Hosts, 'machines' | 'write'>, at: number, change: Edit, path = configFile) =>
  w.write(`etcd${at}`, path, change(textOf(w, at, path)))
const add = (line: string) => (text: string) => `${text}${line}\n`
const addFlag = (flag: string) => (text: string) => text.replace(' --name=', ` ${flag} --name=`)

/** etcd2 restarts by hand with an edited file. Then the old file comes back. */
const startWith = async (w: Secured, change: Edit, path = configFile) => {
  const file = w.on('etcd2').files.get(path)!
  edit(w, 2, change, path)
  await w.run(({ members, change }) =>
    change('Restart', [members[1]!], host => host.change`systemctl restart etcd.service`),
  )
  w.on('etcd2').files.set(path, file)
  w.log.length = 0
}

const KINDS = ['harmful-setting', 'conflicting-settings', 'open-port', 'pending-restart', 'peer-url']
const findings = async (w: Secured) => {
  let lines = ''
  await w.run(async run => {
    const found = (await readStatus(run.cluster)).findings.filter(({ kind }) => KINDS.includes(kind))
    lines = found.map(({ level, kind, message }) => `${level} ${kind}: ${message}`).join('\n')
  })
  return lines
}

const HARMFUL: [keyof typeof STYLES, string, Edit][] = [
  ['file', 'force-new-cluster', add('force-new-cluster: true')],
  ['file', 'force-new-cluster', add('force-new-cluster: false\nForce-New-Cluster: yes')],
  ['file', 'wal-dir', add('wal-dir: /srv/wal')],
  ['file', 'strict-reconfig-check', text => text.replace('check: true', 'check: false')],
  ['file', 'client-cert-auth', text => text.replace(/.*client-ca.crt\n.*\n/, '')],
  ['file', 'client-crl-file', text => text.replace(/ClientTLSInfo:\n.*\n/, '')],
  ['file', 'listen-client-urls', text => text.replace('listen-client-urls: ', '$&http://127.0.0.1:4001,')],
  ['env', 'unsafe-no-fsync', add('ETCD_UNSAFE_NO_FSYNC=1')],
  ['env', 'peer-trusted-ca-file', text => text.replace('peer-ca.crt', 'client-ca.crt')],
  ['flags', 'force-new-cluster', addFlag('--force-new-cluster')],
  ['flags', 'listen-client-http-urls', addFlag('--listen-client-http-urls http://0.0.0.0:4001')],
]

describe('No run starts etcd with a harmful edit', () => {
  for (const [style, key, change] of HARMFUL)
    test(
      `${key} in style ${style} fails status, stops a restart, and is corrected without one`,
      slowTest(),
      async () => {
        const w = await secured([`etcd: { style: ${style} }`])
        edit(w, 2, change, STYLES[style].path)
        assert.match(await findings(w), new RegExp(`^fail harmful-setting: etcd2 has .*${key}.*$`))
        await assert.rejects(w.run(restartEtcd), { exit: 5, message: new RegExp(key) })
        await w.run(all)
        assert.deepEqual([restarted(w), await w.run(all), await findings(w)], [[], 0, ''])
      },
    )

  test('an edit on a later member refuses a new CA before its question', async () => {
    const w = await secured()
    edit(w, 3, add('force-new-cluster: true'))
    w.asked.length = 0
    await assert.rejects(w.run(rotate, ['--ca']), { exit: 5, message: /^etcd3 has force-new-cluster/ })
    assert.deepEqual([w.asked, w.log], [[], []])
  })

  test('a rollback does not bring the edit back', async () => {
    const w = await secured()
    edit(w, 2, add('force-new-cluster: true'))
    const broken = withEtcd(w.demo, { config: { 'auth-token': 'nonsense' } })
    await assert.rejects(w.run(cluster, [], broken), { message: /etcd2 did not accept/ })
    assert.doesNotMatch(w.on('etcd2').loaded!, /force-new-cluster/)
  })

  const handWritten = (text: string) =>
    text.replace(/.*Managed by.*\n/, '').replace(/ClientTLSInfo:\n.*\n/, '')

  const withBadSetting = (w: Secured) => withEtcd(w.demo, { config: { 'auth-token': 'nonsense' } })

  const builtByHand = async () => {
    const w = await secured()
    for (const at of [1, 2, 3]) edit(w, at, handWritten)
    await w.run(({ members, change }) =>
      change('Restart', members, host => host.change`systemctl restart etcd.service`),
    )
    return w
  }

  test(
    'a takeover replaces the files that etcd runs with one at a time, with a rollback',
    slowTest(),
    async () => {
      const w = await builtByHand()
      const texts = () => [1, 2, 3].map(at => textOf(w, at))
      const before = texts()
      assert.match(await findings(w), /^fail open-port: etcd on etcd1 .* client-crl-file/)
      await assert.rejects(w.run(cluster), { exit: 5, message: /was not written by these runbooks/ })
      await assert.rejects(w.run(cluster, ['--adopt'], withBadSetting(w)), {
        message: /etcd2 did not accept/,
      })
      assert.deepEqual(texts(), before)
      await w.run(cluster, ['--adopt'])
      assert.deepEqual([await w.run(all), await findings(w)], [0, ''])
    },
  )

  for (const [key, change] of [
    ['snapshot-count', add('snapshot-count: 7')],
    ['discovery-srv', add('discovery-srv: example.com')],
    ['allowed-cn', text => text.replace('client-transport-security:\n', '$&  allowed-cn: [other]\n')],
  ] satisfies [string, Edit][])
    test(`a takeover does not roll back to a file that got ${key} after the start of etcd`, async () => {
      const w = await builtByHand()
      edit(w, 2, change)
      await assert.rejects(w.run(cluster, ['--adopt'], withBadSetting(w)), {
        message: /^etcd2 did not accept/,
      })
      assert.match(textOf(w, 2), /^# Managed by/)
    })

  test('a takeover repairs a member that did not start after its rollback', async () => {
    const w = await builtByHand()
    // The simulated etcd does not start with this word.
    edit(w, 2, add('# nonsense'))
    await assert.rejects(w.run(cluster, ['--adopt'], withBadSetting(w)), { message: /etcd2/ })
    await w.run(cluster, ['--adopt'])
    assert.deepEqual([await w.run(all), await findings(w)], [0, ''])
  })

  for (const [harm, change] of [
    ['lets revoked clients in again', handWritten],
    ['can lose data', text => add('force-new-cluster: true')(handWritten(text))],
  ] satisfies [string, Edit][])
    test(`a takeover does not roll back to a file that ${harm}`, async () => {
      const w = await secured()
      edit(w, 2, change)
      await assert.rejects(w.run(restartEtcd, ['--adopt']), { exit: 5, message: /client-crl-file/ })
      await assert.rejects(w.run(cluster, ['--adopt'], withBadSetting(w)), {
        message: /^etcd2 did not accept/,
      })
      assert.match(textOf(w, 2), /^# Managed by/)
    })

  test('the correction needs no spare member, and applies no other setting', async t => {
    const w = await secured()
    const before = textOf(w, 2)
    edit(w, 2, add('force-new-cluster: true'))
    w.crash('etcd3')
    skipWaits(t)
    await assert.rejects(w.run(cluster, ['--limit', 'etcd2'], edited(w.demo)), { message: /etcd3 is down/ })
    assert.equal(textOf(w, 2), before)
  })

  test('any other edit stops a restart that writes no settings, but an edit of the inventory does not', async () => {
    const w = await secured()
    await w.run(restartEtcd, [], edited(w.demo))
    edit(w, 2, text => text.replace(/quota-backend-bytes: \d+/, 'quota-backend-bytes: 1000'))
    await assert.rejects(w.run(restartEtcd), { exit: 5, message: /etcd2 has an edit of quota-backend-bytes/ })
    await w.run(cluster)
    await w.run(restartEtcd)
  })

  test('a unit that names another file is written again', async () => {
    const w = await secured()
    edit(w, 2, text => text.replace(`--config-file ${configFile}`, '--config-file /root/own.yaml'), unitFile)
    await assert.rejects(w.run(restartEtcd), { exit: 5, message: /etcd2 has settings of its own in/ })
    await w.run(cluster)
    assert.equal(await w.run(all), 0)
  })

  for (const line of ['Environment=ETCD_FORCE_NEW_CLUSTER=true', 'EnvironmentFile=-/etc/own'])
    test(`a drop-in with ${line} fails status, and stops a restart`, async () => {
      let dropIn = ''
      const output = (_: unknown, script: string) =>
        script.includes('show -p Environment') ? dropIn : undefined
      const w = await secured(['etcd: { style: env }'], { output })
      dropIn = `== /etc/own.conf\n${line}`
      for (const at of [1, 2, 3]) w.write(`etcd${at}`, '/etc/own', 'ETCD_FORCE_NEW_CLUSTER=true')
      assert.match(
        await findings(w),
        /^fail harmful-setting: etcd1 gets force-new-cluster from .etc.own.conf/,
      )
      await assert.rejects(w.run(restartEtcd), { exit: 5, message: /force-new-cluster/ })
    })

  test('a restore corrects the settings before the survivor starts, and before any data is replaced', async () => {
    const w = restorable()
    lose(w, 'etcd2', 'etcd3')
    edit(w, 1, add('force-new-cluster: true\ndata-dir: /srv/etcd'))
    edit(w, 2, text => text.replace(/^data-dir: .*/m, 'data-dir: /srv/etcd'))
    await w.restore(['--from-survivor'])
    assert.match(w.log.find(line => /^etcd1: (put_file .etc.etcd|systemctl start)/.test(line))!, /put_file/)
    assert.match(w.log.find(line => /^etcd2: (put_file .etc.etcd|exchange_data)/.test(line))!, /put_file/)
    assert.doesNotMatch(textOf(w, 1) + textOf(w, 2), /force-new-cluster|.srv.etcd/)
  })

  test('a restore that is given up does not start the old data with the edit', async () => {
    const w = restorable()
    w.refusing.push('etcd1', 'etcd2', 'etcd3')
    await assert.rejects(w.restore(['--snapshot', snapshotOf(0).path]))
    edit(w, 1, add('force-new-cluster: true'))
    w.log.length = 0
    await w.restore(['--give-up'])
    assert.match(w.log.find(line => /^etcd1: (put_file .etc.etcd|systemctl start)/.test(line))!, /put_file/)
    assert.doesNotMatch(textOf(w, 1), /force-new-cluster/)
  })

  test('a change of members does not advise to copy the edit into the inventory', async () => {
    const w = restorable()
    for (const at of [1, 2, 3]) edit(w, at, add('force-new-cluster: true'))
    await w.join(smaller(w))
  })

  test('maintenance defragments a member with the edit online', async () => {
    const w = await secured([], {
      functions: { setpriv: () => {} },
      output: (_, script) => (script.startsWith('connected') ? '10.0.9.9:40000' : undefined),
    })
    w.database.used = 100e6
    for (const machine of w.machines.values()) machine.size = 1e9
    edit(w, 2, add('force-new-cluster: true'))
    await w.run(maintenance)
    assert.deepEqual(restarted(w).sort(), ['etcd1', 'etcd3'])
  })

  test('a restore refuses settings that name other data', async () => {
    const w = restorable()
    lose(w, 'etcd2', 'etcd3')
    edit(w, 1, text => text.replace(/^data-dir: .*/m, 'data-dir: /srv/etcd'))
    w.write('etcd1', '/srv/etcd/member', '')
    await assert.rejects(w.restore(['--from-survivor']), { exit: 5, message: /name the data in .srv.etcd/ })
    assert.deepEqual(w.log, [])
  })
})

const hex = (text: string) => Buffer.from(text).toString('hex')
/** TLS records with a ServerHello, and with a ServerHelloDone. Their bodies are left out. */
const [HELLO, REQUEST, DONE] = ['02', '0d', '0e'].map(type => `1603030004${type}000000`)

describe('A member runs what its files have', () => {
  const restartsOnlyEtcd2 = async (w: Secured, finding: RegExp) => {
    assert.match(await findings(w), finding)
    await w.run(all)
    assert.deepEqual([restarted(w), await w.run(all)], [['etcd2'], 0])
  }

  for (const [style, finding, change] of [
    ['file', /^warn pending-restart: etcd2 .* max-txn-ops$/, add('max-txn-ops: 5')],
    ['file', /^fail open-port: .* trusted-ca-file/, text => text.replace(/.*client-ca.crt\n.*\n/, '')],
    ['env', /^fail harmful-setting: .* runs with unsafe-no-fsync/, add('ETCD_UNSAFE_NO_FSYNC=true')],
    ['flags', /^warn pending-restart: etcd2 .* log-level$/, addFlag('--log-level=debug')],
    ['flags', /it runs .root.etcd$/, text => text.replace(/^ExecStart=\S+/m, 'ExecStart=/root/etcd')],
  ] satisfies [keyof typeof STYLES, RegExp, Edit][])
    test(`style ${style}: ${finding}`, slowTest(), async () => {
      const w = await secured([`etcd: { style: ${style} }`])
      await startWith(w, change, STYLES[style].path)
      await restartsOnlyEtcd2(w, finding)
    })

  test('other arguments, and a replaced binary', async () => {
    const w = await secured()
    await startWith(w, text => text.replace(`file ${configFile}`, 'file /root/own.yaml'), unitFile)
    await restartsOnlyEtcd2(w, /other arguments/)
    w.log.length = 0
    w.on('etcd2').startedWith!.push('replaced')
    await restartsOnlyEtcd2(w, /binary was replaced/)
  })

  test('a member whose restart is queued has no process', async () => {
    const w = await secured()
    w.crash('etcd2')
    w.on('etcd2').whileDown = { ActiveState: 'activating', SubState: 'auto-restart-queued' }
    await w.run(async ({ members }) => assert.equal((await inspectMember(members[1]!)).hasProcess, false))
  })

  test('a process that cannot be read is not fine', async () => {
    const w = await secured()
    w.failReads((_, script) => script.startsWith('running_etcd'))
    await assert.rejects(w.run(all), { exit: 1 })
  })

  for (const [answer, finding] of [
    [`port 10.0.0.12:2379 ,${HELLO}${REQUEST}${DONE}\nport 127.0.0.1:2381 ${hex('HTTP/1.0 404')},\nfsyncs 3`],
    [`port 10.0.0.12:2380 ,${HELLO}${DONE}`, /^fail open-port: .* without a certificate at 10.0.0.12:2380$/],
    [`port 0.0.0.0:4001 ${hex('HTTP/1.0 200')},`, /^fail open-port: .* at 0.0.0.0:4001$/],
    [`port 10.0.0.12:2379 ,${HELLO}`, /^warn pending-restart: .* unknown which clients/],
    ['fsyncs 0', /^fail harmful-setting: .* unsafe-no-fsync/],
  ] as [string, RegExp?][])
    test(
      `with a unit that makes no copy of etcd.yaml, the ports decide: ${finding ?? 'no change'}`,
      slowTest(),
      async () => {
        const w: Secured = await secured([], {
          output: (m, script) =>
            script.startsWith('probe_etcd') && m === w.on('etcd2') ? answer : undefined,
        })
        edit(w, 2, withoutCopyOfConfig, unitFile)
        await startWith(w, text => text)
        if (finding) await restartsOnlyEtcd2(w, finding)
        else assert.deepEqual([await w.run(all), restarted(w), await findings(w)], [1, [], ''])
      },
    )

  for (const [error, from, to, cause] of [
    [
      'etcdserver: user name is empty',
      'client-cert-auth: true',
      'client-cert-auth: false',
      'without client-cert-auth',
    ],
    [
      'remote error: tls: unknown certificate authority',
      'trusted-ca-file: /etc/etcd/ssl/client-ca.crt',
      'trusted-ca-file: /root/ca.crt',
      'with a wrong trusted-ca-file',
    ],
  ] as const)
    for (const [book, words] of [
      [cluster, ['--restart', '--limit', 'etcd2']],
      [all, []],
    ] as const)
      test(
        `${book.name} restarts a leader that rejects etcdctl because it was started ${cause}`,
        slowTest(),
        async () => {
          const rejects = (m: Machine) => m.loaded?.includes(to)
          const w: Secured = await secured([], {
            output: (m, script) => (script === 'etcdctl_error' && rejects(m) ? `Error: ${error}` : undefined),
            functions: { 'etcdctl move-leader': () => `Error: ${error}` },
          })
          await startWith(w, text => text.replace(from, to))
          w.database.leader = 'etcd2'
          const { message, details } = await w.run(maintenance).catch(error => error)
          assert.match(
            adviceText([message, details.next]),
            new RegExp(`was started ${cause}.*04-cluster.ts --restart --limit etcd2$`, 's'),
          )
          await w.run(book, [...words])
          assert.deepEqual([restarted(w), await findings(w)], [['etcd2'], ''])
        },
      )

  test('a peer URL with another scheme fails status, and all.ts corrects it', async () => {
    const w = await secured([], {
      functions: { 'etcdctl member update': m => Object.assign(m, { peerUrl: undefined }) },
    })
    w.on('etcd1').peerUrl = 'http://10.0.0.11:2380'
    assert.match(await findings(w), /^fail peer-url: .* http:..10.0.0.11:2380 for etcd1/)
    await w.run(all)
    assert.deepEqual([restarted(w), await findings(w)], [[], ''])
  })
})
