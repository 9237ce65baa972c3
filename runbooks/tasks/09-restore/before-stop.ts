import { stopIf } from '../../../lib/errors/problem.ts'
import { parentDirectory } from '../../03-datadir.ts'
import type { Source } from '../../etcd/backup/catalog.ts'
import { giveDataParentsToRoot } from '../../etcd/cluster/directories.ts'
import { reportDiagnosis } from '../../etcd/health/members.ts'
import { checkCapacity } from './capacity.ts'
import { cannotRestore, cannotResume, outdatedPreparation } from './checks.ts'
import { chooseSnapshot, fetchedSnapshot, findSnapshot } from './choose-snapshot.ts'
import { clientsNotReady, confirmRestore } from './clients.ts'
import { snapshotOfSurvivor, uncopiedSurvivors } from './from-survivor.ts'
import { cannotFormCluster } from './links.ts'
import { confirmResume } from './new-cluster.ts'
import { includedMembers, type RestoreRun, validateOptions } from './options.ts'
import { restoreQuestion, showComparison } from './preview.ts'
import { interruptedRestore, membersIn, notYet, type RestoreMarker } from './progress.ts'
import { admitNewMachines, prepareSetUp, setUpNewMachines } from './set-up.ts'
import { chooseScheme } from './settings.ts'
import { versionMismatch } from './version.ts'

// What a whole restore checks and asks while the old cluster still serves.

/** @throws Problem exit 2 for an invalid option, or an unusable file on this machine */
export const checkLocalFiles: typeof validateOptions = async (cluster, options, prompts) => {
  validateOptions(cluster, options, prompts)
  if (options.own.has('set-up')) await prepareSetUp(cluster, options, prompts)
}

/** Checks the members, and sets up new machines with --set-up. Returns the marker of an interrupted restore. */
export async function prepareMembers(run: RestoreRun) {
  const { cluster, options, check } = run
  const interrupted = await interruptedRestore(cluster)
  await chooseScheme(run)
  if (options.own.has('set-up')) await setUpNewMachines(run)
  await check('Check that the members can be restored', cannotRestore(run))
  if (options.own.has('rehearse')) return interrupted
  await admitNewMachines(run)
  await giveDataParentsToRoot(run, includedMembers(run), parentDirectory)
  return interrupted
}

/** A backup, or the data of a survivor. Undefined if there is nothing to restore. */
export async function usableSnapshot(run: RestoreRun) {
  await reportDiagnosis(run)
  const fromSurvivor = run.options.own.has('from-survivor')
  if (!fromSurvivor) await stopIf(cannotFormCluster(run))
  const snapshot = fromSurvivor ? await snapshotOfSurvivor(run) : await chooseSnapshot(run)
  if (snapshot)
    await run.check('Check that the installed etcd can start the snapshot', versionMismatch(run, snapshot))
  return snapshot
}

/** Shows the difference, and asks. Returns the checks that must still pass when the members stop. */
export async function confirmSwitch(run: RestoreRun, marker: RestoreMarker, snapshot: Source) {
  const { options, check } = run
  await showComparison(run, snapshot, marker.revision)
  // A snapshot from a member was confirmed before it was fetched.
  if (!snapshot.member) await confirmRestore(run, await restoreQuestion(run, snapshot), snapshot)
  const notReady = () => [
    cannotRestore(run),
    cannotFormCluster(run),
    versionMismatch(run, snapshot),
    outdatedPreparation(run, marker.newCluster),
    clientsNotReady(run),
    options.own.has('from-survivor') && uncopiedSurvivors(run),
  ]
  if (!options.dryRun) await check('Check that the members are still ready', notReady())
  return notReady
}

/** Checks an interrupted restore, and asks. Returns its snapshot, which is needed only if a member lost its copy. */
export async function checkResume(run: RestoreRun, marker: RestoreMarker) {
  const unprepared = await notYet('prepared', membersIn(run, marker.newCluster), marker.newCluster)
  const snapshot =
    (await findSnapshot(run)) ?? (unprepared.length ? fetchedSnapshot(run, marker.newCluster) : undefined)
  await run.check('Check that the interrupted restore can resume', cannotResume(run, marker, snapshot))
  await confirmResume(run, marker)
  if (snapshot) await checkCapacity(run, snapshot, unprepared)
  return snapshot
}
