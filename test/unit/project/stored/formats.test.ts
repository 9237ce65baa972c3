import assert from 'node:assert/strict'
import { readdirSync, readFileSync, rmSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { linesOf } from '../../../../lib/util/text.ts'
import certificates from '../../../../runbooks/05-pki.ts'
import all from '../../../../runbooks/all.ts'
import {
  allBackups,
  copiesElsewhere,
  fetchFromRepository,
} from '../../../../runbooks/etcd/backup/restic/copies.ts'
import { checkPki, isPkiCopyOutdated } from '../../../../runbooks/etcd/backup/restic/pki.ts'
import { lastCopyOf } from '../../../../runbooks/etcd/backup/restic/service.ts'
import { snapshotAt } from '../../../../runbooks/etcd/backup/snapshot.ts'
import { clientFolders, removedClients, revokedClients } from '../../../../runbooks/etcd/clients/access.ts'
import { findPatroniOn } from '../../../../runbooks/etcd/clients/programs/patroni/find.ts'
import { lastRestore, readMarker } from '../../../../runbooks/etcd/cluster/marker.ts'
import { inspectMember } from '../../../../runbooks/etcd/cluster/state.ts'
import * as paths from '../../../../runbooks/etcd/inventory/paths.ts'
import { compareVersions } from '../../../../runbooks/etcd/inventory/releases.ts'
import { daysLeft, inspectCertificate } from '../../../../runbooks/etcd/pki/certificate.ts'
import { formatRecord, parseRecord, revokedLocally } from '../../../../runbooks/etcd/pki/local-record.ts'
import { leafDaysFile } from '../../../../runbooks/etcd/pki/profiles.ts'
import { revokedOnMembers } from '../../../../runbooks/etcd/pki/revocation.ts'
import { retiredCas } from '../../../../runbooks/etcd/pki/serial-record.ts'
import { runningEtcd } from '../../../simulation/etcd.ts'
import { needs } from '../../../simulation/needs.ts'
import { slowTest } from '../../../simulation/slow.ts'
import { copyFiles, RELEASES, storedBy } from './releases.ts'

// test/stored/record.sh shows what each release has done to its cluster.

/** The texts of the files below a directory, by path. */
const filesIn = (directory: string, pattern = /./) =>
  Object.fromEntries(
    readdirSync(directory, { recursive: true, encoding: 'utf8' })
      .filter(path => pattern.test(path) && statSync(join(directory, path)).isFile())
      .map(path => [path, readFileSync(join(directory, path), 'utf8')]),
  )

const start = async (w: ReturnType<typeof storedBy>) => {
  await w.run(run => run.ensure('Start etcd', run.members, () => [runningEtcd]))
  for (const { machine } of w.cluster.members)
    w.machines.get(machine)!.files.get(paths.startedLink)!.modified = Date.now() / 1000
}

test('there are recordings of at least two releases', () => assert.ok(RELEASES.length >= 2))

for (const version of RELEASES) {
  test(`pki/ of ${version} has its clients, its revocations and its retired CA`, needs('xz'), async t => {
    const { cluster, read, run } = storedBy(version, t)
    const records = ['operator/pki/stored/serials', `hosts/etcd1${paths.certificateRecord.member}`].map(read)
    for (const text of [...records, read(`hosts/lb1${paths.certificateRecord.loadBalancer}`)])
      assert.equal(formatRecord(parseRecord(text)), text.replace(/^#.*\n/, ''))
    assert.deepEqual([revokedClients(cluster), removedClients(cluster)], [['leaver'], []])
    const revoked = [...revokedLocally(cluster), ...linesOf(read('operator/pki/stored/revoked-serials'))]
    await run(async ({ cluster }) => {
      assert.deepEqual(new Set(await revokedOnMembers(cluster)), new Set(revoked))
      assert.deepEqual(
        retiredCas(cluster).map(({ name }) => name),
        ['peer'],
      )
    })
  })

  test(`05-pki keeps each certificate, password and record of ${version}`, needs('xz', 'restic'), async t => {
    const w = storedBy(version, t)
    const { directory } = Object.assign(w.cluster.pki, { leafDays: 365 })
    const stored = () => [
      filesIn(directory, /^(?!.*\.before-).*(\.(crt|key)|serials|password)$/),
      [...w.machines.values()].map(({ files }) =>
        [...files].filter(([path]) => /\/ssl\/|haproxy\/etcd\//.test(path)),
      ),
    ]
    const before = stored()
    await start(w)
    await w.run(certificates)
    assert.deepEqual(stored(), before)
    assert.deepEqual(w.asked, [])
  })

  test(
    `without pki.leafDays, 05-pki extends the certificates of ${version}`,
    slowTest(needs('xz', 'restic')),
    async t => {
      const w = storedBy(version, t)
      delete w.cluster.pki.leafDays
      rmSync(leafDaysFile(w.cluster), { force: true })
      const kept = () => [
        filesIn(w.cluster.pki.directory, /^(?!.*\.before-).*(-ca\.(crt|key)|password)$/),
        [...w.machines.values()].map(({ files }) => files.get(paths.revokedFile)?.text),
      ]
      const before = kept()
      await start(w)
      await w.run(certificates)
      assert.deepEqual([kept(), w.asked], [before, []])
      const pems = [
        w.machines.get(w.cluster.members[0]!.machine)!.files.get(paths.pair('peer').certificate)!.text!,
        ...clientFolders(w.cluster).map(({ certificate }) => readFileSync(certificate, 'utf8')),
      ]
      for (const pem of pems) assert.ok(daysLeft(inspectCertificate(pem)!, new Date()) > 3600)
    },
  )

  test(
    `the marker files of ${version} open whole, and its killed restore stops all.ts`,
    needs('xz'),
    async t => {
      const w = storedBy(version, t)
      const { cluster, read } = w
      const etcd1 = cluster.members[0]!
      w.write('etcd1', paths.operationMarker(cluster, etcd1), read('killed-restore'))
      w.write('etcd2', paths.leftMarker, read(`hosts/etcd4${paths.leftMarker}`).replace('etcd4', 'etcd2'))
      await w.run(async ({ members: [first, second] }) => {
        assert.deepEqual(await readMarker(first!), JSON.parse(read('killed-restore')))
        assert.deepEqual(
          await lastRestore(first!),
          JSON.parse(read(`hosts/etcd1${paths.restoredMarker(cluster, etcd1)}`)),
        )
        assert.ok((await inspectMember(second!)).leftAt)
      })
      await assert.rejects(w.run(all), { exit: 5, message: /restore/ })
    },
  )

  test(`the backups of ${version} open whole, on the members and here`, needs('xz'), async t => {
    const { folder, cluster, run } = storedBy(version, t)
    const manifestsIn = (directory: string) =>
      Object.values(filesIn(join(folder, directory), /backups\/.*\.json$/)).map(text => JSON.parse(text))
    const stored = cluster.members.flatMap(({ name }) => manifestsIn(`hosts/${name}`))
    const local = manifestsIn('operator')
    assert.ok(stored.length && local.length)
    await run(async ({ cluster }) => {
      const found = (await allBackups(cluster, false)).map(({ manifest }) => manifest)
      assert.deepEqual(new Set(found), new Set([...stored, ...local]))
    })
    for (const manifest of local)
      assert.deepEqual(snapshotAt(join(cluster.backup.fetchTo, manifest.file)).manifest, manifest)
  })

  test(`restic returns the last backup and pki/ of ${version}`, slowTest(needs('xz', 'restic')), async t => {
    const w = storedBy(version, t)
    const { pki, backup } = w.cluster
    assert.equal(isPkiCopyOutdated(w.cluster), false)
    const before = filesIn(pki.directory)
    for (const directory of [pki.directory, backup.fetchTo]) rmSync(directory, { recursive: true })
    await w.run(async run => {
      await checkPki(run)
      const [copy] = (await copiesElsewhere(run.cluster)).copies
      await fetchFromRepository(run, copy!)
      const { manifest } = snapshotAt(join(backup.fetchTo, copy!.manifest.file))
      assert.deepEqual(manifest, await lastCopyOf(run.members.find(({ name }) => name === manifest!.member)!))
    })
    assert.deepEqual(filesIn(pki.directory), before)
  })
}

for (const version of RELEASES.filter(version => compareVersions(version, '0.10.0') >= 0))
  test(`the record of ${version} on a node leads to its stopped Patroni`, needs('xz'), async t => {
    const w = storedBy(version, t)
    const node = w.machines.get(w.cluster.members[1]!.machine)!
    copyFiles(`${w.folder}/hosts/node`, node)
    node.properties = { 'patroni.service': { LoadState: 'loaded' } }
    const folder = clientFolders(w.cluster).find(({ user }) => user === 'pg')!
    await w.run(async ({ members }) => {
      const { record, settings } = (await findPatroniOn(members[1]!, folder))!
      assert.equal(record.content, w.read(`hosts/node${record.path}`))
      assert.equal(settings.path, '/etc/patroni/patroni.yml')
    })
  })
