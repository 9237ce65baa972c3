import { MANAGED } from '../../../lib/resources/files.ts'
import { validUrls } from '../../../lib/steps/answers.ts'
import { type Loss, protection } from '../../../lib/steps/losses.ts'
import { attempt } from '../../../lib/util/functions.ts'
import { compacts, keepsLessHistory, lostHistory } from '../cluster/compaction.ts'
import { isOutsider } from '../cluster/identity.ts'
import { hostIn } from '../cluster/member-list.ts'
import { type Member, serving, tlsPhaseFor } from '../cluster/state.ts'
import {
  type Flags,
  hasAllowedPeerNames,
  metricsUrls,
  type Settings,
  wantedSettings,
} from '../config/etcd-yaml.ts'
import { flagsOf } from '../config/formats.ts'
import { STYLES } from '../config/styles.ts'
import { KNOWN_SUITES } from '../inventory/etcd-values.ts'
import { peerCaFile } from '../inventory/paths.ts'
import { decisionOn, METRICS } from '../inventory/protections.ts'
import { requireAllowedCn } from '../pki/allowed-peer-names.ts'
import { isExternalCa } from '../pki/ca.ts'
import { managedCas } from '../pki/ca-lifecycle.ts'

// The settings of a member that protect it, and that the inventory lacks. They stay in its file until 04-cluster
// gets the cluster's name. So an old inventory does not block a start, a restore or a higher quota.

type Protective = { item: string; config: Settings }

const managedSettings = ({ settings, settingsTexts, style }: Member): Flags | undefined =>
  style && settingsTexts[STYLES[style].path]?.includes(MANAGED) ? settings : undefined

const wantedFlags = (member: Member): Flags =>
  flagsOf(wantedSettings({ cluster: member.cluster, member, phase: tlsPhaseFor(member) }))

/** At another address or port, no firewall rule would guard the metrics. */
function metrics({ cluster, address }: Member, now: Flags): Protective[] {
  const urls = metricsUrls(address, cluster.etcd.metricsPort)
  const isLost =
    !cluster.monitoring.from.length && now['listen-metrics-urls'] === urls && address !== '127.0.0.1'
  return isLost ? [{ item: METRICS, config: { 'listen-metrics-urls': urls } }] : []
}

function compaction(now: Flags, wanted: Flags): Protective[] {
  const { 'auto-compaction-mode': mode = 'periodic', 'auto-compaction-retention': retention = '' } = now
  const isValid = /^(periodic (\d+|(\d+[hms])+)|revision \d+)$/.test(`${mode} ${retention}`)
  if (!isValid || !compacts(now) || (compacts(wanted) && !keepsLessHistory(now, wanted))) return []
  const lost = compacts(wanted) ? `the history of ${retention}` : 'compaction'
  const config = { 'auto-compaction-mode': mode, 'auto-compaction-retention': retention }
  return [{ item: `${lost} (auto-compaction-retention)`, config }]
}

/** Requires the names that all `models` require. Empty if there is no such name. */
function peerNamesOf({ cluster }: Member, models: Flags[]): Settings {
  for (const key of ['allowed-cn', 'allowed-hostname']) {
    const [first = [], ...others] = models.map(flags => flags[`peer-cert-${key}`]?.split(',') ?? [])
    const names = first.filter(name => name && others.every(list => list.includes(name)))
    if (!names.length) continue
    const section = Object(cluster.etcd.config['peer-transport-security'])
    return { 'peer-transport-security': { ...section, [key]: names } }
  }
  return {}
}

function peerNames(member: Member, now: Flags, wanted: Flags): Protective[] {
  if (member.cluster.pki.guardPeers || !hasAllowedPeerNames(now) || hasAllowedPeerNames(wanted)) return []
  return [{ item: 'the check of the names of peers (pki.guardPeers)', config: peerNamesOf(member, [now]) }]
}

/**
 * While a CA of clients leaves the peer port, the inventory has no name for the peers, but the members still need one.
 * A member that joins gets the names of the serving members. Each other member keeps its names during a rotation,
 * or while it trusts that CA.
 */
function peerNamesInUse(member: Member): Settings {
  const { cluster, settings } = member
  const settingsOf = (members: Member[]) => members.map(managedSettings).filter(flags => flags !== undefined)
  const isInUse = cluster.members.some(other => hasAllowedPeerNames(other.settings))
  if (!isInUse || hasAllowedPeerNames(wantedFlags(member))) return {}
  const getsNewData = !member.hasData || member.operationMarker !== undefined
  const peers = settingsOf(serving(cluster).filter(other => other !== member && !isOutsider(other)))
  if (getsNewData && peers.length) return peerNamesOf(member, peers)
  // A restore also works if the CA in the PKI directory is missing or damaged.
  const mayRotate = !isExternalCa(cluster, 'peer') && attempt(() => managedCas(cluster, 'peer').length) !== 1
  const sharesCa = cluster.withSharedCa.includes(member) && !member.wouldChange(`file ${peerCaFile}`)
  if (!cluster.pki.guardPeers || !(mayRotate || sharesCa)) return {}
  const own = sharesCa && hasAllowedPeerNames(settings) ? settings : managedSettings(member)
  // A restore has no serving member, and a member may have lost its settings.
  return peerNamesOf(member, own ? [own] : settingsOf(cluster.members))
}

/** An invalid value may be the reason why a member is stopped. etcd refuses cipher suites together with TLS 1.3. */
function tlsLimits(now: Flags, wanted: Flags): Protective[] {
  const valid = { 'tls-min-version': /^TLS1\.[23]$/, 'cipher-suites': KNOWN_SUITES }
  const keys = Object.keys(valid) as (keyof typeof valid)[]
  if (keys.some(key => key in wanted) || (now['tls-min-version'] === 'TLS1.3' && now['cipher-suites']))
    return []
  return keys
    .filter(key => valid[key].test(now[key] ?? ''))
    .map(key => ({
      item: `the limit on TLS (${key})`,
      config: { [key]: key === 'cipher-suites' ? now[key]!.split(',') : now[key] },
    }))
}

function protectiveSettings(member: Member): Protective[] {
  const now = managedSettings(member)
  if (!now) return []
  const wanted = wantedFlags(member)
  return [
    ...metrics(member, now),
    ...compaction(now, wanted),
    ...peerNames(member, now, wanted),
    ...tlsLimits(now, wanted),
  ]
}

/** The protections that the settings of the inventory would end on this member. */
export const protectionsInSettings = (member: Member): Loss[] =>
  protectiveSettings(member).map(({ item }) => protection(item))

/** The settings that override `etcd.config` on this member. */
export function keptSettings(member: Member): Settings {
  const names = peerNamesInUse(member)
  if (Object.keys(names).length)
    requireAllowedCn(
      member.cluster,
      `${member.name} needs that setting until it no longer trusts a CA of clients`,
      'set etcd.style: flags. Change the style after the old CA has left the members',
    )
  return Object.assign(
    {},
    ...protectiveSettings(member)
      .filter(({ item }) => decisionOn(member.cluster, item) !== 'ended')
      .map(({ config }) => config),
    names,
  )
}

/** The history that new settings may discard. A shorter retention in a managed file is a protection instead. */
export function lostHistoryOn(member: Member, wanted: Flags): Loss[] {
  const { status, settings } = member
  const isProtection = settings && managedSettings(member) && keepsLessHistory(settings, wanted)
  return status && settings && !isProtection ? [lostHistory(settings, wanted)] : []
}

export const PEER_NETWORK = 'the separate network of the peers (peerAddress)'

/** The member's peer port would move to the address for clients. A cluster that grows must leave loopback. */
export function lostPeerNetwork(member: Member): Loss[] {
  const now = managedSettings(member) ?? {}
  const [peer, client] = ['initial-advertise-peer-urls', 'advertise-client-urls'].map(
    key => validUrls(now[key]?.split(',')).map(hostIn)[0],
  )
  const mustLeave = peer === '127.0.0.1' && member.cluster.members.length > 1
  const isLost = peer && peer !== client && member.peerAddress === client && member.address === client
  return isLost && !mustLeave ? [protection(PEER_NETWORK)] : []
}
