import assert from 'node:assert/strict'
import { X509Certificate } from 'node:crypto'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Action } from '../../../lib/hosts/actions.ts'
import type { LiveCluster } from '../../../lib/hosts/host.ts'
import { balancerSsl, clientCaFile, pair, peerCaFile } from '../../../lib/inventory/paths.ts'
import { authorityFiles, ensureAuthority, loadAuthority, trustBundle } from '../../../lib/pki/authority.ts'
import { splitPem } from '../../../lib/pki/certificate.ts'
import { issue } from '../../../lib/pki/issue.ts'
import {
  dropOld,
  isBeingReplaced,
  kindsAsked,
  makeNext,
  useNext,
  whoNeedsOld,
} from '../../../lib/pki/rotation.ts'
import { parseOptions } from '../../../lib/run/options.ts'
import { contextOf } from '../../../lib/run/runbook.ts'
import rotate from '../../../runbooks/12-rotate-certificates.ts'
import { cluster, inFolder, live, spec } from './fixtures.ts'

/** A cluster with its authorities in a folder, whose hosts trust and have what is put there. */
const withAuthorities = (
  work: (demo: LiveCluster, site: ReturnType<typeof siteOf>) => Promise<void>,
  connections = '',
) =>
  inFolder(async folder => {
    const plain = cluster(folder)
    for (const kind of ['client', 'peer'] as const) await ensureAuthority(plain, kind, new Date())
    const site = siteOf(plain as LiveCluster, connections)
    await work(site.demo, site)
  })

const siteOf = (plain: LiveCluster, output: string) => {
  const texts: Record<string, string> = {}
  const answers = { texts, output }
  const haproxy = { port: 2379 } as LiveCluster['haproxy']
  const demo: LiveCluster = {
    ...plain,
    haproxy,
    members: plain.members.map(one => live({ ...plain, haproxy }, one, answers)),
    loadBalancers: plain.loadBalancers.map(one => live({ ...plain, haproxy }, one, answers)),
  }
  const load = () => {
    texts[clientCaFile] = texts[balancerSsl.ca] = trustBundle(authorityFiles(demo, 'client'))
    texts[peerCaFile] = trustBundle(authorityFiles(demo, 'peer'))
  }
  const leaf = async (kind: 'client' | 'peer') =>
    (await issue(spec(), loadAuthority(authorityFiles(demo, kind), new Date()), new Date())).certificate
  const renew = async () => {
    for (const name of ['server', 'client'] as const) texts[pair(name).certificate] = await leaf('client')
    texts[pair('peer').certificate] = await leaf('peer')
    texts[`${balancerSsl.pairDirectory}/tls.crt`] = await leaf('client')
  }
  return { demo, load, renew, leaf }
}

const act = async ([action, ...others]: Action[]) => {
  assert.ok(action?.local)
  assert.deepEqual(others, [])
  await action.local([] as never)
}
const soon = () => new Date(Date.now() + 1000)

test('a new authority signs only once every host trusts it, and the old one goes once nothing on them is from it', () =>
  withAuthorities(async (demo, { load, renew }) => {
    load()
    await renew()
    await act(makeNext(demo, ['client', 'peer'], soon()))
    assert.equal(isBeingReplaced(demo, 'client') && isBeingReplaced(demo, 'peer'), true)
    assert.deepEqual(makeNext(demo, ['client', 'peer'], soon()), [], 'the one on its way is enough')
    assert.deepEqual(useNext(demo), [], 'no host trusts it yet')
    load()
    const before = loadAuthority(authorityFiles(demo, 'client'), new Date()).certificate
    await act(useNext(demo))
    assert.notEqual(loadAuthority(authorityFiles(demo, 'client'), new Date()).certificate, before)
    assert.deepEqual(dropOld(demo, true), [], 'what the hosts have is from the old one')
    await renew()
    await act(dropOld(demo, false))
    assert.equal(isBeingReplaced(demo, 'client') || isBeingReplaced(demo, 'peer'), false)
    assert.equal(trustBundle(authorityFiles(demo, 'client')).includes(before), false)
  }))

test('a command that was killed goes on with its new authority when it is run again, and makes no other', () =>
  withAuthorities(async (demo, { load, renew }) => {
    const run = () => {
      const [book] = rotate.chain!(rotate)
      const steps = book!.steps(contextOf(demo, parseOptions(['--ca', 'peer'], rotate)))
      return () => steps.find(({ title }) => title.startsWith('Make new authorities'))!.plan()
    }
    load()
    await renew()
    await act(makeNext(demo, ['peer'], soon()))
    // Certificates tell whole seconds.
    await sleep(1100)
    const second = run()
    assert.deepEqual(second(), [])
    load()
    await act(useNext(demo))
    await renew()
    await act(dropOld(demo, false))
    const third = run()
    assert.deepEqual([...second(), ...third()], [])
    load()
    assert.deepEqual([...second(), ...third()], [])
    assert.equal(run()().length, 1, 'and once it has ended, another one is wanted')
  }))

test('who knows only the old authority trusts what the new one issues, since the old one has signed that as well', () =>
  withAuthorities(async (demo, { load, leaf }) => {
    const old = new X509Certificate(loadAuthority(authorityFiles(demo, 'client'), new Date()).certificate)
    assert.equal(splitPem(await leaf('client')).length, 1)
    await act(makeNext(demo, ['client'], soon()))
    load()
    await act(useNext(demo))
    const [own, between, ...others] = splitPem(await leaf('client')).map(pem => new X509Certificate(pem))
    assert.deepEqual(others, [])
    assert.equal(own!.checkIssued(between!) && own!.verify(between!.publicKey), true)
    assert.equal(between!.checkIssued(old) && between!.verify(old.publicKey), true)
  }))

test('clients keep the old authority, by name, until they are given up', () =>
  withAuthorities(async (demo, { load, renew, leaf }) => {
    const folder = join(demo.pki.directory, 'kubernetes')
    mkdirSync(folder)
    writeFileSync(join(folder, 'apiserver.crt'), await leaf('client'))
    await act(makeNext(demo, ['client'], soon()))
    load()
    await act(useNext(demo))
    await renew()
    assert.deepEqual(dropOld(demo, false), [])
    const [table] = whoNeedsOld(demo)
    assert.deepEqual(table && 'rows' in table && table.rows.map(([client]) => client), [
      'etcd1 server',
      '10.0.0.99',
      '10.0.0.98',
    ])
    const [action] = dropOld(demo, true)
    assert.match(String(action?.question), /etcd1 server, 10\.0\.0\.99 and 10\.0\.0\.98/)
    await act(dropOld(demo, true))
    assert.deepEqual(whoNeedsOld(demo), [])
  }, '10.0.0.99:4711\n[::ffff:10.0.0.98]:4712\n'))

test('an authority that others made is refused with the way to replace it', () => {
  const given = { certificate: '/ca.crt', key: '/ca.key' }
  const demo = cluster('/tmp', { clientCa: given })
  assert.deepEqual(kindsAsked(demo, undefined), [])
  assert.deepEqual(kindsAsked(demo, 'peer'), ['peer'])
  assert.throws(() => kindsAsked(demo, ''), { exit: 2, message: /The client CA was not made here/ })
  assert.throws(() => kindsAsked(demo, 'server'), { exit: 2, message: /neither client nor peer/ })
})
