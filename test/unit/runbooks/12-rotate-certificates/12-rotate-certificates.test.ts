import assert from 'node:assert/strict'
import { readdirSync } from 'node:fs'
import { test } from 'node:test'
import pki from '../../../../runbooks/05-pki.ts'
import rotate from '../../../../runbooks/12-rotate-certificates.ts'
import { clientFolders } from '../../../../runbooks/etcd/clients/access.ts'
import { ensureClientFolders } from '../../../../runbooks/etcd/clients/folder.ts'
import { clientCaFile, pair, peerCaFile, startedLink } from '../../../../runbooks/etcd/inventory/paths.ts'
import { ensureCa, oldCas } from '../../../../runbooks/etcd/pki/ca-lifecycle.ts'
import { certificatesIn } from '../../../../runbooks/etcd/pki/certificate.ts'
import { commandsOf, killed, killedRuns, moments } from '../../../simulation/kill.ts'
import { DAY } from '../../../simulation/pki/fixtures.ts'
import { changesIn, emptyCluster, runningCluster } from '../../../simulation/pki/running-cluster.ts'
import type { simulate } from '../../../simulation/simulation.ts'
import { slowTest } from '../../../simulation/slow.ts'
import { withoutEffect } from '../../../simulation/without-effect.ts'
import { writable } from '../../../simulation/writable.ts'
import { CLIENTS } from '../etcd/clients/programs.ts'

const onEtcd1 = ({ machines }: ReturnType<typeof simulate>, path: string) =>
  certificatesIn([...machines.values()][0]!.files.get(path)!.text!)

test('without options, every certificate is reissued once and nothing restarts', async t => {
  const { w } = await runningCluster()
  t.mock.timers.enable({ apis: ['Date'], now: Date.now() + DAY })
  await w.run(rotate)
  assert.equal(w.log.filter(line => line.includes('put_pair')).length, 9)
  assert.doesNotMatch(w.log.join(), /systemctl restart/)
})

test('--ca warns that it keeps the CA of an unfinished rotation', slowTest(), async () => {
  const { w } = await runningCluster()
  await w.run(run => ensureClientFolders(run, clientFolders({ ...run.cluster, access: CLIENTS }).slice(0, 1)))
  const warnings = () => JSON.stringify(w.events.splice(0).filter(({ event }) => event === 'warning'))
  await w.run(rotate, ['--ca', 'client'])
  assert.doesNotMatch(warnings(), /no new/)
  await w.run(rotate, ['--ca'])
  assert.match(warnings(), /no new client CA.*--ca\W+client/)
})

test(
  'a new CA signs only after all members trust it, and the old CA is removed last',
  slowTest(),
  async () => {
    const { w, demo } = await runningCluster()
    const files = readdirSync(demo.pki.directory)
    assert.ok(await w.run(rotate, ['--ca', '--dry-run']))
    assert.deepEqual(readdirSync(demo.pki.directory), files)

    await w.run(rotate, ['--ca'])
    assert.match(
      w.log
        .join()
        .match(/systemctl restart|put_pair/g)!
        .join(''),
      /^(systemctl restart){3}(put_pair){9}(systemctl restart){3}$/,
    )
    assert.deepEqual([onEtcd1(w, clientCaFile).length, onEtcd1(w, peerCaFile).length], [1, 1])
    assert.equal(await w.run(pki), 0)
    assert.ok(await w.run(rotate, ['--ca', 'peer', '--dry-run']), 'the next rotation can start')
  },
)

test('no CA is created before the question, because other runbooks would install it', async () => {
  const { w, demo } = await runningCluster()
  const files = readdirSync(demo.pki.directory)
  w.closeTerminal()
  await assert.rejects(w.run(rotate, ['--ca']), { exit: 2 })
  assert.deepEqual([w.log, readdirSync(demo.pki.directory)], [[], files])
})

test('a killed rotation resumes with the same new CA', slowTest(), async () => {
  const prepare = async () => {
    const { w, demo } = await runningCluster()
    return { ...w, demo, rotate: () => w.run(rotate, ['--ca', 'peer']) }
  }
  const points = moments(await commandsOf(await prepare(), w => w.rotate()), 23)
  for await (const { w, at } of killedRuns(points, prepare, w => w.rotate())) {
    await w.rotate()
    const oldKeys = readdirSync(w.demo.pki.directory).filter(name => name.includes('.before-'))
    assert.deepEqual([oldKeys.length, onEtcd1(w, peerCaFile).length], [1, 1], `after ${at} commands`)
    assert.equal(w.counts.leastUp, 2)
  }
})

test('a rotation that is killed at its last command does not start again', slowTest(), async () => {
  const { w, demo } = await runningCluster()
  const run = () => w.run(rotate, ['--ca', 'peer'])
  const before = w.counts.commands
  await run()
  assert.ok(await killed(w, w.counts.commands - before - 1, run))
  await run()
  assert.equal(readdirSync(demo.pki.directory).filter(name => name.includes('.before-')).length, 2)
})

test(
  'the old client CA stays until the operator confirms that the clients were updated',
  slowTest(),
  async () => {
    const { w } = await runningCluster({
      output: (_, script) =>
        script.startsWith('connected') ? '10.0.0.99:1\n[::ffff:10.0.0.98]:2' : undefined,
    })
    await w.run(run =>
      ensureClientFolders(run, clientFolders({ ...run.cluster, access: CLIENTS }).slice(0, 1)),
    )
    const clients = 'pg-main, 10.0.0.99 and 10.0.0.98'
    const refusal = { exit: 5, message: `Removing the old client CA may cut off ${clients}` }
    await assert.rejects(w.run(rotate, ['--ca', '--finish']), refusal)
    assert.equal(w.log.length, 0)

    await w.run(rotate, ['--ca'])
    assert.deepEqual(
      w.asked.splice(0).map(question => question.replace(/ Restart .*/, '')),
      [
        'Each member restarts up to twice. Replace the client and peer CA?',
        'Clients that trust only the old CA keep working.',
        'Only the old peer CA is removed. Clients are not affected.',
        'All clients reconnect once. A program that still uses an earlier certificate of etcd1, etcd2 and etcd3 is locked out. Revoke the replaced certificates?',
      ],
    )
    assert.deepEqual(
      w.events.findLast(event => event.event === 'table')?.rows.map(([client]) => client),
      clients.split(/, | and /),
    )

    await assert.rejects(w.run(rotate, ['--finish']), refusal)
    await w.run(rotate, ['--finish', '--clients-updated'])
    assert.match(w.asked[0]!, new RegExp(clients))
    assert.match(w.asked[1]!, /old client CA lose access/)
    assert.equal(await w.run(rotate, ['--finish']), 0)
  },
)

test(
  'a client that trusts only the old CA accepts server certificates issued after --finish',
  slowTest(),
  async () => {
    const { w } = await runningCluster()
    const [old] = onEtcd1(w, clientCaFile)
    await w.run(rotate, ['--ca', '--finish', '--clients-updated'])
    w.write('etcd1', pair('server').certificate, '')
    await w.run(pki)
    const [leaf, cross] = onEtcd1(w, pair('server').certificate)
    assert.ok(cross?.checkIssued(old!) && cross.verify(old!.publicKey) && leaf?.verify(cross.publicKey))
  },
)

test('after the CAs have expired, a majority restarts at the same time', slowTest(), async t => {
  const { w, demo } = await runningCluster()
  for (const { files } of w.machines.values()) files.get(startedLink)!.modified = -1
  t.mock.timers.enable({ apis: ['Date'], now: Date.now() + (demo.pki.caDays + 1) * DAY })
  await w.run(rotate)
  assert.match(w.asked[0]!, /Restart etcd2, etcd3 at the same time\?/)
  assert.doesNotMatch(changesIn(w.log).join(), / restart .*put_pair/)
  assert.equal(onEtcd1(w, peerCaFile).length, 1)
  assert.equal(await w.run(pki), 0)
})

test('without a running majority, expired CAs are replaced without a wait for quorum', async t => {
  // Without quorum, a restarted unit does not become active.
  const { w, demo } = await runningCluster({
    functions: {
      'systemctl restart etcd.service': m => void Object.assign(m, { runs: false }),
      wait_joined: () => 'no quorum',
    },
  })
  for (const [at, machine] of [...w.machines.values()].entries()) {
    machine.files.get(startedLink)!.modified = -1
    machine.runs = at === 0
  }
  t.mock.timers.enable({ apis: ['Date'], now: Date.now() + (demo.pki.caDays + 1) * DAY })
  await w.run(rotate)
  assert.match(w.asked[0]!, /stays without quorum/)
  assert.equal(onEtcd1(w, peerCaFile).length, 1)
})

test('--ca refuses an external CA and an unknown name', async () => {
  const { w, demo } = emptyCluster()
  const { certificate, key } = (await ensureCa(writable(demo), 'client', new Date())).files
  demo.pki.clientCa = { certificate, key }
  await assert.rejects(w.run(rotate, ['--ca']), { exit: 2, message: /cannot replace the external client CA/ })
  await assert.rejects(w.run(rotate, ['--ca', 'server']), { exit: 2, message: /client.*peer/ })
})

test('with one expired CA, --ca resumes after Ctrl-C between the two CAs', slowTest(), async t => {
  const { w, demo } = await runningCluster()
  const { caDays } = demo.pki
  demo.pki.caDays *= 2
  await w.run(rotate, ['--ca', 'peer'])
  for (const { files } of w.machines.values()) files.get(startedLink)!.modified = -1
  t.mock.timers.enable({ apis: ['Date'], now: Date.now() + (caDays + 1) * DAY })
  const ctrlC = (after: string) => assert.doesNotMatch(after, /Start signing/, 'stopped')
  await assert.rejects(w.run(rotate, ['--ca'], demo, ctrlC), /stopped/)
  await w.run(rotate, ['--ca'])
  assert.deepEqual([onEtcd1(w, clientCaFile).length, onEtcd1(w, peerCaFile).length], [1, 1])
})

const keepsCertificates = withoutEffect(rotate, 'Install the server, peer and admin certificates')

test('a new CA does not sign while a member may not have loaded it', slowTest(), async () => {
  const { w } = await runningCluster()
  // etcd2 has the new CA in its file, but cannot restart until it gets a new key.
  w.onRequest((_, { text }) => text.includes('forget_old') && w.killAfter(0))
  assert.ok(await killed(w, Number.POSITIVE_INFINITY, () => w.run(rotate, ['--ca', 'peer'])))
  w.onRequest(() => {})
  w.write('etcd2', pair('server').key, 'damaged')
  await assert.rejects(w.run(keepsCertificates, ['--ca', 'peer']), {
    exit: 5,
    message: /etcd2 has not loaded/,
  })
  assert.doesNotMatch(JSON.stringify(w.events), /Start signing/)
})

test('an old CA is not removed while a host has a certificate from it', async () => {
  const { w, demo } = await runningCluster()
  await w.run(keepsCertificates, ['--ca', 'peer'])
  assert.deepEqual([oldCas(demo, 'peer').length, onEtcd1(w, peerCaFile).length], [1, 2])
})
