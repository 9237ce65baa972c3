import assert from 'node:assert/strict'
import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import pki from '../../../../runbooks/05-pki.ts'
import all from '../../../../runbooks/all.ts'
import { clientCaFile, haproxyConfig, pair, startedLink } from '../../../../runbooks/etcd/inventory/paths.ts'
import { caPaths } from '../../../../runbooks/etcd/pki/ca.ts'
import { ensureCa } from '../../../../runbooks/etcd/pki/ca-lifecycle.ts'
import { commandsOf, killedRuns, moments } from '../../../simulation/kill.ts'
import { cluster } from '../../../simulation/pki/fixtures.ts'
import { changesIn, emptyCluster, runningCluster } from '../../../simulation/pki/running-cluster.ts'
import { slowTest } from '../../../simulation/slow.ts'
import { writable } from '../../../simulation/writable.ts'

const filesOn = (host: string, changes: string[]) =>
  changes.flatMap(line => (line.startsWith(host) ? line.split(' ')[2] : [])).join(' ')

test('a first run creates the CAs and all certificates, and a second run changes nothing', async () => {
  const { w, demo, folder } = emptyCluster({ loadBalancer: true })
  const predicted = await w.run(pki, ['--dry-run'])
  assert.deepEqual([predicted, w.log.length, readdirSync(folder)], [36, 0, []])

  await w.run(pki)
  assert.equal(
    filesOn('etcd2', changesIn(w.log)),
    'client-ca.crt peer-ca.crt server peer revoked.crl client member-serials',
  )
  assert.equal(filesOn('lb1', changesIn(w.log)), 'client-ca.crt check serials')
  const rows = w.events.flatMap(event => (event.event === 'table' ? event.rows : []))
  assert.deepEqual(
    rows.filter(([host]) => host === 'etcd2').map(row => row.slice(1, 4)),
    [
      ['server', 'etcd2 server', 'serverAuth clientAuth'],
      ['peer', 'demo etcd peer', 'serverAuth clientAuth'],
      ['admin', 'root', 'clientAuth'],
    ],
  )
  assert.equal(await w.run(pki), 0)

  // Another operator does not have the PKI directory.
  rmSync(demo.pki.directory, { recursive: true })
  for (const words of [[], ['--limit', 'lb1']])
    await assert.rejects(w.run(pki, words), /etcd1 already trusts a client CA/)
  // Or the cluster was built by hand, with the same paths.
  await assert.rejects(w.run(pki), ({ details }) =>
    /runbooks\/README.md.*17-adopt/.test(JSON.stringify(details.next)),
  )
  assert.deepEqual(readdirSync(join(folder, 'pki')), [])
})

test('a renamed cluster is reported as renamed, and not as a missing PKI directory', async () => {
  const { w, demo, folder } = await runningCluster()
  demo.etcd.token = 'other'
  demo.pki.directory = join(folder, 'pki', 'other')
  await assert.rejects(w.run(pki), /etcd1 was set up as a member of demo, not of other/)
})

test('no CA is created while a member is unreachable, but an existing CA works with --limit', async () => {
  const { w, demo } = emptyCluster()
  w.switchOff(demo.members[1]!.machine)
  await assert.rejects(w.run(pki, ['--limit', 'etcd1']), /Not creating a CA: etcd2 cannot be reached/)
  for (const kind of ['client', 'peer'] as const) await ensureCa(writable(demo), kind, new Date())
  assert.ok(await w.run(pki, ['--limit', 'etcd1']))
})

test(
  'a member with a damaged key gets a new key before it restarts to load its CAs',
  slowTest(),
  async () => {
    const { w, demo } = await runningCluster()
    const { files } = w.machines.get(demo.members[1]!.machine)!
    files.get(startedLink)!.modified = 0
    files.get(clientCaFile)!.modified = 1
    w.write('etcd2', pair('server').key, 'damaged')
    await w.run(pki)
    assert.equal(filesOn('etcd2', changesIn(w.log)), 'server member-serials etcd.service')
  },
)

/** A running cluster, and inventories with the old and a new client CA, or with only the new CA. */
const withAnotherCa = async () => {
  const { w, demo, folder } = await runningCluster({ loadBalancer: true })
  w.write('lb1', haproxyConfig, '# Managed by etcd-runbooks')
  const { files, certificate } = await ensureCa(
    writable(cluster(join(folder, 'other'))),
    'client',
    new Date(),
  )
  const bundle = join(folder, 'both.crt')
  writeFileSync(bundle, readFileSync(caPaths(demo, 'client').certificate, 'utf8') + certificate)
  const using = (certificate: string) => ({
    ...demo,
    pki: { ...demo.pki, clientCa: { certificate, key: files.key } },
  })
  return { w, both: using(bundle), onlyNew: using(files.certificate) }
}

test(
  'all members load a new CA before it issues certificates, and the old CA is removed last',
  slowTest(),
  async () => {
    const { w, both, onlyNew } = await withAnotherCa()
    const { message, details } = await w.run(pki, [], onlyNew).catch(error => error)
    assert.match(
      `${message} ${details.next}`,
      /etcd1 trusts another client CA than.*“When an issuer expires”/,
    )
    await assert.rejects(w.run(pki, ['--limit', 'etcd1'], both), /etcd2 has not loaded every CA/)
    w.quitAt('Install the CAs on the members')
    await assert.rejects(w.run(pki, ['--confirm'], both), { exit: 130 })
    assert.equal(w.log.length, 0)

    await w.run(pki, [], both)
    const added = changesIn(w.log.splice(0))
    const order = ['etcd2', 'etcd3', 'etcd1']
    assert.deepEqual(
      added.splice(0, 6),
      order.flatMap(name => [`${name} put_file client-ca.crt`, `${name} restart etcd.service`]),
    )
    for (const name of order) assert.equal(filesOn(name, added), 'server client member-serials')
    assert.equal(filesOn('lb1', added), 'client-ca.crt check serials')
    assert.equal(await w.run(pki, [], both), 0)

    await w.run(pki, ['--limit', 'etcd1'], onlyNew)
    assert.equal(filesOn('etcd', changesIn(w.log.splice(0))), 'member-serials')
    assert.match(JSON.stringify(w.events), /etcd1 trusts the old CA until a run without --limit/)

    await w.run(pki, [], onlyNew)
    for (const name of order) {
      const record = name === 'etcd1' ? '' : 'member-serials '
      assert.equal(filesOn(name, changesIn(w.log)), `${record}client-ca.crt etcd.service`)
    }
    assert.equal(await w.run(pki, [], onlyNew), 0)
    assert.equal(w.asked.length, 2)
    assert.match(w.asked[0]!, /must already trust the new CA.* Restart etcd2, etcd3, etcd1, one at a time/)
    assert.match(w.asked[1]!, /old client CA lose access.*to refuse certificates of the old CA\?/)
    assert.equal(w.counts.leastUp, 2)
  },
)

test(
  'a killed run resumes, and issues nothing before all members have loaded the new CA',
  slowTest(),
  async () => {
    const prepare = async () => {
      const { w, both } = await withAnotherCa()
      return { ...w, addCa: () => w.run(pki, [], both) }
    }
    const points = moments(await commandsOf(await prepare(), w => w.addCa()), 13)
    for await (const { w, at } of killedRuns(points, prepare, w => w.addCa())) {
      await w.addCa()
      assert.doesNotMatch(w.log.join(), /put_pair.*systemctl restart/s, `killed after ${at} commands`)
      assert.equal(await w.addCa(), 0, `killed after ${at} commands`)
    }
  },
)

test('a killed first run resumes, and installs the same files', slowTest(), async () => {
  const whole = emptyCluster({ loadBalancer: true }).w
  await whole.run(pki)
  const paths = (w: typeof whole) => [...w.machines.values()].map(({ files }) => [...files.keys()].sort())
  const prepare = () => emptyCluster({ loadBalancer: true }).w
  for await (const { w, at } of killedRuns(moments(whole.log.length, 13), prepare, w => w.run(pki))) {
    await w.run(pki)
    assert.deepEqual([paths(w), await w.run(pki)], [paths(whole), 0], `killed after ${at} commands`)
  }
})

test(
  'one run of all.ts removes the old address from the certificates of a moved member',
  slowTest(),
  async () => {
    const { w, demo } = emptyCluster()
    const from01To05 = () =>
      w.run(run =>
        all.script({
          ...run,
          include: async part => (/0[1-5]/.test(part.number) ? run.include(part) : undefined),
        }),
      )
    await from01To05()
    Object.assign(demo.members[2]!, { address: '10.0.0.33', peerAddress: '10.0.0.33' })
    await from01To05()
    assert.equal(await w.run(pki), 0)
  },
)

test('the admin group can be the group of the new etcd user', slowTest(), async () => {
  const { w, demo } = emptyCluster()
  await w.run(pki, [], { ...demo, adminGroup: 'etcd' })
  assert.equal(await w.run(pki, [], { ...demo, adminGroup: 'etcd' }), 0)
})

test(
  'a shorter pki.leafDays changes no certificate, and the run names the runbook that does',
  slowTest(),
  async () => {
    const { w, demo } = await runningCluster()
    const namesRotation = async () => {
      w.events.length = 0
      assert.equal(await w.run(pki), 0)
      return JSON.stringify(w.events).includes('12-rotate-certificates')
    }
    assert.equal(await namesRotation(), false)
    demo.pki.leafDays = 90
    assert.equal(await namesRotation(), true)
  },
)
