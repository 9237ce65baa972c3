import { notice, type Problem, refused, runbookCommand, warning } from '../../../lib/errors/problem.ts'
import { except, type Host, hostsWhere, reachable } from '../../../lib/steps/host.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { sh } from '../../../lib/steps/script.ts'
import { listed } from '../../../lib/util/text.ts'
import type { ListedMember } from '../../etcd/cluster/etcdctl-json.ts'
import { hostAt, unlistedMembers } from '../../etcd/cluster/member-list.ts'
import { formQuorum, readQuorum } from '../../etcd/cluster/quorum.ts'
import { type ClusterState, inspect, inspectMember, serving } from '../../etcd/cluster/state.ts'
import type { HostSpec } from '../../etcd/inventory/cluster.ts'
import { url } from '../../etcd/inventory/formats.ts'
import { halfRetired, isFormerMember } from './former-machines.ts'

// Members that the inventory no longer lists. The commands are in runbooks/11-members.ts.

/** A member that never started has only an ID. */
export const nameOrId = ({ name, id }: ListedMember): string => name || id

/** The hosts of unlisted members, and of members that an interrupted run has removed. They use the first member's ssh settings. */
export const leavingHosts = async (state: ClusterState): Promise<HostSpec[]> => {
  const removed = (await halfRetired(state)).map(({ name, address }) => ({
    name,
    clientUrls: [url('https', address!, state.etcd.clientPort)],
  }))
  // An entry that claims the name of a listed member could also claim its address.
  const unlisted = except(unlistedMembers(state), state.members)
  return [...unlisted, ...removed].flatMap(entry => hostAt(state.members[0]!, entry) ?? [])
}

/**
 * Asks for the cluster's name, and then logs in to the hosts outside the inventory. Only the members know their addresses.
 * `leaving` leaves out a host that cannot prove that it belongs to this cluster. After 16-move, the old hosts cannot, and are
 * never changed. They are still in `withClients`, because kubeadm's API server knows only the etcd on its own machine.
 */
export async function connectToLeaving(run: Run, wanted: HostSpec[], isMove: boolean) {
  const { cluster, options, agreeByName, report } = run
  const entries = unlistedMembers(await inspect(cluster))
  const places = listed(wanted.map(({ name, address }) => `${name} (${address})`))
  const work = isMove ? 'looks for clients' : 'stops etcd'
  const renaming = 'The data is renamed, not deleted. Any writes that the other members lack are discarded.'
  const question = [
    entries.length && `${listed(entries.map(nameOrId))} will leave the cluster.`,
    wanted.length && `This logs in to ${places}, and ${work} there.`,
    isMove ? 'Afterwards, the move cannot be undone.' : wanted.length && renaming,
  ].filter(Boolean)
  if (question.length) await agreeByName(question.join(' '))
  if (wanted.length && options.dryRun && !options.confirmCluster) {
    const next = runbookCommand('11-members', '--dry-run', '--confirm-cluster', cluster.name)
    await report(
      notice(
        `A real run also ${work} on ${places}. To log in there, compare the data and show these steps:`,
        { next },
      ),
    )
    return { leaving: [], withClients: [] }
  }

  const hosts = await Promise.all(wanted.map(run.connect))
  const strangers = await hostsWhere(reachable(hosts), async host => !(await isFormerMember(host)))
  const leaving = hosts.filter(host => !strangers.includes(host))
  if (isMove) return { leaving: reachable(leaving), withClients: hosts }
  await report(
    strangers.map(({ name, address }) =>
      warning(`${address} is not changed: its files do not show that it was ${name} of ${cluster.name}`, {
        next: 'if it was that member, disable etcd there by hand. If it never was, a member has named a false address: see SECURITY.md',
      }),
    ),
  )
  return { leaving, withClients: leaving }
}

/** Whether the member of a leaving host is gone from the member list. False if there is no list. */
export const isRemoved = (state: ClusterState, host: HostSpec): boolean =>
  state.lists.length > 0 && !unlistedMembers(state).some(({ name }) => name === host.name)

/** Only its own host shows the clients of a member that may still serve. */
export const unseenClients = async (state: ClusterState, host: Host): Promise<Problem | undefined> => {
  if (!host.unreachable || isRemoved(state, host)) return
  // etcd's metrics still show a link to a machine that has just lost power.
  const answer = await serving(state)[0]?.output(
    sh`probe_ports ${`${host.address}/${state.etcd.clientPort}`}`,
  )
  if (/ (refused|filtered)$/.test(answer ?? '')) return
  return refused(`Cannot see the clients of ${host.name}, which may have no other endpoint`, {
    because: answer?.endsWith(' open')
      ? `${host.name} still serves, but cannot be reached over ssh`
      : `${host.name} cannot be reached over ssh, and the probe of its client port failed`,
    state: 'this run has not removed or moved a member',
    next: [
      `check that every client has the address of a member that stays, also the clients on ${host.name} itself. Then:`,
      runbookCommand('11-members', '--clients-updated'),
    ],
  })
}

/** The members that stay would have no quorum. */
export const noQuorumAfterRemoval = async (state: ClusterState): Promise<Problem | undefined> => {
  const leaving = unlistedMembers(state)
  if (!leaving.length) return
  const size = state.lists[0]!.members.filter(entry => !entry.isLearner && !leaving.includes(entry)).length
  const { healthy, cutLinks } = await readQuorum(state)
  if (formQuorum(healthy, { voters: size, cutLinks })) return
  const who = listed(leaving.map(nameOrId))
  const cut = cutLinks.length ? ', and some cannot connect to each other' : ''
  return refused(`Without ${who}, only ${healthy.length} of ${size} members would serve${cut}`, {
    next: [
      'bring the other members back first. To see why they are down:',
      runbookCommand('status'),
      `If a member is lost, keep ${who} in the inventory until the lost member is replaced.`,
    ],
  })
}

/** Without a member list, nothing shows that a removal is safe. */
export const cannotRemove = async (state: ClusterState): Promise<Problem | undefined> =>
  state.lists.length
    ? noQuorumAfterRemoval(state)
    : refused('Cannot remove a member, because the cluster has no leader', { next: runbookCommand('status') })

/** Whether this host runs the leaving member, and the remaining members can commit the removal without its vote. */
export const canStopBeforeRemoval = async (host: Host, entry: ListedMember): Promise<boolean> => {
  const { cluster, isActive, status } = await inspectMember(host)
  if (!cluster.lists.length || !isActive || status?.id !== entry.id) return false
  const found = await readQuorum(cluster)
  return formQuorum(found.healthy, found)
}
