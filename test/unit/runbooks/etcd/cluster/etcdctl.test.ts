import assert from 'node:assert/strict'
import { mkdirSync } from 'node:fs'
import { type TestContext, test } from 'node:test'
import { sh } from '../../../../../lib/steps/script.ts'
import type { San } from '../../../../../runbooks/etcd/pki/certificate.ts'
import { issue } from '../../../../../runbooks/etcd/pki/issue.ts'
import { authority, NOW, spec } from '../../../../simulation/pki/fixtures.ts'
import { sandbox } from '../../../../simulation/sandbox.ts'
import { slowTest } from '../../../../simulation/slow.ts'

const ca = await authority()
const FILE = 'client-transport-security:\nadvertise-client-urls: https://10.0.0.11:2379\n'

/** The endpoint that etcdctl gets on a member with this server certificate and these settings. */
const endpointFor = async (t: TestContext, sans: San[], settings = FILE) => {
  const { at, read, run, stub, write } = sandbox(t, { '/etc/etcd': 'work' })
  mkdirSync(at('work/ssl/server'), { recursive: true })
  write('work/ssl/server/tls.crt', (await issue(spec({ sans }), ca, NOW)).certificate + ca.certificate)
  write('work/etcd.yaml', settings)
  stub('etcdctl', 'echo "$@"')
  await run([sh`etcdctl member list`])
  return /--endpoints=(\S+)/.exec(read('printed')!)?.[1]
}

test('etcdctl connects to an address that the server certificate covers', async t => {
  assert.equal(await endpointFor(t, ['IP:10.0.0.11', 'IP:127.0.0.1']), 'https://127.0.0.1:2379')
  assert.equal(await endpointFor(t, ['DNS:etcd1', 'DNS:localhost']), 'https://localhost:2379')
  assert.equal(await endpointFor(t, ['IP:10.0.0.11', 'IP:127.0.0.2']), 'https://10.0.0.11:2379')
})

test('the advertised address is found in each style, but not in a comment', async t => {
  for (const settings of [
    '# ETCD_ADVERTISE_CLIENT_URLS="http://localhost:2379"\nETCD_CERT_FILE="a"\nETCD_ADVERTISE_CLIENT_URLS="http://[fd00::1]:2379,https://[fd00::1]:2379"\n',
    '  --cert-file=a \\\n  "--advertise-client-urls=https://[fd00::1]:2379" \\\n',
  ])
    assert.equal(await endpointFor(t, ['IP:fd00::1'], settings), 'https://[fd00::1]:2379')
})

test(
  'etcdctl uses the port of the settings, which differs from the inventory during a rollback',
  slowTest(),
  async t => {
    for (const [settings, port] of [
      ['# listen-client-urls: http://a:1\nlisten-client-urls: http://[::]:2479,https://[::]:2479\n', 2479],
      ['ETCD_LISTEN_CLIENT_URLS="http://0.0.0.0:2479"\n', 2479],
      ['  "--listen-client-urls=http://0.0.0.0:2479" \\\n', 2479],
      // An unmanaged file of another style can be left over.
      ['ETCD_LISTEN_CLIENT_URLS=http://a:4001\n--listen-client-urls=http://0.0.0.0:2379\n', 2379],
    ] as const)
      assert.equal(await endpointFor(t, ['IP:127.0.0.1'], settings), `http://127.0.0.1:${port}`)
  },
)

test('etcdctl is found next to the etcd of a unit in any directory', async t => {
  const { at, read, run, stub } = sandbox(t)
  stub('systemctl', `echo 'ExecStart={ path=${at('work')}/etcd ; argv[]=${at('work')}/etcd --name=a }'`)
  stub('etcdctl', 'echo next to etcd', 'work')
  stub('etcdctl', 'echo on PATH')
  await run([sh`etcdctl_with member list`])
  assert.equal(read('printed'), 'next to etcd\n')
})

test('a request about users ends with an error, although etcdctl ignores its timeout there', async t => {
  const { read, run, stub } = sandbox(t)
  stub('etcdctl', 'echo "$@"')
  stub('timeout', 'exit 124')
  const { code, stderr } = await run([sh`etcdctl_with --endpoints=a role list`])
  assert.deepEqual([code, /deadline exceeded/.test(stderr)], [1, true])
  await run([sh`etcdctl_with --endpoints=a get role`])
  assert.match(read('printed')!, /get role/)
})

test('the scratch etcd is asked on loopback, which a provided certificate may not cover', async t => {
  const { read, run, stub, write } = sandbox(t, { '/etc/etcd': 'work' })
  write('work/etcd.yaml', FILE)
  stub('systemctl', 'echo 7')
  stub('nsenter', 'shift 3; exec "$@"')
  stub('etcdctl', 'echo "$@"')
  await run([sh`scratch_etcdctl get a`])
  assert.match(read('printed')!, /https:..127.0.0.1:2379.*--insecure-skip-tls-verify/)
})
