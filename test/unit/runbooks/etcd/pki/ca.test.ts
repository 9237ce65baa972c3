import assert from 'node:assert/strict'
import { chmodSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { inspect } from 'node:util'
import { Problem } from '../../../../../lib/errors/problem.ts'
import { writeOnce } from '../../../../../lib/util/durable.ts'
import { caExists, caPaths, loadCa, trustBundle } from '../../../../../runbooks/etcd/pki/ca.ts'
import { ensureCa } from '../../../../../runbooks/etcd/pki/ca-lifecycle.ts'
import { issue } from '../../../../../runbooks/etcd/pki/issue.ts'
import { newKey, revealKey } from '../../../../../runbooks/etcd/pki/keys.ts'
import { adviceText } from '../../../../simulation/advice.ts'
import { needs } from '../../../../simulation/needs.ts'
import { cluster, later, NOW, spec } from '../../../../simulation/pki/fixtures.ts'
import { certificateFolder, openssl } from '../../../../simulation/pki/openssl.ts'
import { modeOf, temporaryFolder } from '../../../../simulation/temporary-folder.ts'
import { writable } from '../../../../simulation/writable.ts'

const badFile = (message: RegExp, next: RegExp) => (error: unknown) => {
  assert.ok(error instanceof Problem, String(error))
  assert.equal(error.exit, 2)
  assert.match(error.message, message)
  assert.match(adviceText(error.details.next), next)
  return true
}

/** A cluster whose client CA has just been made. */
const withClientCa = async () => {
  const demo = cluster(temporaryFolder())
  assert.equal(caExists(caPaths(demo, 'client')), false)
  return { demo, ...(await ensureCa(writable(demo), 'client', NOW)) }
}

test('both CAs are made once, with tight modes, and only loaded afterwards', async () => {
  const { certificate, files, demo } = await withClientCa()
  const peer = await ensureCa(writable(demo), 'peer', NOW)
  assert.equal((await ensureCa(writable(demo), 'client', later(1))).certificate, certificate)
  assert.notEqual(peer.certificate, certificate)
  const { directory } = demo.pki
  const names = ['.gitignore', 'client-ca.crt', 'client-ca.key', 'peer-ca.crt', 'peer-ca.key']
  assert.deepEqual(readdirSync(directory).sort(), names)
  assert.deepEqual([directory, files.key, files.certificate].map(modeOf), ['700', '600', '644'])
  assert.equal(readFileSync(join(directory, '.gitignore'), 'utf8'), '*\n')
})

test('a run killed after the key resumes with that key', async () => {
  const { files, demo } = await withClientCa()
  const key = readFileSync(files.key)
  rmSync(files.certificate)
  writeFileSync(join(demo.pki.directory, '.client-ca.crt.0123.part'), '-----BEGIN')
  assert.equal(caExists(files), false)
  assert.deepEqual(revealKey((await ensureCa(writable(demo), 'client', NOW)).key), key)
})

test('a certificate whose key is gone is never replaced', async () => {
  const { certificate, files, demo } = await withClientCa()
  rmSync(files.key)
  const missing = badFile(/client-ca.key is missing/, /copy it from/)
  await assert.rejects(ensureCa(writable(demo), 'client', NOW), missing)
  assert.throws(() => statSync(files.key), /ENOENT/)
  assert.equal(readFileSync(files.certificate, 'utf8'), certificate)
})

test('two concurrent runs get the same CA', async () => {
  const demo = cluster(temporaryFolder())
  const runs = await Promise.all(Array.from({ length: 8 }, () => ensureCa(writable(demo), 'client', NOW)))
  assert.equal(new Set(runs.map(({ certificate }) => certificate)).size, 1)
})

test('an existing file is unchanged, and no temporary file is left', () => {
  const folder = temporaryFolder()
  const path = join(folder, 'file')
  for (const text of ['first', 'second']) writeOnce(path, text, 0o600)
  assert.equal(readFileSync(path, 'utf8'), 'first')
  assert.deepEqual(readdirSync(folder), ['file'])
})

test('an expired CA and an exposed or wrong key are refused with advice', async () => {
  const { files } = await withClientCa()
  const refused = (message: RegExp, next: RegExp, now = NOW) =>
    assert.throws(() => loadCa(files, now), badFile(message, next))
  refused(/client-ca.crt expired on 2036/, /12-rotate-certificates/, later(3651))
  refused(/is not valid before 2026/, /date/, later(-1))
  chmodSync(files.key, 0o640)
  refused(/client-ca.key can be read by others \(mode 0640\)/, /^chmod 600 .*client-ca.key$/)
  chmodSync(files.key, 0o777)
  refused(/mode 0777/, /^chmod 600 .*\n.*WSL/)
  chmodSync(files.key, 0o600)
  writeFileSync(files.key, 'garbage')
  refused(/client-ca.key contains no readable private key/, /openssl pkey/)
  writeFileSync(files.key, revealKey(await newKey('ecdsa-p256')))
  refused(/client-ca.crt does not belong to the key/, /the same CA/)
  writeFileSync(files.certificate, 'garbage')
  refused(/client-ca.crt contains no readable certificate/, /openssl x509/)
})

for (const [form, command] of [
  ['PKCS#1', ['rsa', '-traditional']],
  ['SEC 1', ['ec']],
  ['PKCS#8', ['pkey']],
] as const)
  test(`a given CA signs with a key in ${form} form`, needs('openssl'), async () => {
    const folder = temporaryFolder()
    const { ca, convert, write, at } = certificateFolder(folder)
    // The subject and key identifier must be copied byte by byte.
    const subject = '/C=DE/O=Bücher \\/ Söhne/CN=Root 1'
    ca('ca', { key: form === 'PKCS#1' ? 'rsa:2048' : 'P-384', subject, keyUsage: '' })
    convert('ca-key.pem', ...command)
    const demo = cluster(folder, { clientCa: { certificate: 'certs/ca.pem', key: 'certs/ca-key.pem' } })
    const issuer = await ensureCa(writable(demo), 'client', new Date())
    assert.deepEqual(readdirSync(folder), ['certs'])
    write('leaf', (await issue(spec(), issuer, new Date())).certificate)
    assert.match(openssl('verify', '-CAfile', at('ca.pem'), at('leaf')), /: OK/)
  })

test('an external CA that is missing or cannot sign is refused with advice', needs('openssl'), async () => {
  const folder = temporaryFolder()
  const given = { certificate: join(folder, 'certs/half.pem'), key: join(folder, 'certs/half-key.pem') }
  const refused = (message: RegExp, next: RegExp) =>
    assert.rejects(
      ensureCa(writable(cluster(folder, { peerCa: given })), 'peer', new Date()),
      badFile(message, next),
    )
  await refused(/half.pem is missing/, /correct the path/)
  for (const request of [{ isCa: false }, { keyUsage: 'digitalSignature' }]) {
    certificateFolder(folder).ca('half', request)
    await refused(/half.pem contains half, which is not a CA .*keyCertSign/, /the issuing CA/)
  }
  rmSync(given.certificate)
  mkdirSync(given.certificate)
  await refused(/cannot be read \(EISDIR\)/, /correct the path/)
})

test('of a bundle the certificate that belongs to the key signs, and all of it is trusted', async () => {
  const { certificate, files, demo } = await withClientCa()
  const both = (await ensureCa(writable(demo), 'peer', NOW)).certificate + certificate
  writeFileSync(files.certificate, both)
  assert.equal(loadCa(files, NOW).certificate, certificate)
  assert.equal(trustBundle(files), both)
})

test('the error names a PKI directory that cannot be created', async () => {
  const folder = temporaryFolder()
  writeFileSync(join(folder, 'pki'), 'a file in the way')
  const message = `Cannot create the client CA in ${folder}/pki/demo`
  await assert.rejects(ensureCa(writable(cluster(folder)), 'client', NOW), { exit: 1, message })
})

test('no private key appears in output, logs or JSON', async () => {
  const authority = await ensureCa(writable(cluster(temporaryFolder())), 'client', NOW)
  const leaf = await issue(spec(), authority, NOW)
  const text = [authority, leaf]
    .map(one => JSON.stringify(one) + inspect(one, { depth: 9, showHidden: true }))
    .join()
  for (const { key } of [authority, leaf])
    assert.ok(!text.includes(revealKey(key).toString().split('\n')[1]!))
  assert.ok(!/PRIVATE/.test(text))
})
