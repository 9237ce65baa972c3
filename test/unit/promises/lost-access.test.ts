import assert from 'node:assert/strict'
import { test } from 'node:test'
import { HEADER } from '../../../lib/resources/files.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { settingsFiles } from '../../../runbooks/04-cluster.ts'
import pki from '../../../runbooks/05-pki.ts'
import haproxy from '../../../runbooks/07-haproxy.ts'
import adopt from '../../../runbooks/17-adopt.ts'
import remove from '../../../runbooks/19-remove.ts'
import { inspectMember } from '../../../runbooks/etcd/cluster/state.ts'
import { haproxyConfig, keepalivedConfig, pair } from '../../../runbooks/etcd/inventory/paths.ts'
import { hasCheckCertificate, inventory, simulateServices } from '../../simulation/load-balancers.ts'
import { needs } from '../../simulation/needs.ts'
import { providedCertificates } from '../../simulation/pki/openssl.ts'
import { emptyCluster, runningCluster } from '../../simulation/pki/running-cluster.ts'
import { running } from '../../simulation/removal.ts'
import type { simulate } from '../../simulation/simulation.ts'
import { KUBESPRAY, unmanaged } from '../runbooks/17-adopt/fixture.ts'

type World = ReturnType<typeof simulate>

/** The warnings above the first question of a run. No host may change before that question. */
const warningsAtQuestion = async (w: World, ...command: Parameters<World['run']>) => {
  w.log.length = w.events.length = 0
  w.onAsked(() => assert.fail('no answer'))
  await assert.rejects(w.run(...command), /no answer/)
  assert.deepEqual(w.log, [])
  return w.events.flatMap(event => (event.event === 'warning' ? event.message : [])).join('\n')
}

test('an admin certificate with another common name names the old user', needs('openssl'), async () => {
  const { w, demo, folder } = emptyCluster()
  const { certs } = providedCertificates(folder)
  demo.pki.from = certs.at('.')
  await w.run(pki)
  certs.client('operator')
  w.write('etcd2', pair('client').certificate, certs.read('operator.pem'))
  assert.match(await warningsAtQuestion(w, pki), /^etcd2: .* log in as the user operator$/m)
})

test('a group gains the admin key without a question, and loses it only after a question', async () => {
  const { w, demo } = await runningCluster()
  await w.run(pki, [], { ...demo, adminGroup: 'etcd' })
  assert.deepEqual(w.asked, [])
  for (const adminGroup of [undefined, 'operators'])
    assert.match(await warningsAtQuestion(w, pki, [], { ...demo, adminGroup }), /work for the group etcd$/m)
})

test('the client CA leaves the system trust store only after a question', needs('openssl'), async () => {
  let store = ''
  const { w } = await runningCluster({
    output: (_, script) => (script.startsWith('read_trust_store') ? store : undefined),
  })
  store = providedCertificates().certs.read('ca.pem')
  assert.match(await warningsAtQuestion(w, pki), /no longer find the client CA in the system trust store/)
})

for (const [style, peerAddress] of [
  ['file', '10.0.0.12'],
  ['flags', '10.0.0.42'],
] as const)
  test(`a new address names the old one, in style ${style} with the peer address ${peerAddress}`, async () => {
    const { w, demo } = await runningCluster({ style })
    Object.assign(demo.members[1]!, { address: '10.0.0.42', peerAddress })
    const configure = ({ ensure, members }: Run) =>
      ensure('Configure', members, async host => settingsFiles(await inspectMember(host), 'tls'))
    assert.match(
      await warningsAtQuestion(w, configure),
      /^etcd2: etcd will no longer serve at 10\.0\.0\.12$/m,
    )
  })

test('the statistics page leaves its port only after a question, and a dry run names a lost port', async () => {
  const w = simulateServices(inventory(), { ...hasCheckCertificate('lb1'), ...hasCheckCertificate('lb2') })
  for (const statsPort of [0, 8404, 8404, 9000, 0])
    await w.run(haproxy, [], inventory(`haproxy: { statsPort: ${statsPort} }`))
  assert.deepEqual(
    w.asked.map(question => /127\S+/.exec(question)?.[0]),
    ['127.0.0.1:8404', '127.0.0.1:9000'],
  )
  await w.run(haproxy, ['--dry-run'], inventory('haproxy: { statsPort: 0, port: 2479 }'))
  assert.match(JSON.stringify(w.events), /Clients at 10.0.0.21:2379 [^"]* no answer/)
})

test(
  '17 names what the old server certificate covers, and the new one does not',
  needs('openssl'),
  async () => {
    const w = unmanaged(KUBESPRAY)
    const { certs, demo } = providedCertificates()
    certs.member('old', { sans: ['10.0.0.12', 'old.example.com'] })
    w.write('etcd2', '/etc/ssl/etcd/ssl/member-node2.pem', certs.read('old.pem'))
    const warnings = await warningsAtQuestion(w, adopt, [], {
      ...w.spec,
      pki: demo({ guardPeers: false }).pki,
    })
    assert.match(warnings, /^etcd2: .* connect to old\.example\.com$/m)
  },
)

test('19 names the services that were added to managed files', async () => {
  const w = await running()
  const listener = 'listen postgres\n    bind *:5000\n'
  w.write('etcd2', haproxyConfig, listener)
  w.write('etcd3', haproxyConfig, `${HEADER}\n${listener}`)
  w.write('etcd3', keepalivedConfig, `${HEADER}\nstatic_ipaddress {\n  10.0.0.99\n}\n`)
  assert.deepEqual((await warningsAtQuestion(w, remove)).match(/.*stop serving.*/g), [
    'etcd3 will also stop serving postgres (*:5000) and 10.0.0.99.',
  ])
})
