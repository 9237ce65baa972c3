// Gives the cluster the members of the inventory. For --replace, see tasks/11-members/replace-steps.ts.
//
// By hand, to add etcd4. These commands are in tasks/11-members/join-steps.ts:
//   etcdctl member add etcd4 --peer-urls=https://10.0.0.14:2380 --learner
//   on etcd4: set initial-cluster-state: existing, and systemctl start etcd
//   etcdctl member promote NEW_ID
//
// By hand, to remove etcd2:
//   etcdctl move-leader OTHER_ID    # only if etcd2 is the leader
//   on etcd2: systemctl disable --now etcd
//   etcdctl member remove OLD_ID

import { notice, runbookCommand, stopIf } from '../lib/errors/problem.ts'
import { noFile } from '../lib/resources/files.ts'
import { except, type Host, hostsWhere, reachable } from '../lib/steps/host.ts'
import { partOf, type Run } from '../lib/steps/run.ts'
import { recheck } from '../lib/steps/wait.ts'
import { names } from '../lib/util/text.ts'
import preflight from './00-preflight.ts'
import install from './01-install.ts'
import unit from './02-unit.ts'
import datadir, { createDataDirectories } from './03-datadir.ts'
import settings from './04-cluster.ts'
import pki from './05-pki.ts'
import tls, { installWrapperAndTest } from './06-tls.ts'
import haproxy, { setUpLoadBalancers } from './07-haproxy.ts'
import backup from './08-backup.ts'
import { changeCredentials } from './etcd/clients/credentials.ts'
import { foldersWithNodes } from './etcd/clients/nodes/delivery.ts'
import { protectClients } from './etcd/clients/programs/index.ts'
import { updateFolders } from './etcd/clients/update-folders.ts'
import type { ListedMember } from './etcd/cluster/etcdctl-json.ts'
import { membersThatLeft, revokedLoadBalancers, whoLeft } from './etcd/cluster/former-members.ts'
import { newAddress } from './etcd/cluster/identity.ts'
import { unlistedVoters, votes } from './etcd/cluster/liveness.ts'
import { listEntry, unlistedMembers } from './etcd/cluster/member-list.ts'
import { hasQuorum } from './etcd/cluster/quorum.ts'
import { inspect, inspectMembers, leader, type Member, serving } from './etcd/cluster/state.ts'
import { hostsInMove, oldMembers } from './etcd/cluster/unfinished-move.ts'
import { nothingToJoin } from './etcd/health/recovery.ts'
import { isRevocable, unownedCertificates } from './etcd/health/unowned-certificates.ts'
import { leftMarker, moveMarker, UNIT } from './etcd/inventory/paths.ts'
import { runbook } from './etcd/launcher/runbook.ts'
import { drain } from './etcd/network/drain.ts'
import { keepsOldRules } from './etcd/network/firewall/in-use.ts'
import { remindOfTargets } from './etcd/network/scrape-targets.ts'
import { recordCertificateSerials } from './etcd/pki/serial-record.ts'
import { updatePeerUrls } from './etcd/service/peer-urls.ts'
import { removeEntry } from './etcd/service/remove-entry.ts'
import { stopMember } from './etcd/service/replace-data.ts'
import { confirmSetAside } from './etcd/service/set-aside.ts'
import { harmOfStop } from './etcd/service/stop-harm.ts'
import { hostsBeforeJoins } from './tasks/11-members/certificates.ts'
import { checkCapacity, checkClients } from './tasks/11-members/checks.ts'
import { finishAll } from './tasks/11-members/finish.ts'
import { addMembers } from './tasks/11-members/join-steps.ts'
import { confirmJoins, joiningMembers, unreachableUntilMoved } from './tasks/11-members/joining.ts'
import {
  cannotRemove,
  canStopBeforeRemoval,
  connectToLeaving,
  isRemoved,
  leavingHosts,
  nameOrId,
  noQuorumAfterRemoval,
} from './tasks/11-members/leaving.ts'
import { keepLoadBalancersServing } from './tasks/11-members/load-balancers.ts'
import { AFTER_MOVE, showPlan, showRetirement } from './tasks/11-members/plan.ts'
import { REPLACE_EXCEPTIONS, replacedHosts } from './tasks/11-members/replace-checks.ts'
import { replaceMembers } from './tasks/11-members/replace-steps.ts'
import {
  isEnabled,
  releaseVirtualIp,
  retireHosts,
  retireMachines,
  revokeCertificates,
} from './tasks/11-members/retire.ts'
import { allowedSettings, hostsToUpdate } from './tasks/11-members/settings.ts'

// For 16-move.
export { addMembers, confirmJoins }

export default runbook(
  import.meta,
  {
    title: 'Members',
    summary: 'Add, remove, replace or move members',
    traits: { changesMembers: true, resumes: '11-members' },
    extraCommonOptions: ['allow-downtime', 'confirm-cluster', 'pki-passphrase-fd'],
    options: {
      'replace NAME': 'rename the data of this member, and add the member again',
      'clients-updated': 'confirm that every client has the address of a member that stays',
    },
    excludes: { replace: ['limit', 'clients-updated'] },
    prepare: ({ members }, options) => replacedHosts(members, options),
    requiredHosts: ({ hosts, members, options }) =>
      options.own.has('replace') ? replacedHosts(members, options) : hosts,
    // An unreachable member may be the machine that this run must add.
    worksWithout: ({ role }) => role !== 'member',
    examples: [
      'zx runbooks/11-members.ts --dry-run  # first edit members in hosts.yaml',
      'zx runbooks/11-members.ts            # show the plan, ask, and apply it',
      'zx runbooks/11-members.ts --replace etcd2  # repair any damage on etcd2',
      'zx runbooks/11-members.ts --yes --confirm-cluster demo  # without a terminal',
    ],
    includes: [preflight, install, unit, datadir, pki, settings, tls, haproxy, backup],
    issuesOrRevokesCertificates: ({ options }) => !options.own.has('replace'),
    changesSettings: allowedSettings,
    exceptions: [
      {
        guards: ['other-members', 'former-member'],
        when: {
          text: 'with quorum, unless a load balancer has left',
          holds: async state => (await hasQuorum(state)) && !(await revokedLoadBalancers(state)),
        },
        reason: 'It gives the cluster the members of the inventory, and asks first.',
      },
      ...REPLACE_EXCEPTIONS,
    ],
    next: runbookCommand('status'),
  },
  async run => {
    const { cluster, options, check, include } = run
    if (options.own.has('replace')) return replaceMembers(run, replacedHosts(run.members, options))

    // 1. Check, show the plan, and ask. No host changes before these questions.
    let state = await inspect(cluster)
    await check('Check that the remaining members have quorum', noQuorumAfterRemoval(state))
    await check('Check that empty members have a cluster to join', nothingToJoin(state))
    await checkCapacity(run)
    await stopIf((await joiningMembers(run.members)).map(unreachableUntilMoved))

    const confirmed = unlistedMembers(state).map(({ id }) => id)
    const outside = await leavingHosts(state)
    await showPlan(run, outside)
    const isMove = (await oldMembers(state)).length > 0
    const { leaving, withClients } = await connectToLeaving(run, outside, isMove)
    state = await inspect(cluster)
    const stillMembers = leaving.filter(host => !isRemoved(state, host))
    const retired = await showRetirement(run, leaving)
    const losesMachine =
      leaving.length > 0 || state.members.some(member => !member.hasData && listEntry(member))
    await checkClients(run, withClients)
    await confirmSetAside(run, leaving, { acceptsUnknown: !isMove })

    const returning = await membersThatLeft(state)
    if (returning.length)
      await confirmSetAside(run, returning, {
        question: `${whoLeft(returning)}, so your inventory may be old. This adds ${names(returning)} again.`,
      })
    const joining = await confirmJoins(run, [], retired)

    // 2. Prepare the new machines. With new certificates, the old data of a former member would look current.
    const withOldData = (await inspectMembers(returning)).filter(member => member.hasData && !member.leftAt)
    await retireMachines(run, withOldData)
    const noMarker = () => [noFile(leftMarker)]
    await run.ensure('Remove the marker files of former members', reachable(cluster.members), noMarker)
    // 05-pki would restart these members to verify their changes.
    const unverified = (await inspectMembers(joining)).filter(member => member.hasUnverifiedChange)
    await run.change('Discard unverified changes', unverified, host => host.change`forget_old ${UNIT}`)
    await include(preflight)
    const hasOldRules = await keepsOldRules(run)
    await include(install)
    await include(unit)
    await include(partOf(datadir, createDataDirectories))
    await include(pki, undefined, await hostsBeforeJoins(run, joining))
    if (stillMembers.length) await recordCertificateSerials(run, { leaving: stillMembers })

    // 3. Add and remove the members.
    // A member that does not vote blocks every join, so it leaves first. A member that votes helps quorum, so it leaves last.
    state = await inspect(cluster)
    const entries = unlistedMembers(state).filter(({ id }) => confirmed.includes(id))
    const voting = (await unlistedVoters(state)).filter(entry => entries.includes(entry))
    const notVoting = entries.filter(entry => !voting.includes(entry))
    await removeMembers(run, notVoting, leaving, withClients)
    await startVoters(run)
    await updatePeerUrls(run)
    if (joining.length) await takeLeadership(run, voting)
    await addMembers(run, joining)
    const folders = voting.length ? foldersWithNodes(cluster) : []
    await changeCredentials(run, { folders, issue: () => updateFolders(run, folders, { othersLeave: true }) })
    await removeMembers(run, voting, leaving, withClients, true)
    const moved = await hostsInMove(await inspect(cluster))
    await run.ensure('Remove the IDs of the old members', moved, () => [noFile(moveMarker)])
    if (moved.length) cluster.reminders.set('move', AFTER_MOVE)
    await retireHosts(run, leaving)
    await revokeCertificates(run, retired, stillMembers)

    // 4. Update the settings. Members restart at their new addresses here, and need their old certificates until then.
    await keepLoadBalancersServing(run)
    await include(settings, undefined, await hostsToUpdate(run))
    if (!options.dryRun) {
      await include(pki)
      await revokeCertificates(run, retired)
    }
    if (cluster.backup.elsewhere && losesMachine)
      await run.report(
        notice('A lost or stolen machine can still read all copies in restic', {
          next: 'see “Change the password” in docs/restic.md',
        }),
      )

    // 5. Update the wrapper, the load balancers, the backups and the firewall.
    await releaseVirtualIp(run, leaving)
    await finishAll(run, [
      () => include(partOf(tls, installWrapperAndTest)),
      () => include(partOf(haproxy, setUpLoadBalancers)),
      () => include(backup),
      // The firewall needed its rules for the addresses of moved and removed members until now.
      () => hasOldRules && include(preflight),
    ])
    remindOfTargets(cluster)
    const unowned = await unownedCertificates(await inspect(cluster))
    if (unowned.some(one => one.kind === 'load-balancer' && one.isAccepted && isRevocable(one)))
      run.suggest(['a load balancer has left too. Revoke its certificate:', runbookCommand('07-haproxy')])
  },
)

/** etcd adds no member while a voting member is down. A member with a new address needs new settings to start. */
async function startVoters({ members, include }: Run) {
  const joining = await joiningMembers(members)
  const down = await hostsWhere(
    except(await inspectMembers(members), joining).filter(member => !member.status),
    member => !member.hasProcess || newAddress(member),
  )
  if (joining.length && down.length) await include(settings, undefined, down)
}

/** The firewall of a member that leaves does not allow the new members. So it must not lead them. */
async function takeLeadership({ cluster, change }: Run, entries: ListedMember[]) {
  const state = await inspect(cluster)
  const peers = entries.length && !leader(state) ? serving(state).slice(0, 1) : []
  await change('Transfer leadership to a member that stays', peers, async peer => {
    for (const entry of entries) await transferFrom(entry, peer)
  })
}

/** Only the leader can transfer leadership. If no remaining member is the leader, it may be this member. */
async function transferFrom(entry: ListedMember, peer: Member) {
  const state = await inspect(peer.cluster)
  const [url] = entry.clientUrls
  if (url && !leader(state) && (await votes(state, entry)))
    await peer.change`retry_unless 'no leader endpoint given' etcdctl --endpoints=${url} move-leader ${peer.status!.id}`
}

async function removeMembers(
  run: Run<'clients-updated'>,
  entries: ListedMember[],
  leaving: Host[],
  withClients: Host[],
  isDelivered = false,
) {
  if (!entries.length) return
  await checkClients(run, withClients, isDelivered)
  for (const entry of entries) await removeMember(run, entry, leaving)
}

async function removeMember(run: Run, entry: ListedMember, leaving: Host[]) {
  const { cluster, check, change } = run
  const host = reachable(leaving).find(({ name }) => name === entry.name)
  const before = await inspect(cluster)
  await check('Check that the remaining members have quorum', cannotRemove(before))

  await change(`Remove ${nameOrId(entry)} from the cluster`, serving(before).slice(0, 1), async peer => {
    if (await votes(await inspect(cluster), entry)) await protectClients(run)
    const state = await inspect(cluster)
    const isVoting = await votes(state, entry)
    await recheck(cluster, () => [
      cannotRemove(state),
      isVoting && harmOfStop(run, host ? [host] : [], { purpose: 'removal', unlisted: [entry] }),
    ])
    if (host && (await isEnabled(host, 'etcd.service')))
      await host.change`
        systemctl disable etcd.service
        flush_links`
    await drain(cluster, entry, { disconnect: true })

    await transferFrom(entry, peer)
    // A member that is removed while it runs fails its open requests. A regular stop finishes them.
    if (host && (await canStopBeforeRemoval(host, entry))) await host.change`${stopMember(host)}`
    const onFailure = { state: `${nameOrId(entry)} may be stopped, but still counts towards quorum` }
    await removeEntry(peer, entry, { planned: [], onFailure })
  })
}
