import { type Advice, paste } from '../lib/errors/advice.ts'
import { notice, refused, runbookCommand } from '../lib/errors/problem.ts'
import { file, MANAGED, noFile } from '../lib/resources/files.ts'
import { type Cluster, type Host, hostsWhere, reachable } from '../lib/steps/host.ts'
import { partOf, type Run } from '../lib/steps/run.ts'
import { recheck } from '../lib/steps/wait.ts'
import { command } from '../lib/util/quote.ts'
import { listed, names } from '../lib/util/text.ts'
import preflight from './00-preflight.ts'
import install from './01-install.ts'
import unit, { etcdUnit } from './02-unit.ts'
import datadir, { createDataDirectories } from './03-datadir.ts'
import pki from './05-pki.ts'
import backup from './08-backup.ts'
import { addMembers, confirmJoins } from './11-members.ts'
import { hasBackup } from './etcd/backup/manifest.ts'
import { takeBackup } from './etcd/backup/save.ts'
import { connectedClients } from './etcd/clients/endpoints.ts'
import { markAsLeft, revokedHosts } from './etcd/cluster/former-members.ts'
import { markerOf, timestampFor } from './etcd/cluster/marker.ts'
import { listEntry, unlistedMembers } from './etcd/cluster/member-list.ts'
import { inspect, inspectMember, tlsPhaseFor } from './etcd/cluster/state.ts'
import { oldMembers } from './etcd/cluster/unfinished-move.ts'
import { url } from './etcd/inventory/formats.ts'
import * as paths from './etcd/inventory/paths.ts'
import { runbook } from './etcd/launcher/runbook.ts'
import { removeEntry } from './etcd/service/remove-entry.ts'
import { disableMember, stopMember } from './etcd/service/replace-data.ts'
import { confirmSetAside, setAside } from './etcd/service/set-aside.ts'
import { harmOfStop } from './etcd/service/stop-harm.ts'
import {
  cannotMove,
  closedClientPort,
  requireMoveSettings,
  requireUrl,
  unusableOldCluster,
} from './tasks/16-move/checks.ts'

// Adds the inventory's members to a cluster that another tool runs. The old members stay until 11-members removes them.
export default runbook(
  import.meta,
  {
    title: 'Move',
    summary: 'Move a running etcd to new machines',
    traits: { takesOverCluster: true, resumes: '16-move' },
    options: {
      'from URL': 'join the old member with this client URL',
      back: 'remove the new members again',
      'clients-updated': 'with --back: confirm that every client has the address of an old member',
    },
    requires: { 'clients-updated': ['back'] },
    extraCommonOptions: ['allow-downtime', 'confirm-cluster', 'pki-passphrase-fd'],
    needsEveryHost: true,
    examples: [
      'zx runbooks/16-move.ts --from https://10.0.0.1:2379         # join',
      'zx runbooks/16-move.ts --from https://10.0.0.1:2379 --back  # undo',
    ],
    includes: [preflight, install, unit, datadir, pki, backup],
    exceptions: [
      {
        guards: ['unfinished-move', 'other-members', 'removed-cluster'],
        reason: 'It adds empty machines to a cluster that has other members.',
      },
      {
        guards: ['former-member'],
        when: {
          text: 'unless a listed machine is revoked',
          holds: async state => !(await revokedHosts(state)).length,
        },
        reason: 'A move that was undone can start again.',
      },
      {
        guards: ['former-member', 'unmounted-disk', 'newer-data', 'pending-upgrade', 'old-pki'],
        options: ['back'],
        reason: 'Undoing a move installs nothing.',
      },
    ],
    prepare: (cluster, { own }) => {
      cluster.runState.oldClusterUrl = requireUrl(own.get('from'))
      if (!own.has('back')) requireMoveSettings(cluster)
    },
    // A lost machine must not block the way back.
    requiredHosts: ({ options, hosts, members }) =>
      options.own.has('back') && reachable(members).length ? [] : hosts,
  },
  async run => {
    const { cluster, members, options, check, ensure, include, report } = run
    if (options.own.has('back')) return moveBack(run)

    await check('Check that the old cluster is reachable', members.map(closedClientPort))
    const joining = await confirmJoins(run)
    await include(preflight)
    await include(install)
    await include(unit)
    await include(partOf(datadir, createDataDirectories))
    await include(pki)

    const state = await inspect(cluster)
    if (options.dryRun && !state.lists.length && !state.members[0]!.hasManagedUnit)
      await report(notice('Only the real run checks the old cluster, after it has prepared the new machines'))
    else await check('Check the old cluster, its version and its quota', cannotMove(state))

    const old = unlistedMembers(state)
    const marker = file(paths.moveMarker, `# ${MANAGED}\n${old.map(({ id }) => `${id}\n`).join('')}`)
    await ensure('Record the IDs of the old members', members, () => [marker, noFile(paths.leftMarker)])
    // 02-unit has left this out. The flags fix the choice of http or https, so they wait for the check of the old cluster.
    if (cluster.etcd.style === 'flags') await ensure('Write the unit of the new members', members, firstUnit)
    await addMembers(run, joining)
    await setUpBackups(run)
    run.suggest(nextSteps(cluster))
  },
)

async function firstUnit(host: Host) {
  const member = await inspectMember(host)
  return member.hasManagedUnit ? [] : etcdUnit(member, tlsPhaseFor(member))
}

async function moveBack(run: Run<'clients-updated'>) {
  const { cluster, options, check, ensure } = run
  const state = await inspect(cluster)
  await check('Check the old cluster', unusableOldCluster(state))
  // etcd removes no serving member if that would cost the quorum, so members that are down leave first.
  const leaving = state.members
    .filter(member => listEntry(member) || member.operationMarker || member.hasData)
    .toSorted((a, b) => Number(!!a.status) - Number(!!b.status))

  if (leaving.length) {
    const clients = options.own.has('clients-updated') ? [] : await connectedClients(cluster)
    await check(
      'Check that the new members can leave',
      !(await oldMembers(state)).length &&
        refused('16-move did not add these members', { next: runbookCommand('status') }),
      clients.length > 0 &&
        refused(`Clients on ${listed(clients)} use the new members`, {
          next: [
            'point them to the old members, and run this again. If they already have those addresses:',
            runbookCommand(
              '16-move',
              '--from',
              cluster.runState.oldClusterUrl,
              '--back',
              '--clients-updated',
            ),
          ],
        }),
    )
    await run.checkRealRun('Check that clients tolerate a removal', harmOfLeaving(run, leaving))
    const question = `${names(leaving)} will leave the cluster. The data is renamed, not deleted.`
    await confirmSetAside(run, leaving, { question })
  }
  for (const host of leaving) await leave(run, host)
  await ensure('Remove the IDs of the old members', reachable(run.members), () => [noFile(paths.moveMarker)])
  const lost = run.members.filter(host => host.unreachable)
  if (lost.length) run.suggest(`to disable etcd on ${names(lost)}, run the same command again when ssh works`)
}

/** Without --clients-updated, no client is connected to these members, so Patroni is safe. */
function harmOfLeaving(run: Run<'clients-updated'>, hosts: Host[]) {
  const { allowDowntime, own } = run.options
  return harmOfStop(run, hosts, {
    purpose: 'removal',
    pauses: false,
    allowDowntime: allowDowntime || !own.has('clients-updated'),
  })
}

/** The member stops only after its removal: a single old member has no quorum without it. */
async function leave(run: Run<'clients-updated'>, host: Host) {
  const { cluster, members, options, change } = run
  const timestamp = markerOf(await inspectMember(host))?.timestamp ?? timestampFor(options)
  const aside = await setAside(run, [host], { timestamp, areLeaving: true })
  const remove = async (peer: Host) => {
    await recheck(cluster, async () => [
      unusableOldCluster(await inspect(cluster)),
      // A member that an interrupted run has disabled must finish leaving.
      !(await inspectMember(host)).operationMarker && harmOfLeaving(run, [host]),
    ])
    const member = await inspectMember(host)
    const [entry, successor] = [listEntry(member), unlistedMembers(member.cluster)[0]!]
    const isLeader = member.status?.isLeader

    if (!host.unreachable)
      await host.change`${disableMember(host, { format: 1, again: '16-move.ts --back', stage: 'stopping', timestamp })}`
    if (isLeader)
      await host.change`retry_unless 'no leader endpoint given' etcdctl move-leader ${successor.id}`
    if (entry) await removeEntry(peer, entry, { planned: [host] })
    if (host.unreachable) return
    await host.change({ timeout: 120 })`
      systemctl disable etcd-backup.timer 2>/dev/null || :
      ${markAsLeft(host)}
      ${stopMember(host)}
      ${aside.rename(host)}
      remove_file ${paths.operationMarker(cluster, host)}`
  }
  const peers = reachable([host, ...members]).slice(0, 1)
  await change(`Remove ${host.name} from the cluster`, peers, remove)
}

/** With the old ConfigMap, `kubeadm upgrade` would point kube-apiserver to 127.0.0.1 again. */
function nextSteps({ members, etcd, runState: { oldClusterUrl } }: Cluster): Advice {
  const scheme = oldClusterUrl!.startsWith('https:') ? 'https' : 'http'
  const urls = members.map(({ address }) => url(scheme, address, etcd.clientPort))
  const pki = '/etc/kubernetes/pki'
  return [
    `point every client to ${urls.join()}`,
    scheme === 'https' && [
      'With kubeadm, first replace local: under etcd: in its ConfigMap:',
      command`kubectl -n kube-system edit configmap kubeadm-config`,
      paste(
        `external: { endpoints: ${JSON.stringify(urls)}, caFile: ${pki}/etcd/ca.crt, certFile: ${pki}/apiserver-etcd-client.crt, keyFile: ${pki}/apiserver-etcd-client.key }`,
      ),
      'Then edit /etc/kubernetes/manifests/kube-apiserver.yaml, on one node at a time:',
      paste(`- --etcd-servers=${urls.join()}`),
    ],
    'When all clients use the new members, remove the old members:',
    runbookCommand('11-members'),
    'Until then, this undoes the move:',
    runbookCommand('16-move', '--from', oldClusterUrl, '--back'),
  ]
}

/** 08-backup takes a first backup only if there is none. The backups of an undone move lack the writes since then. */
export async function setUpBackups(run: Run) {
  const [earlier] = await hostsWhere(run.members, member => hasBackup(member))
  await run.include(backup)
  const [current] = await hostsWhere(run.members, member => hasBackup(member, paths.moveMarker))
  if (earlier && !current) await takeBackup(run, run.members)
}
