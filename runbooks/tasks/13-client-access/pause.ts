import { unlessInterrupted, warning } from '../../../lib/errors/problem.ts'
import { textOf } from '../../../lib/resources/local-files.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { type ClientFolder, clientFolders, hasNodes } from '../../etcd/clients/access.ts'
import { leadsTo } from '../../etcd/clients/namespace.ts'
import { canDemote } from '../../etcd/clients/patroni.ts'
import { pauseAll, pausePatroni } from '../../etcd/clients/pause.ts'
import { findPatroni, memberToSearch } from '../../etcd/clients/search.ts'
import { inspect } from '../../etcd/cluster/state.ts'
import { inspectCertificate } from '../../etcd/pki/certificate.ts'

/** The prefixes of the Patroni clusters that use these folders, and can demote PostgreSQL. */
async function prefixesOf({ cluster }: Run, folders: ClientFolder[]) {
  const ofPatroni = folders.filter(folder => folder.program === 'patroni' && hasNodes(folder))
  const member = ofPatroni.length > 0 && (await memberToSearch(await inspect(cluster)))
  if (!member) return []
  return (await findPatroni(member)).clusters
    .filter(canDemote)
    .map(({ prefix }) => prefix)
    .filter(prefix => ofPatroni.some(({ access }) => leadsTo(access, 'patroni', prefix)))
}

/** Pauses the Patroni clusters of these folders, which lose etcd until their delivery. */
export async function pauseUntilDelivery(run: Run, folders: ClientFolder[]): Promise<void> {
  for (const prefix of await prefixesOf(run, folders)) await pausePatroni(run, prefix)
}

/** For an urgent change, which a pause that fails must not stop. `change` starts a sentence. */
export async function tryToPause(run: Run, folders: ClientFolder[], change: string): Promise<void> {
  const problems = await prefixesOf(run, folders)
    .then(prefixes => pauseAll(run, prefixes))
    .catch(error => [unlessInterrupted(error)])
  await run.report(problems.map(({ message }) => warning(`${message}. ${change} can demote PostgreSQL`)))
}

export async function pauseForRevocation(run: Run, serials: string[]): Promise<void> {
  const isRevoked = (folder: ClientFolder) =>
    folder.program === 'patroni' &&
    serials.includes(inspectCertificate(textOf(folder.certificate) ?? '')?.serial ?? '')
  await tryToPause(run, clientFolders(run.cluster).filter(isRevoked), 'The revocation')
}
