import { listOption, type Problem, refused, runbookCommand } from '../../../lib/errors/problem.ts'
import { onHost } from '../../../lib/ssh/arguments.ts'
import { hostsWhere } from '../../../lib/steps/host.ts'
import { listed, names } from '../../../lib/util/text.ts'
import { UNIT } from '../inventory/paths.ts'
import { distinctVoters } from './identity.ts'
import { lostCertificate, lostSettingsFile } from './lost-settings.ts'
import { copiedEntry, hasPeerEndpoint, peerEndpoint } from './member-list.ts'
import { type ClusterState, type Member, quorum, serving } from './state.ts'

// A host that has a copy of another member's data runs with that member's ID.
// The peers then send each message to only one of the two hosts.

const originalOf = (copy: Member): Member | undefined =>
  copy.cluster.members.find(other => hasPeerEndpoint(peerEndpoint(other), copiedEntry(copy)!))

const withSameId = (members: Member[]): Member[] =>
  members.filter(one => one.id && members.some(other => other !== one && other.id === one.id))

/** The hosts with copied data, and their originals. While both run, each seems to have many other faults. */
export const sharingAnId = ({ members, lists }: ClusterState): Member[] =>
  lists.length === 0
    ? withSameId(members)
    : members
        .filter(member => copiedEntry(member))
        .flatMap(copy => [copy, (copy.hasProcess && originalOf(copy)) || []].flat())

/** Some of these members have the data of another member. The advice stops them first, so that the original can vote again. */
export const copiedData = async (members: Member[]): Promise<Problem | undefined> => {
  const copies = members.filter(member => copiedEntry(member))
  if (!copies[0]) return
  const { cluster } = copies[0]
  const tooFew = await tooFewIds(cluster)
  if (tooFew) return tooFew
  const running = copies.filter(copy => copy.hasProcess || copy.service.ActiveState === 'activating')
  const others = await distinctVoters(
    cluster.members.filter(member => member.hasWal && !copies.includes(member)),
  )
  const unready = await hostsWhere(others, member => !member.hasProcess || lostSettingsFile(member))
  const isMajority = (voters: Member[]) =>
    voters.filter(one => others.includes(one)).length >= quorum(cluster.members.length)
  // Without quorum, other faults may remain after these steps. Their findings have the restore.
  if (!cluster.lists.length && (!isMajority(others) || !(running.length || unready.length))) return
  const facts = copies.map(
    copy => `${copy.name} has a copy of the data of ${originalOf(copy)?.name ?? 'another member'}`,
  )
  return refused(`${listed(facts)}. Two hosts cannot use the same member ID`, {
    kind: 'copied-data',
    next: [
      running.length > 0 &&
        `stop ${names(running)}${isMajority(serving(cluster)) ? '' : '. Writes pause until a majority serves again'}:`,
      running.map(copy => onHost(copy, `systemctl stop ${UNIT}`)),
      isMajority(others)
        ? [
            (await hostsWhere(unready, lostCertificate)).length > 0 && [
              'install the deleted certificates:',
              runbookCommand('05-pki'),
            ],
            unready.length > 0 && [
              `write the settings of ${names(unready)}, and start etcd:`,
              runbookCommand('04-cluster', listOption('--limit', unready)),
            ],
            `replace ${names(copies)}. This renames the copied data:`,
            runbookCommand('11-members', listOption('--replace', copies)),
          ]
        : ['then see how to regain quorum:', runbookCommand('status')],
    ],
  })
}

/** So many hosts have the same member ID, or different cluster IDs, that no majority can vote together. */
export const tooFewIds = async ({ members, lists }: ClusterState): Promise<Problem | undefined> => {
  if (lists.length || members.some(member => member.operationMarker || member.isBootstrapping)) return
  const known = members.filter(({ id }) => id)
  const votes = (await distinctVoters(known)).length + members.length - known.length
  if (votes >= quorum(members.length)) return
  const copies = names(withSameId(members))
  const cause = copies
    ? `${copies} have the same member ID`
    : 'The members have the data of different clusters'
  const without = listOption(
    '--without',
    members.filter(member => member.unreachable),
  )
  return refused(`${cause}, so no majority can vote together`, {
    kind: copies ? 'copied-data' : 'split-clusters',
    next: [
      'build a new cluster from the newest data:',
      runbookCommand('09-restore', '--from-survivor', without),
    ],
  })
}
