import { failed, firstFailure, NO_CHANGE, refused, runbookCommand } from '../../../lib/errors/problem.ts'
import { type Host, onAll, reachable, timedOut } from '../../../lib/steps/host.ts'
import { sh } from '../../../lib/steps/script.ts'
import { waitFor } from '../../../lib/steps/wait.ts'
import { listed, names } from '../../../lib/util/text.ts'
import type { Snapshot } from '../../etcd/backup/snapshot.ts'
import { conflictingSettings } from '../../etcd/cluster/conflicting-settings.ts'
import { closedDirectory } from '../../etcd/cluster/directories.ts'
import { dataIsMountPoint } from '../../etcd/cluster/disk-space.ts'
import { needsOperator } from '../../etcd/cluster/harmful-settings.ts'
import { uncoveredAddress } from '../../etcd/cluster/identity.ts'
import { markerOf, type NewCluster } from '../../etcd/cluster/marker.ts'
import { otherPort, USES } from '../../etcd/cluster/pending-ports.ts'
import { inspect, inspectMembers, type Member, quorum, tlsPhaseFor } from '../../etcd/cluster/state.ts'
import { hasUnfinishedRestore, resumeCommand } from '../../etcd/cluster/unfinished-operation.ts'
import { isFull } from '../../etcd/cluster/writes.ts'
import { keptVersion } from '../../etcd/health/minor-version.ts'
import { clockSkew } from '../../etcd/health/preflight/clock.ts'
import { cannotListen } from '../../etcd/health/preflight/network.ts'
import { installedEtcd } from '../../etcd/install/release.ts'
import { commandTimeoutFlag, dataTimeout } from '../../etcd/inventory/data-timeout.ts'
import { configFile } from '../../etcd/inventory/paths.ts'
import { missingCertificates, missingPrerequisite } from '../../etcd/service/prerequisites.ts'
import {
  cannotStart,
  installCertificates,
  unreadableFile,
  unusableCertificate,
  unusablePair,
} from '../../etcd/service/start-checks.ts'
import { neededBump } from './new-cluster.ts'
import { includedMembers, type RestoreRun, restoreCommand, wantsLatest } from './options.ts'
import { membersIn, notYet, peersOf, type RestoreMarker } from './progress.ts'

/** A restore needs every reachable member, everything that etcd needs to start, and data that can be renamed. */
export const cannotRestore = async (run: RestoreRun) => {
  const skipped = reachable(run.cluster.members).find(({ name }) =>
    run.options.own.list('without').includes(name),
  )
  if (skipped)
    return refused(`${skipped.name} is reachable, so it must be restored too`, {
      because: 'it would run with its old data next to the restored cluster',
      next: `remove ${skipped.name} from --without. If the machine is broken, switch it off instead`,
    })
  const members = await inspectMembers(includedMembers(run))
  const toStart = members.filter(member => !(member.status && markerOf(member)?.stage === 'exchanged'))
  return firstFailure(
    members.map(member => replacedDuringRestore(run, member)),
    wouldChangePort(members),
    members.map(notSetUp),
    members.map(dataIsMountPoint),
    missingCertificates(members),
    toStart.map(wouldNotServe),
    conflictingSettings(toStart),
    toStart.map(needsOperator),
    members.map(member =>
      uncoveredAddress(member, ['reissue it, then run the same command again:', installCertificates(member)]),
    ),
  )
}

/** The advice is not all.ts, because that needs quorum. */
const wouldChangePort = (members: Member[]) => {
  const known = members.filter(member => member.settings)
  const uses = USES.filter(use => known.length && known.every(member => otherPort(member, use)))
  if (!uses.length) return
  const settings = uses.map(use => `etcd.${use}Port: ${otherPort(known[0]!, use)}`)
  return refused(`The inventory has other ports than ${names(known)}`, {
    because: 'a restore does not update the firewall, HAProxy or the backups',
    next: `set ${listed(settings)} in the inventory, then run the same command again`,
  })
}

/** 01 to 05 refuse to run alone until the restore is finished. */
const replacedDuringRestore = (run: RestoreRun, { name, cluster, hasData, hasManagedUnit }: Member) =>
  hasUnfinishedRestore(cluster) &&
  !hasData &&
  !hasManagedUnit &&
  !run.options.own.has('set-up') &&
  refused(`${name} is a new machine`, {
    next: ['set it up and resume the restore:', restoreCommand(run, ['--set-up'])],
  })

const notSetUp = async (member: Member) => {
  const missing = await missingPrerequisite(member)
  const { path } = await installedEtcd(member)
  const program = await member.file(path)
  const kept = await keptVersion(member)
  const ownVersion = kept && [
    `set etcd.version to ${kept} in the inventory, then:`,
    runbookCommand('01-install'),
    runbookCommand('02-unit'),
  ]
  // The inventory's version need not be installed: the restore uses the program in the unit.
  if (missing && !((program || kept) && missing.runbook === '01-install'))
    return refused(`${member.name} is not ready for a restore`, {
      because: missing.what,
      next: ownVersion ?? [
        'for a new machine, run the same command with --set-up. Otherwise run:',
        runbookCommand(missing.runbook),
      ],
    })
  if (!program)
    return refused(`The unit on ${member.name} starts ${path}, which does not exist`, {
      next: ownVersion ?? runbookCommand('02-unit'),
    })
}

/** A restart risks one member, and is rolled back. A restore stops all members, so it checks more. */
const wouldNotServe = async (member: Member) => {
  const phase = tlsPhaseFor(member)
  const problem = await firstFailure(
    cannotStart(member, phase),
    closedDirectory(member),
    phase !== 'plain' && [unusablePair(member, 'client'), clockOutsideValidity(member)],
    member.style === 'file' && unreadableFile(member, [configFile]),
    brokenProgram(member),
    cannotListen(member),
  )
  if (!problem) return
  const { because, next } = problem.details
  return refused(`${member.name} is not ready for a restore: ${problem.message}`, {
    because,
    next: [next, 'Then run the restore again'],
  })
}

/** A machine that was set back can have a time at which its certificates are not valid. */
const clockOutsideValidity = async (member: Member) => {
  const { offsetMs } = await member.clock()
  return (await unusableCertificate(member, new Date(Date.now() + offsetMs))) && clockSkew(member)
}

const brokenProgram = async (member: Member) => {
  const { path, version } = await installedEtcd(member)
  // A shell runs an empty file without an error.
  const test = sh`${path} --version 2>&1 | head -n 3; ${path} --version 2>/dev/null | grep -q '^etcd Version' || echo broken`
  const lines = (await member.output(test)).split('\n')
  if (!lines.pop()?.endsWith('broken')) return
  return refused(`${path} does not run`, {
    because: 'it prints no version',
    output: lines.join('\n') || undefined,
    next: [
      version !== member.cluster.etcd.version && `set etcd.version to ${version} in the inventory, then:`,
      runbookCommand('01-install', '--limit', member.name),
    ],
  })
}

/** An interrupted restore resumes only with its own snapshot, and with a majority of its members. */
export const cannotResume = (run: RestoreRun, marker: RestoreMarker, snapshot?: Snapshot) => {
  const { stage, newCluster } = marker
  if (stage === 'giving-up')
    return refused('A restore was given up, and its rollback is not finished', {
      next: resumeCommand(marker, '--give-up'),
    })
  if (snapshot && !wantsLatest(run.options) && snapshot.sha256 !== newCluster.sha256)
    return refused('The restore of another snapshot is not finished', {
      next: ['finish it first:', resumeCommand(marker), 'or give it up:', resumeCommand(marker, '--give-up')],
    })
  const [present, all] = [membersIn(run, newCluster).length, peersOf(newCluster).size]
  if (present < quorum(all))
    return refused(`${present} of the ${all} restored members are not a majority`, {
      next: [`make ${run.options.own.list('without').join(', ')} reachable, then:`, resumeCommand(marker)],
    })
}

/** These members need the snapshot file. */
export const cannotCopy = (run: RestoreRun, members: Host[], { sha256 }: NewCluster, snapshot?: Snapshot) => {
  if (members.length && snapshot?.sha256 !== sha256)
    return failed(`The snapshot is missing on ${names(members)}`, {
      state: NO_CHANGE,
      next: [
        `name the snapshot whose last 32 bytes are ${sha256}:`,
        restoreCommand(run, ['--snapshot', 'FILE']),
      ],
    })
}

/** The last check before the members stop. The question may have been open for a long time. */
export const outdatedPreparation = async (run: RestoreRun, newCluster: NewCluster) => {
  const members = includedMembers(run)
  const unprepared = await notYet('prepared', members, newCluster)
  const details = { state: 'no member was stopped', next: 'run the same command again' }
  if (unprepared.length) return refused(`The restored data is missing on ${names(unprepared)}`, details)
  if ((await neededBump(members)) > newCluster.bump)
    return refused('The revision of the cluster has grown beyond the prepared revision bump', details)
}

/** All members must report the same hash, compacted revision and cluster id (etcd docs, "hashkv"). */
export const differentKeys = async (run: RestoreRun, { newCluster, again }: RestoreMarker) => {
  const state = await inspect(run.cluster)
  // Without a write, the current revision counts as compacted. Then only 0, which means the newest, is accepted.
  const revision = (await isFull(state))
    ? 0
    : Math.max(...state.members.map(({ status }) => status?.revision ?? 0))
  const { timeout, onTimeout } = dataTimeout(state)
  const compare = async () => {
    const answers = await onAll(
      membersIn(run, newCluster),
      host =>
        host.$({
          timeout,
          nothrow: true,
        })`etcdctl endpoint hashkv -w json --rev ${revision} ${commandTimeoutFlag(state)}`,
    )
    if (answers.some(timedOut))
      throw failed(`The hash of the restored keys did not finish within ${timeout} s`, {
        state: 'the members serve the restored data, but the restore is not finished',
        next: onTimeout,
      })
    if (!sameHashes(answers.map(({ stdout }) => stdout)))
      return failed('The restored members do not report the same keys', {
        output: answers.join('').trim(),
        state:
          'the members keep running. Their marker files stay, so other runbooks refuse to change the cluster',
        next: ['stop the clients, then resume the restore:', resumeCommand({ again })],
      })
  }
  // A follower may not have applied that revision yet.
  return waitFor(run.cluster, compare)
}

/** Compares answers of `etcdctl endpoint hashkv -w json`. An answer without a hash equals no other. */
export const sameHashes = (answers: string[]): boolean => {
  const values = answers.map(json => json.match(/"(hash|compact_revision|cluster_id)":[^,}]+/g)?.join())
  return values.every(value => value?.includes('"hash"') && value === values[0])
}
