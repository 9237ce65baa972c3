import { sharingAnId } from '../../cluster/copied-data.ts'
import { cutOffFrom } from '../../cluster/quorum.ts'
import { fail } from '../finding.ts'
import type { ClusterReading } from './read.ts'
import type { Finding } from './table.ts'

// A member that is cut off, or has copied or different data, seems to have many faults. The advice for those would not help, or would lose data.

const SYMPTOMS = ['member-down', 'member-unasked', 'no-leader', 'stalled', 'unhealthy', 'peer-disconnected']

/** Every choice is refused until these faults are repaired. */
const BLOCKERS = [
  ...['unreadable', 'host-unreachable', 'interrupted', 'disk', 'mount', 'clock', 'deleted-certificate'],
  ...['former-member', 'unknown-member', 'unmanaged-etcd', 'other-cluster', 'version', 'backup-directory'],
  'coreutils',
]

const isAbout = ({ host }: Finding, members: { name: string }[]): boolean =>
  members.some(({ name }) => name === (host ?? name))

/** Leaves one finding for a member that is down or cut off. The finding for a cut link gets the advice for its closed ports. */
export const withoutEffectsOfFailure = (findings: Finding[], { quorum }: ClusterReading): Finding[] =>
  findings.flatMap(finding => {
    const { host, kind } = finding
    const find = (other: string) => findings.find(one => one.host === host && one.kind === other)
    const [cut, ports] = [find('peer-disconnected'), find('port-closed')]
    if (cut && finding === ports) return []
    if (ports && finding === cut) return { ...cut, next: [`${ports.message}:`, ports.next] }
    const isCutOff = cut && quorum.healthy.every(({ name }) => cutOffFrom(host!, quorum).includes(name))
    const isOut = quorum.healthy.length > 0 && (isCutOff || find('member-down'))
    return isOut && ['no-leader', 'stalled', 'unhealthy', 'raft-lag', 'backup-failed'].includes(kind)
      ? []
      : finding
  })

/** Leaves out the symptoms of hosts that have the same member ID. */
export const withoutEffectsOfCopy = (findings: Finding[], { state }: ClusterReading): Finding[] => {
  if (!findings.some(({ kind }) => kind === 'copied-data')) return findings
  const isEffect = (finding: Finding) =>
    finding.kind === 'peer-disconnected' ||
    (SYMPTOMS.includes(finding.kind) && isAbout(finding, sharingAnId(state)))
  return findings.filter(finding => !isEffect(finding))
}

/** Puts the choice between different data in the place of its symptoms. */
export const withDataChoice = (
  findings: Finding[],
  { differentData, histories, backupsAhead }: ClusterReading,
): Finding[] => {
  if (!differentData) return findings
  const involved = histories.flatMap(({ members }) => members)
  const effects = [...SYMPTOMS, 'missing-member', 'cluster-set-back']
  // No side has the writes of a backup that is ahead of all sides. So the choice of that backup comes first.
  const newest = Math.max(...histories.map(({ revision }) => revision))
  const hasNewerBackup = histories.length > 0 && backupsAhead.some(one => one.manifest.revision > newest)
  const blocks = ({ kind }: Finding) =>
    BLOCKERS.includes(kind) || (hasNewerBackup && kind === 'cluster-set-back')
  const others = findings.filter(
    finding => blocks(finding) || !effects.includes(finding.kind) || !isAbout(finding, involved),
  )
  const choice = fail(differentData.kind!, differentData.message, differentData.details.next)
  return [...others.filter(blocks), choice, ...others.filter(finding => !blocks(finding))]
}
