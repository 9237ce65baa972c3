import assert from 'node:assert/strict'
import { createPrivateKey } from 'node:crypto'
import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import { test } from 'node:test'
import type { Event } from '../../../../../lib/output/events.ts'
import { HEADER } from '../../../../../lib/resources/files.ts'
import type { Run } from '../../../../../lib/steps/run.ts'
import pki from '../../../../../runbooks/05-pki.ts'
import tls from '../../../../../runbooks/06-tls.ts'
import rotate from '../../../../../runbooks/12-rotate-certificates.ts'
import { clientFolders } from '../../../../../runbooks/etcd/clients/access.ts'
import { updateClientCredentials } from '../../../../../runbooks/etcd/clients/credentials.ts'
import { ensureClientFolders } from '../../../../../runbooks/etcd/clients/folder.ts'
import type { ClusterSpec } from '../../../../../runbooks/etcd/inventory/cluster.ts'
import { haproxyConfig } from '../../../../../runbooks/etcd/inventory/paths.ts'
import { addNextCa, ensureCa } from '../../../../../runbooks/etcd/pki/ca-lifecycle.ts'
import { adviceText, remarkText } from '../../../../simulation/advice.ts'
import { snapshotOf } from '../../../../simulation/backups.ts'
import { DAY } from '../../../../simulation/pki/fixtures.ts'
import { emptyCluster, runningCluster } from '../../../../simulation/pki/running-cluster.ts'
import { slowTest } from '../../../../simulation/slow.ts'
import { writable } from '../../../../simulation/writable.ts'
import { restorable } from '../../09-restore/restorable.ts'
import { CLIENTS } from './programs.ts'

const writeFolders = (run: Run) => ensureClientFolders(run, clientFolders(run.cluster))

const withFolders = async (loadBalancer = false) => {
  const site = await runningCluster({ loadBalancer })
  site.demo.access = CLIENTS
  await site.w.run(writeFolders)
  return site
}

/** The warnings since the last call. */
const warnings = ({ events }: { events: Event[] }) =>
  events
    .splice(0)
    .flatMap(event => (event.event === 'warning' ? remarkText(event) : []))
    .join('\n')
const named = (text: string) => text.match(/(?<=^Hand out .*access\/)[\w-]+/gm) ?? []
const EVERY_CLIENT = Object.keys(CLIENTS)

test('a new CA and its --finish each name every folder once', slowTest(), async () => {
  const { w } = await withFolders()
  for (const words of [
    ['--ca', 'client'],
    ['--finish', '--clients-updated'],
  ]) {
    await w.run(rotate, words)
    const text = warnings(w)
    assert.deepEqual(named(text), EVERY_CLIENT)
    assert.match(text, /Restart APISIX.*Restart kube-apiserver/s)
    assert.match(text, /If their paths are new, follow “Restart Patroni”/)
    assert.doesNotMatch(text, /endpoints/)
    const { probes } = w.counts
    assert.deepEqual([await w.run(updateClientCredentials), warnings(w), w.counts.probes], [0, '', probes])
  }
})

test('the refusal of --finish names the restart of a Patroni with new paths', slowTest(), async () => {
  const { w } = await withFolders()
  await w.run(rotate, ['--ca', 'client'])
  const { details } = await w.run(rotate, ['--finish']).catch(error => error)
  assert.match(
    adviceText(details.next),
    /Pause Patroni before its restart.*follow “Restart Patroni”.*--finish --clients-updated/s,
  )
})

test(
  'expiring certificates are renewed, also by an included runbook, but not in a dry run',
  slowTest(),
  async t => {
    const { w, demo } = await withFolders()
    demo.pki.leafDays = 365
    t.mock.timers.enable({ apis: ['Date'], now: Date.now() + demo.pki.leafDays * 0.8 * DAY })
    await w.run(pki, ['--dry-run'])
    assert.equal(warnings(w), '')
    await w.run([pki])
    assert.equal(w.events.filter(event => event.event === 'step-end' && /folder/.test(event.title)).length, 4)
    const text = warnings(w)
    assert.deepEqual(named(text), EVERY_CLIENT)
    assert.doesNotMatch(text, /Restart kube-apiserver/)
  },
)

test(
  'another load balancer port is handed out when HAProxy has it, to the clients that may use it',
  slowTest(),
  async () => {
    const { w, demo } = await withFolders(true)
    demo.haproxy = { ...demo.haproxy, port: 12379 }
    w.write('lb1', haproxyConfig, `${HEADER}\n    bind *:2379`)
    assert.equal(await w.run(updateClientCredentials), 0)
    assert.match(warnings(w), /^Cannot update .* lb1 does not listen.*\nzx runbooks\/all.ts$/)
    w.write('lb1', haproxyConfig, `${HEADER}\n    bind *:12379`)
    await w.run(updateClientCredentials)
    assert.deepEqual(named(warnings(w)), ['production', 'billing'])
  },
)

test(
  'the next run names the folders of killed runs, also after a kill between the two renames',
  slowTest(),
  async () => {
    const { w, demo } = await withFolders()
    demo.pki.organization = 'Example'
    await w.run(writeFolders)
    demo.authentication = false
    await w.run(writeFolders)
    rmSync(clientFolders(demo)[3]!.path, { recursive: true })
    assert.equal(await w.run(updateClientCredentials), 1 + 3, 'one folder, and the record of each member')
    assert.deepEqual(named(warnings(w)), ['production', 'billing'])
  },
)

const removeKey = (demo: ClusterSpec) => rmSync(`${demo.pki.directory}/client-ca.key`)
const unchanged: [string, (demo: ClusterSpec) => unknown, RegExp][] = [
  ['a new client', demo => Object.assign(demo, { access: { other: CLIENTS.billing } }), /^$/],
  ['a missing CA key', removeKey, /^$/],
  [
    'new endpoints without the CA key',
    demo => [removeKey(demo), demo.members.pop()],
    /^Cannot update .*key is missing/,
  ],
  [
    'a CA that no member trusts yet',
    demo => addNextCa(writable(demo), 'client'),
    /^Cannot update .*not loaded every CA/,
  ],
  ['a member that has not left yet', demo => demo.members.pop(), /^Cannot update .*11-members/s],
]
for (const [name, change, expected] of unchanged)
  test(`no folder is written for ${name}`, slowTest(), async () => {
    const { w, demo } = await withFolders()
    const edited = { ...demo, members: [...demo.members] }
    await change(edited)
    assert.equal(await w.run(updateClientCredentials, [], edited), 0)
    assert.match(warnings(w), expected)
  })

test(
  'a restore onto other machines, and the removal of a member, hand out the new endpoints',
  slowTest(),
  async () => {
    const { pki: own, inventory } = emptyCluster().demo
    for (const isRestore of [true, false]) {
      const w = restorable(3, demo =>
        Object.assign(demo, { pki: own, inventory, access: CLIENTS, authentication: false }),
      )
      const { cluster } = w
      const smaller = { ...cluster, members: cluster.members.slice(0, 2) }
      await ensureCa(writable(cluster), 'client', new Date())
      if (isRestore) await w.run(pki, [], { ...cluster, access: undefined, loadBalancers: [] })
      await w.run(writeFolders, [], isRestore ? smaller : cluster)
      await (isRestore
        ? w.restore(['--snapshot', snapshotOf(0).path])
        : w.join(smaller, ['--clients-updated']))
      const text = warnings(w)
      assert.deepEqual(named(text), EVERY_CLIENT)
      assert.match(
        text,
        /etcd3.hosts.*“Restart Patroni”.*systemctl restart 'vip-manager.*Restart kube-apiserver.*kubeadm-config/s,
      )
      assert.equal(
        readFileSync(`${own.directory}/access/pg-main/patroni.yml`, 'utf8').includes('10.0.0.13'),
        isRestore,
      )
    }
  },
)

test('a TLS migration hands out the folders before it asks to stop serving http', slowTest(), async () => {
  const { w, demo } = await runningCluster({ phase: '2-peer-tls' })
  demo.access = CLIENTS
  let text = ''
  w.onAsked(() => {
    text = warnings(w)
  })
  await w.run(tls)
  assert.deepEqual(named(text), EVERY_CLIENT)
  assert.match(text, /Pause Patroni before its restart.*“Restart Patroni” in docs\/patroni.md/)
  assert.equal(await w.run(writeFolders), 0)
})

test(
  'a dry run that has not unlocked the CA key names the outdated folders, and needs no passphrase',
  slowTest(),
  async () => {
    const { w, demo } = await withFolders()
    const path = `${demo.pki.directory}/client-ca.key`
    const locked = { type: 'pkcs8', format: 'pem', cipher: 'aes-256-cbc', passphrase: 'secret' } as const
    writeFileSync(path, createPrivateKey(readFileSync(path)).export(locked))
    rmSync(clientFolders(demo)[0]!.ca)
    assert.equal(await w.run(updateClientCredentials, ['--dry-run']), 0)
    assert.match(warnings(w), /Cannot update .* yet: this runbook does not unlock the CA key/)
  },
)
