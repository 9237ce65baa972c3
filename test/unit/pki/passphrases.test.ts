import assert from 'node:assert/strict'
import { chmodSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { caPaths, loadCa } from '../../../lib/pki/ca.ts'
import { ensureCa } from '../../../lib/pki/ca-lifecycle.ts'
import { providedPair } from '../../../lib/pki/host-certificates.ts'
import { revealKey } from '../../../lib/pki/keys.ts'
import { prepareCertificates } from '../../../lib/pki/prepare.ts'
import { pairFor } from '../../../lib/pki/provided.ts'
import { Secret } from '../../../lib/util/secret.ts'
import { NO_PROMPTS } from './fixtures.ts'
import { CLIENT, complete, externalCertificates, NO_CA, openssl, type Workshop } from './workshop.ts'

const lock = (shop: Workshop, name: string, passphrase: string, ...form: string[]) => {
  const words = form.length ? form : ['pkcs8', '-topk8']
  openssl(...words, '-in', shop.at(name), '-passout', `pass:${passphrase}`, '-out', shop.at('locked'))
  renameSync(shop.at('locked'), shop.at(name))
}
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
  test(`a key locked in ${form} form is opened with what is typed, and installed without its lock`, async () => {
    const { shop, demo } = externalCertificates()
    complete(shop)
    lock(shop, 'etcd2-key.pem', 'a b', ...words)
    const cluster = demo()
    const { asked, secret } = typist('wrong', 'a b')
    await prepareCertificates(cluster, {}, { secret })
    assert.deepEqual(asked, [
      'Passphrase of certs/etcd2-key.pem: ',
      'Wrong passphrase. Passphrase of certs/etcd2-key.pem: ',
    ])
    const { key } = await providedPair(pairFor(cluster, 'server', cluster.members[1])!).make()
    assert.match(revealKey(key).toString(), /^-----BEGIN PRIVATE KEY-----/)
    assert.doesNotMatch(shop.read('etcd2-key.pem'), /^-----BEGIN (EC )?PRIVATE KEY-----\n(?!Proc)/)
  })

test('one passphrase opens all keys it is for, and another is asked only for what is left', async () => {
  const { shop, demo } = externalCertificates()
  complete(shop)
  for (const name of ['etcd1', 'etcd2', 'admin']) lock(shop, `${name}-key.pem`, 'same')
  lock(shop, 'haproxy-check-key.pem', 'other')
  const { asked, secret } = typist('same', 'other')
  await prepareCertificates(demo(), {}, { secret })
  assert.equal(asked.length, 2)
})

test('a file has one passphrase a line, and nobody is asked', async () => {
  const { shop, demo } = externalCertificates()
  complete(shop)
  lock(shop, 'etcd1-key.pem', 'one')
  lock(shop, 'etcd2-key.pem', 'two')
  const passphraseFile = shop.at('../passphrases')
  writeFileSync(passphraseFile, 'one\ntwo\n', { mode: 0o600 })
  await prepareCertificates(demo({ passphraseFile }), {}, NO_PROMPTS)
  writeFileSync(passphraseFile, 'one\n')
  lock(shop, 'etcd3-key.pem', 'three')
  await assert.rejects(prepareCertificates(demo({ passphraseFile }), {}, NO_PROMPTS), {
    exit: 2,
    message: 'certs/etcd3-key.pem is locked, and the passphrase is wrong',
  })
  chmodSync(passphraseFile, 0o644)
  await assert.rejects(prepareCertificates(demo({ passphraseFile }), {}, NO_PROMPTS), /can be read by others/)
})

test('three wrong passphrases are enough', async () => {
  const { shop, demo } = externalCertificates()
  complete(shop)
  lock(shop, 'admin-key.pem', 'right')
  const { asked, secret } = typist('a', 'b', 'c')
  await assert.rejects(prepareCertificates(demo(), {}, { secret }), /the passphrase is wrong/)
  assert.equal(asked.length, 3)
})

test('a CA of one’s own may have a locked key', async () => {
  const { shop, demo } = externalCertificates()
  shop.ca('company')
  lock(shop, 'company-key.pem', 'word')
  const clientCa = { certificate: shop.at('company.pem'), key: shop.at('company-key.pem') }
  const cluster = demo({ from: undefined, clientCa })
  const files = caPaths(cluster, 'client')
  assert.throws(() => loadCa(files, new Date()), /is locked with a passphrase/)
  await prepareCertificates(cluster, {}, typist('word'))
  assert.match(loadCa(files, new Date()).facts.commonName!, /company/)
})

test('a managed CA may have a locked key', async () => {
  const { shop, demo } = externalCertificates()
  const cluster = demo({ from: undefined })
  const { certificate } = await ensureCa(cluster, 'client', new Date())
  const { key } = caPaths(cluster, 'client')
  openssl('pkcs8', '-topk8', '-in', key, '-passout', 'pass:word', '-out', shop.at('locked'))
  renameSync(shop.at('locked'), key)
  await prepareCertificates(cluster, {}, typist('word'))
  assert.equal((await ensureCa(cluster, 'client', new Date())).certificate, certificate)
})

test('a key that others can read and an end that is near are worth a warning', async () => {
  const { shop, demo } = externalCertificates()
  complete(shop)
  shop.make('admin', { by: 'ca', days: 12, extensions: [NO_CA, CLIENT] })
  chmodSync(shop.at('etcd1-key.pem'), 0o644)
  const cluster = demo()
  await prepareCertificates(cluster, {}, NO_PROMPTS)
  assert.match(cluster.warnings.join('\n'), /certs\/admin\.pem expires on .* Get a new certificate from ca/)
  assert.match(cluster.warnings.join('\n'), /certs\/etcd1-key\.pem can be read by others .*chmod 600/)
  assert.equal(cluster.warnings.length, 2)
})

test('a certificate of the directory is installed once, and again only when another lies there', async () => {
  const { shop, demo } = externalCertificates()
  complete(shop)
  const cluster = demo()
  const { why } = providedPair(pairFor(cluster, 'peer', cluster.members[0])!)
  assert.equal(why(undefined), 'there is none yet')
  assert.equal(why(shop.read('etcd1.pem')), undefined)
  assert.equal(why(shop.read('etcd2.pem')), `it differs from ${join('certs', 'etcd1.pem')}`)
})

test('a locked key that was cut short is called damaged, and no passphrase is asked for', async () => {
  const { shop, demo } = externalCertificates()
  complete(shop)
  lock(shop, 'admin-key.pem', 'a b')
  const lines = shop.read('admin-key.pem').split('\n')
  shop.write('admin-key.pem', lines.toSpliced(2, 1).join('\n'))
  await assert.rejects(prepareCertificates(demo(), {}, NO_PROMPTS), { message: /admin-key\.pem is damaged/ })
})
