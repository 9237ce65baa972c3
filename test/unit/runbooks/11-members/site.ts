import { join } from 'node:path'
import pki from '../../../../runbooks/05-pki.ts'
import { pair, revokedFile } from '../../../../runbooks/etcd/inventory/paths.ts'
import { inspectCertificate } from '../../../../runbooks/etcd/pki/certificate.ts'
import { decodeCrl } from '../../../../runbooks/etcd/pki/crl.ts'
import type { More } from '../../../simulation/simulation.ts'
import { restorable } from '../09-restore/restorable.ts'

const PAIRS = (['server', 'peer', 'client'] as const).map(name => pair(name).certificate)

/** Three members with certificates from the CAs in this folder. */
export const site = async (folder: string, more?: More) => {
  const w = restorable(
    3,
    cluster => {
      cluster.pki = { ...cluster.pki, directory: join(folder, 'pki') }
      cluster.loadBalancers = []
    },
    more,
  )
  const filesOf = (name: string) => w.machines.get(name)!.files
  /** Runs 05-pki, which reissues the certificates of these members. */
  const issue = (...names: string[]) => {
    for (const name of names) for (const path of PAIRS) filesOf(name).delete(path)
    return w.run(pki)
  }
  await issue('etcd1', 'etcd2', 'etcd3')
  const serials = (name: string) =>
    PAIRS.map(path => inspectCertificate(filesOf(name).get(path)!.text!)!.serial).sort()
  const revoked = (name: string) => decodeCrl(Buffer.from(filesOf(name).get(revokedFile)!.text!, 'latin1'))
  return { w, issue, serials, revoked }
}
