import type { ClientFolder } from './access.ts'

// Where the files of a folder go on the client's machines. The folder's README and the delivery both follow this table.

/** A file of the folder. A `private` file belongs to the client's user, and any other file to root. */
export type InstalledFile = { name: string; path: string; isPrivate: boolean }

/** The CA file, the certificate and key without their endings, and the usual user of each program. */
const placesOf = ({ user, program, access: { directory = '', owner = 'root' } }: ClientFolder) => {
  const inDirectory = (path: string) => ({ ca: `${path}/ca.crt`, pair: `${path}/${user}` })
  return {
    patroni: { ...inDirectory('/etc/patroni/etcd'), owner: 'postgres' },
    apisix: { ...inDirectory('/usr/local/apisix/conf/etcd'), owner: 'nobody' },
    // Kubernetes docs, "PKI certificates and requirements". /etc/kubernetes/pki/ca.crt is the CA of Kubernetes.
    kubernetes: {
      ca: '/etc/kubernetes/pki/etcd/ca.crt',
      pair: '/etc/kubernetes/pki/apiserver-etcd-client',
      owner: 'root',
    },
    other: { ...inDirectory(directory), owner },
  }[program ?? 'other']
}

/** The CA file, the certificate and the key, in this order. */
export const tlsFiles = (folder: ClientFolder): [InstalledFile, InstalledFile, InstalledFile] => {
  const { ca, pair } = placesOf(folder)
  return [
    { name: 'ca.crt', path: ca, isPrivate: false },
    { name: `${folder.user}.crt`, path: `${pair}.crt`, isPrivate: false },
    { name: `${folder.user}.key`, path: `${pair}.key`, isPrivate: true },
  ]
}

/** The owner of the private files, unless the client's process has another user. */
export const usualOwner = (folder: ClientFolder): string => placesOf(folder).owner

export const modeOf = ({ isPrivate }: InstalledFile): string => (isPrivate ? '0600' : '0644')
