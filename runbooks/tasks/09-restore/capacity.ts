import { allProblems, NO_CHANGE, refused } from '../../../lib/errors/problem.ts'
import { file, withHeader } from '../../../lib/resources/files.ts'
import type { Resource } from '../../../lib/steps/ensure.ts'
import { type Host, onAll } from '../../../lib/steps/host.ts'
import { tooLittleSpace } from '../../etcd/cluster/disk-space.ts'
import { databaseFileSize, inventoryQuota, overQuota, quotaIn, quotaValue } from '../../etcd/cluster/quota.ts'
import { inspectMember, inspectMembers, type Member } from '../../etcd/cluster/state.ts'
import { STYLES } from '../../etcd/config/styles.ts'
import { SETTINGS_PERMISSIONS } from '../../etcd/service/correct-settings.ts'
import { includedMembers, type RestoreRun } from './options.ts'
import { staging } from './staging.ts'

/** A snapshot of `size` bytes. If it does not exist yet, each of the `survivors` will save its own. */
type Expected = { size: number; sha256?: string; survivors?: Host[] }

/** The quota in etcd.yaml, in the environment file, or in the unit. */
const QUOTA_SETTING = /^([^#\n]*quota[-_]backend[-_]bytes(?:: |="?))\d+/im

/** The step that checks the quota and the disks. Each form of a restore runs it before its first change. */
export const checkCapacity = async (
  run: RestoreRun,
  snapshot: Expected,
  hosts = includedMembers(run),
): Promise<void> => {
  const members = await inspectMembers(hosts)
  const problems = await allProblems([
    overQuota(
      'The snapshot is too large for the quota',
      snapshot.size,
      Math.min(...members.map(quotaAtStart)),
    ),
    members.map(member => noRoomToRestore(member, snapshot)),
  ])
  // A survivor stops before its snapshot exists.
  const isLate = run.options.own.has('from-survivor') && !snapshot.survivors
  const state = isLate ? 'no data was replaced. The survivors may be stopped' : NO_CHANGE
  await run.check(
    'Check that the snapshot fits the quota and the disks',
    problems.map(({ message, details }) => refused(message, { ...details, state })),
  )
}

/** Only etcd has the size of a deleted database. */
const databaseSize = async (host: Host) =>
  (await databaseFileSize(host)) || ((await inspectMember(host)).status?.size ?? 0)

/** The largest snapshot that these survivors can produce. */
export const expectedFrom = async (survivors: Host[]): Promise<Expected> => ({
  size: Math.max(0, ...(await onAll(survivors, databaseSize))),
  survivors,
})

/** The copy and the restored data are next to the old data. Files of an interrupted run are reused or replaced. */
const noRoomToRestore = async (host: Host, { size, sha256, survivors = [] }: Expected) => {
  const isSurvivor = survivors.some(({ name }) => name === host.name)
  const paths = [
    'data/member/snap/db',
    ...(sha256 ? [`${sha256}.db`, `${sha256}.part`] : []),
    ...(isSurvivor ? ['survivor.db'] : []),
  ]
  const staged = await Promise.all(paths.map(path => host.file(`${staging(host)}/${path}`)))
  const missing = staged.reduce((rest, found) => rest - (found?.size ?? 0), (isSurvivor ? 3 : 2) * size)
  return missing > 0 && tooLittleSpace(host, missing, 'the restore')
}

/** The inventory has a higher quota than the member's settings file. */
export const hasLowerQuota = ({ cluster, settings, settingsTexts, style = 'file' }: Member): boolean =>
  quotaIn(settings) < inventoryQuota(cluster) && QUOTA_SETTING.test(settingsTexts[STYLES[style].path] ?? '')

const quotaAtStart = (member: Member): number =>
  member.tlsPhase && !hasLowerQuota(member) ? quotaIn(member.settings) : inventoryQuota(member.cluster)

/** The member's settings with the inventory's quota. Other changes are untested, so they wait for a rolling restart. */
export const raisedQuota = async (host: Host): Promise<Resource[]> => {
  const { cluster, settingsTexts, style = 'file' } = await inspectMember(host)
  const { path } = STYLES[style]
  const text = settingsTexts[path]!.replace(
    QUOTA_SETTING,
    (_, key) => key + quotaValue(inventoryQuota(cluster)),
  )
  return [file(path, withHeader(text), style === 'flags' ? {} : SETTINGS_PERMISSIONS)]
}
