import { firstFailure, listOption, refused, runbookCommand, warning } from '../lib/errors/problem.ts'
import { MANAGED } from '../lib/resources/files.ts'
import { onHost } from '../lib/ssh/arguments.ts'
import { compare } from '../lib/steps/ensure.ts'
import {
  type Cluster,
  type Host,
  hostsWhere,
  lastLines,
  onAll,
  oneOfEachMachine,
  reachable,
} from '../lib/steps/host.ts'
import type { Run } from '../lib/steps/run.ts'
import { sh } from '../lib/steps/script.ts'
import { listed, names } from '../lib/util/text.ts'
import { parentDirectory } from './03-datadir.ts'
import { revisionOf } from './etcd/backup/catalog.ts'
import { backUpPki } from './etcd/backup/restic/pki.ts'
import { backUpAndFetch } from './etcd/backup/save.ts'
import { backupTimeout, runService } from './etcd/backup/service.ts'
import { connectedClients } from './etcd/clients/endpoints.ts'
import { giveDataParentsToRoot } from './etcd/cluster/directories.ts'
import { dataIsMountPoint } from './etcd/cluster/disk-space.ts'
import { ofAnotherCluster } from './etcd/cluster/identity.ts'
import { type Marker, markerOf, timestampFor, writeJson } from './etcd/cluster/marker.ts'
import { unmountedBackups } from './etcd/cluster/mounts.ts'
import { hasQuorum } from './etcd/cluster/quorum.ts'
import { inspect, inspectMembers, leader, type Member } from './etcd/cluster/state.ts'
import { reportDiagnosis } from './etcd/health/members.ts'
import { purgeKeepsData } from './etcd/install/debian-package.ts'
import { hostsOf } from './etcd/inventory/cluster.ts'
import * as paths from './etcd/inventory/paths.ts'
import { includedHosts } from './etcd/inventory/without.ts'
import { WITHOUT_QUORUM } from './etcd/launcher/exceptions.ts'
import { runbook } from './etcd/launcher/runbook.ts'
import { handAddedServices } from './etcd/network/other-services.ts'
import { saveRevocations } from './etcd/pki/revocation.ts'
import { firewallService, noFirewall } from './etcd/service/firewall.ts'
import { dataPaths, stopMember } from './etcd/service/replace-data.ts'
import { confirmSetAside, setAside } from './etcd/service/set-aside.ts'
import { harmOfStop } from './etcd/service/stop-harm.ts'
import { notGone, notThisMember } from './tasks/19-remove/checks.ts'
import { noManagedFiles, ownDirectories } from './tasks/19-remove/files.ts'
import { noManagedPackages, stoppedServices } from './tasks/19-remove/services.ts'
import { lastBackup, showWhatStays } from './tasks/19-remove/what-stays.ts'

type RemoveRun = Run<'without' | 'skip-backup'>

const KEPT = 'the last backup'

export default runbook(
  import.meta,
  {
    title: 'Remove',
    summary: 'Remove a cluster; keep data and backups',
    traits: { resumes: '19-remove' },
    options: {
      'without NAME': 'leave out these unreachable hosts (NAME,…)',
      'skip-backup': 'take no last backup, as when etcd cannot start',
    },
    examples: [
      'zx runbooks/19-remove.ts --dry-run  # list the clients and every change',
      "zx runbooks/19-remove.ts            # asks for the cluster's name",
      'zx runbooks/19-remove.ts --without etcd3  # etcd3 is gone',
    ],
    extraCommonOptions: ['confirm-cluster'],
    needsEveryHost: true,
    exceptions: [
      {
        guards: ['removed-cluster'],
        when: {
          text: 'once no member has data',
          holds: ({ members }) => !members.some(member => member.hasData),
        },
        reason: 'It shows what the removal has left.',
      },
      {
        guards: ['removed-cluster', 'former-member'],
        options: ['skip-backup'],
        when: WITHOUT_QUORUM,
        reason: 'It cleans up machines that no longer serve.',
      },
      {
        guards: ['refused-etcdctl'],
        options: ['skip-backup'],
        reason: 'A removal needs no new certificates.',
      },
    ],
    prepare: (cluster, options) => void includedHosts(hostsOf(cluster), options),
    requiredHosts: ({ hosts, options }) => includedHosts(hosts, options),
  },
  async run => {
    const { cluster, options, check, change, ensure, rolling } = run
    const hosts = reachable(run.hosts)
    // A member and a load balancer can share a machine.
    const allMachines = oneOfEachMachine(hosts)

    const state = await inspect(cluster)
    const members = reachable(state.members)
    await check(
      'Check that the hosts belong to this cluster',
      firstFailure(
        hosts.map(ofAnotherCluster),
        members.map(notThisMember),
        options.own.list('without').map(name => notGone(state, name)),
      ),
    )
    const machines = await hostsWhere(allMachines, hasSomethingToRemove)
    if (!machines.length) return showWhatStays(run)

    const interrupted = members.map(markerOf).find(marker => marker?.again === '19-remove.ts')
    const timestamp = interrupted?.timestamp ?? timestampFor(options)
    const needsBackup = !options.own.has('skip-backup') && members.some(member => member.hasData)
    await check('Check that the data can be renamed', members.map(dataIsMountPoint))
    if (needsBackup && !interrupted) await check('Check that a last backup is possible', cannotBackUp(run))
    await confirm(run, machines)
    await saveRevocations(run)
    await backUpPki(run)
    if (needsBackup && !interrupted) {
      await reportDiagnosis(run)
      await backUpAndFetch(run, [(await newestMember(cluster)) ?? members[0]!])
    }

    const managed = (await inspectMembers(members)).filter(member => member.hasManagedUnit)
    await giveDataParentsToRoot(run, managed, parentDirectory)
    const marker: Marker = { format: 1, again: '19-remove.ts', stage: 'stopping', timestamp }
    const mark = (host: Host) => host.change`${writeJson(markerFile(host), marker)}`
    await change('Write the marker files', machines, mark)

    await stopCluster(run, needsBackup)
    await ensure('Stop and disable all managed services', machines, () => stoppedServices)
    await renameData(run, timestamp)

    // Removing ufw rules can block ssh. So this change also has the rollback timer, but no second question.
    const firewall = { ...(await firewallService(run, machines)), confirm: undefined }
    await rolling('Remove the firewall rules', machines, noFirewall, firewall)
    await ensure('Remove managed files, restore replaced files', machines, noManagedFiles)
    await ensure('Remove packages and package holds', machines, host => [
      ...(host.role === 'member' ? [purgeKeepsData] : []),
      ...noManagedPackages,
    ])
    await removeUser(run, machines)

    const finish = async (host: Host) => host.change`
      systemctl daemon-reload
      rm -rf ${paths.stateDirectory}/kept
      remove_if_empty ${ownDirectories(host)}
      ${(await hasPreviousUnit(host)) ? sh`make_directory ${cluster.etcd.dataBase} 0700 etcd etcd` : []}
      remove_file ${markerFile(host)}
      remove_if_empty ${paths.installedPackages} ${paths.stateDirectory}`
    await change('Remove empty directories and the marker files', machines, finish)
    if (!options.dryRun) await showWhatStays(run)
  },
)

/** On a member, this file blocks the other runbooks. */
function markerFile(host: Host) {
  return host.role === 'member'
    ? paths.operationMarker(host.cluster, host)
    : `${paths.stateDirectory}/removing`
}

async function hasSomethingToRemove(host: Host) {
  const resources = [...noFirewall(host), ...(await noManagedFiles(host)), ...noManagedPackages]
  return (await host.file(markerFile(host))) || (await compare(host, resources)).length
}

/** The leader has every acknowledged write. Without a leader, it is the running member with the highest revision. */
async function newestMember(cluster: Cluster): Promise<Member | undefined> {
  const state = await inspect(cluster)
  const running = state.members.filter(member => member.isActive)
  const revisions = await onAll(running, revisionOf)
  return leader(state) ?? running[revisions.indexOf(Math.max(...revisions))]
}

async function cannotBackUp({ cluster, options }: RemoveRun) {
  const member = await newestMember(cluster)
  const orSkip = [
    'Or keep only the renamed data and the older backups:',
    runbookCommand('19-remove', '--skip-backup', listOption('--without', options.own.list('without'))),
  ]
  if (!member)
    return refused('No member can save a last backup', {
      because: 'etcd is stopped, or still waits for quorum',
      next: ['start the cluster first. This command shows how:', runbookCommand('status'), orSkip],
    })
  const unmounted = await unmountedBackups([member])
  if (unmounted) return refused(unmounted.message, { next: [unmounted.details.next, orSkip] })
  if (!(await member.file(paths.backupScript(cluster))))
    return refused(`${member.name} has no backup service`, {
      next: [
        'install it first:',
        runbookCommand('08-backup', listOption('--limit', reachable(cluster.members))),
        orSkip,
      ],
    })
  if (!(await hasQuorum(member.cluster)))
    return warning(
      `The cluster has no quorum. The last backup comes from ${member.name}, and may lack recent writes.`,
    )
}

async function confirm(run: RemoveRun, machines: Host[]) {
  const { cluster, options, report } = run
  const connected = await connectedClients(cluster)
  const users = Object.keys(cluster.access ?? {})
  await report(
    connected.length > 0 && warning(`Clients are connected from ${listed(connected)}.`),
    users.length > 0 && warning(`The inventory lists these clients: ${listed(users)}.`),
    machines.map(handAddedServices),
    options.own.has('skip-backup') && warning('This run takes no last backup.'),
  )
  const question = `All clients lose the cluster ${cluster.name}. This removes it from ${names(machines)}.
The data directories are renamed, and the backups stay.`
  await run.report(harmOfStop(run, run.loadBalancers, { purpose: 'repair' }))
  await confirmSetAside(run, run.members, { question, kept: KEPT })
}

/** A member without quorum accepts no writes, but it can still save a snapshot. */
async function stopCluster(run: RemoveRun, needsBackup: boolean) {
  const { cluster, change } = run
  const stop = (member: Host) => member.change`
    systemctl disable etcd.service
    flush_links
    ${stopMember(member)}`
  const stopping = (members: Host[]) => ({
    notes: members.map(({ name }) => ({ host: name, what: 'unit etcd.service', how: 'stop, disable' })),
  })

  const last = needsBackup ? await newestMember(cluster) : undefined
  const others = (await inspect(cluster)).members.filter(
    member =>
      member.hasManagedUnit && member.service.ActiveState !== 'inactive' && member.name !== last?.name,
  )
  await change('Stop members to end all writes', others, stop, stopping(others))
  if (needsBackup && !last)
    await run.report(warning('No member runs. The last backup may lack writes that the renamed data has.'))
  if (!last) return
  if (!run.options.dryRun && (await revisionOf(last)) !== (await lastBackup(cluster))?.revision)
    await backUpAndFetch(run, [last])
  if (await last.file(paths.copyScript(cluster))) await copyElsewhere(run, last)
  await change('Stop the last member', [last], stop, stopping([last]))
}

/** A failure is only a warning, because the member and this machine have the backup. */
async function copyElsewhere({ cluster, change, report }: RemoveRun, member: Host) {
  const timeout = backupTimeout(cluster)
  const copy = async () => {
    const output = await member.change({ timeout, nothrow: true })`${runService(paths.copyService)}`
    await report(
      !output.ok &&
        warning('The restic repository may lack the last backup', { output: lastLines(output, 4) }),
    )
  }
  await change('Try to copy the last backup to restic', [member], copy, { timeout })
}

async function renameData(run: RemoveRun, timestamp: string) {
  const { members, change } = run
  const withData = (await inspectMembers(members)).filter(member => member.hasData || member.hasWal)
  const aside = await setAside(run, withData, { timestamp, label: 'removed', kept: KEPT, areLeaving: true })
  const rename = (host: Host) => host.change`
    ${stopMember(host)}
    ${aside.rename(host)}`
  const notes = withData.flatMap(host =>
    dataPaths(host).map(path => ({
      host: host.name,
      what: `data ${path}`,
      how: `-> ${aside.newName(path)}`,
    })),
  )
  await change('Rename the data directories', withData, rename, { notes })
}

/** A previous unit may use etcd.dataBase itself as its data directory. */
async function hasPreviousUnit({ cluster, file }: Host) {
  return (await file(paths.removedClusterDropIn)) && (await file(cluster.etcd.dataBase))?.group === 'etcd'
}

/** The next system user can get the same ID, and must not be able to read the data. So root takes over the files first. */
async function removeUser({ cluster, change, report }: RemoveRun, machines: Host[]) {
  const otherUnits = [
    paths.removedClusterDropIn,
    `${paths.unitFile}.before`,
    `/lib/systemd/system/${paths.UNIT}`,
  ]
  const hasUnusedUser = async (host: Host) =>
    (await host.output('getent passwd etcd || [ $? = 2 ]')).includes(MANAGED) &&
    !(await Promise.all(otherUnits.map(host.file))).some(Boolean)
  const { dataBase, walBase } = cluster.etcd
  const remove = async (host: Host) => {
    for (const path of [dataBase, walBase, paths.logDirectory, paths.etcdDirectory])
      if (path && (await host.file(path)))
        await host.change`
          chown -R --from=etcd root ${path}/
          chown -R --from=:etcd :root ${path}/
          sync -f ${path}`
    const output = await host.change({ nothrow: true })`userdel etcd`
    const next = ['when no process runs as this user:', onHost(host, 'userdel etcd')]
    await report(
      !output.ok && warning(`The user etcd stays on ${host.name}: ${lastLines(output, 1)}`, { next }),
    )
  }
  await change('Remove the etcd system user', await hostsWhere(machines, hasUnusedUser), remove)
}
