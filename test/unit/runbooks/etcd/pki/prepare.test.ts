import assert from 'node:assert/strict'
import { chmodSync, rmSync, writeFileSync } from 'node:fs'
import { test } from 'node:test'
import { remarkOf } from '../../../../../lib/output/lines.ts'
import { Secret } from '../../../../../lib/util/secret.ts'
import type { ClusterSpec } from '../../../../../runbooks/etcd/inventory/cluster.ts'
import { caPaths, loadCa } from '../../../../../runbooks/etcd/pki/ca.ts'
import { ensureCa } from '../../../../../runbooks/etcd/pki/ca-lifecycle.ts'
import { providedPair } from '../../../../../runbooks/etcd/pki/host-certificates.ts'
import { revealKey } from '../../../../../runbooks/etcd/pki/keys.ts'
import { prepareCertificates, problemsWith, warningsFor } from '../../../../../runbooks/etcd/pki/prepare.ts'
import { pairFor, readProvidedCertificates } from '../../../../../runbooks/etcd/pki/provided.ts'
import { remarkText } from '../../../../simulation/advice.ts'
import { needs } from '../../../../simulation/needs.ts'
import { cluster, DAY, NO_PROMPTS } from '../../../../simulation/pki/fixtures.ts'
import { providedCertificates } from '../../../../simulation/pki/openssl.ts'
import { temporaryFolder } from '../../../../simulation/temporary-folder.ts'
import { writable } from '../../../../simulation/writable.ts'

const prepare = (demo: ClusterSpec) => prepareCertificates(demo, {}, NO_PROMPTS)

const withManagedCas = async (folder: string, caDays = 3650) => {
  const demo = cluster(folder, { caDays })
  for (const kind of ['client', 'peer'] as const) await ensureCa(writable(demo), kind, new Date())
  return demo
}

test('a CA whose key is not here is refused before any host is contacted', async () => {
  const demo = await withManagedCas(temporaryFolder())
  assert.deepEqual(await prepare(demo), [])
  rmSync(caPaths(demo, 'peer').key)
  await assert.rejects(prepare(demo), { exit: 2, message: /peer-ca\.key is missing/ })
})

test('missing CAs are not a problem', () => assert.doesNotReject(prepare(cluster(temporaryFolder()))))

test('a CA that expires before its certificates causes a warning', async () => {
  const demo = await withManagedCas(temporaryFolder(), 100)
  const warnings = await prepare(demo)
  assert.equal(warnings.length, 2)
  assert.match(
    warnings[0]!.message,
    /client-ca\.crt expires on .* The certificates from “demo etcd client CA .*” expire with it/,
  )
})

test('an expired CA is refused, except for its rotation', async () => {
  const demo = cluster(temporaryFolder(), { caDays: 1 })
  await ensureCa(writable(demo), 'peer', new Date(Date.now() - 2 * DAY))
  await assert.rejects(prepare(demo), { exit: 2, message: /expired on/ })
  await prepareCertificates(demo, {}, NO_PROMPTS, { allowExpiredCa: true })
})

/** The errors and warnings after so many days. The certificates are valid for 90 days, and their CA for 91. */
const messagesAfter = (days: number) => {
  const { demo } = providedCertificates()
  const provided = readProvidedCertificates(demo())!
  const now = new Date(Date.now() + days * DAY)
  const faults = problemsWith(provided, provided.pairs, now)
  return [...faults, ...warningsFor(provided, provided.pairs, now)].map(({ message }) => message)
}

test('provided certificates and their CA are checked against the date', needs('openssl'), () => {
  const early = messagesAfter(-2)
  assert.match(early[0]!, /^certs\/ca\.pem is not valid before \d{4}-\d\d-\d\d$/)
  assert.match(early[1]!, /^certs\/etcd1\.pem was issued by ca, which is not valid before /)
  assert.match(early[2]!, /^certs\/etcd1\.pem is not valid before \d{4}-\d\d-\d\d$/)
  assert.deepEqual(messagesAfter(1), [])
  const soon = messagesAfter(70)
  assert.equal(soon.length, 5)
  assert.match(soon[0]!, /^certs\/etcd1\.pem expires on .* Get a new certificate from ca/)
  const late = messagesAfter(92)
  assert.match(late[0]!, /^certs\/ca\.pem expired on /)
  assert.match(late[2]!, /^certs\/etcd1\.pem expired on /)
})

/** Types these passphrases one after the other, and keeps what was asked. */
const typist = (...answers: string[]) => {
  const asked: string[] = []
  const secret = (question: string) => {
    asked.push(question)
    return Promise.resolve(new Secret(answers.shift() ?? ''))
  }
  return { asked, secret }
}

for (const [form, words] of [
  ['PKCS#8', ['pkcs8', '-topk8']],
  ['the older', ['ec', '-aes256']],
] as const)
  test(
    `a key locked in ${form} form asks for its passphrase, and is installed unlocked`,
    needs('openssl'),
    async () => {
      const { certs, demo } = providedCertificates()
      certs.lock('etcd2-key.pem', 'a b', [...words])
      const cluster = demo()
      const { asked, secret } = typist('wrong', 'a b')
      await prepareCertificates(cluster, {}, { secret })
      assert.deepEqual(asked, [
        'Passphrase of certs/etcd2-key.pem: ',
        'Wrong passphrase. Passphrase of certs/etcd2-key.pem: ',
      ])
      const { key } = await providedPair(pairFor(cluster, 'server', cluster.members[1])!).make()
      assert.match(revealKey(key).toString(), /^-----BEGIN PRIVATE KEY-----/)
      assert.doesNotMatch(certs.read('etcd2-key.pem'), /^-----BEGIN (EC )?PRIVATE KEY-----\n(?!Proc)/)
    },
  )

test('each passphrase is asked for only once', needs('openssl'), async () => {
  const { certs, demo } = providedCertificates()
  for (const name of ['etcd1', 'etcd2', 'admin']) certs.lock(`${name}-key.pem`, 'same')
  certs.lock('haproxy-check-key.pem', 'other')
  const { asked, secret } = typist('same', 'other')
  await prepareCertificates(demo(), {}, { secret })
  assert.equal(asked.length, 2)
})

test('pki.passphraseFile has one passphrase on each line', needs('openssl'), async () => {
  const { certs, demo } = providedCertificates()
  certs.lock('etcd1-key.pem', 'one')
  certs.lock('etcd2-key.pem', 'two')
  const passphraseFile = certs.at('../passphrases')
  writeFileSync(passphraseFile, 'one\ntwo \n', { mode: 0o600 })
  await prepare(demo({ passphraseFile }))
  writeFileSync(passphraseFile, 'one\n')
  certs.lock('etcd3-key.pem', 'three')
  await assert.rejects(prepare(demo({ passphraseFile })), {
    exit: 2,
    message: 'certs/etcd3-key.pem is locked, and the passphrase is wrong',
  })
  chmodSync(passphraseFile, 0o644)
  await assert.rejects(prepare(demo({ passphraseFile })), /can be read by others/)
})

test('three wrong passphrases are enough', needs('openssl'), async () => {
  const { certs, demo } = providedCertificates()
  certs.lock('admin-key.pem', 'right')
  const { asked, secret } = typist('a', 'b', 'c')
  await assert.rejects(prepareCertificates(demo(), {}, { secret }), /the passphrase is wrong/)
  assert.equal(asked.length, 3)
})

test('an external CA may have a locked key', needs('openssl'), async () => {
  const { certs, demo } = providedCertificates()
  const clientCa = certs.ca('company')
  certs.lock('company-key.pem', 'word')
  const cluster = demo({ from: undefined, clientCa })
  const files = caPaths(cluster, 'client')
  assert.throws(() => loadCa(files, new Date()), /is locked with a passphrase/)
  await prepareCertificates(cluster, {}, typist('word'))
  assert.match(loadCa(files, new Date()).facts.commonName!, /company/)
})

test('a managed CA may have a locked key', needs('openssl'), async () => {
  const { certs, demo } = providedCertificates()
  const cluster = demo({ from: undefined })
  const { certificate } = await ensureCa(writable(cluster), 'client', new Date())
  certs.lock(caPaths(cluster, 'client').key, 'word')
  await prepareCertificates(cluster, {}, typist('word'))
  assert.equal((await ensureCa(writable(cluster), 'client', new Date())).certificate, certificate)
})

test('a readable key and an expiring certificate cause warnings', needs('openssl'), async () => {
  const { certs, demo } = providedCertificates()
  certs.client('admin', { days: 12 })
  chmodSync(certs.at('etcd1-key.pem'), 0o644)
  const warnings = await prepare(demo())
  assert.match(
    warnings.map(remarkOf).map(remarkText).join('\n'),
    /certs\/admin\.pem expires on .* Get a new certificate from ca/,
  )
  assert.match(
    warnings.map(remarkOf).map(remarkText).join('\n'),
    /certs\/etcd1-key\.pem can be read by others .*\nchmod 600/,
  )
  assert.equal(warnings.length, 2)
})

test(
  'a locked key that was cut short is called damaged, and no passphrase is asked for',
  needs('openssl'),
  async () => {
    const { certs, demo } = providedCertificates()
    certs.lock('admin-key.pem', 'a b')
    const lines = certs.read('admin-key.pem').split('\n')
    certs.write('admin-key.pem', lines.toSpliced(2, 1).join('\n'))
    await assert.rejects(prepare(demo()), { message: /admin-key\.pem is damaged/ })
  },
)
