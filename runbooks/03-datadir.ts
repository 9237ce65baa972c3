// Creates the directory in which each member keeps its database and its write-ahead log.
// No runbook empties or deletes it: a directory that must go is renamed.
//
// By hand, on etcd1:
//   install -d -o root -g etcd -m 0710 /var/lib/etcd
//   install -d -o etcd -g etcd -m 0700 /var/lib/etcd/etcd1.etcd
//   touch /etc/tmpfiles.d/etcd-server.conf
//
// Root owns the parent, because root keeps marker files and restored data next to the data directory.
// The empty file hides a rule of Debian's etcd package, which would change that owner at each boot.
//
// Inventory defaults: `etcd: { dataBase: /var/lib/etcd }`
// docs/runbooks/03-datadir.md shows the result.

import { directory, file, type Host, type Run, runbookCommand } from '../lib/index.ts'
import { etcdUser } from './02-unit.ts'
import { dataAndWalPaths, directoryUnlessShared, giveDataParentsToRoot } from './etcd/cluster/directories.ts'
import { template } from './etcd/config/template.ts'
import * as paths from './etcd/inventory/paths.ts'
import { MAY_PREPARE_A_RESTORE } from './etcd/launcher/exceptions.ts'
import { runbook } from './etcd/launcher/runbook.ts'
import {
  checkForOtherData,
  checkSharedParents,
  giveOldDataToEtcd,
  unlessOperatorsOwn,
  warnOfLostData,
} from './tasks/03-datadir/existing-files.ts'

export default runbook(
  import.meta,
  {
    title: 'Data directory',
    summary: 'Create the data directories',
    traits: { appliesInventory: 'part', leadsSetUp: 'before-start' },
    targetHosts: 'members',
    examples: [
      'zx runbooks/03-datadir.ts --dry-run      # show what would change',
      'zx runbooks/03-datadir.ts                # create them on all members',
      'zx runbooks/03-datadir.ts --limit etcd3  # create it on one member',
    ],
    next: runbookCommand('04-cluster'),
    exceptions: [MAY_PREPARE_A_RESTORE],
  },
  async run => {
    await checkSharedParents(run)
    await createDataDirectories(run)
    await warnOfLostData(run)
  },
)

/** Add your own steps here. Members that join later get only this function, and not the body above. */
export async function createDataDirectories(run: Run) {
  const { members, ensure } = run

  // 1. Check, and correct the owners that a package or an earlier system has left. A new host needs no change here.
  await checkForOtherData(run)
  await giveDataParentsToRoot(run, members, parentDirectory)
  await ensure('Create the etcd system user', members, () => [etcdUser]) // if 02-unit has not run
  await giveOldDataToEtcd(run)

  // 2. Create the directories.
  await ensure('Create the data directory', members, member => dataDirectories(member))

  // 3. Keep Debian's etcd package, if it is ever installed, from changing the owner of /var/lib/etcd at each boot.
  await ensure("Hide the tmpfiles rule of etcd's package", members, () => [tmpfilesOverride()])
}

/** /var/lib/etcd. Root keeps marker files and restored data here, so etcd may only pass through. */
export function parentDirectory(path: string) {
  return directoryUnlessShared(path, { owner: 'root', group: 'etcd', mode: '0710' })
}

/** /var/lib/etcd/etcd1.etcd, below its parent. With `etcd: { walBase: /mnt/wal }`, the write-ahead log gets the same. */
export function dataDirectories(host: Host, parents = paths.dataParents(host.cluster)) {
  return [
    ...parents.map(parentDirectory),
    ...dataAndWalPaths(host).map(path => directory(path, { owner: 'etcd', group: 'etcd', mode: '0700' })),
  ]
}

/** /etc/tmpfiles.d/etcd-server.conf. Any file with this name hides the package's rule, so the operator's own file stays. */
export function tmpfilesOverride() {
  return unlessOperatorsOwn(
    file(paths.tmpfilesOverride, template('tmpfiles.d/etcd-server.conf'), { mode: '0644' }),
  )
}
