import assert from 'node:assert/strict'
import { test } from 'node:test'
import { HEADER } from '../../../../../lib/resources/files.ts'
import pki from '../../../../../runbooks/05-pki.ts'
import { configFile, pair } from '../../../../../runbooks/etcd/inventory/paths.ts'
import { ensureCa } from '../../../../../runbooks/etcd/pki/ca-lifecycle.ts'
import { inspectCertificate } from '../../../../../runbooks/etcd/pki/certificate.ts'
import { issue } from '../../../../../runbooks/etcd/pki/issue.ts'
import { authority, spec } from '../../../../simulation/pki/fixtures.ts'
import { runningCluster } from '../../../../simulation/pki/running-cluster.ts'
import { slowTest } from '../../../../simulation/slow.ts'
import { writable } from '../../../../simulation/writable.ts'

const NAMES = ['login.example.com', '*.example.com', 'etcd1', '10.0.0.11']
const PEER = pair('peer').certificate

test('a member gets no name that it only claims, whichever certificate it shows', slowTest(), async () => {
  const { w, demo } = await runningCluster()
  const [first, , third] = [...w.machines.values()]
  const own = await ensureCa(writable(demo), 'peer', new Date())
  const signed = async (ca: typeof own, commonName: string, name: string) =>
    (await issue(spec({ commonName, sans: [`DNS:${name}`] }), ca, new Date())).certificate
  for (const shown of [
    third!.files.get(PEER)!.text!,
    first!.files.get(PEER)!.text!,
    await signed(own, 'login', 'login.example.com'),
    await signed(own, 'demo etcd peer', '*.example.com'),
    await signed(await authority(), 'demo etcd peer', 'login.example.com'),
  ]) {
    w.write(
      'etcd3',
      configFile,
      `${HEADER}\nadvertise-client-urls: ${NAMES.map(name => `https://${name}:1`)}\n`,
    )
    w.write('etcd3', PEER, shown)
    await w.run(pki)
    const sans = [PEER, pair('server').certificate].flatMap(
      path => inspectCertificate(third!.files.get(path)!.text!)!.sans,
    )
    assert.doesNotMatch(sans.join(' '), /example|etcd1|10\.0\.0\.11/)
  }
})

test('a source address stays in a certificate that has it, but is never added', async () => {
  let source: string | undefined
  const { w, demo } = await runningCluster({
    output: (_, script, { name }) => (name === 'etcd3' && script.includes('route get') ? source : undefined),
  })
  source = '10.0.0.11 dev eth0 src 10.0.9.3'
  await assert.rejects(w.run(pki), { exit: 5, message: /would not cover 10.0.9.3/ })
  assert.deepEqual(w.log, [])

  demo.members[2]!.addresses = ['10.0.9.3']
  await w.run(pki)
  demo.members[2]!.addresses = []
  await w.run(pki)
  assert.ok(
    inspectCertificate([...w.machines.values()][2]!.files.get(PEER)!.text!)!.sans.includes('IP:10.0.9.3'),
  )
})

test('a member gets no name that only another member had', async () => {
  const { w, demo } = await runningCluster()
  const [first, , third] = [...w.machines.values()]
  demo.members[0]!.addresses = ['vault.example.com']
  await w.run(pki)
  demo.members[0]!.addresses = []
  w.write('etcd3', PEER, first!.files.get(PEER)!.text!)
  w.write('etcd3', configFile, `${HEADER}\nadvertise-client-urls: https://vault.example.com:1\n`)
  await w.run(pki)
  for (const path of [PEER, pair('server').certificate])
    assert.doesNotMatch(inspectCertificate(third!.files.get(path)!.text!)!.sans.join(), /vault/)
})
