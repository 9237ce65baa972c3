import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import access from '../../../../runbooks/13-client-access.ts'
import { demotionRisk } from '../../../../runbooks/etcd/clients/patroni.ts'
import { missingAuth } from '../../../../runbooks/etcd/clients/users.ts'
import { inspect } from '../../../../runbooks/etcd/cluster/state.ts'
import { call, sandbox } from '../../simulation/sandbox.ts'
import { CLIENTS } from './programs.ts'
import { site } from './site.ts'

const clustersIn = (names: string[]) =>
  names.flatMap(name => [`/service/${name}/config`, `/service/${name}/initialize`])
const numbered = (length: number) => Array.from({ length }, (_, at) => `fake${at}`)

/** The lines that a shell function prints. The stub of etcdctl can read `text` from the file `$TEXT`. */
const printed = async (t: TestContext, words: string[], etcdctl: string, text = '') => {
  const box = sandbox(t)
  box.write('text', text)
  box.stub('etcdctl', etcdctl)
  assert.equal((await box.run([call(words)], { TEXT: box.at('text') })).code, 0)
  return box.read('printed')!.trimEnd().split('\n')
}

test('a list of keys stays small, and says if a cluster may be missing', async t => {
  const real = ['/service/pg/initialize', '/service/pg/config', '/service/pg/leader']
  for (const words of [['client_keys'], ['patroni_keys', '/service/\n/db/', 'etcdctl']]) {
    const list = (keys: string[], end = '') =>
      printed(t, words, `cat "$TEXT"; ${end}`, `${[...keys, ...real.toSorted()].join('\n\n')}\n`)
    const others = numbered(6000).flatMap(name => [`/apisix/routes/${name}`, `/app/${name}/config`])
    const found = await list([...others, ...clustersIn(['a'.repeat(140_000)])])
    assert.ok(found.length < 9, `${found.length} lines`)
    assert.deepEqual(found, ['/apisix/', ...real, 'complete'])
    const flood = await list(clustersIn(numbered(6000)))
    assert.deepEqual([flood.length, flood.at(-1)], [5001, 'incomplete'])
    assert.equal((await list([], 'echo complete; false')).at(-1), 'incomplete')
    assert.equal((await list([], 'echo Error: no leader >&2; false')).at(-2), 'Error: no leader')
  }
})

test('a large value or a failed read affects only its own cluster', async t => {
  const etcdctl =
    'case $* in */large/*) cat "$TEXT" ;; */failed/*) printf "log\\nError: x\\n" >&2 ;; *) echo {} ;; esac'
  const words = ['patroni_values', '/large/\n/failed/\n/real/', 'etcdctl']
  const lines = await printed(t, words, etcdctl, 'a'.repeat(2e6))
  assert.deepEqual(
    lines.map(line => line.length),
    [200_000, 200_000, 8, 8, 2, 2],
  )
})

const nested = `${'['.repeat(50_000)}${']'.repeat(50_000)}`
const deepValue = JSON.stringify({
  kvs: [{ value: btoa(`{"retry_timeout":${nested},"version":${nested}}`) }],
})

for (const [what, names, values, expected] of [
  ['a long prefix', ['a'.repeat(140_000)], '', /^none$/],
  ['a large value', ['pg'], '{"kvs":[{"value":"aaa\n{}', /^warn Cannot read .*\(\/service\/pg\/\)$/],
  ['too many nodes', ['pg'], '{}\n{"kvs":[],"more":true}', /^warn Cannot read/],
  ['a deeply nested value', ['pg'], `${deepValue}\n${deepValue}`, /^warn In rare cases/],
  ['too many clusters', numbered(2000), '{}\n'.repeat(4000), /^warn Cannot read .* and 1790 more\)$/],
] as const)
  test(`${what} does not stop a restart`, async () => {
    const { w, scan } = await site({
      query: (_, query) => (/patroni_values|get --prefix/.test(query) ? values : undefined),
    })
    scan.keys = Object.fromEntries(clustersIn([...names]).map(key => [key, {}]))
    await w.run(async ({ cluster }) => {
      const risk = await demotionRisk(await inspect(cluster), false)
      assert.match(risk ? `${risk.level} ${risk.message}` : 'none', expected)
    })
  })

test('with a Patroni that cannot be read, authentication needs --clients-updated, and later runs warn', async () => {
  const { w, demo, scan, etcd } = await site({
    query: (_, query) => (/patroni_values|get --prefix/.test(query) ? '' : undefined),
  })
  demo.access = CLIENTS
  scan.keys = Object.fromEntries(clustersIn(['pg']).map(key => [key, {}]))
  await assert.rejects(w.run(access), { exit: 5, message: /^Cannot read the state of Patroni/ })
  for (const words of [['--clients-updated'], []]) {
    w.events.length = 0
    await w.run(access, words)
    assert.match(JSON.stringify(w.events), /Cannot read the state of Patroni/)
  }
  assert.equal(etcd.on, true)
})

for (const script of ['patroni_keys', 'patroni_values', 'auth_state'])
  test(`if ${script} fails, the warning has the error of etcdctl`, async () => {
    const error = 'Error: etcdserver: too many requests'
    const { w, demo, scan } = await site({
      query: (_, query) => (query.includes(script) ? error : undefined),
    })
    demo.access = CLIENTS
    scan.keys = Object.fromEntries(clustersIn(['pg']).map(key => [key, {}]))
    await w.run(async ({ cluster }) => {
      const problem = (await demotionRisk(await inspect(cluster), false)) ?? (await missingAuth(cluster))
      assert.equal(problem?.details.output, error)
    })
  })
