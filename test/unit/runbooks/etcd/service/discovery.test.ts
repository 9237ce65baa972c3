import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { parse } from 'yaml'
import type { Problem } from '../../../../../lib/errors/problem.ts'
import { type Change, compare } from '../../../../../lib/steps/ensure.ts'
import { render } from '../../../../../lib/steps/script.ts'
import { settingsFiles } from '../../../../../runbooks/04-cluster.ts'
import { bootstrapToken } from '../../../../../runbooks/etcd/cluster/bootstrap-token.ts'
import type { Member } from '../../../../../runbooks/etcd/cluster/state.ts'
import { STYLES } from '../../../../../runbooks/etcd/config/styles.ts'
import type { ClusterSpec } from '../../../../../runbooks/etcd/inventory/cluster.ts'
import { bootstrapMarker, walFilesDirectory } from '../../../../../runbooks/etcd/inventory/paths.ts'
import {
  discoveryCertificates,
  discoverySettings,
  readDiscoveryTls,
  requestToken,
} from '../../../../../runbooks/etcd/service/discovery.ts'
import { cluster } from '../../../../simulation/cluster-spec.ts'
import { type Answers, asked } from '../../../../simulation/fake-members.ts'
import { loaded, withLines } from '../../../../simulation/inventory.ts'
import { simulate } from '../../../../simulation/simulation.ts'
import { slowTest } from '../../../../simulation/slow.ts'
import { CHAIN, PLAINTEXT } from '../../../../simulation/started.ts'
import { temporaryFolder } from '../../../../simulation/temporary-folder.ts'

const URL = 'http://10.0.0.9:2379/v2/keys/discovery'
const token: Partial<ClusterSpec['etcd']> = { discovery: 'token', discoveryUrl: URL }
const all = cluster()
const marker = (at: number) => bootstrapMarker(all, all.members[at]!)
/** A member whose marker file has this text. */
const marked = (at: number, text = '', hasWal = false): Answers => ({
  texts: { [marker(at)]: text },
  files: hasWal ? { [walFilesDirectory(all, all.members[at]!)]: {} } : {},
})

const commandsOf = ({ script }: Change) => render(script!)
const settingsText = async (member: Member): Promise<string> => {
  const [change] = await compare(member, settingsFiles(member, 'tls').slice(-1))
  return String(await [...commandsOf(change!).uploads.values()][0]!.read())
}
/** The bootstrap keys in a member's etcd.yaml. */
const bootstrapKeys = (etcd: Partial<ClusterSpec['etcd']>, answers: Answers[], at = 0) =>
  asked(cluster(etcd), answers, async ({ members }) =>
    Object.fromEntries(
      Object.entries(parse(await settingsText(members[at]!)) as object).filter(([key]) =>
        /^(discovery.*|initial-cluster(-token)?)$/.test(key),
      ),
    ),
  )
const LIST = 'etcd1=https://10.0.0.11:2380,etcd2=https://10.0.0.12:2380,etcd3=https://10.0.0.13:2380'
const LISTED = { 'initial-cluster': LIST, 'initial-cluster-token': 'demo-1' }

test('static discovery always lists the members', async () => {
  for (const found of [{}, marked(0), marked(0, '', true)])
    assert.deepEqual(await bootstrapKeys({}, [found]), LISTED)
})

test('DNS discovery names only the domain until the member has data', async () => {
  const srv: Partial<ClusterSpec['etcd']> = { discovery: 'srv', discoveryDomain: 'etcd.test' }
  const domain = { 'discovery-srv': 'etcd.test', 'initial-cluster-token': 'demo-1' }
  assert.deepEqual(await bootstrapKeys(srv, []), domain)
  assert.deepEqual(await bootstrapKeys({ ...srv, discoverySrvName: 'blue' }, [marked(0)]), {
    ...domain,
    'discovery-srv-name': 'blue',
  })
  // A member that starts late still uses DNS.
  assert.deepEqual(await bootstrapKeys(srv, [marked(0), marked(1, '', true)]), domain)
  assert.deepEqual(await bootstrapKeys(srv, [marked(0, '', true)]), LISTED)
})

test('token discovery names the token, and turns off the proxy fallback', async () => {
  const found = [marked(0, `${URL}/abc`)]
  assert.deepEqual(await bootstrapKeys(token, found, 2), {
    discovery: `${URL}/abc`,
    'discovery-fallback': 'exit',
    'initial-cluster-token': `${URL}/abc`,
  })
  assert.equal((await bootstrapKeys(token, [])).discovery, `${URL}/created-before-the-first-start`)
  assert.equal((await bootstrapKeys({ ...token, version: '3.6.14' }, found))['discovery-fallback'], undefined)
})

test('a member that starts late gets the static list and the token', async () => {
  const late = await bootstrapKeys(token, [marked(0, `${URL}/abc`), marked(1, `${URL}/abc`, true)])
  assert.deepEqual(late, { 'initial-cluster': LIST, 'initial-cluster-token': `${URL}/abc` })
})

test('during discovery, only the token of the first member counts', async () => {
  const found = (hasWal: boolean) =>
    asked(cluster(token), [marked(0), marked(1, 'abc', hasWal), marked(2, 'abc')], bootstrapToken)
  assert.deepEqual([await found(false), await found(true)], [undefined, 'abc'])
})

test('v3 discovery names the endpoints, and the certificates for https', async () => {
  const six: Partial<ClusterSpec['etcd']> = {
    discovery: 'token',
    version: '3.6.14',
    discoveryEndpoints: ['https://r:2379'],
  }
  const found = [marked(0, 'abc')]
  const config = async (more = {}) =>
    (await bootstrapKeys({ ...six, ...more }, found))['discovery-config'] as { client: { secure?: object } }
  const client = { endpoints: ['https://r:2379'], secure: { 'insecure-transport': false } }
  assert.deepEqual(await config(), { token: 'abc', client })
  const discoveryTls = { ca: '/x/ca.pem' }
  assert.deepEqual((await config({ discoveryTls })).client.secure, {
    'insecure-transport': false,
    cacert: '/etc/etcd/ssl/discovery/ca.crt',
  })
  const plain = await config({ discoveryEndpoints: ['http://r:2379'] })
  assert.deepEqual(plain.client, { endpoints: ['http://r:2379'] })
  const flags = cluster({ ...six, style: 'flags', discoveryTls })
  assert.deepEqual(await asked(flags, found, ({ members }) => discoverySettings(members[0]!)), {
    'discovery-token': 'abc',
    'discovery-endpoints': ['https://r:2379'],
    'discovery-insecure-transport': false,
    'discovery-cacert': '/etc/etcd/ssl/discovery/ca.crt',
  })
})

test('discovery settings need no restart', async () => {
  const text = (etcd: Partial<ClusterSpec['etcd']>) =>
    asked(cluster(etcd), [marked(0, 'abc')], ({ members }) => settingsText(members[0]!))
  const { effective } = STYLES.file
  assert.equal(effective(await text(token)), effective(await text({})))
})

test('the files of etcd.discoveryTls are installed, and only etcd can read the key', async () => {
  const folder = temporaryFolder()
  const path = (name: string, text: string) => {
    writeFileSync(join(folder, name), text)
    return join(folder, name)
  }
  const discoveryTls = {
    ca: path('ca', '-----BEGIN CERTIFICATE-----'),
    certificate: path('crt', '-----BEGIN CERTIFICATE-----'),
    key: path('key', '-----BEGIN PRIVATE KEY-----\nsecret'),
  }
  const of = cluster({ discoveryTls })
  readDiscoveryTls(of)
  const changes = await asked(of, [], ({ members }) =>
    compare(members[0]!, discoveryCertificates(members[0]!)),
  )
  assert.deepEqual(
    changes.map(change => change?.resource),
    [
      'directory /etc/etcd/ssl',
      'directory /etc/etcd/ssl/discovery',
      'file /etc/etcd/ssl/discovery/ca.crt',
      'file /etc/etcd/ssl/discovery/tls.crt',
      'file /etc/etcd/ssl/discovery/tls.key',
    ],
  )
  assert.match(commandsOf(changes.at(-1)!).text, / 0600 etcd etcd /)
  assert.equal(changes.at(-1)?.diff, undefined)
})

test('a missing file of etcd.discoveryTls is exit 2', () => {
  assert.throws(
    () => readDiscoveryTls(cluster({ discoveryTls: { ca: '/nowhere/ca.pem' } })),
    ({ exit, message }: Problem) =>
      exit === 2 && /^etcd\.discoveryTls\.ca cannot be read: ENOENT.*\/nowhere\/ca\.pem/.test(message),
  )
})

const SERVICE = 'https://discovery.example.com'

test('each kind of discovery service has its own token request', async () => {
  const script = (etcd: Partial<ClusterSpec['etcd']>) =>
    asked(cluster(etcd), [], ({ members }) => render(requestToken(members[0]!)).text)
  assert.match(
    await script({ discoveryUrl: SERVICE }),
    /curl .* 'https:\/\/discovery.example.com\/new\?size=3'/,
  )
  assert.match(
    await script({ discoveryUrl: URL }),
    /token=\S+\/v2\/keys\/discovery\/.*\n *curl .* -X PUT -d value=3 /,
  )
  const v3 = await script({
    version: '3.6.14',
    discoveryEndpoints: ['https://a', 'https://b'],
    discoveryTls: { ca: '/ca' },
  })
  assert.ok(
    v3.includes(
      '/opt/etcd/3.6.14/etcdctl --command-timeout=10s --endpoints=https://a,https://b --cacert=/etc/etcd/ssl/discovery/ca.crt put ',
    ),
  )
})

test(
  'an interrupted bootstrap keeps its token, unless etcd exited during discovery',
  slowTest(),
  async () => {
    const inventory = loaded(
      withLines(`etcd: { version: 3.6.17, discovery: token, discoveryUrl: "${SERVICE}" }`),
    )[0]!
    for (const [service, expected] of [
      [{ ActiveState: 'activating', SubState: 'start' }, 1],
      [{ ActiveState: 'failed' }, 2],
      [{ ActiveState: 'activating', SubState: 'auto-restart' }, 2],
      [{ ActiveState: 'activating', SubState: 'start', NRestarts: '1' }, 2],
    ] as const) {
      let tokens = 0
      const w = simulate(inventory, {
        functions: {
          curl: (_, words) => words.includes(`${SERVICE}/new?size=3`) && { stdout: `${SERVICE}/${++tokens}` },
        },
      })
      w.quitAt('Start etcd')
      await assert.rejects(w.run(CHAIN, [...PLAINTEXT, '--confirm']), { exit: 130 })
      for (const machine of w.machines.values()) machine.whileDown = service
      await assert.rejects(w.run(CHAIN, ['--limit', 'etcd1,etcd2']), { exit: 5 })
      await w.run(CHAIN)
      assert.equal(await w.run(CHAIN), 0)
      const stops = w.events.filter(
        event => event.event === 'script' && event.step.startsWith('Stop members'),
      )
      assert.equal(stops.length, 3 * (expected - 1))
      for (const { loaded } of w.machines.values())
        assert.ok(loaded?.includes(`discovery: ${SERVICE}/${expected}`))
    }
  },
)
