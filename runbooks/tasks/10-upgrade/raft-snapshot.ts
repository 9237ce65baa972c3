import { notice, runbookCommand } from '../../../lib/errors/problem.ts'
import { file, withHeader } from '../../../lib/resources/files.ts'
import { isPath } from '../../../lib/steps/answers.ts'
import type { Resource } from '../../../lib/steps/ensure.ts'
import { type Host, onAll } from '../../../lib/steps/host.ts'
import { type Script, sh } from '../../../lib/steps/script.ts'
import { linesOf, names } from '../../../lib/util/text.ts'
import { type ClusterState, inspectMember, type Member, serving } from '../../etcd/cluster/state.ts'
import { STYLES } from '../../etcd/config/styles.ts'
import { dataDirectory, startedLink } from '../../etcd/inventory/paths.ts'
import { minor, supports } from '../../etcd/inventory/releases.ts'
import { SETTINGS_PERMISSIONS } from '../../etcd/service/correct-settings.ts'

/** A command that prints the raft snapshots written since the member started, and fails if there is none. */
export const hasRaftSnapshot = (host: Host): Script =>
  sh`has_raft_snapshot ${dataDirectory(host.cluster, host)} ${startedLink}`

const needsSnapshot = async (member: Member): Promise<boolean> => {
  const { cluster: state, status } = member
  const target = state.etcd.version
  if (!status || !supports(target, 'startsFromRaftSnapshot') || minor(status.version) === minor(target))
    return false

  // The names start with the raft term and index.
  const newest = linesOf(
    await member.output(sh`has_raft_snapshot ${dataDirectory(state, member)} ${startedLink} || [ $? = 1 ]`),
  )
    .filter(isPath)
    .sort()
    .at(-1)
  if (!newest || !supports(target, 'noV2Replay')) return !newest

  // Each start of any 3.5 member has added a log entry that etcd 3.7.0 to 3.7.3 cannot replay.
  const written = (await member.file(newest))?.modified ?? 0
  const starts = await onAll(serving(state), peer => peer.file(startedLink))
  return starts.some(start => !start || start.modified >= written)
}

/** The current settings with `snapshot-count: 1`, if the member needs a snapshot. The upgrade replaces these settings. */
export const frequentSnapshots = async (host: Host): Promise<Resource[]> => {
  const member = await inspectMember(host)
  const { style } = member
  const text = style && member.settingsTexts[STYLES[style].path]
  if (!text || !(await needsSnapshot(member))) return []

  const { path, effective } = STYLES[style]
  const changed = {
    file: `${text.replace(/^snapshot-count:.*\n/m, '')}snapshot-count: 1\n`,
    env: `${text.replace(/^ETCD_SNAPSHOT_COUNT=.*\n/m, '')}ETCD_SNAPSHOT_COUNT="1"\n`,
    flags: text.replace(/ --snapshot-count=\S+/, '').replace(/^(ExecStart=\S+)/m, '$1 --snapshot-count=1'),
  }
  return [
    file(path, withHeader(changed[style]), {
      restartsIfChanged: effective,
      ...(style !== 'flags' && SETTINGS_PERMISSIONS),
    }),
  ]
}

/** The member still has the setting of `frequentSnapshots`. */
export const hasFrequentSnapshots = ({ settings, cluster }: Member): boolean =>
  settings?.['snapshot-count'] === '1' && String(cluster.etcd.config['snapshot-count']) !== '1'

/** A notice that the setting outlasts an upgrade that is refused, stopped or rolled back. */
export const remainingSetting = (state: ClusterState) => {
  const members = serving(state).filter(hasFrequentSnapshots)
  if (!members[0]) return
  return notice(`snapshot-count: 1 stays on ${names(members)} until their upgrade`, {
    next: [
      `If the cluster stays on etcd ${members[0].status!.version}, put that version in the inventory, and remove the setting:`,
      runbookCommand('04-cluster'),
    ],
  })
}
