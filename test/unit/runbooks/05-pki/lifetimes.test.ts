import assert from 'node:assert/strict'
import { cpSync, mkdirSync, readFileSync, rmSync } from 'node:fs'
import { type TestContext, test } from 'node:test'
import pki from '../../../../runbooks/05-pki.ts'
import rotate from '../../../../runbooks/12-rotate-certificates.ts'
import monitoring from '../../../../runbooks/15-monitoring.ts'
import all from '../../../../runbooks/all.ts'
import { clientFolders } from '../../../../runbooks/etcd/clients/access.ts'
import { ensureClientFolders } from '../../../../runbooks/etcd/clients/folder.ts'
import { expiringClients } from '../../../../runbooks/etcd/health/status/clients.ts'
import { pair } from '../../../../runbooks/etcd/inventory/paths.ts'
import { CA_KINDS } from '../../../../runbooks/etcd/pki/ca.ts'
import { ensureCa } from '../../../../runbooks/etcd/pki/ca-lifecycle.ts'
import { daysLeft, inspectCertificate } from '../../../../runbooks/etcd/pki/certificate.ts'
import { leafDaysFile } from '../../../../runbooks/etcd/pki/profiles.ts'
import { recordCertificateSerials } from '../../../../runbooks/etcd/pki/serial-record.ts'
import { remarkText } from '../../../simulation/advice.ts'
import { TEAMS } from '../../../simulation/clients.ts'
import { cluster, DAY } from '../../../simulation/pki/fixtures.ts'
import { emptyCluster, runningCluster } from '../../../simulation/pki/running-cluster.ts'
import { slowTest } from '../../../simulation/slow.ts'
import { temporaryFolder } from '../../../simulation/temporary-folder.ts'
import { writable } from '../../../simulation/writable.ts'
import { secured } from '../../promises/fixture.ts'
import { findingsOf } from '../etcd/launcher/guards/fixture.ts'

type Site = ReturnType<typeof emptyCluster>

const later = (t: TestContext, days: number) =>
  t.mock.timers.enable({ apis: ['Date'], now: Date.now() + days * DAY })

const addClients = ({ w, demo }: Site) => {
  demo.access = TEAMS
  return w.run(async run => {
    await ensureClientFolders(run, clientFolders(run.cluster))
    await recordCertificateSerials(run)
  })
}

/** The distinct years that the certificates of the members and the clients have left. */
const yearsLeft = ({ w, demo }: Site) => {
  const ofMembers = [...w.machines.values()].flatMap(({ files }) =>
    (['server', 'peer', 'client'] as const).map(use => files.get(pair(use).certificate)!.text!),
  )
  const ofClients = clientFolders(demo).map(({ certificate }) => readFileSync(certificate, 'utf8'))
  const years = [...ofMembers, ...ofClients].map(pem => daysLeft(inspectCertificate(pem)!, new Date()) / 365)
  return [...new Set(years.map(Math.round))].sort((a, b) => a - b)
}

const issued = async (prepare: (site: Site) => unknown = () => {}) => {
  const site = emptyCluster()
  await prepare(site)
  await site.w.run(pki)
  await addClients(site)
  return site
}
const oneYear = ({ demo }: Site) => Object.assign(demo.pki, { leafDays: 365 })

/** Puts CAs into pki/ that were not created for this cluster. */
const copyOtherCas = async ({ demo }: Site) => {
  const other = { ...cluster(temporaryFolder()), name: 'other' }
  for (const kind of CA_KINDS) await ensureCa(writable(other), kind, new Date())
  mkdirSync(demo.pki.directory, { recursive: true })
  cpSync(other.pki.directory, demo.pki.directory, { recursive: true })
}

const nameCas = async ({ demo }: Site) => {
  for (const kind of CA_KINDS) {
    const { certificate, key } = (await ensureCa(writable(demo), kind, new Date())).files
    demo.pki[`${kind}Ca`] = { certificate, key }
  }
}

for (const [title, years, prepare] of [
  ['by default', 10, undefined],
  ['with pki.leafDays', 1, oneYear],
  ['with CAs that the inventory names', 1, nameCas],
  ['with CAs that were copied into pki/', 1, copyOtherCas],
] as const)
  test(`${title}, certificates last ${years} years, and a second run changes nothing`, async () => {
    const site = await issued(prepare)
    assert.deepEqual([yearsLeft(site), await site.w.run(pki)], [[years], 0])
  })

test('a new CA that a copied CA has cross-signed still gives a year', async () => {
  const site = await issued(copyOtherCas)
  await site.w.run(rotate, ['--ca', 'client'])
  assert.deepEqual(yearsLeft(site), [1])
})

test('after a new CA, certificates last as long as that CA', slowTest(), async t => {
  const site = await runningCluster()
  await addClients(site)
  later(t, 3400)
  await site.w.run(rotate, ['--ca'])
  assert.deepEqual([yearsLeft(site), await site.w.run(pki)], [[10], 0])
})

test(
  'without pki.leafDays, one run replaces short certificates, and revokes nothing',
  slowTest(),
  async t => {
    const site = await runningCluster()
    later(t, 1)
    oneYear(site)
    await site.w.run(rotate)
    await addClients(site)
    const { w, demo } = site
    assert.deepEqual(yearsLeft(site), [1])
    demo.pki.leafDays = undefined
    rmSync(leafDaysFile(demo), { force: true }) // 0.10.0 has no such record
    w.log.length = 0
    w.closeTerminal()
    await w.run(pki)
    assert.doesNotMatch(w.log.join(), /revoked\.crl|systemctl restart/)
    assert.deepEqual([yearsLeft(site), await w.run(pki)], [[10], 0])
  },
)

test("only the cluster's name ends pki.leafDays, and the renewal goes on without it", slowTest(), async t => {
  const site = await runningCluster()
  const { w, demo } = site
  oneYear(site)
  await addClients(site)
  later(t, 300)
  await w.run(pki)
  demo.pki.leafDays = undefined
  t.mock.timers.tick(300 * DAY)
  await assert.rejects(w.run(pki, ['--yes']), { exit: 5, message: /^Not ending the short life/ })
  assert.deepEqual(yearsLeft(site), [1])
  t.mock.timers.tick(DAY)
  await w.run(pki)
  assert.match(w.asked.join(), /This run ends the short life/)
  assert.deepEqual([yearsLeft(site), await w.run(pki)], [[8], 0])
})

test(
  'a new pki.leafDays applies to long certificates after two thirds of those days',
  slowTest(),
  async t => {
    const site = await runningCluster()
    await addClients(site)
    oneYear(site)
    later(t, 240)
    assert.equal(await site.w.run(pki), 0)
    t.mock.timers.tick(5 * DAY)
    await site.w.run(pki)
    assert.deepEqual(yearsLeft(site), [1])
  },
)

for (const leafDays of [undefined, 365])
  test(`with leafDays ${leafDays}, no run renews a certificate that expires with its CA`, async t => {
    const site = await runningCluster()
    const { w, demo } = site
    await addClients(site)
    demo.pki.leafDays = leafDays
    later(t, 3400)
    await w.run(pki)
    w.closeTerminal()
    for (const days of [200, 40, 9]) {
      t.mock.timers.tick(days * DAY)
      assert.equal(await w.run(pki), 0)
    }
    const [finding] = expiringClients(demo, new Date())
    assert.match(remarkText(finding!), /12-rotate-certificates.ts --ca client/)
  })

for (const [caDays, ahead] of [
  [3650, 365],
  [200, 100],
] as const)
  test(`status and the alerts report a CA of ${caDays} days ${ahead} days ahead`, slowTest(), async t => {
    const w = await secured([`pki: { caDays: ${caDays} }`])
    await w.run(run => monitoring.script({ ...run, include: async () => {} }))
    const alerts = readFileSync(`${w.demo.inventory.directory}/monitoring/demo/alerts.yml`, 'utf8')
    assert.deepEqual(alerts.match(/(?<=-ca.crt"} - time\(\) < )\d+/g), Array(2).fill(`${ahead * 86_400}`))

    const findings = async () => (await findingsOf(w)).filter(one => /^\w+ certificate/.test(one))
    later(t, caDays - ahead - 2)
    assert.deepEqual(await findings(), [])
    t.mock.timers.tick(3 * DAY)
    assert.ok((await findings()).length)
    w.closeTerminal()
    assert.equal(await w.run(all), 0, 'the nightly jobs go on')
    for (const finding of await findings())
      assert.match(finding, /^warn .* CA on .*12-rotate-certificates.ts --ca/s)
  })
