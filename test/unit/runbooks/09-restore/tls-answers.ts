import { sha256 as checksumOf } from '../../../../lib/resources/files.ts'
import * as paths from '../../../../runbooks/etcd/inventory/paths.ts'
import { encodeCrl } from '../../../../runbooks/etcd/pki/crl.ts'
import { issue } from '../../../../runbooks/etcd/pki/issue.ts'
import { entry } from '../../../simulation/data-functions.ts'
import { authority, spec } from '../../../simulation/pki/fixtures.ts'

export const ca = await authority('ecdsa-p256', new Date())
const sans = [11, 12, 13, 14, 15].map(host => `IP:10.0.0.${host}` as const)
const { certificate } = await issue(spec({ sans }), ca, new Date())
const sha256 = 'a'.repeat(64)
const FILE = { ...entry(), type: 'file', mode: '0644', owner: 'root', group: 'root' }

/** What a member with valid TLS files answers, by query. */
export const TLS_ANSWERS: Record<string, unknown> = {
  [`text ${paths.clientCaFile}`]: ca.certificate,
  [`text ${paths.peerCaFile}`]: ca.certificate,
  [`file ${paths.revokedFile}`]: { ...FILE, sha256: checksumOf(encodeCrl([])) },
  [`output ignore_missing base64 -w 0 ${paths.revokedFile}`]: encodeCrl([]).toString('base64'),
}
for (const pair of (['server', 'peer', 'client'] as const).map(paths.pair)) {
  TLS_ANSWERS[`text ${pair.certificate}`] = certificate
  TLS_ANSWERS[`text ${pair.directory}/.sums`] = `${sha256}  tls.crt\n${sha256}  tls.key\n`
  for (const path of [pair.certificate, pair.key]) TLS_ANSWERS[`file ${path}`] = { ...FILE, sha256 }
}
TLS_ANSWERS[`text ${paths.pair('client').certificate}`] = (
  await issue(spec({ sans, commonName: 'root' }), ca, new Date())
).certificate
