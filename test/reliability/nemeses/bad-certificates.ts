import { createPublicKey } from 'node:crypto'
import { readFileSync, renameSync, writeFileSync } from 'node:fs'
import type { ClusterSpec } from '../../../runbooks/etcd/inventory/cluster.ts'
import { load } from '../../../runbooks/etcd/inventory/load.ts'
import { balancerSsl, clientCaFile, pair } from '../../../runbooks/etcd/inventory/paths.ts'
import { type CaKind, caPaths, loadCa } from '../../../runbooks/etcd/pki/ca.ts'
import type { CertificateSpec } from '../../../runbooks/etcd/pki/certificate.ts'
import { serialAndDates, signCertificate } from '../../../runbooks/etcd/pki/issue.ts'
import { newKey, revealKey } from '../../../runbooks/etcd/pki/keys.ts'
import { ADMIN_USER, caSpec, clientSpec, peerSpec, serverSpec } from '../../../runbooks/etcd/pki/profiles.ts'
import type { Testbed } from '../testbed.ts'

const DAY = 86_400_000

/** Which pair of a member; `client` is the admin's. */
type Which = 'server' | 'peer' | 'client'

const clusterOf = (testbed: Testbed): ClusterSpec => load(testbed.lab.inventory)[0]!

const specOf = (cluster: ClusterSpec, member: string, which: Which): CertificateSpec => {
  const host = cluster.members.find(({ name }) => name === member)!
  if (which === 'server') return serverSpec(cluster, host)
  return which === 'peer' ? peerSpec(cluster, host, []) : clientSpec(cluster, ADMIN_USER)
}

/** A key pair that expired yesterday, in PEM. */
const ended = async (cluster: ClusterSpec, member: string, which: Which) => {
  const spec = specOf(cluster, member, which)
  const authority = loadCa(caPaths(cluster, which === 'peer' ? 'peer' : 'client'), new Date())
  const key = await newKey(spec.algorithm)
  const when = serialAndDates(spec.days, new Date(Date.now() - (spec.days + 1) * DAY))
  const certificate = signCertificate(spec, createPublicKey(key), authority, when)
  return { certificate, key: revealKey(key).toString() }
}

/** Writes over a file of a host, which keeps its mode and owner. */
export const overwrite = async (
  testbed: Testbed,
  host: string,
  path: string,
  text: string,
): Promise<void> => {
  await testbed.lab.on(host, ['sh', '-c', 'cat >"$1"', 'sh', path], { input: text })
}

/** Installs expired key pairs on a member. */
export const expire = async (testbed: Testbed, member: string, ...pairs: Which[]): Promise<void> => {
  const cluster = clusterOf(testbed)
  for (const which of pairs) {
    const { certificate, key } = await ended(cluster, member, which)
    const { directory } = pair(which)
    await overwrite(testbed, member, `${directory}/tls.crt`, certificate)
    await overwrite(testbed, member, `${directory}/tls.key`, key)
    await testbed.lab.on(member, ['sh', '-c', `cd ${directory} && sha256sum tls.crt tls.key >.sums`])
  }
}

/** Replaces a key with the key of another pair. */
export const swapKey = async (testbed: Testbed, member: string, which: Which): Promise<void> => {
  const key = await newKey('ecdsa-p256')
  await overwrite(testbed, member, `${pair(which).directory}/tls.key`, revealKey(key).toString())
}

/** The certificate of an unknown CA, in PEM. */
export const strangersAuthority = async (testbed: Testbed, kind: CaKind): Promise<string> => {
  const key = await newKey('ecdsa-p256')
  const spec = caSpec(clusterOf(testbed), kind, createPublicKey(key))
  return signCertificate(spec, createPublicKey(key), { key }, serialAndDates(spec.days, new Date()))
}

/** Replaces the client CA everywhere with an expired copy, or restores it. */
export const withAuthority = async (testbed: Testbed, how: 'ended' | 'as it was'): Promise<void> => {
  const cluster = clusterOf(testbed)
  const files = caPaths(cluster, 'client')
  const kept = `${files.certificate}.kept`
  if (how === 'as it was') renameSync(kept, files.certificate)
  else {
    const { key } = loadCa(files, new Date())
    renameSync(files.certificate, kept)
    const spec = caSpec(cluster, 'client', createPublicKey(key))
    const when = serialAndDates(spec.days, new Date(Date.now() - (spec.days + 1) * DAY))
    writeFileSync(files.certificate, signCertificate(spec, createPublicKey(key), { key }, when))
  }
  const text = readFileSync(files.certificate, 'utf8')
  for (const member of testbed.members) await overwrite(testbed, member, clientCaFile, text)
  for (const balancer of testbed.balancers) await overwrite(testbed, balancer, balancerSsl.ca, text)
}
