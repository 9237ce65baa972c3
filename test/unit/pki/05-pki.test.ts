import assert from 'node:assert/strict'
import { X509Certificate } from 'node:crypto'
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import type { LiveCluster } from '../../../lib/hosts/host.ts'
import { running } from '../../../lib/hosts/system.ts'
import type { Cluster } from '../../../lib/inventory/cluster.ts'
import { configFile, haproxyConfig, pair, UNIT } from '../../../lib/inventory/paths.ts'
import { authorityFiles, ensureAuthority, makeAuthorities } from '../../../lib/pki/authority.ts'
import { certificatesIn } from '../../../lib/pki/certificate.ts'
import { parseOptions } from '../../../lib/run/options.ts'
import { chainOf, contextOf, ensure } from '../../../lib/run/runbook.ts'
import { unreachable } from '../../../lib/show/problem.ts'
import pki from '../../../runbooks/05-pki.ts'
import rotate from '../../../runbooks/12-rotate-certificates.ts'
import kubernetes from '../../../runbooks/16-kubernetes.ts'
import { loaded } from '../inventory/helper.ts'
import { Killed, world } from '../world.ts'
import { inFolder, live } from './fixtures.ts'

const INVENTORY = `clusters:
  demo:
    members: { etcd1: 10.0.0.11, etcd2: 10.0.0.12, etcd3: 10.0.0.13 }
    loadBalancers: { lb1: 10.0.0.21 }
    install: { from: package }`

const steps = (cluster: LiveCluster, ...words: string[]) => pki.steps(contextOf(cluster, parseOptions(words)))

const demoIn = (folder: string): Cluster => {
  const [demo] = loaded(INVENTORY)
  const directory = join(folder, 'pki', 'demo')
  return { ...demo!, pki: { ...demo!.pki, directory }, inventory: { ...demo!.inventory, directory: folder } }
}

/** What was done to hosts, without how: `etcd1: put_pair server`. */
const told = (log: string[]) =>
  log.flatMap(line => {
    const [, host, verb, path = ''] = /^(\w+): (\w+) ?(\S*)/.exec(line) ?? []
    return ['put_pair', 'put_file', 'restart_unit'].includes(verb!)
      ? `${host} ${verb} ${path.split('/').at(-1)}`
      : []
  })

test('a first run makes the authorities and gives every host its own; the next finds nothing to do', () =>
  inFolder(async folder => {
    const demo = demoIn(folder)
    const w = world(demo)
    await w.go(steps)
    assert.deepEqual(
      told(w.log).filter(line => line.startsWith('etcd2')),
      [
        'etcd2 put_file client-ca.crt',
        'etcd2 put_file peer-ca.crt',
        'etcd2 put_pair server',
        'etcd2 put_pair peer',
        'etcd2 put_file revoked.crl',
        'etcd2 put_pair client',
        'etcd2 put_file member-serials',
      ],
    )
    assert.deepEqual(
      told(w.log).filter(line => line.startsWith('lb1')),
      ['lb1 put_file client-ca.crt', 'lb1 put_pair check'],
    )
    const tables = w.events.flatMap(event => (event.event === 'table' ? event.rows : []))
    assert.deepEqual(
      tables.filter(([host]) => host === 'etcd2').map(([, name, user, use]) => [name, user, use]),
      [
        ['server', 'etcd2 server', 'serverAuth clientAuth'],
        ['peer', 'demo etcd peer', 'serverAuth clientAuth'],
        ['admin', 'root', 'clientAuth'],
      ],
    )
    const { probes } = w.counts
    assert.deepEqual([await w.go(steps), w.counts.probes - probes], [0, 1])

    // Another operator, without the folder: no new authority beside the old one.
    rmSync(demo.pki.directory, { recursive: true })
    await assert.rejects(w.go(steps), /etcd1 already trusts a client CA/)
    await assert.rejects(
      w.go(live => steps(live, '--limit', 'lb1')),
      /etcd1 already trusts a client CA/,
    )
    assert.deepEqual(readdirSync(folder), ['pki'])
  }))

test('no CA is made while some member can not be asked whom it trusts', () =>
  inFolder(folder => {
    const demo = demoIn(folder)
    const members = demo.members.map(member => live(demo, member, {}))
    assert.equal(makeAuthorities({ ...demo, members } as unknown as LiveCluster).length, 1)
    members[1] = { ...members[1]!, lost: unreachable('etcd2 is silent') }
    assert.throws(
      () => makeAuthorities({ ...demo, members } as unknown as LiveCluster),
      /every member was asked what it trusts; etcd2 was not reached/,
    )
  }))

test('a dry run tells everything and makes nothing', () =>
  inFolder(async folder => {
    const w = world(demoIn(folder))
    assert.equal(await w.go(steps, undefined, { dryRun: true }), 32)
    assert.deepEqual([w.log, readdirSync(folder)], [[], []])
  }))

const SETTINGS = `# Managed by etcd-runbooks
listen-client-urls: https://0.0.0.0:2379
listen-peer-urls: https://0.0.0.0:2380
client-transport-security: { cert-file: a, key-file: b, trusted-ca-file: /etc/etcd/ssl/client-ca.crt }
peer-transport-security: { cert-file: a, key-file: b, trusted-ca-file: /etc/etcd/ssl/peer-ca.crt }
`

/** A cluster that serves with TLS, and the same one with an old and a new client CA, or the new one alone. */
const serving = async (
  folder: string,
  work: (w: ReturnType<typeof world>, withCas: (which: 'both' | 'new') => Cluster) => Promise<void>,
) => {
  const demo = demoIn(folder)
  const w = world(demo)
  await w.go(steps)
  for (const { name } of demo.members) w.write(name, configFile, SETTINGS)
  await w.go(({ members }) => [ensure('Start', members, () => [running(UNIT)])])
  w.write('lb1', haproxyConfig, '# Managed by etcd-runbooks')

  const other = { ...demo, pki: { ...demo.pki, directory: join(folder, 'other') } }
  mkdirSync(other.pki.directory)
  await ensureAuthority(other, 'client', new Date())
  const [old, { certificate, key }] = [demo, other].map(cluster => authorityFiles(cluster, 'client')) as [
    ReturnType<typeof authorityFiles>,
    ReturnType<typeof authorityFiles>,
  ]
  const both = join(folder, 'both.crt')
  writeFileSync(both, readFileSync(old.certificate, 'utf8') + readFileSync(certificate, 'utf8'))
  w.log.length = 0
  w.asked.length = 0
  await work(w, which => ({
    ...demo,
    pki: { ...demo.pki, clientCa: { certificate: which === 'both' ? both : certificate, key } },
  }))
}

test('a new CA is loaded by all members in turn before certificates are issued, an old one goes after that', () =>
  inFolder(folder =>
    serving(folder, async (w, withCas) => {
      await assert.rejects(w.go(steps, withCas('new')), /etcd1 trusts another client CA than/)
      assert.deepEqual(w.log, [])

      await w.go(steps, withCas('both'))
      const first = told(w.log)
      assert.deepEqual(first.slice(0, 6), [
        'etcd2 put_file client-ca.crt',
        'etcd2 restart_unit etcd.service',
        'etcd3 put_file client-ca.crt',
        'etcd3 restart_unit etcd.service',
        'etcd1 put_file client-ca.crt',
        'etcd1 restart_unit etcd.service',
      ])
      assert.deepEqual(first.slice(6).sort(), [
        'etcd1 put_file member-serials',
        'etcd1 put_pair client',
        'etcd1 put_pair server',
        'etcd2 put_file member-serials',
        'etcd2 put_pair client',
        'etcd2 put_pair server',
        'etcd3 put_file member-serials',
        'etcd3 put_pair client',
        'etcd3 put_pair server',
        'lb1 put_file client-ca.crt',
        'lb1 put_pair check',
      ])
      assert.equal(await w.go(steps, withCas('both')), 0)

      w.log.length = 0
      await w.go(steps, withCas('new'))
      const last = told(w.log)
      assert.deepEqual(last.filter(line => line.includes('restart')).length, 3)
      assert.ok(!last.some(line => line.includes('put_pair')))
      assert.equal(await w.go(steps, withCas('new')), 0)
      assert.deepEqual(w.asked.length, 2)
      assert.match(
        w.asked[0]!,
        /clients must already trust the new CA.* Restart etcd2, etcd3, etcd1, one at a time, to load the CAs\?/,
      )
      assert.match(w.asked[1]!, /old client CA lose access.*to refuse certificates of the old CA\?/)
      assert.equal(w.counts.leastUp, 2)
    }),
  ))

test('killed anywhere while a CA comes in, the next run goes on, and issues nothing before all have loaded it', async () => {
  for (let at = 0; at < 60; at += 11)
    await inFolder(folder =>
      serving(folder, async (w, withCas) => {
        w.killAfter(at)
        await w.go(steps, withCas('both')).catch(error => assert.ok(error instanceof Killed, String(error)))
        w.killAfter(Number.POSITIVE_INFINITY)
        await w.go(steps, withCas('both'))
        const all = told(w.log)
        const restarts = all.findLastIndex(line => line.includes('restart'))
        assert.ok(all.findIndex(line => line.includes('put_pair')) > restarts, all.join('\n'))
        assert.equal(await w.go(steps, withCas('both')), 0)
      }),
    )
})

test('with --limit no CA is brought in, and none taken away: others may still show certificates of it', () =>
  inFolder(folder =>
    serving(folder, async (w, withCas) => {
      const limited = (live: LiveCluster) => steps(live, '--limit', 'etcd1')
      await assert.rejects(
        w.go(limited, withCas('both')),
        /etcd2 has not loaded every CA that the inventory has/,
      )
      await w.go(steps, withCas('both'))
      w.log.length = 0
      assert.equal(await w.go(limited, withCas('new')), 0)
      assert.deepEqual(w.log, [])
      assert.match(JSON.stringify(w.events), /etcd1 goes on trusting the old CA, until a run without --limit/)
    }),
  ))

/** 12-rotate-certificates without HAProxy, which is not simulated. */
const rotation =
  (...words: string[]) =>
  (live: LiveCluster) => {
    live.loadBalancers = []
    return chainOf(rotate)
      .filter(({ number }) => number !== '07')
      .flatMap(book => book.steps(contextOf(live, parseOptions(['--yes', ...words], rotate))))
  }

const withApiserver = (work: (w: ReturnType<typeof world>, demo: Cluster) => Promise<void>) =>
  inFolder(folder =>
    serving(folder, async w => {
      await w.go(live => kubernetes.steps(contextOf(live, parseOptions([]))))
      // Certificates record whole seconds, and only a CA older than the run is replaced.
      await sleep(1100)
      await work(w, demoIn(folder))
    }),
  )

test('the questions of a CA rotation do not ask for client changes while clients keep working', () =>
  withApiserver(async w => {
    await w.go(rotation('--ca'))
    assert.deepEqual(
      w.asked.map(question => question.replace(/ Restart .*/, '')),
      [
        'Clients that trust only the old CA keep working.',
        'Only the old peer CA is removed. Clients are not affected.',
      ],
    )
  }))

test('--finish is refused until the operator confirms that clients were restarted', () =>
  withApiserver(async w => {
    const refusal = { exit: 5, message: /may cut off kube-apiserver-etcd-client$/ }
    await assert.rejects(w.go(rotation('--ca', '--finish')), refusal)
    assert.deepEqual(w.log, [])
    await w.go(rotation('--ca'))
    await assert.rejects(w.go(rotation('--finish')), refusal)
    await w.go(rotation('--finish', '--clients-updated'))
    assert.match(w.asked.at(-1)!, /old client CA lose access/)
    assert.equal(await w.go(rotation('--finish')), 0)
  }))

test('a client that trusts only the old CA accepts server certificates issued after --finish', () =>
  withApiserver(async (w, demo) => {
    const old = new X509Certificate(readFileSync(authorityFiles(demo, 'client').certificate))
    await w.go(rotation('--ca', '--finish', '--clients-updated'))
    const { files } = w.machines.get(demo.members[0]!.machine)!
    files.delete(pair('server').certificate)
    await w.go(live => steps(Object.assign(live, { loadBalancers: [] })))
    const [leaf, cross] = certificatesIn(files.get(pair('server').certificate)!.text!)
    assert.equal(cross?.verify(old.publicKey) && leaf?.verify(cross.publicKey), true)
  }))
