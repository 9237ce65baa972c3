import assert from 'node:assert/strict'
import { rmSync } from 'node:fs'
import { test } from 'node:test'
import { caPaths } from '../../../lib/pki/ca.ts'
import { ensureCa } from '../../../lib/pki/ca-lifecycle.ts'
import { prepareCertificates, problemsWith, warningsFor } from '../../../lib/pki/prepare.ts'
import { readProvided } from '../../../lib/pki/provided.ts'
import { temporaryFolder } from '../temporary-folder.ts'
import { cluster, DAY, NO_PROMPTS } from './fixtures.ts'
import { complete, externalCertificates } from './workshop.ts'

const ours = async (folder: string, caDays = 3650) => {
  const demo = { ...cluster(folder, { caDays }), warnings: [] as string[] }
  for (const kind of ['client', 'peer'] as const) await ensureCa(demo, kind, new Date())
  return demo
}

test('a CA whose key is not here is refused before any host is contacted', async () => {
  const demo = await ours(temporaryFolder())
  await prepareCertificates(demo, {}, NO_PROMPTS)
  assert.deepEqual(demo.warnings, [])
  rmSync(caPaths(demo, 'peer').key)
  await assert.rejects(prepareCertificates(demo, {}, NO_PROMPTS), {
    exit: 2,
    message: /peer-ca\.key is missing/,
  })
})

test('missing CAs are not a problem', () =>
  prepareCertificates({ ...cluster(temporaryFolder()), warnings: [] }, {}, NO_PROMPTS))

test('a CA that expires before its certificates causes a warning', async () => {
  const demo = await ours(temporaryFolder(), 100)
  await prepareCertificates(demo, {}, NO_PROMPTS)
  assert.equal(demo.warnings.length, 2)
  assert.match(demo.warnings[0]!, /client-ca\.crt expires on .* Its certificates expire with it/)
})

test('an expired CA is refused, except for its rotation', async () => {
  const demo = { ...cluster(temporaryFolder(), { caDays: 1 }), warnings: [] }
  await ensureCa(demo, 'peer', new Date(Date.now() - 2 * DAY))
  await assert.rejects(prepareCertificates(demo, {}, NO_PROMPTS), { exit: 2, message: /expired on/ })
  await prepareCertificates(demo, {}, NO_PROMPTS, { allowExpiredCa: true })
})

/** What is said of certificates of 90 days from a CA of 90 days, so many days from now. */
const said = (days: number) => {
  const { shop, demo } = externalCertificates()
  complete(shop)
  const provided = readProvided(demo())!
  const now = new Date(Date.now() + days * DAY)
  const faults = problemsWith(provided, provided.pairs, now)
  return [...faults.map(({ message }) => message), ...warningsFor(provided.pairs, now)]
}

test('certificates and their CA are not valid yet, then they are, then somebody has to renew them, then they ended', async () => {
  const early = await said(-2)
  assert.match(early[0]!, /^certs\/ca\.pem is not valid before \d{4}-\d\d-\d\d$/)
  assert.match(early[1]!, /^certs\/etcd1\.pem was issued by ca, which is not valid before /)
  assert.match(early[2]!, /^certs\/etcd1\.pem is not valid before \d{4}-\d\d-\d\d$/)
  assert.deepEqual(await said(1), [])
  const soon = await said(70)
  assert.equal(soon.length, 5)
  assert.match(soon[0]!, /^certs\/etcd1\.pem expires on .* Get a new certificate from ca/)
  const late = await said(91)
  assert.match(late[0]!, /^certs\/ca\.pem expired on /)
  assert.match(late[2]!, /^certs\/etcd1\.pem expired on /)
})
