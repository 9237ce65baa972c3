import { dirname } from 'node:path'
import { type Advice, runbookCommand } from '../../../lib/errors/advice.ts'
import { onHost } from '../../../lib/ssh/arguments.ts'
import { isPath } from '../../../lib/steps/answers.ts'
import { commandLine } from '../../../lib/util/quote.ts'
import { unitLines } from '../config/formats.ts'
import { STYLES } from '../config/styles.ts'
import { dataDirectory, UNIT, unitFile, walDirectory, walFilesDirectory } from '../inventory/paths.ts'
import { MOVE_DATA } from './disk-space.ts'
import type { Member } from './state.ts'

// A member's settings name another directory than the inventory. Either of the two may have been edited.

export type DirectoryKey = 'data-dir' | 'wal-dir'

/** The inventory's value. `wal-dir` has none while the log is in the data directory. */
const wantedValue = (member: Member, key: DirectoryKey) =>
  key === 'data-dir'
    ? dataDirectory(member.cluster, member)
    : member.cluster.etcd.walBase && walFilesDirectory(member.cluster, member)

/** The edit that makes the inventory match the member's settings. Undefined if no inventory gives such a path. */
const inventoryEdit = ({ name, settings = {} }: Member, key: DirectoryKey) => {
  const path = settings[key] ?? ''
  if (key === 'data-dir')
    return path.endsWith(`/${name}.etcd`) && `set etcd.dataBase back to ${dirname(path)}.`
  if (!path) return 'remove etcd.walBase from the inventory.'
  return path.endsWith(`/${name}.wal/wal`) && `set etcd.walBase back to ${dirname(dirname(path))}.`
}

/** An edit of the inventory would also affect the member's unit, and every other member. */
export const wasEditedOnHost = (member: Member, key: DirectoryKey): boolean => {
  const { cluster, settingsTexts } = member
  const writable = [dataDirectory(cluster, member), walDirectory(cluster, member) ?? []].flat().join(' ')
  const matches = (one: Member) => one.hasData && one.settings && one.settings[key] === wantedValue(one, key)
  return (
    !inventoryEdit(member, key) ||
    unitLines(settingsTexts[unitFile] ?? '').includes(`ReadWritePaths=${writable}`) ||
    cluster.members.some(matches)
  )
}

/** Advice if the inventory was edited. */
export const undoInInventory = (member: Member, key: DirectoryKey): Advice =>
  !wasEditedOnHost(member, key) && [inventoryEdit(member, key), MOVE_DATA]

/** Advice if the host was edited, and `current` is the only copy. `mv -T` never replaces a directory with files. */
export const undoOnHost = (member: Member, key: DirectoryKey, current: string): Advice => {
  const { name, cluster, style = 'file' } = member
  const value = wantedValue(member, key)
  const [from, data] = [isPath(current) ? current : 'DIRECTORY', dataDirectory(cluster, member)]
  // Only `member` moves, because the edited data-dir can be the parent of the right one.
  const commands =
    key === 'data-dir'
      ? [
          ['install', '-d', '-o', 'etcd', '-g', 'etcd', '-m', '700', data],
          ['mv', '-T', `${from}/member`, `${data}/member`],
        ]
      : [['mv', '-T', from, walFilesDirectory(cluster, member)]]
  return [
    `${key} was edited on ${name}. While the other members serve, stop etcd and move its files back:`,
    onHost(member, [['systemctl', 'stop', UNIT], ...commands].map(words => commandLine(words)).join(' && ')),
    `Edit ${STYLES[style].path} on ${name}: ${value ? `set ${key} to ${value}` : `remove ${key}`}. Then start the member:`,
    runbookCommand('04-cluster', '--limit', name),
    MOVE_DATA,
  ]
}
