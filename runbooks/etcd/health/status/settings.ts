import { runbookCommand } from '../../../../lib/errors/problem.ts'
import { onAll, reachable } from '../../../../lib/steps/host.ts'
import { listed } from '../../../../lib/util/text.ts'
import { conflictingSettings } from '../../cluster/conflicting-settings.ts'
import { harmfulSettings } from '../../cluster/harmful-settings.ts'
import { intendedPhase } from '../../cluster/intended-phase.ts'
import { hasOtherScheme, listEntry } from '../../cluster/member-list.ts'
import { probeEtcd } from '../../cluster/open-ports.ts'
import { differenceFromFiles, readProcess } from '../../cluster/process.ts'
import type { ClusterState, Member } from '../../cluster/state.ts'
import { dataLosses, openings } from '../../config/harms.ts'
import { fail, warn } from '../finding.ts'
import type { Finding } from './table.ts'

// What each etcd runs with now, and what it would start with.

const CLUSTER = runbookCommand('04-cluster')

/** A missing file and missing data have their own findings. */
const atNextStart = async (member: Member): Promise<Finding[]> => {
  const [harmful, conflicts] = await Promise.all([harmfulSettings(member), conflictingSettings([member])])
  const isExplained = !member.settings?.name || !member.hasWal
  const isLossy = dataLosses(member.settings ?? {}).length > 0
  const warnings = conflicts
    .filter(({ level, kind }) => level === 'warn' && kind)
    .map(({ kind, message, details }) => warn(kind!, message, details.next))
  if (!harmful || (isExplained && !isLossy && !conflicts.includes(harmful))) return warnings
  const { kind, message, details } = harmful
  const text = `${message}: ${details.because}`
  return [
    kind ? fail(kind, text, details.next) : warn('conflicting-settings', text, details.next),
    ...warnings,
  ]
}

const inProcess = async (member: Member): Promise<Finding[]> => {
  if (!member.isActive || member.isFrozen) return []
  const { name, cluster, hasUnverifiedChange } = member
  const [process, probe] = await Promise.all([readProcess(member), probeEtcd(member)])
  const phase = intendedPhase(member)
  const keys = process?.settings ? openings(process.settings, { cluster, member, phase }) : []
  const losses = dataLosses(
    process?.settings ?? { 'unsafe-no-fsync': `${probe.skipsFsync && !!member.status}` },
  )

  const accepts = (what: string) => fail('open-port', `etcd on ${name} accepts ${what}`, CLUSTER)
  const found = [
    phase === 'tls' && probe.open.length
      ? accepts(`clients without a certificate at ${listed(probe.open)}`)
      : // During a migration, the files are one phase ahead of the process.
        keys.length > 0 &&
        !hasUnverifiedChange &&
        accepts(`clients that it must refuse. It runs with a wrong ${listed(keys.map(({ key }) => key))}`),
    ...losses.map(({ key, effect }) =>
      fail('harmful-setting', `etcd on ${name} runs with ${key}: it ${effect}`, CLUSTER),
    ),
  ].flatMap(finding => finding || [])
  if (found.length || hasUnverifiedChange) return found
  const difference = await differenceFromFiles(member)
  return difference ? [warn('pending-restart', `${name} must restart: ${difference}`, CLUSTER)] : []
}

const peerUrl = (member: Member): Finding[] =>
  hasOtherScheme(member)
    ? [
        fail(
          'peer-url',
          `The member list has ${listed(listEntry(member)!.peerUrls)} for ${member.name}, which listens with another scheme. No peer can open a new connection to it`,
          CLUSTER,
        ),
      ]
    : []

/** Harmful settings in the files, and faults of the running members. */
export const settingsFindings = async ({ members }: ClusterState) => {
  const managed = reachable(members).filter(member => member.hasManagedUnit)
  const each = async (find: (member: Member) => Promise<Finding[]>) =>
    (await onAll(managed, async one => (await find(one)).map(found => ({ ...found, host: one.name })))).flat()
  const [files, processes] = await Promise.all([
    each(atNextStart),
    each(async member => [...(await inProcess(member)), ...peerUrl(member)]),
  ])
  // A process that only lacks a harmful edit of its files needs no restart.
  const isEdited = ({ host }: Finding) => files.some(one => one.host === host && one.level === 'fail')
  return { files, processes: processes.filter(one => one.level === 'fail' || !isEdited(one)) }
}
