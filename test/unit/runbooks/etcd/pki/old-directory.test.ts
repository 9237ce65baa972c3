import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { cpSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import type { Problem } from '../../../../../lib/errors/problem.ts'
import { HEADER } from '../../../../../lib/resources/files.ts'
import type { Runbook } from '../../../../../lib/steps/run.ts'
import install from '../../../../../runbooks/01-install.ts'
import settings from '../../../../../runbooks/04-cluster.ts'
import pki from '../../../../../runbooks/05-pki.ts'
import tls from '../../../../../runbooks/06-tls.ts'
import haproxy from '../../../../../runbooks/07-haproxy.ts'
import backup from '../../../../../runbooks/08-backup.ts'
import upgrade from '../../../../../runbooks/10-upgrade.ts'
import members from '../../../../../runbooks/11-members.ts'
import rotate from '../../../../../runbooks/12-rotate-certificates.ts'
import access from '../../../../../runbooks/13-client-access.ts'
import monitoring from '../../../../../runbooks/15-monitoring.ts'
import all from '../../../../../runbooks/all.ts'
import { backUpPki } from '../../../../../runbooks/etcd/backup/restic/pki.ts'
import { readStatus } from '../../../../../runbooks/etcd/health/status/status.ts'
import { type ClusterSpec, hostsOf } from '../../../../../runbooks/etcd/inventory/cluster.ts'
import {
  balancerSsl,
  certificateRecord,
  clientCaFile,
  peerCaFile,
  revokedFile,
} from '../../../../../runbooks/etcd/inventory/paths.ts'
import { caPaths } from '../../../../../runbooks/etcd/pki/ca.ts'
import { addNextCa, ensureCa } from '../../../../../runbooks/etcd/pki/ca-lifecycle.ts'
import { inspectCertificate } from '../../../../../runbooks/etcd/pki/certificate.ts'
import { decodeCrl } from '../../../../../runbooks/etcd/pki/crl.ts'
import { revokeRemovedLoadBalancers } from '../../../../../runbooks/tasks/07-haproxy/revoke.ts'
import { adviceText } from '../../../../simulation/advice.ts'
import { site, TEAMS } from '../../../../simulation/clients.ts'
import { needs } from '../../../../simulation/needs.ts'
import { cluster } from '../../../../simulation/pki/fixtures.ts'
import { runningCluster } from '../../../../simulation/pki/running-cluster.ts'
import type { simulate } from '../../../../simulation/simulation.ts'
import { slowTest } from '../../../../simulation/slow.ts'
import { temporaryFolder } from '../../../../simulation/temporary-folder.ts'
import { writable } from '../../../../simulation/writable.ts'

type World = ReturnType<typeof simulate>

/** A colleague's copy of the inventory and of pki/, as they are now. */
const clone = (demo: ClusterSpec): ClusterSpec => {
  const folder = temporaryFolder()
  const directory = join(folder, 'pki', 'demo')
  cpSync(demo.pki.directory, directory, { recursive: true })
  return { ...demo, pki: { ...demo.pki, directory }, inventory: { ...demo.inventory, directory: folder } }
}

const isRefused = async (
  w: World,
  copy: ClusterSpec,
  because: RegExp,
  runbook: Runbook | Runbook['script'] = pki,
) => {
  w.log.length = 0
  const { exit, message, details }: Problem = await w.run(runbook, ['--yes'], copy).catch(error => error)
  assert.deepEqual([exit, message, w.log], [5, 'pki/demo is older than the cluster', []])
  assert.match(details.because!, because)
}

const serialOf = (pem = '') => inspectCertificate(pem)!.serial
const CONNECTED = {
  output: (_: unknown, script: string) => (script.startsWith('connected') ? '10.0.0.99:1' : undefined),
}

test('a copy from any earlier stage of a rotation is refused', slowTest(), async () => {
  const { w, demo } = await runningCluster(CONNECTED)
  const before = clone(demo)
  await addNextCa(writable(demo), 'client')
  const begun = clone(demo)
  await w.run(rotate, ['--ca', 'client'])
  const signing = clone(demo)
  for (const runbook of [pki, members, rotate, access, all])
    await isRefused(w, before, /on etcd1, etcd2, etcd3 has the unknown CA “demo etcd client CA/, runbook)
  await isRefused(w, begun, /the new client CA already signs/)
  assert.equal(await w.run(pki, [], signing), 0)

  await w.run(rotate, ['--finish', '--clients-updated'])
  await isRefused(w, signing, /lacks the removal of the old client CA/)
  await assert.rejects(w.run(pki, ['--accept-record'], signing), { exit: 5 })
  assert.equal(await w.run(pki, [], clone(demo)), 0)
})

test('status warns about an old copy, but not about a current or a missing one', slowTest(), async () => {
  const { w, demo } = await runningCluster(CONNECTED)
  const warningOf = async (copy: ClusterSpec) => {
    let message: string | undefined
    const read: Runbook['script'] = async ({ cluster }) => {
      message = (await readStatus(cluster)).findings.find(({ kind }) => kind === 'old-pki')?.message
    }
    await w.run(read, [], copy)
    return message
  }
  const before = clone(demo)
  await w.run(rotate, ['--ca', 'client'])
  assert.match((await warningOf(before))!, /^pki.demo is older than the cluster: .* unknown CA/)
  assert.equal(await warningOf(demo), undefined)
  rmSync(before.pki.directory, { recursive: true })
  assert.equal(await warningOf(before), undefined)
})

test('an old CA file in a current directory does not retire the new CA', slowTest(), async () => {
  const { w, demo } = await runningCluster(CONNECTED)
  const before = clone(demo)
  await w.run(rotate, ['--ca', 'client'])
  cpSync(join(demo.pki.directory, 'serials'), join(before.pki.directory, 'serials'))
  await isRefused(w, before, /unknown CA/)
})

test(
  'an external CA is removed only by a directory that has had it, and can be added again',
  slowTest(),
  async () => {
    const { w, demo, folder } = await runningCluster()
    const before = clone(demo)
    const { files, certificate } = await ensureCa(
      writable(cluster(join(folder, 'other'))),
      'client',
      new Date(),
    )
    const both = join(folder, 'both.crt')
    writeFileSync(both, readFileSync(caPaths(demo, 'client').certificate, 'utf8') + certificate)
    const using = (spec: ClusterSpec, certificate: string, key = files.key) => ({
      ...spec,
      pki: { ...spec.pki, clientCa: { certificate, key } },
    })
    await w.run(pki, [], using(demo, both))
    const old = caPaths(before, 'client')
    await isRefused(w, using(before, old.certificate, old.key), /unknown CA/)

    const halfway = clone(demo)
    await w.run(pki, [], using(demo, files.certificate))
    await isRefused(w, using(halfway, both), /removal of the old client CA/)
    assert.ok(await w.run(pki, [], using(demo, both)))
    assert.equal(await w.run(pki, [], using(halfway, both)), 0)
  },
)

const CRM = { crm: TEAMS.reports }

test('a client that a colleague added is revoked only after the record is accepted', async () => {
  const { w, demo, etcd, revoked, fileOf } = await site()
  await w.run(access)
  const copy = clone(demo)
  await w.run(access, [], { ...demo, access: { ...TEAMS, ...CRM } })
  await isRefused(w, copy, /lacks a certificate of the client crm, recorded on etcd1/, access)

  await w.run(pki, ['--accept-record'], copy)
  assert.deepEqual(w.log, [])
  await w.run(access, [], copy)
  assert.match(w.asked.at(-1)!, /certificates of crm stop working/)
  assert.deepEqual([revoked()[0], etcd.users.has('crm')], [[serialOf(fileOf('crm', 'crm.crt'))], false])
  await isRefused(w, demo, /revocation of the client crm/, access)
})

test(
  'no runbook uses a copy that lacks a revocation, also if the members have no record yet',
  slowTest(),
  async () => {
    const { w, demo } = await site()
    await w.run(access)
    const copy = clone(demo)
    await w.run(access, [], { ...demo, access: { reports: TEAMS.reports } })
    await isRefused(w, copy, /revocation of the client team-a/, access)

    for (const { files } of w.machines.values()) files.delete(certificateRecord.member)
    rmSync(join(copy.pki.directory, 'serials'))
    await isRefused(w, copy, /revocation of the client team-a/, access)

    rmSync(join(copy.pki.directory, 'access', 'team-a', 'README.md'))
    for (const runbook of [tls, haproxy, upgrade, monitoring]) await isRefused(w, copy, /team-a/, runbook)
    await w.run(install)
    await isRefused(w, copy, /team-a/, settings)

    const elsewhere = { repository: 'rest:a', passwordFile: '/none', keepDaily: 1, prune: true }
    const withRestic = { ...copy, backup: { ...copy.backup, elsewhere: { ...elsewhere, pki: elsewhere } } }
    for (const runbook of [backup, (run => backUpPki(run)) as Runbook['script']])
      await isRefused(w, withRestic, /team-a/, runbook)
  },
)

test('a client is revoked although its folder was deleted', async () => {
  const { w, demo, directory, revoked, fileOf } = await site()
  await w.run(access)
  const serial = serialOf(fileOf('team-a', 'team-a.crt'))
  rmSync(join(directory, 'access', 'team-a'), { recursive: true })
  await w.run(access, [], { ...demo, access: { reports: TEAMS.reports } })
  assert.deepEqual(revoked()[0], [serial])
})

test('a forged record on one member revokes no client, and reaches no other member', async () => {
  const { w, demo, revoked, fileOf } = await site()
  await w.run(access)
  const serial = serialOf(fileOf('team-a', 'team-a.crt'))
  for (const owner of ['client:team-a', 'client:ghost', 'load-balancer:ghost']) {
    w.write('etcd3', certificateRecord.member, `${HEADER}\n${owner} ${serial} retired\n`)
    await isRefused(w, demo, /recorded on etcd3$/, access)
  }
  w.write(
    'etcd3',
    certificateRecord.member,
    `${HEADER}\nca:client ${serial} retired\netcd3 10.0.0.13 ${serial} retired\n`,
  )
  await w.run(access)
  await w.run(access)
  assert.deepEqual(revoked(), [[], [], []])
})

const withLoadBalancer = async () => {
  const { w, demo } = await runningCluster({ loadBalancer: true, functions: { close_connections: () => {} } })
  const [member, , , lb] = [...w.machines.values()]
  return {
    w,
    demo,
    lb: lb!,
    serial: () => serialOf(lb!.files.get(`${balancerSsl.pairDirectory}/tls.crt`)?.text),
    revoked: () => decodeCrl(Buffer.from(member!.files.get(revokedFile)!.text!, 'latin1')),
  }
}

test('a removed load balancer is revoked from a copy that knows it, and an old copy does not bring it back', async () => {
  const { w, demo, lb, serial, revoked } = await withLoadBalancer()
  const without = { ...clone(demo), loadBalancers: [] }
  const unaware = { ...clone(demo), loadBalancers: [] }
  rmSync(join(unaware.pki.directory, 'serials'))
  await isRefused(w, unaware, /a certificate of the load balancer lb1/, haproxy)

  await assert.rejects(w.run(haproxy, ['--yes'], without), { exit: 5, message: /^Not revoking lb1/ })
  assert.deepEqual(revoked(), [])
  assert.equal(await w.run(haproxy, ['--dry-run'], without), await w.run(haproxy, [], without))
  assert.match(w.askedByName.at(-1)!, /old lb1 can no longer serve clients/)
  assert.deepEqual(revoked(), [serial()])
  assert.equal(await w.run(haproxy, [], without), 0)
  await assert.rejects(w.run(pki), { exit: 5, message: /^lb1 left the cluster/ })
  lb.files.delete(`${balancerSsl.pairDirectory}/tls.crt`)
  await isRefused(w, demo, /revocation of the load balancer lb1/)
})

test(
  'a replaced load balancer is revoked, but not one that was renewed or is unreachable',
  slowTest(),
  async () => {
    const { w, demo, lb, serial, revoked } = await withLoadBalancer()
    const copy = clone(demo)
    const old = [serial()]
    lb.files.delete(`${balancerSsl.pairDirectory}/tls.crt`)
    await w.run(pki)
    old.push(serial())
    assert.equal(await w.run(pki, [], copy), 0, 'a renewal leaves other copies current')
    const revoke = (...words: string[]) => w.run(revokeRemovedLoadBalancers, words)
    assert.equal(await revoke(), 0)
    w.switchOff(demo.loadBalancers[0]!.machine)
    assert.equal(await revoke('--limit', 'etcd1'), 0)
    w.switchOn(demo.loadBalancers[0]!.machine)

    lb.files.clear()
    await w.run(pki)
    await revoke()
    assert.deepEqual(revoked(), old.sort())
  },
)

test(
  'a wrong CA file next to certificates of this pki/ is not blamed on pki/, and 05-pki repairs it',
  slowTest(),
  async () => {
    for (const [kind, host, path] of [
      ['peer', 'etcd2', peerCaFile],
      ['client', 'etcd2', clientCaFile],
      ['client', 'lb1', balancerSsl.ca],
    ] as const) {
      const { w, demo, folder } = await runningCluster({ loadBalancer: true })
      const { files } = w.machines.get(hostsOf(demo).find(({ name }) => name === host)!.machine)!
      const { certificate } = await ensureCa(writable(cluster(join(folder, 'other'))), kind, new Date())
      w.write(host, path, certificate)
      const { exit, details }: Problem = await w.run(settings).catch(error => error)
      assert.equal(exit, 5)
      assert.match(adviceText(details.next), new RegExp(`mv -bT ${path} ${path}.wrong.*05-pki.ts$`, 's'))

      files.delete(path)
      await w.run(pki)
      assert.equal(await w.run(pki), 0)
    }
  },
)

test('the CA file of a host stays if its certificates are from another pki/', slowTest(), async () => {
  const [{ w }, { demo }] = [await runningCluster(), await runningCluster()]
  const { details }: Problem = await w.run(pki, [], demo).catch(error => error)
  assert.match(adviceText(details.next), /^update the inventory, and copy the directory/)
})

test(
  'the CA file of a host stays if neither that CA nor this pki/ has signed its certificates',
  slowTest(),
  async () => {
    const [{ w, folder }, { demo }] = [await runningCluster(), await runningCluster()]
    const { certificate } = await ensureCa(writable(cluster(join(folder, 'other'))), 'client', new Date())
    w.write('etcd1', clientCaFile, certificate)
    const { details }: Problem = await w.run(pki, [], demo).catch(error => error)
    assert.match(adviceText(details.next), /^update the inventory, and copy the directory/)
  },
)

test('the CA file of a host stays if it has a renewed CA with the same key', needs('openssl'), async () => {
  const { w, demo } = await runningCluster()
  const { certificate, key } = caPaths(demo, 'peer')
  const renewed = execFileSync('openssl', ['x509', '-in', certificate, '-signkey', key, '-days', '9999'])
  w.write('etcd2', peerCaFile, String(renewed))
  const { details }: Problem = await w.run(pki).catch(error => error)
  assert.match(adviceText(details.next), /^update the inventory, and copy the directory/)
})

test('a pki/ that cannot be read is not reported as lost', slowTest(), async () => {
  const { w, demo } = await runningCluster()
  const copy = clone(demo)
  // Root ignores permissions, but not a link to itself.
  rmSync(copy.pki.directory, { recursive: true })
  symlinkSync(copy.pki.directory, copy.pki.directory)
  await assert.rejects(w.run(pki, [], copy), { exit: 5, message: /^Cannot read .*pki.demo$/ })
})
