import assert from 'node:assert/strict'
import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { test } from 'node:test'
import pki from '../../../../runbooks/05-pki.ts'
import rotate from '../../../../runbooks/12-rotate-certificates.ts'
import access from '../../../../runbooks/13-client-access.ts'
import all from '../../../../runbooks/all.ts'
import { pair, revokedFile } from '../../../../runbooks/etcd/inventory/paths.ts'
import { inspectCertificate } from '../../../../runbooks/etcd/pki/certificate.ts'
import { decodeCrl } from '../../../../runbooks/etcd/pki/crl.ts'
import { revokedLocally } from '../../../../runbooks/etcd/pki/local-record.ts'
import { revoke } from '../../../../runbooks/etcd/service/revoke.ts'
import { adviceText } from '../../../simulation/advice.ts'
import { simulatedUsers, TEAMS } from '../../../simulation/clients.ts'
import { slowTest } from '../../../simulation/slow.ts'
import { temporaryFolder } from '../../../simulation/temporary-folder.ts'
import { secured } from '../../promises/fixture.ts'
import { findingsOf } from '../etcd/launcher/guards/fixture.ts'

const serialOf = (pem: string) => inspectCertificate(pem)!.serial
const serialsOf = (...pems: string[]) => pems.map(serialOf).sort()

const site = async () => {
  const { etcd, passwords, hooks } = simulatedUsers()
  const w = await secured([], hooks)
  w.demo.access = TEAMS
  await w.run(access)
  const { directory } = w.demo.pki
  const current = () => readFileSync(`${directory}/access/reports/reports.crt`, 'utf8')
  return {
    w,
    etcd,
    passwords,
    directory,
    current,
    renew: async () => {
      rmSync(`${directory}/access/reports/reports.key`)
      await w.run(access)
      return current()
    },
    copyToRevoked: (pem: string) => {
      mkdirSync(`${directory}/revoked`, { recursive: true })
      writeFileSync(`${directory}/revoked/leaked.crt`, pem)
      w.asked.length = 0
    },
    deleteReplacedFolders: () => {
      for (const name of readdirSync(`${directory}/access`).filter(name => name.includes('.before-')))
        rmSync(`${directory}/access/${name}`, { recursive: true })
    },
    revoked: () => decodeCrl(Buffer.from(w.on('etcd3').files.get(revokedFile)!.text!, 'latin1')),
    failures: async () =>
      (await findingsOf(w)).filter(one => /^fail (removed-|former-|unlisted-)/.test(one)).join('\n'),
  }
}

for (const hasFolders of [true, false])
  test(
    `a revocation covers the earlier certificates ${hasFolders ? 'with' : 'without'} their folders, but no later one`,
    slowTest(),
    async () => {
      const { w, current, renew, copyToRevoked, deleteReplacedFolders, revoked } = await site()
      const certificates = [current(), await renew()]
      await w.run(rotate, ['--ca', 'client'])
      certificates.push(current())
      const ofHosts = revoked()
      const expected = [...ofHosts, ...serialsOf(...certificates)].sort()
      assert.equal(new Set(expected).size, ofHosts.length + 3)
      if (!hasFolders) deleteReplacedFolders()
      copyToRevoked(current())
      const saved = revokedLocally(w.demo)
      assert.ok(await w.run(access, ['--dry-run']))
      assert.deepEqual(revokedLocally(w.demo), saved)
      await w.run(access)
      assert.deepEqual([revoked(), w.asked], [expected, []])

      await renew()
      deleteReplacedFolders()
      assert.deepEqual([await w.run(access), revoked()], [0, expected])
    },
  )

test(
  'a renewal job between the copy and the revocation hides no earlier certificate',
  slowTest(),
  async () => {
    const { w, current, renew, copyToRevoked, deleteReplacedFolders, revoked } = await site()
    const certificates = [current(), await renew()]
    deleteReplacedFolders()
    copyToRevoked(current())
    await w.run(pki)
    await w.run(all)
    assert.deepEqual(revoked(), serialsOf(...certificates))
  },
)

test('a clone that has only the record of a renewal revokes that certificate too', async () => {
  const { w, directory, current, renew, copyToRevoked, revoked } = await site()
  const [first, copy] = [current(), temporaryFolder()]
  cpSync(directory, copy, { recursive: true })
  const second = await renew()
  rmSync(directory, { recursive: true })
  cpSync(copy, directory, { recursive: true })
  copyToRevoked(first)
  await assert.rejects(w.run(access), { message: /is older than the cluster/ })
  await w.run(pki, ['--accept-record'])
  await w.run(access)
  assert.deepEqual(revoked(), serialsOf(first, second))
})

test('the revocation of a replaced certificate asks about its predecessors, and keeps the current certificate', async () => {
  const { w, current, renew, copyToRevoked, revoked } = await site()
  const [first, second, third] = [current(), await renew(), await renew()]
  copyToRevoked(second)
  await w.run(access)
  assert.match(w.asked.join(), /^A program that still uses an earlier certificate of reports is locked out/)
  assert.deepEqual([revoked(), current()], [serialsOf(first, second), third])
})

test(
  'status reports a revocation that has left an earlier certificate valid, and all.ts completes it',
  slowTest(),
  async () => {
    const { w, current, renew, copyToRevoked, revoked, failures } = await site()
    const [first, second] = [current(), await renew()]
    copyToRevoked(second)
    await w.run(run => revoke(run, 'Revoke one certificate', revokedLocally(run.cluster)))
    await w.run(pki)
    assert.match(
      await failures(),
      /revocation of reports has left earlier certificates valid.*13-client-access/s,
    )
    await w.run(all)
    assert.match(w.asked.join(), /earlier certificate of reports/)
    assert.deepEqual([revoked(), await failures(), await w.run(all)], [serialsOf(first, second), '', 0])
  },
)

for (const runbook of [access, all])
  test(
    `${runbook.name} revokes the earlier certificates of a member with its leaked admin certificate`,
    slowTest(),
    async () => {
      const { w, copyToRevoked, revoked, failures } = await site()
      const installed = () =>
        (['client', 'server', 'peer'] as const).map(
          use => w.on('etcd2').files.get(pair(use).certificate)!.text!,
        )
      const replace = async () => {
        const before = installed()
        for (const use of ['client', 'server', 'peer'] as const)
          w.on('etcd2').files.delete(`${pair(use).directory}/.sums`)
        await w.run(pki)
        return before
      }
      const [first, second] = [await replace(), await replace()]
      copyToRevoked(second[0]!)
      // 13-client-access leaves a stopped member stopped.
      w.on('etcd2').runs = runbook === all
      await w.run(runbook)
      w.on('etcd2').runs = true
      assert.match(w.asked.join(), /etcd2/)
      await replace()
      assert.deepEqual(
        [await w.run(all), revoked(), await failures()],
        [0, serialsOf(...first, ...second), ''],
      )
    },
  )

test(
  'with an old inventory, --yes revokes no client and asks nothing, but renews the other folders',
  slowTest(),
  async () => {
    const { w, etcd, directory, current, renew, copyToRevoked, revoked } = await site()
    const leaked = current()
    copyToRevoked(leaked)
    await w.run(access)
    await renew()
    w.demo.access = { 'team-a': TEAMS['team-a'] }
    for (const runbook of [access, all]) {
      rmSync(`${directory}/access/team-a/team-a.key`)
      const { exit, message, details } = await w.run(runbook, ['--yes']).catch(problem => problem)
      assert.deepEqual([exit, message], [5, 'Not revoking reports: the inventory may be old'])
      assert.match(adviceText(details.next), /git pull.*13-client-access\S*$/s)
      assert.deepEqual([w.asked, revoked(), etcd.users.has('reports')], [[], serialsOf(leaked), true])
      assert.ok(existsSync(`${directory}/access/team-a/team-a.key`))
    }
    w.closeTerminal()
    await assert.rejects(w.run(all), { exit: 2, message: /Type demo to continue/ })
    await w.run(all, ['--yes', '--confirm-cluster', 'demo'])
    assert.deepEqual([revoked().length, etcd.users.has('reports')], [3, false])
  },
)

test(
  'the old password of root is reported until --revoke-unlisted has asked, and discarded it',
  slowTest(),
  async () => {
    const { w, passwords, failures } = await site()
    assert.equal(await failures(), '')
    for (const name of ['root', 'reports']) passwords.set(name, 'known')
    assert.match(
      await failures(),
      /A password may give full access as root.*unmanagedUsers.*--revoke-unlisted/s,
    )
    await assert.rejects(w.run(all, ['--yes']), { exit: 5, message: /full access as root/ })

    w.demo.unmanagedUsers = ['root', 'legacy']
    w.asked.length = 0
    await w.run(access, ['--revoke-unlisted'])
    assert.deepEqual([passwords.get('root'), await failures()], ['known', ''])

    w.demo.unmanagedUsers = []
    await w.run(access, ['--revoke-unlisted'])
    assert.deepEqual(
      w.asked,
      ['reports', 'root'].map(name => `All clients reconnect once. Take this access away from ${name}?`),
    )
    assert.ok(![...passwords.values()].includes('known'))
    assert.deepEqual([await failures(), await w.run(access, ['--revoke-unlisted'])], ['', 0])
  },
)
