import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { parse } from 'yaml'
import { load } from '../../../../../../runbooks/etcd/inventory/load.ts'
import { inventory } from '../../../../../../runbooks/etcd/inventory/schema/inventory.ts'
import type { Keys, Section } from '../../../../../../runbooks/etcd/inventory/value-types.ts'
import { example, jsonSchema } from '../../../../../docs/inventory-example.ts'
import { loaded } from '../../../../../simulation/inventory.ts'

const root = new URL('../../../../../../', import.meta.url)
const file = (name: string) => readFileSync(new URL(name, root), 'utf8')
const uncommented = example().replace(/^( *)#(?=\w+:)/gm, '$1')
const STALE = 'run: npm run docs'

test('hosts.example.yaml is up to date', () => assert.equal(file('hosts.example.yaml'), example(), STALE))

test('docs/hosts.schema.json is up to date', () =>
  assert.equal(file('docs/hosts.schema.json'), jsonSchema(), STALE))

test('The example loads without warnings', () => {
  const [cluster] = load(new URL('hosts.example.yaml', root).pathname)
  assert.deepEqual(
    cluster!.warnings.filter(({ message }) => !message.includes('can be changed by other users')),
    [],
  )
})

for (const name of ['production', 'patroni', 'kubernetes'])
  test(`examples/${name}.yaml loads without warnings`, () =>
    assert.deepEqual(loaded(file(`examples/${name}.yaml`))[0]!.warnings, []))

test('The example’s values are the defaults', () => {
  const hosts =
    'members: { etcd1: 10.0.0.11, etcd2: 10.0.0.12, etcd3: 10.0.0.13 }, loadBalancers: { lb1: 10.0.0.21 }'
  const named = loaded(example()).map(cluster => ({ ...cluster, hasDefaultVersion: true }))
  assert.deepEqual(named, loaded(`clusters: { demo: { ${hosts} } }`))
})

test('The example loads with everything uncommented, too', () => {
  // Settings of a way of discovery that is not the chosen one are refused, and metrics for others without a firewall.
  // jobs.command excludes jobs.mail.
  const [cluster] = loaded(
    uncommented.replace(/^ +(discovery\w+|mail):.*\n/gm, '').replace('tool: off', 'tool: ufw'),
  )
  assert.equal(cluster!.members[2]!.ssh.port, 2222)
  assert.equal(cluster!.virtualAddress!.address, '10.0.0.20')
  assert.equal(cluster!.pki.peerCa!.key!.endsWith('my-peer-ca.key'), true)
})

type Tree = Record<string, unknown>

/** The keys of the schema that a parsed example lacks. */
const missing = (keys: Keys, tree: Tree): string[] =>
  Object.entries(keys).flatMap(([name, { type, example }]) => {
    if (!Object.hasOwn(tree, name)) return [name]
    const below = tree[name] as Tree
    if ('keys' in type) return example ? [] : missing(type.keys as Keys, below)
    return Object.entries(example ?? {}).flatMap(([own, value]) =>
      value instanceof Object && 'keys' in value
        ? missing((value as Section<Keys>).keys, below[own] as Tree)
        : [],
    )
  })

test('The example has every key of the schema, with a comment', () => {
  assert.deepEqual(missing(inventory.keys, parse(uncommented) as Tree), [])
  const lines = example().split('\n')
  const bare = lines.filter((line, n) => /^\s*#?\w+:/.test(line) && !/^\s*# /.test(lines[n - 1]!))
  assert.deepEqual(
    bare.map(line => line.trim()),
    ['demo:', 'etcd1: 10.0.0.11', 'etcd2: 10.0.0.12', 'etcd3:', 'lb1: 10.0.0.21'],
  )
})

test('The JSON Schema knows every default, and closes every record', () => {
  const schema = JSON.parse(jsonSchema())
  const { etcd, install } = schema.properties.clusters.additionalProperties.properties
  assert.equal(etcd.properties.clientPort.default, 2379)
  assert.equal(etcd.additionalProperties, false)
  assert.deepEqual(install.properties.from.enum, ['release', 'mirror', 'push', 'package'])
})
