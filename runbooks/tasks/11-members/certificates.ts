import { except, type Host, hostsWhere, onAll } from '../../../lib/steps/host.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { inspectMembers } from '../../etcd/cluster/state.ts'
import type { UnownedCertificate } from '../../etcd/health/unowned-certificates.ts'
import { pair } from '../../etcd/inventory/paths.ts'
import { inspectCertificate } from '../../etcd/pki/certificate.ts'
import { isIntact } from '../../etcd/pki/host-certificates.ts'
import { retire } from '../../etcd/pki/local-record.ts'
import { serialsOf } from '../../etcd/pki/serial-record.ts'
import { casNotLoaded, hasOldCa, signingCaNotLoaded } from '../../etcd/pki/trusted-cas.ts'
import { quorumWouldBeLost } from '../../etcd/service/restart-checks.ts'
import { dueForRevocation, ofFormerMembers, revokeFormerMembers } from '../../etcd/service/revoke.ts'
import { showRevocation } from './plan.ts'

/** The hosts for 05-pki before the joins. A restart that an interrupted run has left waits until quorum allows it. */
export async function hostsBeforeJoins({ hosts, members, options }: Run, joining: Host[]): Promise<Host[]> {
  if (!joining.length) return hosts
  const waiting = await hostsWhere(await inspectMembers(members), async member => {
    const mustRestart = (await casNotLoaded(member)) || (await hasOldCa(member))
    return (
      mustRestart && !(await signingCaNotLoaded(member)) && quorumWouldBeLost(member, options.allowDowntime)
    )
  })
  return except(hosts, waiting)
}

/** If a machine has lost a key: the serial numbers that it has had, except those of its intact pairs. */
async function lostSerials(host: Host): Promise<string[]> {
  const pairs = (['server', 'peer', 'client'] as const).map(pair)
  const intact = await Promise.all(
    pairs.map(async ({ directory, certificate }) =>
      (await isIntact(host, directory))
        ? inspectCertificate((await host.text(certificate)) ?? '')?.serial
        : undefined,
    ),
  )
  return intact.every(Boolean) ? [] : (await serialsOf(host)).filter(serial => !intact.includes(serial))
}

const ofReplaced = async (run: Run, hosts: Host[], retired: string[] = []) =>
  (await ofFormerMembers(run, { gone: hosts, retired })).filter(one =>
    hosts.some(({ name }) => name === one.name),
  )

/** For --replace: shows and returns the certificates that it revokes. `issues`: the machines get new certificates. */
export async function planRevocation(run: Run, hosts: Host[], issues: boolean) {
  const lost = issues ? (await onAll(hosts, lostSerials)).flat() : []
  return showRevocation(run, await ofReplaced(run, hosts, lost), { gone: hosts })
}

/** A machine that still has its record would remain the owner of its lost certificates. */
export async function retireLostCertificates(
  { cluster, changeStore }: Run,
  hosts: Host[],
  due: UnownedCertificate[],
) {
  const had = (await onAll(hosts, serialsOf)).flat()
  const lost = due.filter(({ serial, isRetired }) => !isRetired && had.includes(serial))
  if (lost.length) await changeStore('Mark the lost certificates as revoked', () => retire(cluster, lost))
}

/** For --replace. A run that revokes nothing new leaves the other members alone. */
export async function revokeReplaced(run: Run, hosts: Host[], agreed: UnownedCertificate[]) {
  const former = run.options.dryRun ? agreed : await ofReplaced(run, hosts)
  await revokeFormerMembers(run, dueForRevocation(former), agreed)
}
