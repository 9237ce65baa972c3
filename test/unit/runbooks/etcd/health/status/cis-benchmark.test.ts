import assert from 'node:assert/strict'
import { test } from 'node:test'
import { permissionRules } from '../../../../../../runbooks/etcd/health/status/cis-benchmark.ts'
import {
  balancerSsl,
  clientCaFile,
  configFile,
  pair,
  peerCaFile,
} from '../../../../../../runbooks/etcd/inventory/paths.ts'
import { adviceText } from '../../../../../simulation/advice.ts'
import { authority } from '../../../../../simulation/pki/fixtures.ts'
import { slowTest } from '../../../../../simulation/slow.ts'
import { config, demo, type Hosts, statusWith, TLS } from './fixture.ts'

const violations = async (hosts: Hosts, spec = demo) =>
  (await statusWith(hosts, spec)).findings.filter(({ kind }) => kind.startsWith('cis-'))
const withFile = (path: string, attributes: object) => ({ etcd1: { files: { [path]: attributes } } })
const withConfig = (text: string, clientCa = '', peerCa = clientCa) => ({
  etcd1: { texts: { [configFile]: text, [clientCaFile]: clientCa, [peerCaFile]: peerCa } },
})

const REPAIRS: Record<string, string> = {
  '/etc/systemd/system/etcd.service': '04-cluster',
  '/etc/etcd/etcd.yaml': '04-cluster',
  '/var/lib/etcd/etcd1.etcd': '03-datadir',
}

test('each file that is too open is reported with the runbook that repairs it', slowTest(), async () => {
  for (const [item, path, maxMode] of permissionRules(demo, demo.members[0]!)) {
    if (!path) continue
    assert.deepEqual(await violations(withFile(path, {})), [])
    const mode = `0${(maxMode | 0o2).toString(8)}`
    const [found, ...others] = await violations(withFile(path, { mode }))
    assert.deepEqual([found?.kind, others], [`cis-${item}`, []])
    assert.equal(adviceText(found?.next), `zx runbooks/${REPAIRS[path] ?? '05-pki'}.ts --limit etcd1`)
    assert.ok(found?.message.startsWith(`${path} on etcd1 is too open, mode ${mode} -> 0`))
    assert.match((await violations(withFile(path, { owner: 'mallory' })))[0]!.message, /owner mallory -> /)
  }
})

const SHARED_KEY = withFile(pair('client').key, { mode: '0640', group: 'ops' })
const NO_AUTH = TLS.replace('true', 'false')

test('adminGroup may read the admin key', async () => {
  assert.deepEqual(await violations(SHARED_KEY, { ...demo, adminGroup: 'ops' }), [])
})

const [CA, PEER_CA] = (await Promise.all([authority(), authority()])).map(({ certificate }) => certificate)

const CASES: [string, Hosts, string][] = [
  ['a stricter mode', withFile(pair('peer').key, { mode: '0400' }), ''],
  ['another group reads the admin key', SHARED_KEY, 'cis-1.1.21'],
  ['the key of a load balancer', { lb1: { files: { [balancerSsl.check]: { mode: '0644' } } } }, 'cis-1.1.21'],
  ['no server key', withConfig(config(TLS.replace('key-file: /k, ', ''))), 'cis-2.1'],
  ['no client authentication', withConfig(config(NO_AUTH)), 'cis-2.2'],
  ['auto-tls', withConfig(config(`${TLS}, auto-tls: true`)), 'cis-2.3'],
  ['no peer TLS', withConfig(config(TLS, '')), 'cis-2.4,cis-2.5'],
  ['no peer authentication', withConfig(config(TLS, NO_AUTH)), 'cis-2.5'],
  ['one CA', withConfig(config(), CA), 'cis-2.7'],
  ['one CA with allowed-cn', withConfig(config(TLS, `${TLS}, allowed-cn: members`), CA), ''],
  ['two CAs', withConfig(config(), CA, PEER_CA), ''],
  ['plain http has its own finding', withConfig(config('', '').replaceAll('https', 'http')), ''],
]
for (const [title, hosts, kinds] of CASES)
  test(`CIS benchmark: ${title}`, async () => {
    assert.equal((await violations(hosts)).map(({ kind }) => kind).join(), kinds)
  })
