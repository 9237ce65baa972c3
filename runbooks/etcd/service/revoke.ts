import { failed, stopIf } from '../../../lib/errors/problem.ts'
import { file, HEADER, noFile } from '../../../lib/resources/files.ts'
import { asValue } from '../../../lib/ssh/read-error.ts'
import { compare } from '../../../lib/steps/ensure.ts'
import { except, type Host, hostsWhere, onAll, reachable } from '../../../lib/steps/host.ts'
import { atVeryEnd } from '../../../lib/steps/last-step.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { names } from '../../../lib/util/text.ts'
import { backUpPki } from '../backup/restic/pki.ts'
import { leftOutMembers } from '../cluster/left-out.ts'
import { inspect } from '../cluster/state.ts'
import {
  isRevocable,
  type Planned,
  type UnownedCertificate,
  unownedCertificates,
} from '../health/unowned-certificates.ts'
import { ownersOf } from '../health/unowned-credentials.ts'
import {
  restartIfStillConnected,
  revokeSerials,
  saveRevocations,
  watchesMarker,
  withOpenWatches,
} from '../pki/revocation.ts'
import { etcdService } from './restart.ts'

/** Gives each of `hosts` its own marker file if it is `due`, and those of the members that this run leaves out. */
function writeMarkers({ members, ensure }: Run, hosts: Host[], due: Host[]) {
  const leftOut = except(due, reachable(members))
  return ensure('Mark the members whose watches must end', hosts, host =>
    due.map(member =>
      member === host || leftOut.includes(member)
        ? file(watchesMarker(member), `${HEADER}\n`, { hideDiff: true })
        : noFile(watchesMarker(member)),
    ),
  )
}

/** Call this before a user loses a right on `member`, and `endWatches` or `revoke` afterwards. A run that is killed between them resumes. */
export async function markOpenWatches(run: Run, member: Host) {
  const { members } = run.cluster
  const hosts = run.members.length ? run.members : members.filter(({ name }) => name === member.name)
  // A machine that a restore has left out has no watches of this cluster.
  await writeMarkers(run, hosts, except(members, await leftOutMembers(run.cluster)))
}

/**
 * Adds these serial numbers to the CRL of each member. Closes the connections that are older than the CRL or a loss of rights.
 * A member that cannot be read fails the run at its end.
 */
export async function revoke(run: Run, title: string, serials: string[]) {
  const all = reachable(run.members)
  const due = await withOpenWatches(run.cluster)
  if (due.length) await writeMarkers(run, all, due)
  const failures = await onAll(all, member =>
    compare(member, revokeSerials(serials)).then(() => undefined, asValue),
  )
  const members = all.filter((_, at) => !failures[at])
  await run.ensure(title, members, () => revokeSerials(serials))
  await run.rolling(
    'Restart the members that cannot close connections',
    await hostsWhere(members, restartIfStillConnected),
    () => [restartIfStillConnected],
    etcdService(run, { revokes: true }),
  )
  const failure = failures.find(Boolean)
  const state = `the revocation has reached each member except ${names(except(all, members))}`
  if (failure) atVeryEnd(run, () => stopIf(failed(failure.message, { ...failure.details, state })))
}

/** Closes the connections of the members that `markOpenWatches` has marked. */
export const endWatches = (run: Run) => revoke(run, 'Close the client connections', [])

/** The certificates that only former machines of members have, including those that are revoked. */
export async function ofFormerMembers({ cluster }: Pick<Run, 'cluster'>, planned?: Planned) {
  const all = await unownedCertificates(await inspect(cluster), planned)
  return all.filter(({ kind }) => kind === 'member')
}

/** The certificates that `revokeFormerMembers` adds to a CRL. */
export const dueForRevocation = (certificates: UnownedCertificate[]) =>
  certificates.filter(one => one.isAccepted && isRevocable(one))

/** Asks before the old machines of members lose these certificates. */
export async function confirmRevocation({ agree }: Run, due: UnownedCertificate[]) {
  if (due.length)
    await agree(
      `All clients reconnect once, and this cluster refuses each copy of these certificates. Revoke the certificates of the old ${ownersOf(due)}?`,
    )
}

/** Revokes certificates from `ofFormerMembers`. It asks only about certificates that are not `agreed` yet. */
export async function revokeFormerMembers(
  run: Run,
  former: UnownedCertificate[],
  agreed: { serial: string }[] = [],
) {
  const serials = former.filter(isRevocable).map(({ serial }) => serial)
  if (!serials.length) return
  await confirmRevocation(
    run,
    dueForRevocation(former).filter(one => !agreed.some(({ serial }) => serial === one.serial)),
  )
  await saveRevocations(run, serials)
  run.atEnd(backUpPki)
  await revoke(run, 'Revoke the certificates of former machines', serials)
}
