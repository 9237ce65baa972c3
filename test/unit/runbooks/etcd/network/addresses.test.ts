import assert from 'node:assert/strict'
import { test } from 'node:test'
import { addressesOf, sourceTowards } from '../../../../../lib/resources/network.ts'
import { inspect } from '../../../../../runbooks/etcd/cluster/state.ts'
import { fileShortage } from '../../../../../runbooks/etcd/health/open-files.ts'
import { sshPorts } from '../../../../../runbooks/etcd/network/firewall/open-ports.ts'
import { fallbackAddress } from '../../../../../runbooks/etcd/network/haproxy-config.ts'
import { otherVirtualIps } from '../../../../../runbooks/etcd/network/other-services.ts'
import { formerPeer } from '../../../../../runbooks/etcd/network/virtual-ip.ts'
import { adviceText } from '../../../../simulation/advice.ts'
import { answering, inventory } from '../../../../simulation/load-balancers.ts'
import { clusterWith } from '../health/status/fixture.ts'

// Each read of an address drops a zone, which can hold any text.

const ZONE = '::1%any-text'
const printing = async (output: string) => (await answering({ 'lb1 output': output })).loadBalancers[0]!

test("a host's own addresses have no zone", async () => {
  const found = await addressesOf(await printing(`1: lo inet6 ${ZONE}/64\n2: eth0 inet6 FD00:0::1/64`))
  assert.deepEqual(found, [{ interface: 'eth0', address: 'fd00::1', prefix: '64' }])
  assert.equal(
    await sourceTowards(await printing(`fd00::2 dev eth0 src ${ZONE} uid 0`), 'fd00::2'),
    undefined,
  )
})

test("HAProxy's fallback address has no zone", async () =>
  assert.equal(await fallbackAddress(await printing(`${ZONE}\n10.0.0.11`), 'etcd1.example'), '10.0.0.11'))

test('another virtual IP has no zone', () =>
  assert.deepEqual(otherVirtualIps(`virtual_ipaddress {\n ${ZONE}\n 10.0.0.80/24\n}`), ['10.0.0.80']))

test('the source of the ssh connection becomes a rule only if it is an address', () => {
  const spec = inventory('firewall: { tool: ufw, ssh: [10.9.0.0/16] }')
  const sources = (source: string) =>
    sshPorts(spec, `connection ${source} 40106 10.0.0.11 22`)[0]!.from!.map(({ address }) => address)
  assert.deepEqual(
    [sources('10.8.0.1').sort(), sources('any')],
    [['10.8.0.1', '10.9.0.0/16'], ['10.9.0.0/16']],
  )
})

test('the client with the most connections is named only without a zone', async () => {
  const advice = async (busiest_client: string) => {
    const outputs = { open_files: '1024 1024', busiest_client }
    const { members } = await inspect(await clusterWith({ etcd1: { outputs } }))
    return adviceText((await fileShortage(members[0]!))!.next)
  }
  assert.match(await advice('10.0.0.99'), /Most come from 10\.0\.0\.99\./)
  assert.doesNotMatch(await advice(ZONE), /Most come from/)
})

test('a former peer with a zone is not probed', async () => {
  const { loadBalancers } = await answering({
    'lb1 text': `unicast_peer {\n ${ZONE}\n}`,
    'lb1 output probe_ports': `${ZONE}/2379 open`,
  })
  assert.equal(await formerPeer(loadBalancers[0]!), undefined)
})
