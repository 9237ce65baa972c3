import { file, MANAGED } from '../../../lib/resources/files.ts'
import type { Resource } from '../../../lib/steps/ensure.ts'
import { type Host, hostsWhere, reachable } from '../../../lib/steps/host.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { sh } from '../../../lib/steps/script.ts'
import { dataElsewhere, harmsOf, hasStaleUnit } from '../cluster/harmful-settings.ts'
import { inspectMember, type Member } from '../cluster/state.ts'
import { corrected } from '../config/corrections.ts'
import { STYLES } from '../config/styles.ts'
import { UNIT } from '../inventory/paths.ts'

export const SETTINGS_PERMISSIONS = { owner: 'root', group: 'etcd', mode: '0640' }

const corrections = async (member: Member): Promise<Resource[]> => {
  const { style = 'file', settingsTexts } = member
  const { path } = STYLES[style]
  const [elsewhere, isStale] = await Promise.all([dataElsewhere(member), hasStaleUnit(member)])
  // Only the operator knows which directory has the current data.
  const harms = harmsOf(member).filter(({ key }) => !elsewhere || !key.endsWith('-dir'))
  const reload = async () => ({ resource: `unit ${UNIT}`, how: 'load', script: sh`systemctl daemon-reload` })
  const before = settingsTexts[path]
  const text = harms.length > 0 && before?.includes(MANAGED) && corrected(style, before, harms)
  return [
    ...(text ? [file(path, text, style === 'flags' ? {} : SETTINGS_PERMISSIONS)] : []),
    ...(isStale ? [reload] : []),
  ]
}

/**
 * Undoes the edits on a host that `harmfulSettings` refuses. It applies no other setting, and restarts no member.
 * It comes before any restart, because a rollback would start etcd with the edited file.
 */
export async function correctSettings({ ensure }: Pick<Run, 'ensure'>, hosts: Host[]): Promise<void> {
  const resourcesOf = async (host: Host) => corrections(await inspectMember(host))
  const affected = await hostsWhere(reachable(hosts), async host => (await resourcesOf(host)).length)
  await ensure('Correct harmful settings', affected, resourcesOf)
}
