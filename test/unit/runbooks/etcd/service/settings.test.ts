import assert from 'node:assert/strict'
import { test } from 'node:test'
import { sha256 } from '../../../../../lib/resources/files.ts'
import { compare } from '../../../../../lib/steps/ensure.ts'
import unit, { etcdUnit } from '../../../../../runbooks/02-unit.ts'
import { settingsAndUnit } from '../../../../../runbooks/04-cluster.ts'
import { tlsPhaseFor } from '../../../../../runbooks/etcd/cluster/state.ts'
import {
  clientScheme,
  peerScheme,
  TLS_PHASES,
  type TlsPhase,
  tlsPhaseOf,
} from '../../../../../runbooks/etcd/config/etcd-yaml.ts'
import { flagsIn } from '../../../../../runbooks/etcd/config/styles.ts'
import type { ClusterSpec, EtcdStyle } from '../../../../../runbooks/etcd/inventory/cluster.ts'
import { clientCaFile, pair, startedLink, unitFile } from '../../../../../runbooks/etcd/inventory/paths.ts'
import { missingCertificates } from '../../../../../runbooks/etcd/service/prerequisites.ts'
import { adviceText, remarkText } from '../../../../simulation/advice.ts'
import { cluster } from '../../../../simulation/cluster-spec.ts'
import { type Answers, asked, withData } from '../../../../simulation/fake-members.ts'
import { simulate } from '../../../../simulation/simulation.ts'
import { slowTest } from '../../../../simulation/slow.ts'
import { started, withConfig } from '../../../../simulation/started.ts'
import { STYLE_NAMES, written } from '../config/fixture.ts'

/** The files on a host, by path. */
type Disk = Record<string, string>

const seen = (disk: Disk, at = 0): Answers => ({
  texts: disk,
  unit: { UnitFileState: 'enabled', LoadState: 'loaded' },
  files: {
    ...withData(cluster(), at),
    '/etc/etcd': { type: 'directory', mode: '0755' },
    ...Object.fromEntries(
      Object.entries(disk).map(([path, text]) => [
        path,
        { sha256: sha256(text), ...(path !== unitFile && { group: 'etcd', mode: '0640' }) },
      ]),
    ),
  },
})
const due = (of: ClusterSpec, disk: Disk, phase: TlsPhase, rest: Answers = {}) =>
  asked(of, [{ ...seen(disk), ...rest }], ({ members }) =>
    compare(members[0]!, settingsAndUnit(members[0]!, phase)),
  )
test('etcd can start after every write of a style change', slowTest(), async () => {
  for (const from of STYLE_NAMES)
    for (const to of STYLE_NAMES)
      for (const phase of ['plain', 'tls'] as const) {
        const after = cluster({ style: to })
        const wanted = written(to, phase)
        let disk = written(from, phase)
        for (let [change] = await due(after, disk, phase); change; [change] = await due(after, disk, phase)) {
          const path = change.resource.replace('file ', '')
          const { [path]: _, ...rest } = disk
          disk = change.how === 'remove' ? rest : { ...rest, [path]: wanted[path]! }
          assert.equal(tlsPhaseOf(flagsIn(disk)), phase, `${from} to ${to} in ${phase}`)
          assert.equal(flagsIn(disk)?.name, 'etcd1')
        }
        assert.deepEqual(disk, wanted)
      }
})

test('clients get https before peers', async () => {
  assert.deepEqual(TLS_PHASES.map(clientScheme), ['http', 'https', 'https', 'https'])
  assert.deepEqual(TLS_PHASES.map(peerScheme), ['http', 'http', 'https', 'https'])
})

const phases = (answers: Answers[], plaintext = false, of = cluster()) =>
  asked(of, answers, ({ members }) => members.map(host => tlsPhaseFor(host, plaintext)))

test('a member keeps its phase, a new member copies it, and a new cluster uses TLS', async () => {
  assert.deepEqual(await phases([]), ['tls', 'tls', 'tls'])
  assert.deepEqual(await phases([], true), ['plain', 'plain', 'plain'])
  for (const style of STYLE_NAMES) {
    const of = (phase: TlsPhase, at: number) => seen(written(style, phase), at)
    assert.deepEqual(await phases([of('1-client-tls', 0), {}, of('plain', 2)]), [
      '1-client-tls',
      '1-client-tls',
      'plain',
    ])
  }
})

test('TLS needs certificates, and --plaintext cannot turn it off', async () => {
  const certified = {
    files: Object.fromEntries(
      (['server', 'peer', 'client'] as const).map(name => [pair(name).certificate, {}]),
    ),
  }
  const problem = (answers: Answers[], plaintext: boolean) =>
    asked(cluster(), answers, ({ members }) => missingCertificates(members, plaintext))
  assert.equal(await problem([certified, certified, certified], false), undefined)
  assert.equal(await problem([], true), undefined)
  const back = await problem([seen(written('file', 'tls'))], true)
  assert.match(back?.message ?? '', /^etcd1 already uses TLS/)
  const bare = await problem([certified], false)
  assert.match(bare?.message ?? '', /^etcd2 has no certificates yet/)
  assert.match(adviceText(bare?.details.next), /05-pki\.ts/)
})

test('02-unit leaves a unit to 04-cluster if it needs a restart or other settings', slowTest(), async () => {
  const inStyle = (style: EtcdStyle) => ({ ...withConfig(), etcd: { ...withConfig().etcd, style } })
  const postponed = async (w: ReturnType<typeof simulate>, style: EtcdStyle) => {
    w.events.length = 0
    await w.run(unit, [], inStyle(style))
    return w.events.flatMap(event => (event.event === 'note' ? remarkText(event) : [])).join()
  }
  assert.match(await postponed(simulate(withConfig()), 'flags'), /depend on the certificates/)
  assert.equal(await postponed(simulate(withConfig()), 'env'), '')
  for (const style of STYLE_NAMES) {
    const other = style === 'file' ? 'env' : 'file'
    const w = await started(inStyle(style))
    assert.match(await postponed(w, other), /etcd is running/)
    w.crash('etcd1')
    assert.match(await postponed(w, other), new RegExp(`etcd1: its settings are still in style ${style}`))
    assert.equal(await postponed(w, style), '')
    assert.deepEqual(w.log, [])
  }
})

test('the unit is not enabled on a member that has not joined', async () => {
  const enables = (answers: Answers[]) =>
    asked(cluster(), answers, ({ members: [first] }) =>
      compare(first!, etcdUnit(first!, 'tls')).then(changes =>
        changes.some(({ how }) => how.includes('enable')),
      ),
    )
  assert.equal(await enables([]), true)
  assert.equal(await enables([{ files: withData(cluster(), 0) }, { files: withData(cluster(), 1) }]), true)
  assert.equal(await enables([{}, { files: withData(cluster(), 1) }]), false)
})

test('a member restarts if a CA file changed after its start', async () => {
  const found = (changed: number, phase: TlsPhase = 'tls') => {
    const { files } = seen(written('file', phase))
    return due(cluster(), written('file', phase), phase, {
      unit: { UnitFileState: 'enabled', ActiveState: 'active' },
      files: { ...files, [startedLink]: { modified: 100.5 }, [clientCaFile]: { modified: changed } },
    })
  }
  assert.deepEqual(await found(100.4), [])
  assert.deepEqual(
    (await found(100.6)).map(({ how, restarts }) => [/CA/.test(how), restarts]),
    [[true, true]],
  )
  assert.deepEqual(await found(100.6, 'plain'), [], 'it reads none')
  assert.deepEqual(await found(Date.now() / 1000 + 9999), [], 'the clock was set back')
})
