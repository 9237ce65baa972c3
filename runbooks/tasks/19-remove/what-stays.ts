import { basename, dirname, relative } from 'node:path'
import { notice, runbookCommand, warning } from '../../../lib/errors/problem.ts'
import { type Cluster, type Host, hostsWhere, onAll, reachable } from '../../../lib/steps/host.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { names } from '../../../lib/util/text.ts'
import {
  type Backup,
  describeContent,
  localBackups,
  memberBackups,
  pickLatest,
  utcMinute,
} from '../../etcd/backup/catalog.ts'
import type { Manifest } from '../../etcd/backup/manifest.ts'
import { timestampOf } from '../../etcd/cluster/marker.ts'
import { hasBackupDirectory } from '../../etcd/cluster/mounts.ts'
import { inspect } from '../../etcd/cluster/state.ts'
import * as paths from '../../etcd/inventory/paths.ts'
import { dataPaths } from '../../etcd/service/replace-data.ts'
import { pathsIn } from './files.ts'

export async function lastBackup(cluster: Cluster, onMembers: Backup[] = []) {
  const fetched = localBackups(cluster).map(manifest => ({ manifest }))
  return pickLatest(await inspect(cluster), [...fetched, ...onMembers])?.manifest
}

/** Earlier restores also leave data next to the data directory. */
async function keptOn(member: Host) {
  const backups = paths.backupDirectory(member.cluster)
  const data = await Promise.all(
    dataPaths(member).map(path => pathsIn(member, dirname(path), `${basename(path)}.*`)),
  )
  const rows = data.flat().map(path => [member.name, 'data', path])
  return (await hasBackupDirectory(member)) ? [...rows, [member.name, 'backups', backups]] : rows
}

export async function showWhatStays({ cluster, hosts, members, options, table, report }: Run<'skip-backup'>) {
  const rows = (await onAll(reachable(members), keptOn)).flat()
  if (localBackups(cluster).length) rows.push(['here', 'backups', relative('.', cluster.backup.fetchTo)])
  if (rows.length) table({ columns: ['host', 'keeps', 'path'], rows })

  const having = (path: string) => hostsWhere(reachable(members), member => member.file(path))
  const blocked = await having(paths.removedClusterDropIn)
  const gone = hosts.filter(host => host.unreachable)
  const backup = await lastBackup(cluster, await memberBackups(cluster))
  const replaced = [paths.unitFile, paths.configFile, paths.environmentFile, paths.profileFile]
  const adopt = [blocked, ...(await Promise.all(replaced.map(having)))].flat().length > 0 && '--adopt'
  const removals = rows.flatMap(([, , path]) => path!.split('.removed-')[1] ?? [])
  const isOlderThanData = ({ at }: Manifest) =>
    options.own.has('skip-backup') || removals.some(timestamp => timestampOf(new Date(at)) < timestamp)
  await report(
    gone.length > 0 &&
      warning(`Nothing was removed from ${names(gone)}`, {
        next: ['if a machine comes back, run:', runbookCommand('19-remove', '--skip-backup')],
      }),
    blocked.length > 0 &&
      notice(`The previous ${paths.UNIT} is back on ${names(blocked)}. This file keeps it from starting without data:
${paths.removedClusterDropIn}`),
    backup &&
      notice(`The last backup is from ${utcMinute(backup.at)}: ${describeContent(backup)}.`, {
        next: [
          `To bring the cluster back, keep the inventory and the CAs.${gone.length ? ` Give ${names(gone)} a new machine.` : ''} Then run:`,
          runbookCommand('09-restore', '--snapshot', backup.file, '--set-up', adopt),
          runbookCommand('all', adopt),
        ],
      }),
    backup &&
      isOlderThanData(backup) &&
      warning('That backup is from before the removal, so these commands lose all later writes', {
        next: 'to use the renamed data instead, see “Bring it back” in docs/hosts.md',
      }),
  )
}
