import { createPublicKey } from 'node:crypto'
import { mkdirSync, writeFileSync } from 'node:fs'
import { load } from '../../../runbooks/etcd/inventory/load.ts'
import { CA_KINDS } from '../../../runbooks/etcd/pki/ca.ts'
import { serialAndDates, signCertificate } from '../../../runbooks/etcd/pki/issue.ts'
import { newKey, revealKey } from '../../../runbooks/etcd/pki/keys.ts'
import { caSpec } from '../../../runbooks/etcd/pki/profiles.ts'

// expiring-certificates.ts INVENTORY SECONDS: creates CAs that expire after this time. Their certificates expire with them.

const [inventory = '', seconds = ''] = process.argv.slice(2)
const [cluster] = load(inventory)
const now = new Date()
mkdirSync(cluster!.pki.directory, { recursive: true, mode: 0o700 })
for (const kind of CA_KINDS) {
  const key = await newKey('ecdsa-p256')
  const publicKey = createPublicKey(key)
  const certificate = signCertificate(
    caSpec(cluster!, kind, publicKey),
    publicKey,
    { key },
    { ...serialAndDates(1, now), notAfter: new Date(now.getTime() + Number(seconds) * 1000) },
  )
  writeFileSync(`${cluster!.pki.directory}/${kind}-ca.key`, revealKey(key), { mode: 0o600 })
  writeFileSync(`${cluster!.pki.directory}/${kind}-ca.crt`, certificate)
}
