import { notice } from '../../../lib/errors/problem.ts'
import { gather } from '../../../lib/steps/facts.ts'
import { type Host, onAll } from '../../../lib/steps/host.ts'
import { hasUnverifiedChange } from '../../../lib/steps/rolling-restart.ts'
import type { Run } from '../../../lib/steps/run.ts'
import { listedFew } from '../../../lib/util/text.ts'
import { backUpPki } from '../../etcd/backup/restic/pki.ts'
import { connectedClients } from '../../etcd/clients/endpoints.ts'
import { inspect } from '../../etcd/cluster/state.ts'
import { unownedCertificates } from '../../etcd/health/unowned-certificates.ts'
import { ownersOf } from '../../etcd/health/unowned-credentials.ts'
import { balancerSsl, pair } from '../../etcd/inventory/paths.ts'
import { unloadedFiles } from '../../etcd/network/haproxy.ts'
import { hasProvidedCertificates, isExternalCa } from '../../etcd/pki/ca.ts'
import { ISSUED_SERIAL, inspectCertificate } from '../../etcd/pki/certificate.ts'
import { installedCertificates } from '../../etcd/pki/host-certificates.ts'
import { clientCertificates } from '../../etcd/pki/local-record.ts'
import { saveRevocations } from '../../etcd/pki/revocation.ts'
import { serialsOf } from '../../etcd/pki/serial-record.ts'
import { testOnLoadBalancer, testOnMember } from '../../etcd/service/certificate-test.ts'
import { revoke } from '../../etcd/service/revoke.ts'

// Each host has a record of its certificates. So a run also revokes those that a renewal or a killed run has replaced.

const DIRECTORIES: Record<string, string> = {
  server: pair('server').directory,
  peer: pair('peer').directory,
  admin: pair('client').directory,
  check: balancerSsl.pairDirectory,
}

/** A rollback, or the running HAProxy, may still need an earlier certificate of this host. */
async function needsEarlierCertificate(host: Host): Promise<boolean> {
  if (host.role === 'member') return hasUnverifiedChange(host, testOnMember.unit)
  return (await hasUnverifiedChange(host, testOnLoadBalancer.unit)) || (await unloadedFiles(host)).length > 0
}

/** The certificates that this host no longer uses. `planned`: those that only a dry run has replaced. */
async function replacedOn(host: Host) {
  const { had, installed } = await gather({ had: serialsOf(host), installed: installedCertificates(host) })
  const planned = Object.entries(installed)
    .filter(([use]) => host.wouldChange(`pair ${DIRECTORIES[use]}`))
    .flatMap(([, pem = '']) => inspectCertificate(pem) ?? [])
    .map(({ serial }) => ({ name: host.name, serial }))
  return { planned, had: !planned.length && (await needsEarlierCertificate(host)) ? [] : had }
}

/** The certificates that the hosts have had, that no host and no client has now, and that a member still accepts. */
async function replacedCertificates({ cluster, hosts }: Run) {
  const found = await onAll(hosts, replacedOn)
  const retired = found.flatMap(({ had }) => had)
  const earlier = (await unownedCertificates(await inspect(cluster), { retired })).filter(
    ({ kind, serial, isAccepted, usedAs }) =>
      kind !== 'client' && retired.includes(serial) && isAccepted && !usedAs,
  )
  return [...earlier, ...found.flatMap(({ planned }) => planned)]
}

/** Revokes the earlier certificates of the hosts. Those of another tool stay, because it may have shared them with clients. */
export async function revokeReplacedCertificates(run: Run) {
  const { cluster, report } = run
  const replaced = await replacedCertificates(run)
  // The serial number of another tool can have the same form. An adoption has copied those certificates to pki/.
  const copied = new Set(clientCertificates(cluster).flatMap(one => (one.isRevoked ? [] : one.serial)))
  const isIssued = ({ serial }: { serial: string }) =>
    !hasProvidedCertificates(cluster, 'client') && ISSUED_SERIAL.test(serial) && !copied.has(serial)
  const [due, kept] = [replaced.filter(isIssued), replaced.filter(one => !isIssued(one))]
  if (kept.length && isExternalCa(cluster, 'client'))
    await report(
      notice(`This run does not revoke the earlier certificates of ${ownersOf(kept)} from another tool`, {
        because: 'clients may share them',
        next: 'to end their access, see “Certificates of hosts” in docs/certificates.md',
      }),
    )
  if (!due.length) return

  const connected = await connectedClients(cluster)
  await report(connected.length > 0 && notice(`Connected now: clients on ${listedFew(connected)}`))
  await run.agree(
    `All clients reconnect once. A program that still uses an earlier certificate of ${ownersOf(due)} is locked out. Revoke the replaced certificates?`,
  )
  const serials = [...new Set(due.map(({ serial }) => serial))]
  await saveRevocations(run, serials)
  run.atEnd(backUpPki)
  await revoke(run, 'Revoke the replaced certificates', serials)
}
