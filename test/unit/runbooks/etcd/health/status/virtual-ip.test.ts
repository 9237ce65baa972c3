import assert from 'node:assert/strict'
import { test } from 'node:test'
import { MANAGED } from '../../../../../../lib/resources/files.ts'
import { keepalivedConfig } from '../../../../../../runbooks/etcd/inventory/paths.ts'
import { demo, type Hosts, lb1, NO_SSH, statusWith } from './fixture.ts'

const two = { ...demo, loadBalancers: [lb1, { ...lb1, name: 'lb2', machine: 'lb2', address: '10.0.0.22' }] }
const spec = { ...two, virtualAddress: { address: '10.0.0.20', prefix: 32, routerId: 20 } }

const setUpFor = (address: string) => ({
  texts: { [keepalivedConfig]: `# ${MANAGED}\n  ${address}/32 dev eth0\n` },
})
const STANDBY = setUpFor('10.0.0.20')
const HOLDER = { ...STANDBY, outputs: { 'ip -o addr': '2: eth0    inet 10.0.0.20/32 scope global eth0' } }
const STOPPED = { ...STANDBY, units: { 'keepalived.service': { ActiveState: 'inactive' } } }

test('the summary and the rows name the only holder of the virtual IP', async () => {
  const { findings, summary, loadBalancers } = await statusWith({ lb1: STANDBY, lb2: HOLDER }, spec)
  assert.equal(findings.map(({ kind }) => kind).join(), 'no-backup')
  assert.match(summary, /10\.0\.0\.20 is on lb2\. /)
  assert.equal(loadBalancers.map(row => row.holdsVirtualAddress).join(), 'false,true')
  assert.doesNotMatch((await statusWith({ lb1: HOLDER, lb2: HOLDER }, spec)).summary, /10\.0\.0\.20/)
})

const CASES: [string, Hosts, string][] = [
  ['no holder', { lb1: STANDBY, lb2: STANDBY }, 'fail virtual-address -'],
  ['two holders', { lb1: HOLDER, lb2: HOLDER }, 'fail virtual-address -'],
  ['an unreachable host may hold it', { lb1: STANDBY, lb2: NO_SSH }, 'fail host-unreachable lb2'],
  ['the standby is stopped', { lb1: HOLDER, lb2: STOPPED }, 'fail keepalived-down lb2'],
  ['the standby is not set up', { lb1: HOLDER }, 'warn virtual-address-not-set-up lb2'],
  ['another address', { lb1: HOLDER, lb2: setUpFor('10.0.0.9') }, 'warn virtual-address-not-set-up lb2'],
]
for (const [title, hosts, expected] of CASES)
  test(`status of the virtual IP: ${title}`, async () => {
    const { findings } = await statusWith(hosts, spec)
    const lines = findings.map(({ level, kind, host = '-' }) => `${level} ${kind} ${host}`)
    assert.deepEqual(lines, [expected, 'warn no-backup -'])
  })

test('a virtual IP that was removed from the inventory is a warning', async () => {
  const { findings, loadBalancers } = await statusWith({ lb1: HOLDER }, two)
  const { level, kind, host } = findings[0]!
  assert.deepEqual([level, kind, host], ['warn', 'virtual-address-left', 'lb1'])
  assert.equal(loadBalancers[0]?.holdsVirtualAddress, undefined)
})
