import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import cluster from '../../../runbooks/04-cluster.ts'
import maintenance from '../../../runbooks/14-maintenance.ts'
import all from '../../../runbooks/all.ts'
import { inspectMember } from '../../../runbooks/etcd/cluster/state.ts'
import { STYLES } from '../../../runbooks/etcd/config/styles.ts'
import { withoutCopyOfConfig } from '../../../runbooks/etcd/config/unit.ts'
import { configFile, unitFile } from '../../../runbooks/etcd/inventory/paths.ts'
import { adviceText } from '../../simulation/advice.ts'
import type { Machine } from '../../simulation/machine.ts'
import { slowTest } from '../../simulation/slow.ts'
import { add, addFlag, type Edit, edit, findings, startWith } from './edits.ts'
import { restarted, type Secured, secured } from './fixture.ts'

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

  test('other arguments, and a replaced binary', slowTest(), async () => {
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
