import { type Problem, refused, runbookCommand, warning } from '../../../lib/errors/problem.ts'
import { asName, validUrls } from '../../../lib/steps/answers.ts'
import { type Host, hostsWhere, onAll, reachable } from '../../../lib/steps/host.ts'
import { sh } from '../../../lib/steps/script.ts'
import { linesOf, listed, names } from '../../../lib/util/text.ts'
import type { ListedMember, MemberList } from '../cluster/etcdctl-json.ts'
import { isIn } from '../cluster/identity.ts'
import { livenessOf } from '../cluster/liveness.ts'
import {
  hasNameOfCopy,
  hasNewPeerAddress,
  hostOf,
  listEntry,
  probeTarget,
  UPDATE_INVENTORY,
} from '../cluster/member-list.ts'
import type { ClusterState, Member } from '../cluster/state.ts'
import { hostsInMove } from '../cluster/unfinished-move.ts'
import { url } from '../inventory/formats.ts'
import { configuredServers, hasHaproxy } from '../network/haproxy.ts'

// Checks that the inventory has the members that the cluster has now.

const lacking = (description: string, count: number) =>
  `The cluster has ${count > 1 ? 'the members' : 'a member'} ${description} that the inventory does not list`

/** The started members that the inventory lacks. A split cluster has several lists. */
const missingEntries = (state: ClusterState): ListedMember[] => {
  const { members, lists } = state
  // With DNS discovery, an entry has a number as its name until the member starts.
  const isNew = members.some(member => member.isBootstrapping)
  return lists
    .flatMap(({ members: entries }) =>
      entries.filter(entry => {
        const host = hostOf(state, entry, entries)
        // The inventory may have given the machine of a member to a new member.
        return !host || (host.name !== entry.name && !hasNameOfCopy(host, entry))
      }),
    )
    .filter(({ name, clientUrls }) => name && (!isNew || clientUrls.length))
    .filter(({ id }, at, all) => at === all.findIndex(entry => entry.id === id))
}

/** The members that may serve at another address than the inventory has. `unknown` counts, or a restore could start a second cluster. */
const runningElsewhere = async (state: ClusterState): Promise<Member[]> => {
  if (state.members.some(member => member.isBootstrapping)) return []
  const moved = state.members.filter(member => !member.status && hasNewPeerAddress(member))
  return hostsWhere(moved, async member => (await livenessOf(state, listEntry(member)!)) !== 'dead')
}

/** Whether a member list is known, and the inventory has the machine of each member. It may list more machines. */
export const listsEveryMember = async (state: ClusterState): Promise<boolean> =>
  state.lists.length > 0 && !missingEntries(state).length && !(await runningElsewhere(state)).length

const differentList = async (state: ClusterState, list: MemberList): Promise<Problem | undefined> => {
  const { members } = state
  const output = list.members
    .map(({ name, id, peerUrls }) => `${id} ${name || '(not started)'} ${peerUrls.join()}`)
    .join('\n')
  const refuse = (kind: string, message: string, otherwise: string) =>
    refused(message, { kind, output, next: [UPDATE_INVENTORY, otherwise, runbookCommand('11-members')] })

  const unlisted = missingEntries(state)
  if (unlisted.length)
    return refuse(
      'unknown-member',
      lacking(names(unlisted), unlisted.length),
      `Otherwise add ${names(unlisted)} to the inventory. Only to remove ${names(unlisted)} from the cluster:`,
    )

  const outside = members.filter(member =>
    member.status ? !isIn(list, member) : member.hasData && !member.isBootstrapping && !listEntry(member),
  )
  if (outside.length)
    return refuse(
      'missing-member',
      `${names(outside)} is not a member of the cluster that the inventory describes`,
      'Otherwise remove it from the inventory, or rename its data and add it as an empty member:',
    )

  const elsewhere = await runningElsewhere(state)
  if (elsewhere.length)
    return refuse(
      'new-address',
      `The member list has another address for ${names(elsewhere)} than the inventory`,
      'Otherwise move or replace the member:',
    )
}

/** A member that the files of a host name. `target` is `ADDRESS/PORT`. */
type Peer = { name: string; target: string; seenOn: Host }

const peersAt = (seenOn: Host, name: string, given: string): Peer[] =>
  validUrls(given).map(url => ({ name: asName(name), target: probeTarget(url), seenOn }))

const initialPeers = (member: Member): Peer[] =>
  (member.settings?.['initial-cluster'] ?? '').split(',').flatMap(entry => {
    const [name = '', url = ''] = entry.split('=')
    return peersAt(member, name, url)
  })

/** Whether the member list has this member at its address, or else the settings of a reachable member. */
export const isKnownMember = (member: Member): boolean =>
  member.cluster.lists.length
    ? listEntry(member) !== undefined && !hasNewPeerAddress(member)
    : member.cluster.members
        .flatMap(initialPeers)
        .some(({ name, target }) => name === member.name && target.startsWith(`${member.peerAddress}/`))

/** The members in `initial-cluster` and in haproxy.cfg. 11-members updates both. */
const configuredPeers = async ({ members, loadBalancers, etcd }: ClusterState): Promise<Peer[]> => {
  const inSettings = members.filter(member => !member.isBootstrapping).flatMap(initialPeers)
  const inHaproxy = await onAll(reachable(loadBalancers), async host => {
    const servers = (await hasHaproxy(host)) ? [...(await configuredServers(host))] : []
    return servers.flatMap(([name, address]) => peersAt(host, name, url('http', address, etcd.clientPort)))
  })
  return [...inSettings, ...inHaproxy.flat()]
}

const countOf = (peers: Peer[]): number => new Set(peers.map(({ name }) => name)).size

const answers = async ({ seenOn, target }: Peer): Promise<boolean> =>
  linesOf(await seenOn.output(sh`probe_ports ${target}`)).includes(`${target} open`)

/** Without quorum there is no member list. A minority that does not answer may be lost, so it must not block a recovery. */
const differentSettings = async (state: ClusterState): Promise<Problem | undefined> => {
  const addresses = state.members.flatMap(({ address, peerAddress }) => [address, peerAddress])
  const others = (await configuredPeers(state)).filter(
    ({ target }) => !addresses.includes(target.split('/')[0]!),
  )
  // A member that has got a new address may still answer at its old address.
  const unknown = others.filter(
    ({ name }) => !state.members.some(member => member.name === name && member.hasProcess),
  )
  const isRunning = await Promise.all(unknown.map(answers))
  const describe = (peers: Peer[]) =>
    listed([...new Set(peers.map(({ name, target }) => `${name} (${target.split('/')[0]})`))])

  const running = unknown.filter((_, at) => isRunning[at])
  if (running.length)
    return refused(lacking(describe(running), countOf(running)), {
      kind: 'unknown-member',
      because: `${running[0]!.seenOn.name} is set up with ${running[0]!.name}, whose port is open`,
      next: [
        UPDATE_INVENTORY,
        `Otherwise add ${describe(running)} to the inventory.`,
        'Switch a machine off only if it serves no clients, and you do not need its keys.',
      ],
    })
  const silent = unknown.filter(({ name }) => !state.members.some(member => member.name === name))
  if (!silent.length) return
  const absent = silent.filter(({ seenOn }) => seenOn.role === 'member')
  if (countOf(absent) > state.members.length)
    return refused(lacking(describe(absent), countOf(absent)), {
      kind: 'unknown-member',
      because:
        'they do not answer, but they are a majority. If they come back, they serve as a second cluster',
      next: [
        UPDATE_INVENTORY,
        `Otherwise add ${describe(absent)} to the inventory, even if they are lost. Then run:`,
        runbookCommand('status'),
      ],
    })
  return warning(
    `${silent[0]!.seenOn.name} is set up with ${describe(silent)}, which the inventory does not list`,
    {
      kind: 'unknown-member',
      because: 'a member that is only stopped can come back, and can have newer keys',
      next: [UPDATE_INVENTORY, 'If you removed a lost member from the inventory, ignore this.'],
    },
  )
}

/** The cluster has other members than the inventory. A move is not checked here, because it has its old members on purpose. */
export const differentMembers = async (state: ClusterState): Promise<Problem | undefined> => {
  const [list] = state.lists
  const problem = await (list ? differentList(state, list) : differentSettings(state))
  return problem && !(await hostsInMove(state)).length ? problem : undefined
}
