import { firstFailure, type Problem, refused, runbookCommand } from '../../../../lib/errors/problem.ts'
import { type Cluster, type Host, onAll, reachable } from '../../../../lib/steps/host.ts'
import type { Run } from '../../../../lib/steps/run.ts'
import { listedFew } from '../../../../lib/util/text.ts'
import { inspect, serving } from '../../cluster/state.ts'
import { hostsOf } from '../../inventory/cluster.ts'
import { pendingClientEndpoint } from '../../network/old-endpoints.ts'
import { hasProvidedCertificates } from '../../pki/ca.ts'
import { readableCertificates } from '../../pki/certificate.ts'
import { usedPairs } from '../../pki/provided.ts'
import { installedSerials } from '../../pki/revocation.ts'
import { casNotLoaded } from '../../pki/trusted-cas.ts'
import { type ClientFolder, clientNames, recordedClients, usesGateway } from '../access.ts'
import { providedClientPair } from '../folder.ts'
import { passwordWouldBeLogged } from '../passwords.ts'
import { askPrograms, programOf } from '../programs/index.ts'
import { notServing } from '../update-folders.ts'
import { endingCertificates } from './change.ts'

// What can stop the change of a client's credentials, apart from its nodes.

export const caNotTrusted = ({ hosts }: Run) =>
  firstFailure(hosts.map(host => casNotLoaded(host, runbookCommand('all'))))

export const wronglyListed = async ({ cluster, options }: Run<'clients-updated'>) => {
  if (options.own.has('clients-updated')) return
  const [member] = serving(await inspect(cluster))
  return askPrograms(({ wrongClients }) => wrongClients?.(cluster, member))
}

/** Why this client could get no new credentials. */
export const cannotIssue = (run: Run<'clients-updated'>, { access }: ClientFolder, member?: Host) =>
  firstFailure(
    notServing(run.cluster),
    member && [
      caNotTrusted(run),
      // all.ts applies the endpoints first.
      !run.isIncluded && pendingClientEndpoint(run.cluster, { forFolders: true }),
      wronglyListed(run),
      usesGateway(access) && passwordWouldBeLogged(member),
    ],
  )

/** Why a client without nodes must not be locked out now, such as a Patroni that is not paused. */
export const harmOfLockout = async (member: Host, folder: ClientFolder): Promise<Problem | undefined> =>
  (await programOf(folder).find?.(member))?.notReady?.([folder])

/** Only a certificate from `pki.from` can be the last of a client, or have another owner. `revoked` are the clients of --revoke. */
export const notReplaceable = async (cluster: Cluster, folder: ClientFolder, revoked: string[]) => {
  const file = providedClientPair(cluster, folder)?.file
  const [current] = readableCertificates(folder.store.textOf(folder.certificate) ?? '')
  if (file && current?.publicKey.equals(file.certificates[0]!.publicKey))
    return refused(`${file.shown} still has the key of ${folder.user} that must end`, {
      because: 'with pki.from, the runbooks cannot issue a certificate',
      next: 'put a new certificate for a new key there. Then run this again',
    })
  const isProvided = hasProvidedCertificates(cluster, 'client')
  const others = clientNames(cluster).filter(name => name !== folder.user && !revoked.includes(name))
  const inUse = new Set([
    ...usedPairs(cluster).map(({ file }) => file.certificates[0]?.serialNumber),
    ...recordedClients(cluster).flatMap(one =>
      others.includes(one.name) && !one.isRetired ? one.serial : [],
    ),
    ...(isProvided ? await onAll(reachable(hostsOf(cluster)), installedSerials) : []).flat(),
  ])
  const shared = endingCertificates(cluster, [folder]).filter(one => !one.isRetired && inUse.has(one.serial))
  if (!shared.length) return
  const serials = listedFew(shared.map(({ serial }) => serial))
  return refused(`A host or another client shares the certificate ${serials} with ${folder.user}`, {
    because: 'revoking it would cut off that owner too',
    next: 'name each client that has had it. Give a host its own certificate in pki.from, and run all.ts. Then run this again',
  })
}
