import assert from 'node:assert/strict'
import { mkdirSync } from 'node:fs'
import { test } from 'node:test'
import { HEADER } from '../../../../../lib/resources/files.ts'
import { except } from '../../../../../lib/steps/host.ts'
import { strandedClients } from '../../../../../runbooks/etcd/clients/endpoints.ts'
import { configFile } from '../../../../../runbooks/etcd/inventory/paths.ts'
import { emptyCluster } from '../../../../simulation/pki/running-cluster.ts'
import { CLIENTS } from './programs.ts'

const CLIENT = '10.0.0.99:4711'

/** Runs the check while etcd3 leaves or moves. Returns the events as text. */
const change = async (
  connections: Record<string, string>,
  { updated = false, apiserver = false, moves = false } = {},
) => {
  const { w, demo } = emptyCluster({
    loadBalancer: true,
    output: (_, script, member) => {
      const { name, address } = member ?? { name: 'lb1', address: '10.0.0.21' }
      if (script.startsWith('ip -o addr show')) return `1: lo inet 127.0.0.1/8\n2: eth0 inet ${address}/24`
      if (script.startsWith('program_sockets')) return connections[`from ${name}`]
      return script.startsWith('connected') ? connections[name] : undefined
    },
  })
  demo.access = CLIENTS
  if (apiserver) mkdirSync(`${demo.pki.directory}/access/production`, { recursive: true })
  for (const machine of w.machines.values()) machine.runs = true
  if (moves) w.write('etcd3', configFile, `${HEADER}\nadvertise-client-urls: https://10.0.0.53:2379\n`)
  await w.run(({ cluster, check }) => {
    if (moves) Object.assign(cluster.members[2]!, { address: '10.0.0.14', peerAddress: '10.0.0.14' })
    const leaving = moves ? [] : cluster.members.slice(2)
    const staying = { ...cluster, members: except(cluster.members, leaving) }
    return check('Check clients', strandedClients(staying, leaving, updated))
  })
  return JSON.stringify(w.events)
}

test('the last member that a client is connected to neither leaves nor moves without --clients-updated', async () => {
  const refusal = { exit: 5, message: /^Clients on 10.0.0.99 may have no endpoint left without etcd3/ }
  await assert.rejects(change({ etcd3: CLIENT, etcd1: '10.0.0.98:1' }), refusal)
  await assert.rejects(change({ etcd3: CLIENT }, { moves: true }), refusal)
  await change({ etcd3: CLIENT }, { updated: true })
})

test('a client that keeps another endpoint is named in a warning', async () => {
  assert.match(
    await change({ etcd3: CLIENT, etcd1: CLIENT }),
    /Remove etcd3 .* from the endpoints of 10.0.0.99/,
  )
})

test('a client on the leaving member or on a load balancer counts', async () => {
  const local = { etcd3: '127.0.0.1:7', 'from etcd3': '127.0.0.1:7' }
  await assert.rejects(change(local), { exit: 5, message: /^Clients on 10.0.0.13 may have no endpoint/ })
  await change({ ...local, etcd1: '10.0.0.13:8' })
  await change(local, { moves: true })
  const onLoadBalancer = { etcd3: '[::ffff:10.0.0.21]:7', 'from lb1': '10.0.0.21:7', etcd1: '10.0.0.21:9' }
  await assert.rejects(change(onLoadBalancer), { exit: 5, message: /^Clients on 10.0.0.21 / })
})

test('connections of HAProxy or of the member itself do not count as clients', async () => {
  assert.doesNotMatch(await change({ etcd3: '10.0.0.21:1\n[::ffff:10.0.0.13]:2' }), /from the endpoints/)
})

test("a member's connection to its lost address is not a client", async () => {
  assert.doesNotMatch(await change({ etcd3: '10.0.0.53:2' }, { moves: true }), /from the endpoints/)
})

test('a client next to the lost address of a member still stops its move', async () => {
  await assert.rejects(change({ etcd3: '10.0.0.54:2' }, { moves: true }), { exit: 5 })
  const program = { etcd3: '10.0.0.53:2', 'from etcd3': '10.0.0.53:2' }
  await assert.rejects(change(program, { moves: true }), { exit: 5, message: /^Clients on 10.0.0.53 / })
})

test('a kube-apiserver that is not connected anywhere stops the removal', async () => {
  await assert.rejects(change({}, { apiserver: true }), {
    exit: 5,
    message: /^kube-apiserver may have no endpoint/,
  })
  await change({ lb1: CLIENT }, { apiserver: true })
})
