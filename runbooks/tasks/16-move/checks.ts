import { firstFailure, type Problem, refused, runbookCommand, usage } from '../../../lib/errors/problem.ts'
import { validUrls } from '../../../lib/steps/answers.ts'
import { type Host, hostsWhere, onAll, reachable } from '../../../lib/steps/host.ts'
import { sh } from '../../../lib/steps/script.ts'
import { bytes, linesOf, names } from '../../../lib/util/text.ts'
import { unknownAuth } from '../../etcd/clients/users.ts'
import { tooLittleSpace } from '../../etcd/cluster/disk-space.ts'
import { type ListedMember, readEndpointStatus } from '../../etcd/cluster/etcdctl-json.ts'
import {
  closedPeerUrls,
  hasNewPeerAddress,
  hostIn,
  listEntry,
  probeTarget,
  unlistedMembers,
} from '../../etcd/cluster/member-list.ts'
import { wrongAnswerIn } from '../../etcd/cluster/member-status.ts'
import { inventoryQuota, overQuota, quotaValue } from '../../etcd/cluster/quota.ts'
import { type ClusterState, etcdctlAt } from '../../etcd/cluster/state.ts'
import { v2ApiInUse } from '../../etcd/cluster/v2-api.ts'
import { quotaLimit } from '../../etcd/config/etcd-yaml.ts'
import { moveMarker } from '../../etcd/inventory/paths.ts'
import { minor } from '../../etcd/inventory/releases.ts'
import type { RunSpec } from '../../etcd/inventory/run-state.ts'
import { allowedPeerNames } from '../../etcd/pki/allowed-peer-names.ts'

// A new machine asks the old members on their client ports. 16-move never logs in to their hosts.

const state = 'no member was added or removed'

/** @throws Problem exit 2 unless this is one URL with a port */
export const requireUrl = (url = ''): string => {
  if (validUrls(url).length && /^https?:.*:\d+$/.test(url)) return url
  throw usage('--from needs the client URL of an old member, such as https://10.0.0.1:2379')
}

/** @throws Problem exit 2 for settings with which old and new members would reject each other */
export const requireMoveSettings = (cluster: RunSpec): void => {
  const { from, clientCa, peerCa } = cluster.pki
  if (cluster.runState.oldClusterUrl!.startsWith('https:') && !from && !(clientCa && peerCa))
    throw usage('the new members need certificates that the old members accept', {
      next: 'set pki.clientCa and pki.peerCa. kubeadm has one CA for both, in /etc/kubernetes/pki/etcd',
    })
  if (Object.keys(allowedPeerNames(cluster)).length || cluster.firewall.tool !== 'off')
    throw usage('the new members would reject the old members', {
      next: 'until the old members have left, set guardPeers: false under pki, and tool: off under firewall',
    })
}

const isLocal = (url: string) => /^(localhost$|127\.|0\.0\.0\.0$|::1?$)/.test(hostIn(url))

/** This check needs no etcdctl, so it works before the new machines are prepared. */
export const closedClientPort = async ({ name, cluster, output }: Host): Promise<Problem | undefined> => {
  const url = cluster.runState.oldClusterUrl!
  const answer = await output(sh`probe_ports ${probeTarget(url)}`)
  if (!isLocal(url) && !/ (refused|filtered)$/.test(answer)) return
  const failure = answer.endsWith('refused') ? 'the connection was refused' : 'there was no answer'
  return refused(`${name} cannot connect to the old cluster at ${url}`, {
    because: isLocal(url) ? `that address leads to ${name} itself` : failure,
    next: [
      'check the URL and the firewalls. To see where etcd listens, run on the old machine:',
      { command: 'ss -ltnp' },
      "If it listens only on loopback, restart it with its machine's address in --listen-client-urls, --advertise-client-urls and --listen-peer-urls.",
    ],
  })
}

const asker = ({ members }: ClusterState) => reachable(members)[0]!

const statusAt = async (cluster: ClusterState, url = cluster.runState.oldClusterUrl) => {
  const etcdctl = etcdctlAt(url)
  // Each caller refuses an old member that does not answer.
  const status = readEndpointStatus(
    (await asker(cluster).tryOutput(sh`${etcdctl} endpoint status -w json`)).text,
  )
  const because = status && wrongAnswerIn(status.version, status.memberId)
  if (!because) return status
  throw refused(`Cannot read the state of the old member at ${url}`, {
    because,
    state,
    next: 'repair or remove it with the old tool, then run the same command again',
  })
}

/** --from is not an old member, the new machines have a cluster of their own, or an old member does not serve. */
export const unusableOldCluster = async (cluster: ClusterState): Promise<Problem | undefined> => {
  const { members, lists } = cluster
  const { oldClusterUrl } = cluster.runState
  const old = unlistedMembers(cluster)
  const etcdctl = etcdctlAt(oldClusterUrl)
  const login = await asker(cluster).output(sh`${etcdctl} role list 2>&1 >/dev/null || :`)
  if (/user name|permission denied/.test(login))
    return refused('The old cluster has authentication on, and the runbooks cannot log in', {
      state,
      next: 'read “Authentication” in docs/coming-from.md, then run `etcdctl --user root auth disable` on an old member',
    })
  const status = await statusAt(cluster)
  if (!status || !lists.length)
    return refused(`No cluster answers at ${oldClusterUrl}`, {
      output: await asker(cluster).output(sh`${etcdctl} member list 2>&1 | tail -n 3`),
      state,
      next: 'check the URL, the quorum of the old cluster, and that pki.clientCa is its CA',
    })
  if (login.includes('Error: ')) return unknownAuth(login)
  // A machine that was down during --back still has its data, and its record of the old members.
  const withOtherData = await hostsWhere(
    members.filter(member => member.hasData && !member.operationMarker && !listEntry(member)),
    async member => !linesOf(await member.text(moveMarker)).includes(status.memberId),
  )
  if (withOtherData.length || lists.some(({ id }) => id !== status.clusterId))
    return refused('The new machines have the data of another cluster', {
      state,
      next: 'correct --from, or list only empty machines in the inventory',
    })
  // A join or --back would remove that old member.
  const namesakes = members.filter(hasNewPeerAddress)
  if (namesakes.length)
    return refused(`The cluster already has ${names(namesakes)}, at another address`, {
      state,
      next: 'give the new members names that the old members do not have',
    })
  if (!old.some(({ id }) => id === status.memberId))
    return refused(`${oldClusterUrl} is a member of the inventory, not an old member`, {
      state,
      next: ['correct --from. To see whether old members are left:', runbookCommand('status')],
    })
  return firstFailure(
    old.map(entry => unusableUrl(cluster, entry)),
    old.map(entry => notServing(cluster, entry)),
  )
}

/** By default, etcd advertises localhost. A learner would then be added, but could never start. */
const unusableUrl = (
  { runState: { oldClusterUrl = '' } }: ClusterState,
  { id, name, peerUrls, clientUrls }: ListedMember,
) => {
  const urls = [...peerUrls, ...clientUrls]
  const local = urls.find(isLocal)
  const scheme = new URL(oldClusterUrl).protocol
  if (local)
    return refused(`The old member ${name} advertises ${local}, which other machines cannot reach`, {
      state,
      next: [
        `restart it with its machine's address in --listen-peer-urls and --advertise-client-urls. Then run there:`,
        { command: `etcdctl member update ${id} --peer-urls=${scheme}//ADDRESS:2380` },
      ],
    })
  if (urls.some(url => !url.startsWith(scheme)))
    return refused(`The old member ${name} mixes http and https: ${urls.join(', ')}`, {
      state,
      next: 'use one scheme for its clients and peers, or see “Restore a snapshot” in docs/coming-from.md',
    })
}

const notServing = async (cluster: ClusterState, { id, name, clientUrls: [url] }: ListedMember) => {
  const status = url ? await statusAt(cluster, url) : undefined
  if (status?.memberId === id && status.leaderId !== '0' && !status.isLearner) return
  return refused(`The old member ${name || id} does not serve`, {
    state,
    next: 'repair or remove it with the old tool, then run the same command again',
  })
}

/** A join would fail, change the minor version, cut off v2 clients, or raise NOSPACE for the whole cluster. */
export const cannotMove = async (cluster: ClusterState): Promise<Problem | undefined> => {
  const problem = await unusableOldCluster(cluster)
  if (problem) return problem
  const { version, dbSize } = (await statusAt(cluster))!
  if (minor(version) !== minor(cluster.etcd.version))
    return refused(`The old cluster runs etcd ${version}, another minor version`, {
      state,
      next: `set etcd.version to a ${minor(version)} release. After the move, 10-upgrade can upgrade it`,
    })
  const empty = cluster.members.filter(member => !member.hasData)
  return firstFailure(
    smallerQuota(cluster),
    unlistedMembers(cluster).map(entry => usesV2(cluster, entry)),
    overQuota('The database is too full to add a member', dbSize, inventoryQuota(cluster)),
    empty.map(member => tooLittleSpace(member, dbSize, 'a new member')),
    onAll(empty, member => closedPeerPort(member, unlistedMembers(cluster))),
  )
}

/** All members have the same v2 keys, but each has its own enable-v2. */
const usesV2 = async (cluster: ClusterState, { name, clientUrls }: ListedMember) =>
  v2ApiInUse(
    name,
    await asker(cluster).output(sh`v2_keys_at ${clientUrls[0]!}`),
    'the settings of the old members',
  )

const smallerQuota = async (cluster: ClusterState) => {
  const urls = unlistedMembers(cluster).map(({ clientUrls }) => clientUrls[0]!)
  const answers = await Promise.all(urls.map(url => asker(cluster).output(sh`quota_at ${url} 2>&1`)))
  // Warnings of curl come first.
  const quotas = answers.map(answer => linesOf(answer).at(-1))
  const unread = quotas.findIndex(quota => !quota || Number.isNaN(Number(quota)))
  if (unread >= 0)
    return refused(`Cannot read the quota from ${urls[unread]}/metrics`, {
      output: answers[unread],
      state,
      next: 'fix the cause, then run the same command again',
    })
  const [wanted, old] = [inventoryQuota(cluster), Math.max(...quotas.map(quotaLimit))]
  if (wanted >= old) return
  return refused(`The quota of ${bytes(wanted)} is smaller than the quota of the old members`, {
    because:
      'one member at its quota stops all writes (NOSPACE), and the quota cannot change during the move',
    state,
    next: `set quota-backend-bytes: ${quotaValue(old)} under etcd.config, then run the same command again`,
  })
}

const closedPeerPort = async (host: Host, old: ListedMember[]) => {
  const closed = await closedPeerUrls(host, old)
  if (!closed.length) return
  return refused(`${host.name} cannot connect to the peer port of every old member`, {
    output: closed.join('\n'),
    state,
    next: 'open or publish that port for the new machines, then run the same command again',
  })
}
