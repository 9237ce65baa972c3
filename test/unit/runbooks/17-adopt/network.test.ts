import assert from 'node:assert/strict'
import { existsSync, writeFileSync } from 'node:fs'
import { test } from 'node:test'
import adopt from '../../../../runbooks/17-adopt.ts'
import { DEBIAN, discovery, unmanaged, withVariables } from './fixture.ts'

const [LOGIN, PRIVATE] = ['10.0.0.11', '192.168.0.5']
const HOST = {
  'ip -o addr': `2: eth0    inet ${LOGIN}/24\n3: eth1    inet ${PRIVATE}/24`,
  resolve_names: `db1 127.0.1.1\nmaster ${LOGIN}`,
  'ss -Hltnp': 'LISTEN 0 128 *:2382 *:* users:(("exporter",pid=99,fd=3))',
}

const oneMember = (listens: string, advertises = listens, peer = PRIVATE, port = 2379) => {
  const setup = withVariables(DEBIAN, {
    LISTEN_CLIENT_URLS: `http://${listens}:${port}`,
    ADVERTISE_CLIENT_URLS: `http://${advertises}:${port}`,
    LISTEN_PEER_URLS: `http://${peer}:2380`,
  })
  return unmanaged(n => ({ ...setup(n), size: 1 }), HOST)
}

for (const [listens, advertises, expected] of [
  [PRIVATE, PRIVATE, PRIVATE],
  [PRIVATE, 'localhost', PRIVATE],
  [PRIVATE, 'db1', PRIVATE],
  ['0.0.0.0', PRIVATE, PRIVATE],
  ['0.0.0.0', 'db1', 'db1'],
  ['0.0.0.0', 'master', LOGIN],
  ['0.0.0.0', 'unknown', LOGIN],
  ['0.0.0.0', '203.0.113.5', LOGIN],
] as const)
  test(`--from writes ${expected} for a member that listens on ${listens}, and advertises ${advertises}`, async () => {
    const w = oneMember(listens, advertises)
    const { run, clusters } = discovery(w)
    await run()
    const { address, peerAddress } = clusters()[0]!.members[0]!
    assert.deepEqual([address, peerAddress], [expected, PRIVATE])
    assert.equal(JSON.stringify(w.events).includes(`HostName ${LOGIN}`), expected !== LOGIN)
  })

test('--from asks before it writes an address that the host has chosen', async () => {
  const w = oneMember(PRIVATE)
  w.closeTerminal()
  const { run, file } = discovery(w)
  await assert.rejects(run(), { exit: 2 })
  assert.ok(!existsSync(file))
})

test('--from chooses a metrics port that neither etcd nor another program needs', async () => {
  const { run, clusters } = discovery(oneMember(LOGIN, LOGIN, LOGIN, 2381))
  await run()
  assert.equal(clusters()[0]!.etcd.metricsPort, 2383)
})

for (const [clients, peers, address, message] of [
  [PRIVATE, LOGIN, LOGIN, /would listen for clients on 10.0.0.11/],
  [LOGIN, PRIVATE, LOGIN, /would listen for peers on 10.0.0.11/],
  ['0.0.0.0', 'localhost', LOGIN, /^etcd1 would listen for peers/],
  [LOGIN, LOGIN, 'db1', /would listen for clients on all interfaces/],
  ['127.0.0.1', 'localhost', LOGIN, /serves clients only on loopback/],
] as const)
  test(`an adoption opens no new network: ${message.source}`, async () => {
    const w = oneMember(clients, clients, peers)
    const inventory = { ...w.spec, members: [{ ...w.spec.members[0]!, address }] }
    await assert.rejects(w.run(adopt, ['--yes', '--allow-downtime'], inventory), { exit: 5, message })
    assert.deepEqual(w.log, [])
  })

test('--from keeps a peer port on loopback, and the inventory then refuses a second member', async () => {
  const { run, clusters, file, text } = discovery(oneMember('0.0.0.0', LOGIN, 'localhost'))
  await run()
  assert.equal(clusters()[0]!.members[0]!.peerAddress, '127.0.0.1')
  writeFileSync(file, text().replace('members:\n', '$&      second: 10.0.0.12\n'))
  assert.throws(clusters, /other members cannot reach node1/)
})

test('with monitoring.from, an adoption needs members that already serve metrics to the network', async () => {
  const dryRun = (variables: Record<string, string>) => {
    const w = unmanaged(withVariables(DEBIAN, variables))
    return w.run(adopt, ['--dry-run'], {
      ...w.spec,
      monitoring: { ...w.spec.monitoring, from: ['10.0.0.99'] },
    })
  }
  await assert.rejects(dryRun({}), /would listen for metrics on 10.0.0.11/)
  await assert.rejects(dryRun({ LISTEN_METRICS_URLS: 'http://127.0.0.1:2381' }), /would listen for metrics/)
  await dryRun({ LISTEN_METRICS_URLS: 'http://0.0.0.0:2381' })
})
