import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { clientFolders } from '../../../../runbooks/etcd/clients/access.ts'
import { folderChanges } from '../../../../runbooks/etcd/clients/folder.ts'
import type { ClusterSpec } from '../../../../runbooks/etcd/inventory/cluster.ts'
import { CA_KINDS, caPaths } from '../../../../runbooks/etcd/pki/ca.ts'
import { revealKey } from '../../../../runbooks/etcd/pki/keys.ts'
import { simulatedUsers } from '../../../simulation/clients.ts'
import { dataFunctions } from '../../../simulation/data-functions.ts'
import { temporaryFolder } from '../../../simulation/temporary-folder.ts'
import { writable } from '../../../simulation/writable.ts'
import { restorable } from './restorable.ts'
import { ca } from './tls-answers.ts'

type Users = ReturnType<typeof simulatedUsers>

/**
 * A cluster with authentication on, whose clients have their folders.
 * The restored data has no users and authentication off, unless `inSnapshot` changes that.
 */
export const withClients = async (
  access: ClusterSpec['access'],
  inSnapshot: (users: Users) => unknown = () => {},
) => {
  const directory = temporaryFolder()
  const passwordOf = (client: string) =>
    readFileSync(join(directory, 'pki/access', client, 'password'), 'utf8')
  const users = simulatedUsers()
  const { etcd, hooks } = users
  etcd.on = true
  const deleted: string[] = []
  const loadSnapshot = () => {
    etcd.on = false
    inSnapshot(users)
  }
  const w = restorable(
    3,
    cluster => {
      cluster.access = access
      cluster.inventory = { ...cluster.inventory, directory }
      cluster.pki = { ...cluster.pki, directory: join(directory, 'pki') }
    },
    {
      ...hooks,
      functions: {
        ...hooks.functions,
        'etcdctl alarm': () => {},
        close_connections: dataFunctions!['close_connections']!,
        'etcdctl del': (_, [, key]) => void deleted.push(key!),
      },
      onEvent: event => {
        if (event.event === 'step-start' && event.title.startsWith('Rename the old data')) loadSnapshot()
      },
    },
  )
  mkdirSync(w.cluster.pki.directory)
  for (const { certificate, key } of CA_KINDS.map(kind => caPaths(w.cluster, kind))) {
    writeFileSync(certificate, ca.certificate)
    writeFileSync(key, revealKey(ca.key), { mode: 0o600 })
  }
  for (const { work } of folderChanges(w.cluster, clientFolders(writable(w.cluster)))) await work()
  return Object.assign(w, users, { deleted, passwordOf })
}
