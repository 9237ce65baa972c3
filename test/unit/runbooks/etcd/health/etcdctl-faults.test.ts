import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as paths from '../../../../../runbooks/etcd/inventory/paths.ts'
import { remarkText } from '../../../../simulation/advice.ts'
import { call, sandbox } from '../../../../simulation/sandbox.ts'
import { demo, type Overrides, statusWith } from './status/fixture.ts'

/** The urgent findings, if etcd2 answers at its address, but the etcdctl of the runbooks fails. */
const findingsWith = async (error: string, own: Overrides = {}, spec = demo) => {
  const etcd2 = { ...own, outputs: { etcdctl_error: error, ...own.outputs } }
  const { findings } = await statusWith({ etcd2 }, spec)
  return findings.filter(({ level }) => level === 'fail').map(remarkText)
}
const TIMEOUT = 'Error: context deadline exceeded'
const HAS_FILES = { files: { [paths.pair('client').certificate]: {}, [paths.clientCaFile]: {} } }

for (const [error, finding] of [
  [
    'x509: certificate is valid for 10.0.0.12, not 127.0.0.1',
    /its certificate: .* not 127.0.0.1\n.*\n.*05-pki/,
  ],
  [
    'remote error: tls: expired certificate',
    /rejects the admin certificate: expired certificate\n.*\n.*05-pki/,
  ],
  ['Error: etcdserver: permission denied', /not an etcd user with the role root\n.*\n.*05-pki/],
  ['Error: rpc error: code = Unknown desc = auth: user not found', /not an etcd user with the role root/],
  ['there is no etcdctl on this host', /no etcdctl on its host\n.*01-install/],
  ['dial tcp 127.0.0.1:2379: connect: connection refused', /port 2379 is closed\n.*\n.*all.ts/],
  [TIMEOUT, /cannot be queried: Error: context deadline exceeded\n.*journalctl/],
] as const)
  test(`status is not healthy if etcdctl fails with: ${error}`, async () => {
    const findings = await findingsWith(error, HAS_FILES)
    assert.equal(findings.length, 1)
    assert.match(findings[0]!, finding)
  })

test('a provided admin certificate without the role root must be replaced by the operator', async () => {
  const spec = { ...demo, pki: { ...demo.pki, from: '/certificates' } }
  const [finding] = await findingsWith('Error: etcdserver: permission denied', {}, spec)
  assert.match(finding!, /common name root into \/certificates, then install it:\n.*05-pki/)
})

test('a hung disk is not a fault of etcdctl', async () => {
  const findings = await findingsWith(TIMEOUT, { outputs: { probe_commit: 'stalled' } })
  assert.match(findings.join(), /^etcd2 answers, but cannot commit writes/)
})

test('etcdctl_error prints nothing if etcd only refuses the revision', async t => {
  const { run, stub, read } = sandbox(t)
  stub('systemctl', ':')
  for (const [error, printed] of [
    ['mvcc: required revision is a future revision', ''],
    ['permission denied', 'Error: etcdserver: permission denied\n'],
  ]) {
    stub('etcdctl', `echo 'Error: etcdserver: ${error}' >&2; exit 1`)
    assert.equal((await run([call(['etcdctl_error'])])).code, 0)
    assert.equal(read('printed'), printed)
  }
})
