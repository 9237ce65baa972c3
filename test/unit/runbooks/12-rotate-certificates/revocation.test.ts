import assert from 'node:assert/strict'
import { cpSync, readFileSync } from 'node:fs'
import { type TestContext, test } from 'node:test'
import { HEADER } from '../../../../lib/resources/files.ts'
import pki from '../../../../runbooks/05-pki.ts'
import rotate from '../../../../runbooks/12-rotate-certificates.ts'
import all from '../../../../runbooks/all.ts'
import { clientFolders } from '../../../../runbooks/etcd/clients/access.ts'
import { ensureClientFolders } from '../../../../runbooks/etcd/clients/folder.ts'
import {
  balancerSsl,
  certificateRecord,
  pair,
  revokedFile,
} from '../../../../runbooks/etcd/inventory/paths.ts'
import { inspectCertificate } from '../../../../runbooks/etcd/pki/certificate.ts'
import { decodeCrl } from '../../../../runbooks/etcd/pki/crl.ts'
import { revokeReplacedCertificates } from '../../../../runbooks/tasks/12-rotate-certificates/revoke.ts'
import { TEAMS } from '../../../simulation/clients.ts'
import { commandsOf, killed, moments } from '../../../simulation/kill.ts'
import { runningCluster } from '../../../simulation/pki/running-cluster.ts'
import type { simulate } from '../../../simulation/simulation.ts'
import { slowTest } from '../../../simulation/slow.ts'
import { temporaryFolder } from '../../../simulation/temporary-folder.ts'
import { withoutEffect } from '../../../simulation/without-effect.ts'
import { adopted, daysAgo, reread } from '../../promises/ways-in/fixture.ts'
import { findingsOf, freshCluster } from '../etcd/launcher/guards/fixture.ts'

type World = Pick<ReturnType<typeof simulate>, 'machines'>

const CHECK = `${balancerSsl.pairDirectory}/tls.crt`
const PATHS = [...(['server', 'peer', 'client'] as const).map(use => pair(use).certificate), CHECK]

const serialOf = (pem = '') => inspectCertificate(pem)?.serial
const installed = ({ machines }: World, paths = PATHS) =>
  [...machines.values()]
    .flatMap(({ files }) => paths.flatMap(path => serialOf(files.get(path)?.text) ?? []))
    .sort()

/** The CRL of each member. */
const crls = ({ machines }: World) =>
  [...machines.values()].flatMap(({ files }) => {
    const text = files.get(revokedFile)?.text
    return text ? [decodeCrl(Buffer.from(text, 'latin1'))] : []
  })
const onAllMembers = (serials: string[]) => Array(3).fill(serials.toSorted())

/** Certificates record whole seconds. */
const aMinuteLater = (t: TestContext) => {
  t.mock.timers.enable({ apis: ['Date'], now: Date.now() + 60_000 })
  return () => t.mock.timers.tick(60_000)
}

test(
  'the replaced certificates of members and load balancers are revoked, after a question',
  slowTest(),
  async t => {
    const w = await freshCluster()
    const [old, copy] = [installed(w), temporaryFolder()]
    cpSync(w.demo.pki.directory, copy, { recursive: true })
    aMinuteLater(t)
    await w.run(rotate, ['--dry-run'])
    assert.ok(old.every(serial => JSON.stringify(w.events).includes(`+revoked serial number ${serial}`)))

    w.asked.length = 0
    await w.run(rotate)
    assert.match(w.asked.join(), /^All clients reconnect .* of etcd1, etcd2, etcd3 and lb1 is locked out/)
    assert.deepEqual([old.length, crls(w)], [10, onAllMembers(old)])
    assert.match(w.log.join(), /reload-or-restart haproxy.*revoked\.crl.*close_connections/)
    assert.doesNotMatch((await findingsOf(w)).join('\n'), /^fail (former|removed|open)/m)
    assert.equal(await w.run(all), 0)

    // The copy of a colleague or of the nightly job is not old.
    await w.run(pki, [], { ...w.demo, pki: { ...w.demo.pki, directory: copy } })
  },
)

test(
  'without an answer, the certificates are replaced, and the next run revokes both generations',
  slowTest(),
  async t => {
    const w = await freshCluster()
    const tick = aMinuteLater(t)
    const first = installed(w)
    await assert.rejects(
      w.run(run => rotate.script({ ...run, agree: () => Promise.reject(new Error('no')) })),
    )
    const second = installed(w)
    assert.deepEqual([crls(w), second.filter(one => first.includes(one))], [onAllMembers([]), []])
    tick()
    await w.run(rotate)
    assert.deepEqual(crls(w), onAllMembers([...first, ...second]))
  },
)

test(
  'a killed run revokes no installed certificate, and the next run revokes the rest',
  slowTest(),
  async t => {
    await freshCluster()
    const tick = aMinuteLater(t)
    const count = await commandsOf(await freshCluster(), w => w.run(rotate))
    for (const at of [...moments(count, 9), count - 3]) {
      const w = await freshCluster()
      const old = installed(w)
      assert.ok(await killed(w, at, () => w.run(rotate)))
      const inUse = () => installed(w).filter(serial => crls(w).flat().includes(serial))
      assert.deepEqual(inUse(), [], `after ${at} commands`)
      tick()
      await w.run(rotate)
      assert.deepEqual(inUse(), [], `after ${at} commands`)
      for (const crl of crls(w))
        assert.ok(
          old.every(serial => crl.includes(serial)),
          `after ${at} commands`,
        )
    }
  },
)

test('a certificate stays valid while HAProxy has loaded it, or a rollback needs it', async t => {
  const w = await freshCluster()
  const [old, ofHaproxy] = [installed(w), installed(w, [CHECK])]
  const ofEtcd2 = installed({ machines: new Map([['etcd2', w.on('etcd2')]]) })
  aMinuteLater(t)
  await w.run(withoutEffect(rotate, 'Revoke the replaced certificates'))
  w.answers['lb1 output newer_than_worker'] = balancerSsl.check
  w.write('etcd2', '/var/lib/etcd-runbooks/kept/certificates/.paths', '')
  await w.run(revokeReplacedCertificates)
  assert.deepEqual(crls(w), onAllMembers(old.filter(one => ![...ofHaproxy, ...ofEtcd2].includes(one))))
})

test('a host cannot have the certificate of a client or of a member revoked', async () => {
  const w = await freshCluster()
  const demo = { ...w.demo, access: TEAMS }
  await w.run(run => ensureClientFolders(run, clientFolders(run.cluster)), [], demo)
  const ofClient = serialOf(readFileSync(clientFolders(demo)[0]!.certificate, 'utf8'))
  const claims = [ofClient, ...installed(w)].map(serial => `load-balancer:lb1 ${serial} local\n`).join('')
  w.write('lb1', certificateRecord.loadBalancer, `${HEADER}\n${claims}`)
  w.write('etcd1', certificateRecord.member, `${HEADER}\netcd1 10.0.0.11 ${ofClient} local\n`)
  await w.run(pki, [], demo)
  await w.run(revokeReplacedCertificates, [], demo)
  assert.deepEqual(crls(w), onAllMembers([]))
})

test(
  'while the old client CA stays trusted, the old certificates of hosts are revoked, but not those of clients',
  slowTest(),
  async () => {
    const { w, demo } = await runningCluster()
    demo.access = TEAMS
    await w.run(run => ensureClientFolders(run, clientFolders(run.cluster)))
    const old = installed(w)
    await w.run(rotate, ['--ca'])
    assert.deepEqual(crls(w), onAllMembers(old))
  },
)

test('certificates that end with their CA are not revoked', slowTest(), async () => {
  const { w } = await runningCluster()
  await w.run(rotate, ['--ca'])
  assert.deepEqual(crls(w), onAllMembers([]))
})

test('the certificates of another tool stay valid, because clients may share them', async () => {
  const w = await adopted()
  await w.provide('etcd2', { commonName: 'member-etcd2' }, { at: daysAgo(1) })
  await w.run(rotate)
  assert.match(w.printed(), /does not revoke the earlier certificates of etcd2 from another tool/)
  assert.deepEqual([crls(w), w.asked], [onAllMembers([]), []])
})

test('they also stay valid when the runbooks issue their successors with the same CA', async () => {
  const w = await adopted(['loadBalancers: { lb1: 10.0.0.21 }'])
  const old = installed(w)
  await w.run(rotate, [], reread(w.demo, { from: undefined, clientCa: w.ca.files, peerCa: w.ca.files }))
  assert.deepEqual([crls(w), installed(w).filter(one => old.includes(one))], [onAllMembers([]), []])
})
