import type { Cluster } from '../../../lib/steps/host.ts'
import { type ClientFolder, certificatesOf, passwordMarker, usesGateway } from '../../etcd/clients/access.ts'
import { providedClientPair } from '../../etcd/clients/folder.ts'
import { passwordFile } from '../../etcd/clients/passwords.ts'
import type { ClusterSpec } from '../../etcd/inventory/cluster.ts'
import { readableCertificates } from '../../etcd/pki/certificate.ts'
import { type Recorded, retire } from '../../etcd/pki/local-record.ts'

// How the PKI directory records that all credentials of a listed client end: for --revoke, and for a node that leaves.

/** The files in `pki.from` that still have the key of these folders. They cannot replace it. */
export const filesWithOldKey = (cluster: ClusterSpec, folders: ClientFolder[]): string[] =>
  folders.flatMap(folder => {
    const file = providedClientPair(cluster, folder)?.file
    const [current] = readableCertificates(folder.store.textOf(folder.certificate) ?? '')
    return file && current?.publicKey.equals(file.certificates[0]!.publicKey) ? file.shown : []
  })

/** All certificates that these clients have had, except their next ones in `pki.from`. */
export function endingCertificates(cluster: ClusterSpec, folders: ClientFolder[]): Recorded[] {
  const next = folders.map(one => providedClientPair(cluster, one)?.file.certificates[0]?.serialNumber)
  const users = folders.map(({ user }) => user)
  return certificatesOf(cluster, users).filter(({ serial }) => !next.includes(serial))
}

/** Marks these certificates as revoked, and drops the passwords. The later steps of any run replace both. */
export function retireCredentials(cluster: Cluster, folders: ClientFolder[], certificates: Recorded[]) {
  retire(cluster, certificates)
  for (const folder of folders.filter(({ access }) => usesGateway(access))) {
    cluster.store.write(passwordMarker(folder), '')
    cluster.store.remove(passwordFile(folder))
  }
}

/** Whether a node has left this client, or --revoke has named it. Its password must then end, and the operator has agreed to that. */
export const passwordMustEnd = (folder: ClientFolder): boolean => folder.store.exists(passwordMarker(folder))
