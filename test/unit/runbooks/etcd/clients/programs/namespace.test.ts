import assert from 'node:assert/strict'
import { existsSync, rmSync } from 'node:fs'
import { test } from 'node:test'
import type { Problem } from '../../../../../../lib/errors/problem.ts'
import tls from '../../../../../../runbooks/06-tls.ts'
import clientAccess from '../../../../../../runbooks/13-client-access.ts'
import { updateClientCredentials } from '../../../../../../runbooks/etcd/clients/credentials.ts'
import { adviceText } from '../../../../../simulation/advice.ts'
import { site } from '../../../../../simulation/clients.ts'
import { loaded } from '../../../../../simulation/inventory.ts'
import { DAY } from '../../../../../simulation/pki/fixtures.ts'
import { runningCluster } from '../../../../../simulation/pki/running-cluster.ts'
import { slowTest } from '../../../../../simulation/slow.ts'

const accessOf = (...lines: string[]) =>
  loaded(`clusters: { demo: { members: { etcd1: 10.0.0.11 }, access: { ${lines} } } }`)[0]!.access

const patroniKeys = (...prefixes: string[]) =>
  Object.fromEntries(prefixes.flatMap(prefix => ['initialize', 'config'].map(key => [prefix + key, {}])))

/** `apply` runs 13-client-access with these lines. It returns the lines that a refusal prints for the inventory. */
const siteWith = async (keys: Record<string, unknown>) => {
  const found = await site()
  const { w, demo, scan } = found
  scan.keys = keys
  demo.authentication = false
  const apply = async (...lines: string[]) => {
    demo.access = accessOf(...lines)
    const refusal = await w.run(clientAccess, ['--yes']).then(
      () => undefined,
      (error: Problem) => error,
    )
    if (refusal) assert.equal(refusal.exit, 5)
    return refusal && (adviceText(refusal.details.next).match(/^\S+: \{.*/gm) ?? [])
  }
  return { ...found, apply }
}

for (const [wrong, right, keys] of [
  ['patroni: /service/', 'patroni: /postgresql-common/', patroniKeys('/postgresql-common/17-main/')],
  ['patroni: /', 'patroni: /service/', patroniKeys('/service/main/')],
  ['patroni: /service/main/', 'patroni: /service/', patroniKeys('/service/main/')],
  ['patroni: /db/', 'patroni: /service/', patroniKeys('/service/citus/0/', '/service/citus/1/')],
  ['patroni: /service/, scope: db', 'patroni: /service/, scope: db2', patroniKeys('/service/db2/')],
  ['patroni: /db/, scope: citus', 'patroni: /service/, scope: citus', patroniKeys('/service/citus/0/')],
  ['patroni: /service/, scope: db', 'patroni: /service/, scope: "17"', patroniKeys('/service/17/')],
  ['apisix: /gateway/', 'apisix: /apisix/', { '/apisix/routes/1': {} }],
] as const)
  test(`no folder is written with ${wrong} until the inventory has the printed ${right}`, async () => {
    const { etcd, directory, apply } = await siteWith(keys)
    const [line] = (await apply(`main: { ${wrong} }`))!
    assert.equal(line, `main: { ${right} }`)
    assert.deepEqual([existsSync(`${directory}/access`), etcd.users.size], [false, 0])
    assert.equal(await apply(line!), undefined)
  })

test('a second Patroni gets its own namespace once the first is listed', async () => {
  const { apply, fileOf } = await siteWith(patroniKeys('/service/main/'))
  const [, first] = (await apply('second: { patroni: /second/ }'))!
  assert.equal(await apply('second: { patroni: /second/ }', first!), undefined)
  assert.match(fileOf('second', 'patroni.yml'), /^namespace: \/second\/$/m)
})

test('a scope that has keys needs no client for the other scopes', async () => {
  const { apply } = await siteWith(patroniKeys('/service/a/', '/service/b/'))
  assert.equal(await apply('a: { patroni: /service/, scope: a }'), undefined)
})

test('a folder does not get the namespace of another Patroni', async () => {
  const { apply } = await siteWith(patroniKeys('/a/main/', '/b/main/'))
  assert.equal((await apply('b: { patroni: /a/ }'))![0], 'b: { patroni: /b/ }')
})

test('a folder keeps the namespace of its Patroni, also if another client has that namespace', async () => {
  const { apply, fileOf } = await siteWith(patroniKeys('/service/a/', '/service/b/'))
  await apply('a: { patroni: /service/ }', 'b: { patroni: /service/ }')
  assert.deepEqual(await apply('a: { patroni: /service/ }', 'b: { patroni: /b/ }'), [
    'b: { patroni: /service/ }',
  ])
  assert.match(fileOf('b', 'patroni.yml'), /^namespace: \/service\/$/m)
})

test('keys that cannot be listed delay a new namespace, but no renewal', slowTest(), async t => {
  const { w, demo, scan, apply, fileOf } = await siteWith({})
  await apply('pg: { patroni: /service/ }')
  const before = fileOf('pg', 'pg.crt')
  scan.timesOut = true
  demo.pki.leafDays = 365
  t.mock.timers.enable({ apis: ['Date'], now: Date.now() + demo.pki.leafDays * 0.8 * DAY })
  await w.run(updateClientCredentials)
  assert.notEqual(fileOf('pg', 'pg.crt'), before)
  assert.deepEqual(await apply('pg: { patroni: /db/ }'), [])
  t.mock.timers.tick(1000)
  await w.run(clientAccess, ['--yes', '--clients-updated'])
  assert.match(fileOf('pg', 'patroni.yml'), /^namespace: \/db\/$/m)
})

test('another runbook renews the other folders, and then refuses the folder with a wrong namespace', async t => {
  const { w, demo, apply, fileOf } = await siteWith(patroniKeys('/service/main/'))
  await apply('pg: { patroni: /service/ }', 'billing: /billing/')
  const before = fileOf('billing', 'billing.crt')
  demo.access = accessOf('pg: { patroni: /db/ }', 'billing: /billing/')
  demo.pki.leafDays = 365
  t.mock.timers.enable({ apis: ['Date'], now: Date.now() + demo.pki.leafDays * 0.8 * DAY })
  await assert.rejects(w.run(updateClientCredentials), { exit: 5, message: /^pg has \/db\// })
  assert.notEqual(fileOf('billing', 'billing.crt'), before)
  assert.match(fileOf('pg', 'patroni.yml'), /^namespace: \/service\/$/m)
})

test('a migration to TLS refuses a wrong namespace before its first restart', slowTest(), async () => {
  const keys = [...Object.keys(patroniKeys('/db/main/')), 'complete'].join('\n')
  const { w, demo } = await runningCluster({
    phase: '2-peer-tls',
    output: (_, script) => (script.startsWith('client_keys') ? keys : undefined),
  })
  demo.access = accessOf('pg: { patroni: /service/ }')
  w.log.length = 0
  await assert.rejects(w.run(tls, ['--yes']), { exit: 5, message: /^pg has \/service\// })
  assert.deepEqual(w.log, [])
})

test('a second Kubernetes client gets its first folder only with --clients-updated', slowTest(), async () => {
  const { w, directory, apply } = await siteWith({})
  const lines = ['production: { kubernetes: true }', 'staging: { kubernetes: true }']
  assert.equal(await apply(lines[0]!), undefined)
  assert.deepEqual([await apply(...lines), existsSync(`${directory}/access/staging`)], [[], false])
  await w.run(clientAccess, ['--clients-updated'])
  assert.equal(await apply(...lines), undefined)
  rmSync(`${directory}/access/staging`, { recursive: true })
  assert.equal(await apply(...lines), undefined)
})
