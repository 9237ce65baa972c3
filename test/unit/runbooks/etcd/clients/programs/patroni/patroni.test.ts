import assert from 'node:assert/strict'
import { mkdirSync, writeFileSync } from 'node:fs'
import { open } from 'node:fs/promises'
import { type TestContext, test } from 'node:test'
import access from '../../../../../../../runbooks/13-client-access.ts'
import { demotionRisk } from '../../../../../../../runbooks/etcd/clients/programs/patroni/stop.ts'
import { missingAuth } from '../../../../../../../runbooks/etcd/clients/users.ts'
import { inspect } from '../../../../../../../runbooks/etcd/cluster/state.ts'
import { site } from '../../../../../../simulation/clients.ts'
import { call, sandbox } from '../../../../../../simulation/sandbox.ts'
import { slowTest } from '../../../../../../simulation/slow.ts'
import { CLIENTS } from '../../programs.ts'

const clustersIn = (names: string[]) =>
  names.flatMap(name => [`/service/${name}/config`, `/service/${name}/initialize`])
const numbered = (length: number) => Array.from({ length }, (_, at) => `fake${at}`)

/** etcd's form of a key and its value (mvccpb.KeyValue). */
const stored = (key: string, value = 'x') => {
  const length = key.length < 128 ? [key.length] : [128 + (key.length % 128), key.length >> 7]
  return Buffer.from(`\0\x01_\0\n${String.fromCharCode(...length)}${key}\x10\x02*\x01${value}`, 'latin1')
}

/**
 * The lines that a shell function prints. The stub of etcdctl can read `text` from the file `$TEXT`.
 * This process stands for etcd, and has `database` open.
 */
const printed = async (t: TestContext, words: string[], etcdctl: string, text = '', database?: Buffer[]) => {
  const box = sandbox(t)
  box.write('text', text)
  box.stub('etcdctl', etcdctl)
  box.stub('systemctl', `echo ${process.pid}`)
  mkdirSync(box.at('member/snap'), { recursive: true })
  writeFileSync(box.at('member/snap/db'), Buffer.concat(database ?? []))
  const file = await open(box.at(database ? 'member/snap/db' : 'text'))
  assert.equal((await box.run([call(words)], { TEXT: box.at('text') }).finally(() => file.close())).code, 0)
  return box.read('printed')!.trimEnd().split('\n')
}

const SEARCH = ['client_keys', '/service/\n/db/', 'etcdctl']

test('a list of keys stays small, and says if a cluster may be missing', slowTest(), async t => {
  const real = ['/service/pg/initialize', '/service/pg/config', '/service/pg/leader']
  const list = (keys: string[], end = '') =>
    printed(t, SEARCH, `cat "$TEXT"; ${end}`, `${[...keys, ...real.toSorted()].join('\n\n')}\n`, [])
  const others = numbered(6000).flatMap(name => [`/apisix/routes/${name}`, `/app/${name}/config`])
  const found = await list([...others, ...clustersIn(['a'.repeat(140_000)])])
  assert.ok(found.length < 9, `${found.length} lines`)
  assert.deepEqual(found, ['/apisix/', ...real, 'complete'])
  const flood = await list(clustersIn(numbered(6000)))
  assert.deepEqual([flood.length, flood.at(-1)], [5001, 'incomplete'])
  assert.equal((await list([], 'echo complete; false')).at(-1), 'incomplete')
  assert.equal((await list([], 'echo Error: no leader >&2; false')).at(-2), 'Error: no leader')
})

/** `etcdctl get` for the sorted keys in `$TEXT`. */
const GET = `
  while [ "\${1#/}" = "$1" ]; do shift; done
  awk -v from="$1" -v to="\${2-$1~}" '$0 >= from && $0 < to' "$TEXT"`

test('the search finds current keys under any prefix, and lists no others', slowTest(), async t => {
  // The length of a key can look like a slash, and can need two bytes.
  const prefixes = ['/postgresql-common/15-main/', '/a/b/c/d/', `/${'s'.repeat(35)}/`, `/${'l'.repeat(150)}/`]
  const patroni = prefixes.flatMap(prefix => [`${prefix}initialize`, `${prefix}config`])
  const current = [...patroni, '/k8s/namespaces/kube-system', '/edge/plugin_metadata/']
  const database = [
    ...[...current, ...current, '/deleted/pg/initialize', '/app/initialized'].map(key => stored(key)),
    stored('/app/text', 'see /in/a/value/initialize'),
  ]
  const search = (etcdctl: string) => printed(t, SEARCH, etcdctl, current.toSorted().join('\n'), database)
  assert.deepEqual(await search(GET), [...current, 'complete'])
  assert.equal((await search(`case $* in */app/* | */in/* | *' / '*) exit 1 ;; esac`)).at(-1), 'complete')
  assert.equal((await search('case $* in */a/b/*) exit 1 ;; esac')).at(-1), 'incomplete')
})

test('without the database file, the search is incomplete, but covers the known namespaces', async t => {
  const found = await printed(t, SEARCH, GET, '/db/pg/config\n/db/pg/initialize')
  assert.deepEqual(found, ['/db/pg/initialize', '/db/pg/config', 'incomplete'])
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

test(
  'with a Patroni that cannot be read, authentication needs --clients-updated, and later runs warn',
  slowTest(),
  async () => {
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
  },
)

for (const script of ['client_keys', 'patroni_values', 'auth_state'])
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
