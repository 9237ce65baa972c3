import { peerUrl } from '../config/etcd-yaml.ts'
import { backupScript, configFile, environmentFile, pair, unitFile } from '../inventory/paths.ts'
import { localTrace } from './bootstrap-record.ts'
import { storedEntry } from './member-status.ts'
import { type Member, tlsPhaseFor } from './state.ts'

/** The file with the settings of a member that has run, if it was deleted. 04-cluster writes it again. */
export const lostSettingsFile = async (member: Member): Promise<string | undefined> => {
  const { isActive, hasData, hasManagedUnit, hasUnverifiedChange, unmanaged, settingsTexts } = member
  if (!hasData || !hasManagedUnit || hasUnverifiedChange || unmanaged || member.settings?.name) return
  // 02-unit also writes its unit next to the data of another etcd. But only a member gets backups.
  if (!isActive && !(await member.file(backupScript(member.cluster)))) return
  return [configFile, environmentFile].find(
    path => settingsTexts[path] === undefined && settingsTexts[unitFile]!.includes(path),
  )
}

/** The machine has a new system and its old data disk: the cluster has existed, and the data has no other peer URL. */
export const isRebuilt = async (member: Member): Promise<boolean> => {
  const { cluster, id, hasData, isActive, settings } = member
  if (!id || !hasData || isActive || settings?.name || !localTrace(cluster)) return false
  // The search can time out in a large database, and then finds no URL.
  const { peerUrls } = await storedEntry(member, id)
  return peerUrls.every(url => url === peerUrl(cluster, member, tlsPhaseFor(member)))
}

/** The managed certificates that the member's settings name. */
export const certificatesInSettings = ({ settings = {} }: Member) =>
  (['server', 'peer'] as const).filter(name => Object.values(settings).includes(pair(name).certificate))

/** Whether one of them was deleted. 05-pki installs it again. */
export const lostCertificate = async (member: Member): Promise<boolean> => {
  const texts = certificatesInSettings(member).map(name => member.text(pair(name).certificate))
  return (await Promise.all(texts)).includes(undefined)
}
