import { createPrivateKey, createPublicKey } from 'node:crypto'
import { readFileSync, writeFileSync } from 'node:fs'
import { load } from '../../../runbooks/etcd/inventory/load.ts'
import { CA_KINDS, caPaths } from '../../../runbooks/etcd/pki/ca.ts'
import { serialAndDates, signCertificate } from '../../../runbooks/etcd/pki/issue.ts'
import { caSpec } from '../../../runbooks/etcd/pki/profiles.ts'

// expire-cas.ts INVENTORY: signs both CAs in pki/ again, so that they have just expired.

const [cluster] = load(process.argv[2]!)
const now = new Date()
for (const kind of CA_KINDS) {
  const files = caPaths(cluster!, kind)
  const key = createPrivateKey(readFileSync(files.key))
  const publicKey = createPublicKey(key)
  const dates = { ...serialAndDates(1, now), notAfter: now }
  writeFileSync(
    files.certificate,
    signCertificate(caSpec(cluster!, kind, publicKey), publicKey, { key }, dates),
  )
}
