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

import { firstFailure, runbookCommand, warning } from '../lib/errors/problem.ts'
import { directory } from '../lib/resources/directories.ts'
import { file } from '../lib/resources/files.ts'
import { type Host, hostsWhere } from '../lib/steps/host.ts'
import { sh } from '../lib/steps/script.ts'
import { etcdUser } from './02-unit.ts'
import { dataParentDirectory, dataParents, giveDataParentsToRoot } from './etcd/cluster/directories.ts'
import { dataWithoutSettings } from './etcd/cluster/other-etcd.ts'
import { type ClusterState, inspect, inspectMember, membersOf } from './etcd/cluster/state.ts'
import { template } from './etcd/config/template.ts'
import { lostData } from './etcd/health/recovery.ts'
import * as paths from './etcd/inventory/paths.ts'
import { GUARDS_SKIPPED_WITHOUT_QUORUM } from './etcd/launcher/exceptions.ts'
import { runbook } from './etcd/launcher/runbook.ts'

export default runbook(
  import.meta,
  {
    title: 'Data directory',
    summary: 'Create the data directories',
    targetHosts: 'members',
    examples: [
      'zx runbooks/03-datadir.ts --dry-run      # show what would change',
      'zx runbooks/03-datadir.ts                # create them on all members',
      'zx runbooks/03-datadir.ts --limit etcd3  # create it on one member',
    ],
    next: runbookCommand('04-cluster'),
    exceptions: [GUARDS_SKIPPED_WITHOUT_QUORUM],
  },
  async (run, { membersWillJoin = false }: { membersWillJoin?: boolean } = {}) => {
    const { cluster, members, check, ensure } = run

    // 1. Look for data that is already there, or that is missing.
    const state = await inspect(cluster)
    await check(
      'Check for data of another cluster',
      firstFailure(membersOf(state, members).map(dataWithoutSettings)),
    )
    const loss = !membersWillJoin && (await warnOfLostData(state))
    await check('Check for members that lost their data', loss)
    if (loss && !run.isIncluded) run.suggest(loss.details.next)

    // 2. Create the directories. A package or an earlier installation may have given /var/lib/etcd to the user etcd.
    await giveDataParentsToRoot(run, members)
    await ensure('Create the etcd system user', members, () => [etcdUser])
    await ensure('Give the old data to the etcd user', await hostsWhere(members, ownedData), () => [
      ownedData,
    ])
    await ensure('Create the data directory', members, member => dataDirectories(member))
    await ensure("Hide the tmpfiles rule of etcd's package", members, () => [noTmpfilesRule])
  },
)

/** The directories for the data and the write-ahead log. Only the etcd user can read them. */
export function dataDirectories(host: Host, parents = dataParents(host)) {
  const ownOnly = { owner: 'etcd', group: 'etcd', mode: '0700' }
  return [...parents.map(dataParentDirectory), ...ownPaths(host).map(path => directory(path, ownOnly))]
}

const ownPaths = (host: Host) =>
  [paths.dataDirectory(host.cluster, host), paths.walDirectory(host.cluster, host) ?? []].flat()

/** On a rebuilt machine, etcd can have other IDs. chown follows no link, and changes each directory after its files. */
async function ownedData(host: Host) {
  const { hasData, hasWal, isActive } = await inspectMember(host)
  const found = await Promise.all(ownPaths(host).map(host.file))
  if (
    !hasData ||
    !hasWal ||
    isActive ||
    found.every(one => !one || (one.owner === 'etcd' && one.group === 'etcd'))
  )
    return
  return { resource: 'data', how: 'owner etcd:etcd', script: sh`chown -hR etcd:etcd ${ownPaths(host)}` }
}

/** The package can arrive later, so every member gets this file. The operator's own file also hides the rule, and stays. */
export async function noTmpfilesRule(host: Host) {
  const change = await file(paths.tmpfilesOverride, template('tmpfiles.d/etcd-server.conf'))(host)
  return change?.refusalWithoutAdopt ? undefined : change
}

/** Only a warning, because a restore needs the data directories. The advice leaves out this runbook. */
async function warnOfLostData(state: ClusterState) {
  const loss = await lostData(state, state.members, '03-datadir')
  const next = loss?.details.next
  return loss && warning(`${loss.message}. Members without usable data will not start.`, { next })
}
