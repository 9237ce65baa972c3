import assert from 'node:assert/strict'
import { mkdirSync, readdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import type { Host } from '../../../../../lib/steps/host.ts'
import { clientCaFile, configFile, startedLink } from '../../../../../runbooks/etcd/inventory/paths.ts'
import {
  casNotLoaded,
  optionalSystemTrust,
  restartIfCaChanged,
  trustedCas,
} from '../../../../../runbooks/etcd/pki/trusted-cas.ts'
import { authority, cluster, memberWith, uploadsOf } from '../../../../simulation/pki/fixtures.ts'
import { call, sandbox } from '../../../../simulation/sandbox.ts'
import { temporaryFolder } from '../../../../simulation/temporary-folder.ts'

const OLD = (await authority()).certificate
const NEW = (await authority()).certificate

/** A member with these answers, whose inventory has the `wanted` client CAs. */
const wanting = async <T>(
  wanted: string,
  answers: Record<string, unknown>,
  work: (host: Host) => Promise<T>,
) => {
  const folder = temporaryFolder()
  const clientCa = { certificate: join(folder, 'ca.crt'), key: join(folder, 'ca.key') }
  writeFileSync(clientCa.certificate, wanted)
  return work(await memberWith(cluster(folder, { clientCa, trustStore: wanted !== '' }), answers))
}
const CA_TEXT = `text ${clientCaFile}`

test('an old CA stays until it is removed explicitly, and the order does not matter', async () => {
  for (const [wanted, found, keepOld, expected] of [
    [NEW, OLD, true, NEW + OLD],
    [NEW, NEW + OLD, false, NEW],
    [NEW + OLD, OLD + NEW, false, OLD + NEW],
    [OLD, '', true, OLD],
    [OLD, `${OLD}-----BEGIN CERTIFICATE-----\nhalf`, false, OLD],
  ] as const)
    await wanting(wanted, { [CA_TEXT]: found }, async host => {
      const clientCa = (await trustedCas(host, { keepOld })).at(-2)!
      assert.deepEqual(await uploadsOf(await clientCa(host)), [expected])
    })
})

test('a host that lacks a CA, or has an unverified restart, has not loaded the CAs', async () => {
  const isRefused = async (found: string, more = {}) =>
    Boolean(await wanting(OLD + NEW, { [CA_TEXT]: found, ...more }, casNotLoaded))
  assert.equal(await isRefused(NEW + OLD), false)
  assert.equal(await isRefused(''), false, 'a new host')
  assert.equal(await isRefused(OLD), true)
  assert.equal(await isRefused(OLD + NEW, { 'file /var/lib/etcd-runbooks/kept': {} }), true)
})

test('a member that started before its CA files changed must restart', async () => {
  const restarts = async (changed: number, ActiveState = 'active', settings = clientCaFile) => {
    const host = await memberWith(cluster('/tmp'), {
      [`text ${configFile}`]: settings,
      [`file ${startedLink}`]: { modified: 100 },
      [`file ${clientCaFile}`]: { modified: changed },
      unit: { ActiveState },
    })
    return (await restartIfCaChanged(host))?.restarts ?? false
  }
  assert.equal(await restarts(101), true)
  assert.equal(await restarts(100), false)
  assert.equal(await restarts(101, 'inactive'), false)
  assert.equal(await restarts(101, 'active', 'plain http'), false)
  assert.equal(await restarts(Date.now() / 1000 + 3600), false, 'the clock was set back')
})

test('the system trust store follows pki.trustStore, also after a killed run', async () => {
  for (const [wanted, output, expected] of [
    [OLD, '', ['add', OLD]],
    [OLD, OLD, undefined],
    [OLD, `${OLD}unfinished\n`, ['update', OLD]],
    ['', OLD, ['remove']],
    ['', '', undefined],
    ['', 'none', undefined],
  ] as const) {
    const change = await wanting(wanted, { output }, optionalSystemTrust)
    assert.deepEqual(change && [change.how, ...(await uploadsOf(change))], expected)
  }
  await assert.rejects(wanting(OLD, { output: 'none' }, optionalSystemTrust), /no system trust store/)
})

const NAME = 'etcd-runbooks-demo'
const NEEDED = 'basename cat chmod cut dash dirname grep mkdir mv rm setsid sha256sum sync tail'.split(' ')

const MOVED = {
  '/usr/local/share/ca-certificates': 'debian',
  '/etc/pki/ca-trust/source/anchors': 'rhel',
  '/var/lib/etcd-runbooks': 'state',
}

/** A machine that has one of the tools and no other; `trusts` keeps what the tool was called with. */
const machine = (t: TestContext, tool?: string) => {
  const box = sandbox(t, MOVED)
  mkdirSync(box.at('bin'))
  for (const name of NEEDED) symlinkSync(`/usr/bin/${name}`, box.at(`bin/${name}`))
  // The tests may run without root.
  box.stub('install', 'exec /usr/bin/install -T -m "$3" "$8" "$9"', 'bin')
  if (tool)
    box.stub(tool, `echo "$*" >>${box.at('called')}\n[ ! -e ${box.at('broken')} ] || kill -KILL 0`, 'bin')
  const trust = (...certificates: string[]) =>
    box.run([call(['update_trust_store', NAME], ...certificates)], { PATH: box.at('bin') }, 'bin')
  const found = async () => {
    await box.run([call(['read_trust_store', NAME])], { PATH: box.at('bin') }, 'bin')
    return box.read('printed')
  }
  return { ...box, trust, found }
}

for (const [family, tool, words, place, ending] of [
  ['Debian', 'update-ca-certificates', '--fresh', 'debian', 'crt'],
  ['RHEL', 'update-ca-trust', '', 'rhel', 'pem'],
] as const) {
  test(`on the ${family} family ${tool} makes the store from a file for each CA`, async t => {
    const { trust, found, at, read, write } = machine(t, tool)
    mkdirSync(at(place))
    write(`${place}/own.${ending}`, 'own')
    write(`${place}/${NAME}-1-1.${ending}`, 'of the cluster demo-1')
    const others = [`${NAME}-1-1.${ending}`, `own.${ending}`]
    assert.equal((await trust('one', 'two')).stderr, '')
    assert.equal(read(`${place}/${NAME}-2.${ending}`), 'two')
    assert.equal(await found(), 'onetwo')
    assert.equal((await trust('three')).code, 0)
    assert.deepEqual(readdirSync(at(place)).sort(), [...others, `${NAME}-1.${ending}`].sort())
    assert.equal(read(`${place}/${NAME}-1.${ending}`), 'three')
    assert.equal((await trust()).code, 0)
    assert.deepEqual(readdirSync(at(place)).sort(), others)
    assert.equal(read('called'), `${words}\n`.repeat(3))
  })

  test(`on the ${family} family a run that is killed before the store was made can be repeated`, async t => {
    const { trust, found, at, write, run } = machine(t, tool)
    await trust('one')
    write('broken', '')
    assert.equal((await trust()).code, null)
    assert.equal(await found(), 'unfinished\n')
    await run([call(['remove_file', at('broken')])])
    assert.equal((await trust()).code, 0)
    assert.deepEqual(readdirSync(at(place)), [])
  })
}

test('a machine with neither tool gets an error', async t => {
  const { trust, found } = machine(t)
  assert.equal(await found(), 'none\n')
  const { code, stderr } = await trust('one')
  assert.equal(code, 1)
  assert.match(stderr, /neither update-ca-certificates nor update-ca-trust/)
})
