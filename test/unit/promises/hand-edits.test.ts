import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import cluster from '../../../runbooks/04-cluster.ts'
import rotate from '../../../runbooks/12-rotate-certificates.ts'
import maintenance from '../../../runbooks/14-maintenance.ts'
import all from '../../../runbooks/all.ts'
import { STYLES } from '../../../runbooks/etcd/config/styles.ts'
import { configFile, unitFile } from '../../../runbooks/etcd/inventory/paths.ts'
import { restartEtcd } from '../../../runbooks/etcd/service/restart.ts'
import { snapshotOf } from '../../simulation/backups.ts'
import { slowTest } from '../../simulation/slow.ts'
import { restorable } from '../runbooks/09-restore/restorable.ts'
import { add, addFlag, type Edit, edit, findings, textOf } from './edits.ts'
import { edited, lose, restarted, type Secured, secured, skipWaits, smaller, withEtcd } from './fixture.ts'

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

  test('an edit on a later member refuses a new CA before its question', slowTest(), async () => {
    const w = await secured()
    edit(w, 3, add('force-new-cluster: true'))
    w.asked.length = 0
    await assert.rejects(w.run(rotate, ['--ca']), { exit: 5, message: /^etcd3 has force-new-cluster/ })
    assert.deepEqual([w.asked, w.log], [[], []])
  })

  test('a rollback does not bring the edit back', slowTest(), async () => {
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

  test('a takeover repairs a member that did not start after its rollback', slowTest(), async () => {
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

  test(
    'any other edit stops a restart that writes no settings, but an edit of the inventory does not',
    slowTest(),
    async () => {
      const w = await secured()
      await w.run(restartEtcd, [], edited(w.demo))
      edit(w, 2, text => text.replace(/quota-backend-bytes: \d+/, 'quota-backend-bytes: 1000'))
      await assert.rejects(w.run(restartEtcd), {
        exit: 5,
        message: /etcd2 has an edit of quota-backend-bytes/,
      })
      await w.run(cluster)
      await w.run(restartEtcd)
    },
  )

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

  test('maintenance defragments a member with the edit online', slowTest(), async () => {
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
