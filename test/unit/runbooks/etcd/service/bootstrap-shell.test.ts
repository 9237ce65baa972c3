import assert from 'node:assert/strict'
import { mkdirSync, rmSync } from 'node:fs'
import { type TestContext, test } from 'node:test'
import { redact } from '../../../../../lib/output/redact.ts'
import { render } from '../../../../../lib/steps/script.ts'
import type { ClusterSpec } from '../../../../../runbooks/etcd/inventory/cluster.ts'
import { requestToken } from '../../../../../runbooks/etcd/service/discovery.ts'
import { cluster } from '../../../../simulation/cluster-spec.ts'
import { asked } from '../../../../simulation/fake-members.ts'
import { loaded, withLines } from '../../../../simulation/inventory.ts'
import { sandbox, sent } from '../../../../simulation/sandbox.ts'
import { simulate } from '../../../../simulation/simulation.ts'
import { CHAIN, PLAINTEXT } from '../../../../simulation/started.ts'

const V2 = { discoveryUrl: 'http://r/v2/keys/d' }
const V3 = { version: '3.6.14', discoveryEndpoints: ['https://r:2379'] }
const request = (etcd: Partial<ClusterSpec['etcd']>) =>
  asked(cluster(etcd), [], ({ members }) => requestToken(members[0]!))

/** A host whose curl prints this text. `asked` has the requests, and `token` the saved token. */
const host = (t: TestContext, answer: string, code = 0) => {
  const box = sandbox(t, { '/var/lib/etcd/': 'work/', '/opt/etcd/3.6.14': 'stubs' })
  box.stub('curl', `echo "$*" >>"${box.at('asked')}"; printf '%s' '${answer}'; exit ${code}`)
  box.stub('systemctl', `echo "$*" >>"${box.at('asked')}"`)
  return {
    ...box,
    make: async (etcd: Partial<ClusterSpec['etcd']>) => box.run([await request(etcd)]),
    token: () => box.read('work/etcd1.etcd.bootstrapping'),
  }
}

test('the token of a discovery service is stored', async t => {
  const { make, token, read } = host(t, 'https://d.example.com/3e86b5_a-1')
  const { code, stderr } = await make({ discoveryUrl: 'https://d.example.com' })
  assert.equal(code, 0, stderr)
  assert.equal(token(), 'https://d.example.com/3e86b5_a-1')
  assert.match(read('asked') ?? '', /https:\/\/d\.example\.com\/new\?size=3$/m)
})

test('an answer that is not a token is not stored', async t => {
  for (const answer of ['', 'Unable to generate token', '<html>https://d/x</html>', 'https://d/a b']) {
    const { make, token } = host(t, answer)
    const { code, stderr } = await make({ discoveryUrl: 'https://d' })
    assert.equal(code, 1)
    assert.match(stderr, /https:\/\/d does not answer like a discovery service/)
    assert.equal(token(), undefined)
  }
})

test('each v2 token is a new directory with the cluster size', async t => {
  const { make, token, read } = host(t, '')
  const names = new Set<string | undefined>()
  for (let n = 0; n < 3; n++) {
    assert.equal((await make(V2)).code, 0)
    assert.match(token() ?? '', /^http:\/\/r\/v2\/keys\/d\/[0-9a-f]{32}$/)
    assert.ok(read('asked')?.includes(`-X PUT -d value=3`))
    assert.ok(read('asked')?.includes(`${token()}/_config/size`))
    names.add(token())
  }
  assert.equal(names.size, 3)
})

test('a v3 token is registered with etcdctl, and a refused token is not stored', async t => {
  const { make, token, stub, read, at } = host(t, '', 22)
  stub('etcdctl', `echo "$*" >>"${at('asked')}"`)
  assert.equal((await make(V3)).code, 0)
  assert.match(token() ?? '', /^[0-9a-f]{32}$/)
  assert.ok(
    read('asked')?.includes(`--endpoints=https://r:2379 put /_etcd/registry/${token()}/_config/size 3`),
  )
  const before = token()
  assert.match((await make(V2)).stderr, /did not accept a token/)
  stub('etcdctl', 'echo refused >&2; exit 1')
  assert.match((await make(V3)).stderr, /refused\nno token from the registry/)
  assert.equal(token(), before)
})

test('the record does not take the shell variable of the token for a secret', async () => {
  for (const etcd of [{ discoveryUrl: 'https://d' }, V2, V3]) {
    const { text } = render(await request(etcd))
    assert.equal(redact(text), text)
  }
})

test('the stop before a new token never stops a member with a write-ahead log', async t => {
  const inventory = loaded(
    withLines('etcd: { version: 3.6.17, discovery: token, discoveryUrl: "https://d" }'),
  )[0]!
  const w = simulate(inventory, { functions: { curl: () => ({ stdout: 'https://d/1' }) } })
  for (const machine of w.machines.values()) machine.whileDown = { ActiveState: 'failed' }
  await w.run(CHAIN, PLAINTEXT)
  const { run, at, read } = host(t, '')
  const stop = () => run([sent(w, 'has formed meanwhile')])
  assert.equal((await stop()).code, 0)
  assert.match(read('asked') ?? '', /^stop etcd\.service$/m)
  rmSync(at('asked'))
  mkdirSync(at('work/etcd1.etcd/member/wal'), { recursive: true })
  const { code, stderr } = await stop()
  assert.equal(code, 1)
  assert.match(stderr, /has formed meanwhile/)
  assert.equal(read('asked'), undefined)
})
