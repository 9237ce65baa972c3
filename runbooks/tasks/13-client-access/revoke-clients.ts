import {
  firstFailure,
  NO_CHANGE,
  notice,
  type Problems,
  refused,
  runbookCommand,
} from '../../../lib/errors/problem.ts'
import { type Cluster, onAll, reachable } from '../../../lib/steps/host.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { listedFew } from '../../../lib/util/text.ts'
import {
  type ClientFolder,
  clientNames,
  describeFolders,
  hasNodes,
  recordedClients,
  revocationMarker,
  usesGateway,
} from '../../etcd/clients/access.ts'
import { providedClientPair } from '../../etcd/clients/folder.ts'
import { passwordWouldBeLogged } from '../../etcd/clients/passwords.ts'
import { notServing } from '../../etcd/clients/update-folders.ts'
import { inspect, serving } from '../../etcd/cluster/state.ts'
import { hostsOf } from '../../etcd/inventory/cluster.ts'
import { hasProvidedCertificates } from '../../etcd/pki/ca.ts'
import type { Recorded } from '../../etcd/pki/local-record.ts'
import { usedPairs } from '../../etcd/pki/provided.ts'
import { installedSerials } from '../../etcd/pki/revocation.ts'
import { endingCertificates, filesWithOldKey, retireCredentials } from './end-access.ts'
import { harmOfLockout } from './lockout.ts'
import { failAfterEarlierChange, type NamingRun, namedFolders, resumeWithoutNames } from './named-clients.ts'

// --revoke. Any later run finishes what the PKI directory has recorded, so the checks and the question come first.

/** `cannotWrite`: why these clients could get no new folders. */
export async function retireNamedClients(
  run: NamingRun,
  cannotWrite: (folders: ClientFolder[]) => Problems,
): Promise<void> {
  const { cluster, options, checkRealRun, agree, changeStore, report } = run
  const named = namedFolders(cluster, options, 'revoke')
  const isUrgent = options.own.has('now')
  // With --now, the operator may have lost the new key too. Only pki.from cannot issue another one.
  const isResumed = (one: ClientFolder) =>
    cluster.store.exists(revocationMarker(one)) && (!isUrgent || Boolean(providedClientPair(cluster, one)))
  const { resumed = [], folders = [] } = Object.groupBy(named, one =>
    isResumed(one) ? 'resumed' : 'folders',
  )
  failAfterEarlierChange(run, 'revoke', resumed)
  if (folders.length) {
    const certificates = endingCertificates(cluster, folders)
    await run.check(
      'Check that the certificates can be replaced',
      notReplaceable(cluster, folders, certificates),
    )
    await checkRealRun(
      'Check that the clients can get new credentials',
      !isUrgent && wouldStayLockedOut(run, folders, cannotWrite),
    )
    await agree(question(folders, isUrgent))
    await changeStore(`Revoke the credentials of ${describeFolders(folders)}`, () => {
      retireCredentials(cluster, folders, certificates)
      for (const folder of folders) cluster.store.write(revocationMarker(folder), '')
    })
    await report(
      options.dryRun &&
        notice(
          `The run then gives ${describeFolders(folders)} new credentials. ${effects(folders, isUrgent)}`,
        ),
    )
  }
  if (named.length && !options.dryRun) resumeWithoutNames(run)
}

/** Call this when the old certificates and passwords have ended. --revoke then starts a new revocation. */
export function finishRevocations(folders: ClientFolder[]) {
  for (const one of folders) one.store.remove(revocationMarker(one))
}

function effects(folders: ClientFolder[], isUrgent: boolean) {
  const [delivered, byHand] = [folders.filter(hasNodes), folders.filter(one => !hasNodes(one))]
  const order = isUrgent ? 'are locked out until they have the new files' : 'get the new files first'
  return [
    delivered.length && `The nodes of ${describeFolders(delivered)} ${order}, and their clients can restart.`,
    byHand.length && `etcd locks out ${describeFolders(byHand)} until you hand out the new files.`,
    'All clients reconnect.',
  ]
    .filter(Boolean)
    .join(' ')
}

function question(folders: ClientFolder[], isUrgent: boolean) {
  const what = folders.some(({ access }) => usesGateway(access))
    ? 'certificates and passwords'
    : 'certificates'
  return `All ${what} of ${describeFolders(folders)} stop working permanently. ${effects(folders, isUrgent)} Revoke them?`
}

/** Only certificates from `pki.from` can be the last of a client, or have another owner. */
async function notReplaceable(cluster: Cluster, folders: ClientFolder[], certificates: Recorded[]) {
  const files = filesWithOldKey(cluster, folders)
  if (files.length)
    return refused(`${listedFew(files)} still has the key that must end`, {
      because: 'with pki.from, the runbooks cannot issue a certificate',
      next: 'put a new certificate for a new key there. Then run this again',
    })
  const isProvided = hasProvidedCertificates(cluster, 'client')
  const others = clientNames(cluster).filter(name => !folders.some(({ user }) => user === name))
  const inUse = new Set([
    ...usedPairs(cluster).map(({ file }) => file.certificates[0]?.serialNumber),
    ...recordedClients(cluster).flatMap(one =>
      others.includes(one.name) && !one.isRetired ? one.serial : [],
    ),
    ...(isProvided ? await onAll(reachable(hostsOf(cluster)), installedSerials) : []).flat(),
  ])
  const shared = certificates.find(({ serial, isRetired }) => !isRetired && inUse.has(serial))
  return (
    shared &&
    refused(`A host or another client shares the certificate ${shared.serial} with ${shared.name}`, {
      because: 'revoking it would cut off that owner too',
      next: 'name each client that has had it. Give a host its own certificate in pki.from, and run all.ts. Then run this again',
    })
  )
}

async function wouldStayLockedOut(
  { cluster, options }: Run,
  folders: ClientFolder[],
  cannotWrite: (folders: ClientFolder[]) => Problems,
) {
  const [member] = serving(await inspect(cluster))
  const byHand = folders.filter(one => !hasNodes(one))
  const problem = await firstFailure(
    notServing(cluster),
    member && [
      cannotWrite(folders),
      folders.some(({ access }) => usesGateway(access)) && passwordWouldBeLogged(member),
      !options.allowDowntime && harmOfLockout(member, byHand),
    ],
  )
  const names = folders.map(({ user }) => user).join()
  return (
    problem &&
    refused(problem.message, {
      ...problem.details,
      state: NO_CHANGE,
      next: [
        problem.details.next,
        'To revoke immediately, although that locks the client out:',
        runbookCommand('13-client-access', '--revoke', names, '--now'),
      ],
    })
  )
}
